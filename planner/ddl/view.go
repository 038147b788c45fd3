package ddl

import (
	"cmp"
	"slices"
	"strings"

	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/acl"
	"github.com/dejaq/fasti/planner/bind"
	"github.com/dejaq/fasti/planner/bound"
	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/planner/privilege"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/ast"
)

// createView binds CREATE VIEW.
func (b *binder) createView(s *ast.CreateView) (*bound.Statement, error) {
	if m := dumpedRollup(s); m != nil {
		return b.createRollup(m, true)
	}
	if s.Recursive {
		s = recursiveView(s)
	}
	if _, into := bind.WithoutInto(s.Query); into != nil {
		return nil, sqlerr.New(sqlerr.FeatureNotSupported, "views must not contain SELECT INTO")
	}
	cols, err := b.ViewOutputs(s.Query)
	if err != nil {
		return nil, err
	}
	if b.HasWritingCTEs() {
		return nil, sqlerr.New(sqlerr.FeatureNotSupported, "views must not contain data-modifying statements in WITH")
	}
	ns, name, err := b.TargetName(s.Name, s.Temp)
	isTemporary := func(a *privilege.Access) bool { return b.readsTemporary([]schema.Dependency{{ID: a.Relation}}) }
	if err != nil && len(s.Name.Parts) == 1 && slices.ContainsFunc(b.Access, isTemporary) {
		ns, name, err = b.TargetName(s.Name, true) // The view will be temporary, so it needs no other schema.
	}
	if err != nil {
		return nil, err
	}
	o := &schema.Object{Kind: schema.ViewObject, Namespace: ns, Name: name, Owner: b.User(), ACL: acl.Default(b.Resolver, "TABLES", b.User(), ns), View: &schema.View{}}
	if err := b.viewColumns(o.View, cols, s.Cols); err != nil {
		return nil, err
	}
	o.View.Check = strings.ToLower(s.Check)
	if err := b.RecordView(o, s.Query); err != nil {
		return nil, err
	}
	if err := b.setViewOptions(o, s.Options); err != nil {
		return nil, err
	}
	b.Access = nil // whoever reads the view needs them, as its owner
	c := bound.NewChange(b.View())
	st := c.Statement("CREATE VIEW")
	if !b.IsTemporary(ns) && b.readsTemporary(o.Depends) {
		if len(s.Name.Parts) > 1 {
			return nil, sqlerr.New(sqlerr.InvalidTableDefinition, "cannot create temporary relation in non-temporary schema")
		}
		ns = b.Options.Temporary.Namespace
		o.Namespace, o.ACL = ns, acl.Default(b.Resolver, "TABLES", b.User(), ns)
		st.Notice("view \"%s\" will be a temporary view", name)
	}
	b.temporary(st, ns, name, ast.NoOnCommit, b.relationExists(ns, name))
	have := b.View().Object(schema.ViewObject, ns, name)
	switch {
	case have.Rollup() != nil && s.Replace:
		return nil, sqlerr.New(sqlerr.WrongObjectType, "cannot replace the query of continuous aggregate \"%s\"", name).
			WithHint("Use CREATE OR REPLACE MATERIALIZED VIEW with the option timescaledb.continuous.")
	case have != nil && s.Replace:
		if err := b.CheckOwner("view", name, have.Owner); err != nil {
			return nil, err
		}
		return st, cmp.Or(replaceView(c.Object(have), o), b.checkUsageOfTypes(o.View.Columns))
	case !b.relationExists(ns, name):
		c.AddObject(o)
		return st, b.checkUsageOfTypes(o.View.Columns)
	case s.Replace:
		return nil, sqlerr.New(sqlerr.WrongObjectType, "\"%s\" is not a view", name)
	}
	return nil, sqlerr.New(sqlerr.DuplicateTable, "relation \"%s\" already exists", name)
}

// recursiveView returns CREATE RECURSIVE VIEW without the word: as a view of the query in
// WITH RECURSIVE.
func recursiveView(s *ast.CreateView) *ast.CreateView {
	name := s.Name.Parts[len(s.Name.Parts)-1]
	q := &ast.Select{
		Pos:  s.Pos,
		With: &ast.With{Pos: s.Pos, Recursive: true, CTEs: []ast.CTE{{Pos: s.Name.Pos, Name: name, Cols: s.Cols, Stmt: s.Query}}},
		From: []ast.TableExpr{&ast.TableRef{Pos: s.Name.Pos, Name: ast.Name{Pos: s.Name.Pos, Parts: []string{name}}}},
	}
	for _, c := range s.Cols {
		q.Targets = append(q.Targets, ast.Target{Pos: s.Name.Pos, Expr: &ast.ColumnRef{Node: ast.Node{Pos: s.Name.Pos}, Parts: []string{c}}})
	}
	v := *s
	v.Query = q
	return &v
}

// viewColumns names the columns of a view: those of the query, the first of them
// as the list says.
func (b *binder) viewColumns(v *schema.View, cols []logical.Col, names []string) error {
	if len(names) > len(cols) {
		return sqlerr.New(sqlerr.SyntaxError, "CREATE VIEW specifies more column names than columns")
	}
	for i, c := range cols {
		name := c.Name
		if i < len(names) {
			name = names[i]
		}
		if slices.ContainsFunc(v.Columns, func(c schema.Column) bool { return c.Name == name }) {
			return sqlerr.New(sqlerr.DuplicateColumn, "column \"%s\" specified more than once", name)
		}
		if named := c.T.Def != nil && c.T.Def.Name != ""; c.T.ID.IsPseudo() && !named {
			return sqlerr.New(sqlerr.InvalidTableDefinition, "column \"%s\" has pseudo-type %s", name, c.T)
		}
		v.Columns = append(v.Columns, schema.Column{ID: schema.ColumnID(i + 1), Name: name, Type: b.DeclaredType(c), Collation: b.ColumnCollation(c.ID)})
	}
	return nil
}

// checkUsageOfTypes checks that the current role may use the types of new columns.
func (b *binder) checkUsageOfTypes(columns []schema.Column) error {
	for i := range columns {
		if err := b.CheckTypeUsage(columns[i].Type); err != nil {
			return err
		}
	}
	return nil
}

// setViewOptions stores options in the view o, and checks that it can have its CHECK OPTION.
func (b *binder) setViewOptions(o *schema.Object, options []ast.Option) error {
	for _, w := range options {
		text, err := b.viewOption(w)
		if err != nil {
			return err
		}
		resetViewOption(o.View, w.Name)
		if check, ok := strings.CutPrefix(text, "check_option="); ok {
			o.View.Check = check
		} else {
			o.View.Options = append(o.View.Options, text)
		}
	}
	if o.View.Check != "" {
		if reason := bind.WhyNotUpdatable(b.View(), o); reason != "" {
			return sqlerr.New(sqlerr.FeatureNotSupported, "WITH CHECK OPTION is supported only on automatically updatable views").WithHint("%s", reason)
		}
	}
	return nil
}

func resetViewOption(v *schema.View, name string) {
	if name == "check_option" {
		v.Check = ""
	}
	v.Options = slices.DeleteFunc(v.Options, func(option string) bool { return strings.HasPrefix(option, name+"=") })
}

// alterViewOptions applies SET (…) or RESET (…) to o, the copy that the change stores.
func (b *binder) alterViewOptions(o *schema.Object, a *ast.AlterAction) error {
	switch {
	case o.View == nil:
		return sqlerr.NotSupported("ALTER %s %s", o.Kind, a.Kind).At(a.Pos)
	case a.Kind == "SET":
		return b.setViewOptions(o, a.Options)
	}
	for _, w := range a.Options {
		resetViewOption(o.View, w.Name)
	}
	return nil
}

func (b *binder) viewOption(w ast.Option) (string, error) {
	switch w.Name {
	case "security_barrier", "security_invoker":
		v := &option{text: "true"}
		if w.Value != nil {
			var err error
			if v, err = optionValue(w); err != nil {
				return "", err
			}
		}
		if _, err := v.boolean(w.Name); err != nil {
			return "", sqlerr.New(sqlerr.InvalidParameterValue, "invalid value for boolean option \"%s\": %s", w.Name, v.text)
		}
		return w.Name + "=" + v.text, nil
	case "check_option":
		v, err := optionValue(w)
		if err != nil {
			return "", err
		}
		if v.text != "local" && v.text != "cascaded" {
			return "", sqlerr.New(sqlerr.InvalidParameterValue, "invalid value for enum option \"check_option\": %s", v.text).
				WithDetail("Valid values are \"local\" and \"cascaded\".")
		}
		return "check_option=" + v.text, nil
	}
	return "", sqlerr.New(sqlerr.InvalidParameterValue, "unrecognized parameter \"%s\"", w.Name)
}

// replaceView puts the query of a new view into an old one, whose columns must
// stay, as checkViewTupleDesc asks.
func replaceView(old, o *schema.Object) error {
	if len(o.View.Columns) < len(old.View.Columns) {
		return sqlerr.New(sqlerr.InvalidTableDefinition, "cannot drop columns from view")
	}
	for i, c := range old.View.Columns {
		n := &o.View.Columns[i]
		if n.Name != c.Name {
			return sqlerr.New(sqlerr.InvalidTableDefinition, "cannot change name of view column \"%s\" to \"%s\"", c.Name, n.Name).
				WithHint("Use ALTER VIEW ... RENAME COLUMN ... to change name of view column instead.")
		}
		if n.Type != c.Type {
			return sqlerr.New(sqlerr.InvalidTableDefinition, "cannot change data type of view column \"%s\" from %s to %s", c.Name, c.Type, n.Type)
		}
		n.Comment, n.ACL, n.Default, n.Depends = c.Comment, c.ACL, c.Default, c.Depends
	}
	old.View, old.Depends = o.View, o.Depends
	dependOnDefaults(old)
	return nil
}
