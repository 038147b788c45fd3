package bind

import (
	"slices"

	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/planner/privilege"
	"github.com/dejaq/fasti/planner/resolve"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/ast"
	"github.com/dejaq/fasti/sql/syntax/parse"
)

// through is a view through which rows of a table are written: its query reads one table, or
// another such view, and does no more than to choose rows and columns (manual, CREATE VIEW,
// Updatable Views). A statement on it is one on the table in which the names are the view's.
type through struct {
	view  *schema.Object
	query *ast.Select
	ref   *ast.TableRef   // what the query reads
	shown *schema.ViewRef // the same, as it was when the view was made
	below *through        // what it reads, if that is a view
	table *schema.Table
	// places are by column the place in what the query reads, -1 for a computed one.
	places []int
	access *privilege.Access
}

// refusal says which view cannot be written through, and why.
type refusal struct {
	view   *schema.Object
	reason string
}

// readsItself is the reason for a view that CREATE OR REPLACE has made part of a cycle.
const readsItself = "Views that read themselves are not automatically updatable."

// throughView returns a view as something to write through, else nil and a refusal. above lists the
// views that have led to o.
func throughView(view *catalog.View, o *schema.Object, above ...schema.ObjectID) (*through, refusal) {
	no := func(reason string) (*through, refusal) { return nil, refusal{o, reason} }
	if slices.Contains(above, o.ID) {
		return no(readsItself)
	}
	if o.Rollup() != nil {
		return throughRollup(view, o), refusal{}
	}
	list, err := parse.Parse(o.View.Text, parse.Options{})
	if err != nil || len(list) != 1 {
		return no("Its text means nothing any more.")
	}
	q, ok := list[0].AST.(*ast.Select)
	if _, op := list[0].AST.(*ast.SetOp); op {
		return no("Views containing UNION, INTERSECT, or EXCEPT are not automatically updatable.")
	}
	const single = "Views that do not select from a single table or view are not automatically updatable."
	switch {
	case !ok:
		return no(single)
	case q.Distinct:
		return no("Views containing DISTINCT are not automatically updatable.")
	case q.GroupBy != nil:
		return no("Views containing GROUP BY are not automatically updatable.")
	case q.Having != nil:
		return no("Views containing HAVING are not automatically updatable.")
	case q.With != nil:
		return no("Views containing WITH are not automatically updatable.")
	case q.Tail.Limit != nil || q.Tail.Offset != nil:
		return no("Views containing LIMIT or OFFSET are not automatically updatable.")
	case q.Latest != nil || q.AsOf != nil:
		return no("Views containing LATEST ON or AS OF SYSTEM TIME are not updatable.")
	}
	computed := make([]ast.Expr, 0, len(q.Targets)+len(q.Tail.OrderBy))
	for _, t := range q.Targets {
		computed = append(computed, t.Expr)
	}
	for _, o := range q.Tail.OrderBy {
		computed = append(computed, o.Expr)
	}
	for _, of := range []struct {
		kind function.Kind
		name string
	}{{function.Aggregate, "aggregate"}, {function.Window, "window"}, {function.SetReturning, "set-returning"}} {
		if slices.ContainsFunc(computed, func(e ast.Expr) bool { return callsKind(view, o, e, of.kind) }) {
			return no("Views that return " + of.name + " functions are not automatically updatable.")
		}
	}
	if len(q.From) != 1 {
		return no(single)
	}
	ref, ok := q.From[0].(*ast.TableRef)
	if !ok {
		return no(single)
	}
	if ref.Sample != nil {
		return no("Views containing TABLESAMPLE are not automatically updatable.")
	}
	v := &through{view: o, query: q, ref: ref, shown: (&viewing{refs: o.View.Refs}).find(ref.Pos)}
	if v.shown == nil { // a system table
		return no(single)
	}
	if below := view.ObjectByID(v.shown.ID); below != nil {
		if below.Kind != schema.ViewObject {
			return no(single)
		}
		var r refusal
		if v.below, r = throughView(view, below, append(above, o.ID)...); v.below == nil {
			return nil, r
		}
		v.table = v.below.table
	} else if v.table = view.TableByID(schema.TableID(v.shown.ID)); v.table == nil || v.table.Materialized != nil {
		return no(single)
	}
	for _, t := range q.Targets {
		v.places = append(v.places, v.place(t.Expr))
	}
	return v, refusal{}
}

// callsKind reports whether e, an expression of the view o, calls a function of a kind outside subqueries.
func callsKind(view *catalog.View, o *schema.Object, e ast.Expr, kind function.Kind) bool {
	found := false
	ast.Walk(e, func(n any) bool {
		switch n := n.(type) {
		case *ast.Subquery:
			return false
		case *ast.FuncCall:
			name := n.Name.Parts[len(n.Name.Parts)-1]
			switch {
			case n.Over != nil:
				found = found || kind == function.Window
			case kind == function.Aggregate:
				_, aggregate := function.Exists(name)
				if ref := (&viewing{refs: o.View.Refs}).find(n.Name.Pos); ref != nil {
					called := view.ObjectByID(ref.ID)
					aggregate = called != nil && called.Function != nil && called.Function.Aggregate != nil
				}
				found = found || aggregate
			default:
				found = found || function.Has(name, kind)
			}
		}
		return true
	})
	return found
}

// reads returns the columns of what the query reads.
func (v *through) reads() []schema.Column {
	if v.below != nil {
		return v.below.view.View.Columns
	}
	return v.table.Columns
}

// place returns where the column is that e names, -1 for any other expression.
func (v *through) place(e ast.Expr) int {
	ref, ok := e.(*ast.ColumnRef)
	if !ok {
		return -1
	}
	name := ref.Parts[len(ref.Parts)-1]
	i := slices.Index(v.ref.Alias.Cols, name)
	if renamed := len(v.ref.Alias.Cols); i < 0 {
		if i = slices.IndexFunc(v.shown.Columns[renamed:], func(c schema.ViewColumn) bool { return c.Name == name }); i < 0 {
			return -1 // of the system, or a whole row
		}
		i += renamed
	}
	id := v.shown.Columns[i].ID
	return slices.IndexFunc(v.reads(), func(c schema.Column) bool { return c.ID == id })
}

// column returns the ordinal of the table's column that column i is; verb says what a
// statement wants with it.
func (v *through) column(i int, verb string) (int, error) {
	switch k := v.places[i]; {
	case k < 0:
		return -1, sqlerr.New(sqlerr.FeatureNotSupported, "cannot %s column \"%s\" of view \"%s\"", verb, v.view.View.Columns[i].Name, v.view.Name).
			WithDetail("View columns that are not columns of their base relation are not updatable.")
	case v.below != nil:
		return v.below.column(k, verb)
	default:
		return k, nil
	}
}

// names returns the table's names for columns of the view.
func (v *through) names(list []ast.Name, verb string) ([]ast.Name, error) {
	if v == nil {
		return list, nil
	}
	out := slices.Clone(list)
	for k, n := range list {
		i := slices.IndexFunc(v.view.View.Columns, func(c schema.Column) bool { return c.Name == n.Parts[0] })
		if i < 0 {
			return nil, sqlerr.New(sqlerr.UndefinedColumn, "column \"%s\" of relation \"%s\" does not exist", n.Parts[0], v.view.Name).At(n.Pos)
		}
		o, err := v.column(i, verb)
		if err != nil {
			return nil, err
		}
		out[k].Parts = slices.Clone(n.Parts)
		out[k].Parts[0] = v.table.Columns[o].Name
	}
	return out, nil
}

// findDefault returns the highest view with a default for a column of the table, and the view's column.
func (v *through) findDefault(ordinal int) (*schema.Object, int) {
	for ; v != nil; v = v.below {
		for i := range v.view.View.Columns {
			if v.view.View.Columns[i].Default == "" {
				continue
			}
			if o, err := v.column(i, ""); err == nil && o == ordinal {
				return v.view, i
			}
		}
	}
	return nil, 0
}

// defaultThrough binds the result of findDefault. As in PostgreSQL, it counts as a value that the statement gives.
func (b *Binder) defaultThrough(t *schema.Table, ordinal int, view *schema.Object, column int) (expr.Expr, error) {
	if err := explicit(t.Columns[ordinal], ""); err != nil {
		return nil, err
	}
	e, err := b.defaultOf(ViewAsTable(view), column)
	if err != nil {
		return nil, err
	}
	return b.AssignTo(e, t, ordinal, -1)
}

// assignments is names for the items of SET. DEFAULT is that of the view's column there, and not the table's.
func (v *through) assignments(list []ast.Assignment) ([]ast.Assignment, error) {
	if v == nil {
		return list, nil
	}
	value := func(e ast.Expr, names []ast.Name, k int) ast.Expr {
		d, ok := e.(*ast.Default)
		if !ok || k >= len(names) {
			return e
		}
		shown := ViewAsTable(v.view)
		if text := shown.Columns[shown.Column(names[k].Parts[0])].Default; text != "" {
			if parsed, err := parse.Parse("SELECT "+text, parse.Options{}); err == nil {
				if q, ok := parsed[0].AST.(*ast.Select); ok {
					return q.Targets[0].Expr
				}
			}
		}
		return &ast.Const{Node: d.Node, Kind: ast.Null}
	}
	out := slices.Clone(list)
	for i := range out {
		var err error
		if out[i].Cols, err = v.names(out[i].Cols, "update"); err != nil {
			return nil, err
		}
		out[i].Value = value(out[i].Value, list[i].Cols, 0)
		if r, ok := out[i].Value.(*ast.Row); ok {
			row := *r
			row.Elems = slices.Clone(r.Elems)
			for k, e := range row.Elems {
				row.Elems[k] = value(e, list[i].Cols, k)
			}
			out[i].Value = &row
		}
	}
	return out, nil
}

// conflict is names for ON CONFLICT.
func (v *through) conflict(c *ast.OnConflict) (*ast.OnConflict, error) {
	if v == nil || c == nil {
		return c, nil
	}
	out := *c
	out.Target = slices.Clone(c.Target)
	for i, e := range c.Target {
		ref, ok := e.(*ast.ColumnRef)
		if !ok || c.Where != nil {
			return nil, sqlerr.NotSupported("ON CONFLICT of an expression or with WHERE through view \"%s\"", v.view.Name)
		}
		names, err := v.names([]ast.Name{{Pos: ref.Pos, Parts: ref.Parts}}, "insert into")
		if sqlerr.Code(err) == sqlerr.UndefinedColumn {
			err = sqlerr.New(sqlerr.UndefinedColumn, "column \"%s\" does not exist", ref.Parts[0]).At(ref.Pos)
		}
		if err != nil {
			return nil, err
		}
		for _, column := range v.view.View.Columns {
			if column.Name == ref.Parts[0] {
				v.access.Reads(column.ID)
			}
		}
		out.Target[i] = &ast.ColumnRef{Node: ref.Node, Parts: names[0].Parts}
	}
	var err error
	out.Update, err = v.assignments(c.Update)
	return &out, err
}

// target finds the table that a statement changes, and the view through which it does so,
// nil when it names the table; verb is as in "cannot delete from view".
func (b *Binder) target(n ast.Name, verb string) (*schema.Table, *through, error) {
	if err := b.CheckSchemaUsage(n); err != nil {
		return nil, nil, resolve.WithPosition(err, n.Pos)
	}
	n, err := b.RelationName(n)
	if err != nil {
		return nil, nil, err
	}
	o := b.FindObject(n, schema.ViewObject, schema.SequenceObject)
	if o == nil || o.Kind != schema.ViewObject {
		t, err := b.LookupWritableTable(n)
		return t, nil, err
	}
	if hasInsteadTrigger(o, verb) {
		return ViewAsTable(o), nil, nil
	}
	v, no := throughView(b.View(), o)
	if b.naming.skipsLateChecks() && (v == nil || slices.Contains(v.places, -1)) {
		// The body is only analyzed, and pg_dump creates the view's triggers after the function.
		t := ViewAsTable(o)
		t.Triggers = []schema.Trigger{{Timing: schema.InsteadOf}}
		return t, nil, nil
	}
	for w := v; w != nil; w = w.below {
		if hasInsteadTrigger(w.view, verb) {
			return nil, nil, sqlerr.NotSupported("writing through view \"%s\" to a view with an INSTEAD OF trigger", o.Name)
		}
	}
	if v != nil && verb != "delete from" && !v.writesSome() {
		v, no = nil, refusal{o, "Views that have no updatable columns are not automatically updatable."}
	}
	if no.reason == readsItself {
		return nil, nil, sqlerr.New(sqlerr.InvalidObjectDefinition, "infinite recursion detected in rules for relation \"%s\"", no.view.Name)
	}
	if v == nil {
		return nil, nil, sqlerr.New(sqlerr.ObjectNotInPrerequisiteState, "cannot %s view \"%s\"", verb, no.view.Name).WithDetail("%s", no.reason)
	}
	if v.table.StoresRollup() {
		b.noteRollupWrite(v.table)
	}
	return v.table, v, nil
}

// writesSome reports whether some column can be written.
func (v *through) writesSome() bool {
	for i := range v.places {
		if _, err := v.column(i, ""); err == nil {
			return true
		}
	}
	return false
}

// usesTarget notes what a statement does with its table, and with the views v above it, each
// on behalf of the owner of the one before.
func (b *Binder) usesTarget(t *schema.Table, v *through, need schema.Privilege) *privilege.Access {
	if isView(t) {
		return b.RequireObject(b.View().ObjectByID(schema.ObjectID(t.ID)), need)
	}
	if v == nil {
		return b.RequireTable(t, false, need)
	}
	v.access = b.RequireObject(v.view, need)
	access := b.asViewRole(v.view).usesTarget(t, v.below, need)
	if v.access.Below = access; v.below != nil {
		v.access.Below = v.below.access
	}
	return access
}

// written notes for the views what columns of the table are written, which is known by now.
func (v *through) written(a *privilege.Access) {
	for ; v != nil; v = v.below {
		for i, c := range v.view.View.Columns {
			o, err := v.column(i, "")
			if err != nil {
				continue
			}
			if slices.Contains(a.Inserted, v.table.Columns[o].ID) {
				v.access.Inserted = append(v.access.Inserted, c.ID)
			}
			if slices.Contains(a.Updated, v.table.Columns[o].ID) {
				v.access.Updated = append(v.access.Updated, c.ID)
			}
		}
	}
}

// seen returns what a statement sees of v, where row is a row of the table; without a view
// row itself. The table's columns are behind the others, without names.
func (b *Binder) seen(v *through, row *item) (*item, error) {
	if v == nil {
		return row, nil
	}
	below, err := b.seen(v.below, row)
	if err != nil {
		return nil, err
	}
	it := &item{name: v.view.Name, namespace: v.view.Namespace, relSeen: true, colsSeen: true, hides: true}
	for _, c := range row.cols {
		it.system = append(it.system, itemCol{id: c.id, t: c.t})
	}
	err = b.inside(v, below, func(b *Binder, sc *scope) error {
		for i, t := range v.query.Targets {
			e, err := b.bind(t.Expr, sc)
			if err == nil && e.Type().ID == types.Unknown {
				e, err = b.known(e, types.Of(types.Text), -1)
			}
			if err != nil {
				return err
			}
			col := v.view.View.Columns[i]
			c := itemCol{name: col.Name, t: e.Type(), from: v.access, column: col.ID}
			if ref, ok := e.(expr.Column); ok {
				c.id = ref.Index
			} else {
				c.value = clean(e, 0)
			}
			it.cols = append(it.cols, c)
		}
		return nil
	})
	return it, err
}

// inside calls f in the place of the query of v, which reads below. It refuses what needs a
// join with a subquery.
func (b *Binder) inside(v *through, below *item, f func(*Binder, *scope) error) error {
	it := *below
	if err := it.rename(it.show(v.shown, v.ref, v.reads()), "table", -1); err != nil {
		return err
	}
	// What the view's own query reads needs no Select by itself; see privilege.Access.Below.
	for a := v.access; a != nil; a = a.Below {
		defer func(need schema.Privilege) { a.Need = need }(a.Need)
	}
	var subs []attachment
	err := f(b.inView(v.view), &scope{items: []*item{&it}, entries: []*item{&it}, scalars: &subs})
	if err == nil && len(subs) > 0 {
		err = sqlerr.NotSupported("writing through view \"%s\", which has a subquery there,", v.view.Name)
	}
	return resolve.WithoutPosition(err)
}

// chosen drops the rows of n that v does not show; row is the table's in n.
func (b *Binder) chosen(v *through, n logical.Node, row *item) (logical.Node, error) {
	if v == nil {
		return n, nil
	}
	n, err := b.chosen(v.below, n, row)
	if err != nil {
		return nil, err
	}
	below, err := b.seen(v.below, row)
	if err != nil {
		return nil, err
	}
	err = b.inside(v, below, func(b *Binder, sc *scope) (err error) {
		n, err = b.filter(n, v.query.Where, sc.in(inWhere))
		return err
	})
	return withViewBarrier(v.view, n), err
}

// rowChecks binds what a new row of t must fulfil: the CHECK constraints, then the conditions
// of the views with a CHECK OPTION, those below first.
func (b *Binder) rowChecks(t *schema.Table, v *through) ([]physical.Check, error) {
	checks, err := b.TableChecks(t)
	if err != nil {
		return nil, err
	}
	more, err := b.viewChecks(v, false)
	return append(checks, more...), err
}

func (b *Binder) viewChecks(v *through, cascaded bool) ([]physical.Check, error) {
	if v == nil {
		return nil, nil
	}
	option := v.view.View.Check
	checks, err := b.viewChecks(v.below, cascaded || option == "cascaded")
	if err != nil || v.query.Where == nil || !cascaded && option == "" {
		return checks, err
	}
	row := b.rowItem(v.table, "")
	below, err := b.seen(v.below, row)
	if err != nil {
		return nil, err
	}
	err = b.inside(v, below, func(b *Binder, sc *scope) error {
		sc.clause = inWhere
		cond, err := b.condition(v.query.Where, sc, "WHERE")
		if err == nil {
			checks = append(checks, physical.Check{Name: v.view.Name, View: true, Cond: overRow(clean(cond, 0), row)})
		}
		return err
	})
	return checks, err
}

// Updatable returns which columns of a view INSERT and UPDATE may name; ok is whether rows
// can be deleted through it.
func Updatable(view *catalog.View, o *schema.Object) (columns []bool, ok bool) {
	columns = make([]bool, len(o.View.Columns))
	v, _ := throughView(view, o)
	if v == nil {
		return columns, false
	}
	for i := range columns {
		_, err := v.column(i, "")
		columns[i] = err == nil
	}
	return columns, true
}
