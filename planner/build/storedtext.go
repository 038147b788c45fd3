package build

import (
	"cmp"
	"slices"
	"strings"

	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/sql/ast"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/format"
	"github.com/dejaq/fasti/sql/parse"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// naming collects, while an expression is bound, which parts of its tree name columns,
// sequences and types of the catalog.
type naming struct {
	columns   map[*ast.ColumnRef]int           // ids of columns
	sequences map[*ast.FuncCall]*schema.Object // of nextval and its relatives
	types     map[*ast.TypeName]*types.Def
}

// storedText is the text of an expression that a table stores, with what it names.
type storedText struct {
	tree ast.Expr
	row  *item
	naming
}

// storedText reads the text of an expression over one row of t.
func (b *binder) storedText(t *schema.Table, text string) (*storedText, error) {
	tree, err := parse.Expr(text)
	if err != nil {
		return nil, sqlerr.New(sqlerr.InternalError, "expression of relation \"%s\": %v", t.Name, err)
	}
	s := &storedText{tree: tree, row: b.rowItem(t, ""), naming: naming{map[*ast.ColumnRef]int{}, map[*ast.FuncCall]*schema.Object{}, map[*ast.TypeName]*types.Def{}}}
	inDefault := b.inDefault
	b.inDefault, b.naming = true, &s.naming
	_, err = b.bind(tree, &scope{items: []*item{s.row}, entries: []*item{s.row}, clause: inCheck})
	b.inDefault, b.naming = inDefault, nil
	return s, err
}

// textOf returns the text to store of an expression over one row of t: without the
// table's name, which may change, and types and sequences with their namespace, since
// it is read under other search_paths.
func (b *binder) textOf(t *schema.Table, tree ast.Expr) (string, error) {
	b.literals = map[int]*ast.Const{}
	s, err := b.storedText(t, format.Expr(tree))
	literals := b.literals
	b.literals = nil
	if err != nil {
		return "", err
	}
	if _, err := b.storedText(t, format.Expr(s.tree)); err != nil { // it needs them without
		for _, c := range literals {
			c.As = ""
		}
	}
	for ref, id := range s.columns {
		if i := s.ordinal(id); i >= 0 {
			ref.Parts = []string{t.Columns[i].Name}
		}
	}
	for name, def := range s.types {
		nameType(name, def, def.Namespace, def.Name)
	}
	for call, o := range s.sequences {
		nameSequence(call, o)
	}
	return format.Expr(s.tree), nil
}

// nameType puts another name of d, or of arrays of it, into n.
func nameType(n *ast.TypeName, d *types.Def, namespace, name string) {
	if n.Name.Parts[len(n.Name.Parts)-1] == "_"+d.Name {
		n.Dims++ // pg_type.typname of an array
	}
	n.Name.Parts = []string{namespace, name}
}

// nameSequence makes o the argument of a call, as PostgreSQL writes it.
func nameSequence(call *ast.FuncCall, o *schema.Object) {
	name := ast.Const{Kind: ast.String, Raw: format.Ident(o.Namespace) + "." + format.Ident(o.Name)}
	call.Args[0].Expr = &ast.Cast{X: &name, Type: ast.TypeName{Name: ast.Name{Parts: []string{"regclass"}}}}
}

// ordinal returns which column of the row has the id, -1 for none.
func (s *storedText) ordinal(id int) int {
	return slices.IndexFunc(s.row.cols, func(c itemCol) bool { return c.id == id })
}

// namesColumn reports whether the text names column i.
func (s *storedText) namesColumn(i int) bool {
	for _, id := range s.columns {
		if s.ordinal(id) == i {
			return true
		}
	}
	return false
}

// renameColumn returns the text with another name for column i.
func (s *storedText) renameColumn(i int, name string) string {
	for ref, id := range s.columns {
		if s.ordinal(id) == i {
			ref.Parts = []string{name}
		}
	}
	return format.Expr(s.tree)
}

// rename gives the types and sequences of the text the names that they have in to, and
// reports whether it has any of those.
func (s *storedText) rename(to map[schema.ObjectID]*schema.Object) (found bool) {
	for call, o := range s.sequences {
		if n := to[o.ID]; n != nil {
			nameSequence(call, n)
			found = true
		}
	}
	for ref, d := range s.types {
		if n := to[schema.ObjectID(d.OID)]; n != nil {
			nameType(ref, d, n.Namespace, n.Name)
			found = true
		}
	}
	return found
}

// name notes what a column reference was bound to.
func (n *naming) name(ref *ast.ColumnRef, e expr.Expr) {
	if c, ok := e.(expr.Column); ok && n != nil {
		n.columns[ref] = c.Index
	}
}

// typed notes a type name that was bound to t.
func (n *naming) typed(name *ast.TypeName, t types.Type) {
	if t.Def != nil && t.Def.Name != "" && n != nil {
		n.types[name] = t.Def
	}
}

// texts calls f with every text of an expression over columns that t stores.
func texts(t *schema.Table, f func(text *string) error) error {
	for i := range t.Columns {
		if c := &t.Columns[i]; c.Generated {
			if err := f(&c.Default); err != nil {
				return err
			}
		}
	}
	for i := range t.Checks {
		if err := f(&t.Checks[i].Text); err != nil {
			return err
		}
	}
	for i := range t.Indexes {
		if err := indexTexts(&t.Indexes[i], f); err != nil {
			return err
		}
	}
	return nil
}

// indexTexts calls f with the texts of the expressions of an index.
func indexTexts(x *schema.Index, f func(text *string) error) error {
	for k := range x.Keys {
		if x.Keys[k].Column < 0 {
			if err := f(&x.Keys[k].Expr); err != nil {
				return err
			}
		}
	}
	if x.Predicate == "" {
		return nil
	}
	return f(&x.Predicate)
}

// renameTableColumn renames a column, also where expressions of the table name it.
func (b *binder) renameTableColumn(t *schema.Table, a *ast.AlterAction) error {
	if isSystemColumn(a.To) {
		return sqlerr.New(sqlerr.DuplicateColumn, "column name \"%s\" conflicts with a system column name", a.To)
	}
	old := t.Clone() // the texts are of its names
	if err := renameColumn(t.Columns, t.Name, a.Name, a.To); err != nil {
		return err
	}
	i := old.Column(a.Name)
	return texts(t, func(text *string) error {
		s, err := b.storedText(old, *text)
		if err == nil && s.namesColumn(i) {
			*text = s.renameColumn(i, a.To)
		}
		return err
	})
}

// followRenames puts the names and namespaces that c gives to types and sequences into the
// expressions of all tables.
func (b *binder) followRenames(c *change) error {
	renamed := map[schema.ObjectID]*schema.Object{}
	var were []string
	for id, n := range c.objects {
		if o := c.view.ObjectByID(id); o != nil && (o.Namespace != n.Namespace || o.Name != n.Name) {
			renamed[id], were = n, append(were, unquoted(o.Name))
		}
	}
	access, owner := b.access, b.viewOwner // nothing of these expressions runs: they need no privileges
	b.viewOwner = schema.BootstrapRole
	defer func() { b.access, b.viewOwner = access, owner }()
	for _, t := range c.view.Tables() {
		n := cmp.Or(c.tables[t.ID], t).Clone()
		changed := false
		one := func(text *string) error {
			plain := unquoted(*text)
			if !strings.Contains(plain, "::") || !slices.ContainsFunc(were, func(name string) bool { return strings.Contains(plain, name) }) {
				return nil // it names none of them
			}
			s, err := b.storedText(n, *text)
			if err == nil && s.rename(renamed) {
				*text, changed = format.Expr(s.tree), true
			}
			return err
		}
		for i := range n.Columns {
			if c := &n.Columns[i]; !c.Generated {
				if err := one(&c.Default); err != nil {
					return err
				}
			}
		}
		if err := texts(n, one); err != nil {
			return err
		}
		if changed {
			*c.table(t) = *n
		}
	}
	return nil
}

// unquoted leaves out of a text what quoting may have added to a name in it.
func unquoted(text string) string {
	return strings.Map(func(r rune) rune {
		if r == '"' || r == '\'' || r == '\\' {
			return -1
		}
		return r
	}, text)
}

// indexNames reports whether index x of t has to do with column i.
func (b *binder) indexNames(t *schema.Table, x *schema.Index, i int) (named bool, err error) {
	named = slices.Contains(x.Columns(), i) || slices.Contains(x.Include, i)
	err = indexTexts(x, func(text *string) error {
		s, err := b.storedText(t, *text)
		named = named || err == nil && s.namesColumn(i)
		return err
	})
	return named, err
}
