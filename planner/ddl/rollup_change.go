package ddl

import (
	"cmp"
	"slices"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/bind"
	"github.com/dejaq/fasti/planner/bound"
	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/planner/resolve"
	"github.com/dejaq/fasti/planner/stored"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/ast"
)

// This file changes the query of a continuous aggregate. Its frozen buckets cannot be computed again, so
// their rows are carried over. All other buckets become stale by schema.Rollup.Revision.

// replaceRollup binds CREATE OR REPLACE for the existing relation o, which is nil unless it is a view.
// Options that s does not name stay as they are.
func (b *binder) replaceRollup(c *bound.Change, st *bound.Statement, o *schema.Object, s *ast.CreateMaterializedView, cols []logical.Col) error {
	if o.Rollup() == nil {
		return sqlerr.New(sqlerr.WrongObjectType, "\"%s\" is not a continuous aggregate", s.Name.Parts[len(s.Name.Parts)-1])
	}
	if err := b.CheckOwner("continuous aggregate", o.Name, o.Owner); err != nil {
		return err
	}
	view := c.Object(o)
	b.altered = rollupRowsOf(c, o)
	if err := b.redefineRollup(view, s, cols); err != nil {
		return err
	}
	options := slices.DeleteFunc(slices.Clone(s.Options), func(w ast.Option) bool {
		return slices.Contains([]string{"continuous", "create_group_indexes", "finalized"}, timescaleOption(w.Name))
	})
	if s.WithData {
		st.Populate = []string{o.Namespace, o.Name}
	}
	return b.alterRollupWith(c, st, view, []ast.AlterAction{{Kind: "SET", Options: options}})
}

// redefineRollup gives the change's copy of a continuous aggregate the query of s, and its table in b.altered the columns.
func (b *binder) redefineRollup(view *schema.Object, s *ast.CreateMaterializedView, cols []logical.Col) error {
	o := &schema.Object{Kind: schema.ViewObject, Namespace: view.Namespace, Name: view.Name, Owner: view.Owner, View: &schema.View{}}
	def, err := b.defineRollup(o, s, cols, false)
	if err != nil {
		return err
	}
	o.View.Rollup = view.Rollup()
	if err := replaceView(view, o); err != nil {
		return err
	}
	return b.reshapeRollup(view, def, b.altered)
}

// addRollupColumn binds ADD COLUMN name type GENERATED ALWAYS AS (expression) STORED, as TimescaleDB spells a further
// output of the query.
func (b *binder) addRollupColumn(st *bound.Statement, view *schema.Object, a *ast.AlterAction) error {
	d := a.Column
	if slices.ContainsFunc(view.View.Columns, func(c schema.Column) bool { return c.Name == d.Name }) {
		if !a.IfExists {
			return sqlerr.New(sqlerr.DuplicateColumn, "column \"%s\" of relation \"%s\" already exists", d.Name, view.Name)
		}
		st.Notice("column \"%s\" of relation \"%s\" already exists, skipping", d.Name, view.Name)
		return nil
	}
	if len(d.Constraints) != 1 || d.Constraints[0].Kind != "GENERATED" || d.NotNull || d.Default != nil || d.Collation != nil {
		return sqlerr.NotSupported("this definition of a column of a continuous aggregate").
			WithHint("Write ADD COLUMN name type GENERATED ALWAYS AS (aggregate) STORED.")
	}
	e := d.Constraints[0].Expr
	if err := checkOneValuePerGroup(e); err != nil {
		return err
	}
	want, err := b.LookupType(d.Type, nil)
	if err != nil {
		return err
	}
	uses, err := b.analyze(stored.OfView(view))
	if err != nil {
		return err
	}
	q, err := uses.Extend(b.View(), e, d.Name)
	if err != nil {
		return err
	}
	cols, err := b.ViewOutputs(q)
	if err != nil {
		return resolve.WithoutPosition(err)
	}
	if last := len(cols) - 1; b.DeclaredType(cols[last]) != want {
		column := &schema.Table{Columns: []schema.Column{{Name: d.Name, Type: want}}}
		if _, err := b.AssignTo(cols[last].Ref(), column, 0, -1); err != nil {
			return err
		}
		q.Targets[last].Expr = &ast.Cast{X: q.Targets[last].Expr, Type: d.Type}
		if cols, err = b.ViewOutputs(q); err != nil {
			return resolve.WithoutPosition(err)
		}
	}
	s := &ast.CreateMaterializedView{Query: q}
	for _, c := range view.View.Columns {
		s.Cols = append(s.Cols, c.Name)
	}
	return resolve.WithoutPosition(b.redefineRollup(view, s, cols))
}

// checkOneValuePerGroup refuses what a generation expression of a table must not have either.
func checkOneValuePerGroup(e ast.Expr) (err error) {
	ast.Walk(e, func(n any) bool {
		switch n := n.(type) {
		case *ast.Subquery:
			err = sqlerr.New(sqlerr.FeatureNotSupported, "cannot use subquery in column generation expression").At(n.Pos)
		case *ast.FuncCall:
			if function.Has(n.Name.Parts[len(n.Name.Parts)-1], function.SetReturning) {
				err = sqlerr.New(sqlerr.FeatureNotSupported, "set-returning functions are not allowed in column generation expressions").At(n.Pos)
			}
		}
		return err == nil
	})
	return err
}

// reshapeRollup makes the table in r fit the change's copy of a continuous aggregate, which has the new definition def.
// It starts from the committed table each time, so one statement may call it repeatedly.
func (b *binder) reshapeRollup(view *schema.Object, def bind.RollupDefinition, r *alterRows) error {
	if err := b.RequireLevel(cluster.LevelRollupChanges, "changing the query of a continuous aggregate"); err != nil {
		return err
	}
	old, rows, shown := r.old, r.table, len(b.View().ObjectByID(view.ID).View.Columns)
	if was := view.Rollup(); def.Source != was.Source || def.Bucket != was.Bucket || min(def.BucketColumn, shown) != old.Time {
		return sqlerr.NotSupported("changing the source or the bucket of continuous aggregate \"%s\"", view.Name).
			WithHint("Create another continuous aggregate, and INSERT the frozen buckets into it.")
	}
	view.Rollup().Revision++
	columns := slices.Clone(view.View.Columns)
	if def.HiddenBucket != nil {
		columns = append(columns, *def.HiddenBucket)
	}
	if len(columns) > maxTableColumns {
		return sqlerr.New(sqlerr.TooManyColumns, "tables can have at most %d columns", maxTableColumns)
	}
	if i := slices.Index(rows.OrderBy, rows.Time); i >= 0 {
		rows.OrderBy[i] = def.BucketColumn
	}
	rows.Columns, rows.Time = nil, def.BucketColumn
	clear(r.values)
	for i, c := range columns {
		rows.Columns = append(rows.Columns, schema.Column{ID: c.ID, Name: c.Name, Type: c.Type, Collation: c.Collation})
		from := i // a column has the same ID in the view and in the table, so a hidden bucket moves to the end
		if i == rows.Time {
			from = old.Time
		}
		switch {
		case i != rows.Time && i >= shown: // it is new, and so NULL in the frozen rows
			if i < len(old.Columns) {
				r.values[c.ID] = expr.Const{T: c.Type, Value: vector.NullDatum}
			}
		case from != i || !retyping{}.keepsValues(old.Columns[from].Type, c.Type):
			was := old.Columns[from]
			value, ok, err := b.Coerce(expr.Column{Index: int(was.ID), T: was.Type}, c.Type, function.Assignment, -1)
			if !ok || err != nil {
				return cmp.Or[error](err, sqlerr.NotSupported("changing column \"%s\" of continuous aggregate \"%s\" from %s to %s", c.Name, view.Name, was.Type, c.Type))
			}
			r.values[c.ID] = value
		}
	}
	r.anew = r.anew || len(r.values) > 0
	nameRollupColumns(rows, view.View)
	return nil
}

// widens reports whether one type is a wider form of another, so that the history of a continuous aggregate
// stays right. Only an integer stays a time under another type.
func widens(from, to types.Type, isTime bool) bool {
	if (retyping{}).keepsValues(from, to) {
		return true
	}
	ranks := []types.ID{types.Int2, types.Int4, types.Int8, types.Numeric, types.Float8}
	if isTime {
		ranks = ranks[:3]
	}
	from, to = from.Base(), to.Base()
	digits, scale, isLimited := from.PrecisionScale()
	newDigits, newScale, _ := to.PrecisionScale()
	switch i := slices.Index(ranks, from.ID); {
	case from.ID == types.Float4:
		return to.ID == types.Float8
	case from.ID == types.Numeric && to.ID == types.Numeric:
		return isLimited && newScale >= scale && newDigits-newScale >= digits-scale
	default:
		return i >= 0 && slices.Index(ranks, to.ID) > i && (to.ID != types.Numeric || newScale >= 0)
	}
}

// retypeRollups lets continuous aggregates follow the new types of columns that they read, and so those above them.
func (b *binder) retypeRollups(c *bound.Change, list []*schema.Object) error {
	if len(list) == 0 {
		return nil
	}
	var tables []*alterRows
	for i := 0; i < len(list); i++ {
		o := list[i]
		at := slices.IndexFunc(tables, func(r *alterRows) bool { return r.old.ID == o.Rollup().Rows })
		if at < 0 {
			at, tables = len(tables), append(tables, rollupRowsOf(c, o))
		}
		if err := b.retypeRollup(c, c.Object(o), tables[at]); err != nil {
			return err
		}
		list = append(list, b.View().RollupsOn(o.ID)...)
	}
	for _, r := range tables {
		if err := b.alterRows(c, r); err != nil {
			return err
		}
	}
	return b.checkReadersOfRollups(c)
}

// retypeRollup gives the change's copy of a continuous aggregate the types that its query has after the change.
func (b *binder) retypeRollup(c *bound.Change, view *schema.Object, r *alterRows) error {
	after, err := b.View().Preview(withoutNewParts(b.View(), c.Plan.Change))
	if err != nil {
		return err
	}
	options := b.Options
	options.View, options.Catalog, options.User = after, previewCatalog{options.Catalog, after}, ""
	var def bind.RollupDefinition
	q, err := b.withoutNarrowingCasts(view, options)
	if err == nil {
		def, err = bind.New(options).AnalyzeRollup(view, q, true)
	}
	if err != nil {
		return sqlerr.NotSupported("a type for which the query of continuous aggregate \"%s\" fails", view.Name).WithDetail("%v", err)
	}
	for i, t := range def.Types {
		view.View.Columns[i].Type = t
		if d := cmp.Or(t.Domain, t.Def); d != nil && d.OID != 0 {
			stored.OfView(view).AddDepends([]schema.Dependency{{ID: schema.ObjectID(d.OID)}})
		}
	}
	return b.reshapeRollup(view, def, r)
}

// withoutNarrowingCasts returns the query of a view, after it has removed the casts that have widened a value and would
// now round it. The stored text spells out implicit casts, as that of a smallint in coalesce(v, 0).
func (b *binder) withoutNarrowingCasts(view *schema.Object, after resolve.Options) (ast.Query, error) {
	for { // removing a cast may widen the operand of another
		was, err := b.analyze(stored.OfView(view))
		if err != nil {
			return nil, err
		}
		now, err := bind.Analyzer{Options: after}.Analyze(stored.OfView(view))
		if err != nil {
			return nil, err
		}
		wasWidening, narrowing := map[int]bool{}, map[*ast.Cast]bool{}
		for cast, k := range was.Casts {
			wasWidening[cast.Type.Pos] = k.From.Base().ID != k.To.ID && k.To.Domain == nil && widens(k.From, k.To, false) // no other is implicit
		}
		for cast, k := range now.Casts {
			// A float reads back from its numeric, which a function such as round may need.
			if wasWidening[cast.Type.Pos] && !widens(k.From, k.To, false) && k.To != types.Of(types.Numeric) {
				narrowing[cast] = true
			}
		}
		if len(narrowing) == 0 {
			q, _ := now.Tree.Statements[0].(ast.Query)
			return q, nil
		}
		if err := now.RemoveCasts(narrowing); err != nil {
			return nil, err
		}
	}
}

// checkReadersOfRollups refuses a change that retypes a column of a continuous aggregate which other stored SQL reads.
func (b *binder) checkReadersOfRollups(c *bound.Change) error {
	texts, err := b.analyzeDependents(c.Plan.Change)
	if err != nil {
		return err
	}
	for _, u := range texts.uses {
		for _, s := range u.Sources {
			view := c.Objects[s.ID]
			if view.Rollup() == nil || s.Access == nil || u.Text.Object.Rollup() != nil {
				continue
			}
			for i, was := range b.View().ObjectByID(s.ID).View.Columns {
				if was.Type != view.View.Columns[i].Type && (slices.Contains(s.Access.Read, was.ID) || slices.Contains(u.WholeRows, s.ID)) {
					return errUsedByView(texts.describe(u.Text), was.Name)
				}
			}
		}
	}
	return nil
}
