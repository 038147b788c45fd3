package bind

import (
	"slices"

	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/bound"
	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/planner/privilege"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/ast"
)

// changed is what UPDATE and DELETE have in common: the rows to change.
type changed struct {
	table   *schema.Table
	view    *through // that the statement names, else nil
	node    logical.Node
	scan    *logical.Scan
	item    *item // of the table, old values
	access  *privilege.Access
	scope   *scope
	locator logical.Col
	// security is nil unless policies restrict the statement. barrier is then the node above scan.
	security *rowSecurity
	barrier  *logical.Limit
	// old has the IDs of the columns of a view with INSTEAD OF triggers, and is nil for a table.
	old []int
	// bucket is like old for a continuous aggregate, but has only the ID of the bucket.
	bucket []int
	// mayRepeat says that node has a join in which a row may find several partners.
	mayRepeat bool
}

// rowsToChange binds the table, the other tables, WHERE and Cockroach's ORDER
// BY and LIMIT.
func (b *Binder) rowsToChange(need schema.Privilege, ref *ast.TableRef, more []ast.TableExpr, sc *scope) (*changed, error) {
	verb := "update"
	if need == schema.Delete {
		verb = "delete from"
	}
	t, v, err := b.target(ref.Name, verb)
	if err != nil {
		return nil, err
	}
	if ref.Index != "" {
		return nil, sqlerr.NotSupported("index hint").At(ref.Pos)
	}
	if isView(t) {
		return b.viewRowsToChange(need, t, ref, more, sc)
	}
	alias := ref.Alias.Name
	if alias == "" || v != nil {
		alias = t.Name
	}
	c := &changed{table: t, view: v, scan: b.scan(t, false, alias, true), scope: sc}
	c.locator, c.scan.Only = c.scan.Out[0], ref.Only
	for below := v; below != nil; below = below.below {
		c.scan.Only = below.ref.Only
	}
	c.item = itemOf(c.scan)
	c.access = b.usesTarget(t, v, need)
	c.item.of(c.access, t.Columns)
	seen, err := b.seen(v, c.item)
	if err != nil {
		return nil, err
	}
	if err := seen.rename(ref.Alias, "table", ref.Pos); err != nil {
		return nil, err
	}
	sc.items = append(sc.items, seen)
	sc.entries = append(sc.entries, seen)
	if c.security, err = b.rowSecurityOf(t, v); err != nil {
		return nil, err
	}
	if c.node = c.scan; c.security != nil {
		c.barrier = barrierOver(c.scan)
		c.node = c.barrier
	}
	if v != nil && t.StoresRollup() { // a refresh names the table itself
		if err := b.readRollupRows(c); err != nil {
			return nil, err
		}
	}
	if c.node, err = b.chosen(v, c.node, c.item); err != nil {
		return nil, err
	}
	return b.joinOthers(c, more)
}

// joinOthers joins the rows to change with the tables of FROM or USING.
func (b *Binder) joinOthers(c *changed, more []ast.TableExpr) (*changed, error) {
	if sc := c.scope; len(more) > 0 {
		// The other tables do not see the target.
		fsc := &scope{parent: sc.parent, entries: sc.entries, ctes: sc.ctes}
		n, err := b.from(more, fsc)
		if err != nil {
			return nil, err
		}
		if err := sc.add(fsc.items, 0); err != nil {
			return nil, err
		}
		sc.entries = fsc.entries
		c.node, c.mayRepeat = &logical.Join{Kind: physical.Inner, Left: c.node, Right: n}, !atMostOne(n)
	}
	return c, nil
}

// restrict applies WHERE, ORDER BY and LIMIT. A row that joins with several
// others is changed once.
func (b *Binder) restrict(c *changed, where ast.Expr, tail *ast.Tail) error {
	var err error
	if c.node, err = b.filter(c.node, where, c.scope.in(inWhere)); err != nil {
		return err
	}
	if c.mayRepeat && c.old == nil {
		c.node = &logical.DistinctOn{Input: c.node, Keys: []expr.Expr{c.locator.Ref()}}
	}
	if len(tail.OrderBy) > 0 {
		s := &logical.Sort{Input: c.node, Limit: -1}
		for _, o := range tail.OrderBy {
			e, err := b.bindClean(o.Expr, c.scope.in(inOrderBy))
			if err != nil {
				return err
			}
			s.Keys = append(s.Keys, physical.SortKey{Expr: e, Desc: o.Desc, NullsFirst: o.NullsFirst})
		}
		c.node = s
	}
	c.node, err = b.limit(c.node, tail, c.scope)
	return err
}

func (b *Binder) update(s *ast.Update) (*bound.Statement, error) {
	sc := &scope{ctes: b.visibleCTEs()}
	ctes, err := b.with(s.With, sc)
	if err != nil {
		return nil, err
	}
	c, err := b.rowsToChange(schema.Update, s.Table, s.From, sc)
	if err != nil {
		return nil, err
	}
	if err := b.restrict(c, s.Where, &s.Tail); err != nil {
		return nil, err
	}
	values := make([]expr.Expr, len(c.table.Columns))
	var subs []attachment
	ssc := sc.in(inSet)
	ssc.scalars = &subs
	places := make([]int, len(values))
	set, err := c.view.assignments(s.Set)
	if err != nil {
		return nil, err
	}
	for _, a := range set {
		if err := b.assignment(a, c.table, ssc, values, places); err != nil {
			return nil, err
		}
	}
	for i, v := range values {
		if v == nil {
			continue
		}
		c.access.Updated = append(c.access.Updated, c.table.Columns[i].ID)
		if values[i], err = b.AssignTo(v, c.table, i, places[i]); err != nil {
			return nil, err
		}
	}
	c.view.written(c.access)
	if err := b.unusedCTEs(ctes); err != nil {
		return nil, err
	}
	for i, col := range c.item.cols {
		if values[i] == nil {
			values[i] = expr.Column{Index: col.id, T: c.table.Columns[i].Type}
		}
	}
	// RETURNING sees the new values under the table's name, and the other tables.
	row := b.rowItem(c.table, "")
	row.name, row.namespace, row.table = c.item.name, c.item.namespace, c.item.table
	for i := range row.cols {
		row.cols[i].name = c.item.cols[i].name
	}
	seen, err := b.seen(c.view, row.readable(c.access, c.table))
	if err != nil {
		return nil, err
	}
	seen.name, seen.namespace, seen.table = sc.items[0].name, sc.items[0].namespace, sc.items[0].table
	rsc := &scope{items: []*item{seen}, entries: []*item{seen}, ctes: sc.ctes}
	rsc.items = append(rsc.items, sc.items[1:]...)
	rsc.entries = append(rsc.entries, sc.entries[1:]...)
	u := &logical.Update{Table: c.table, Old: slices.Concat(c.old, c.bucket), Locator: c.locator.ID, OldTime: b.needsOldTime(c.table)}
	if rsc, err = b.withVersions(rsc, s.Versions, sc.items[0], seen, c.item.cols...); err != nil {
		return nil, err
	}
	r, err := b.returning(&s.Returning, c.table, rsc, xmax(notRemoved()))
	if err != nil {
		return nil, err
	}
	u.Returning, u.Out = r.exprs, r.out
	if err := c.reveal(schema.Update); err != nil {
		return nil, err
	}
	if c.node, err = attach(c.node, subs, sc, nil); err != nil {
		return nil, err
	}
	if len(s.Tail.OrderBy) == 0 && c.old == nil {
		if keys := b.shiftOrder(c, c.node, values); keys != nil {
			c.node = &logical.Sort{Input: c.node, Keys: keys, Limit: -1}
		}
	}
	p := &logical.Project{Input: c.node, Exprs: []expr.Expr{c.locator.Ref()}, Out: []logical.Col{c.locator}}
	for i, col := range row.cols {
		p.Exprs = append(p.Exprs, values[i])
		p.Out = append(p.Out, logical.Col{ID: col.id, Name: c.table.Columns[i].Name, T: c.table.Columns[i].Type})
		u.Row = append(u.Row, col.id)
	}
	used := logical.Set{}
	for _, e := range u.Returning {
		used.AddExpr(e)
	}
	for _, col := range p.Input.Cols() {
		if (used.Has(col.ID) || slices.Contains(u.Old, col.ID)) && col.ID != c.locator.ID {
			p.Exprs, p.Out = append(p.Exprs, col.Ref()), append(p.Out, col)
		}
	}
	if u.Input, err = b.generate(p, c.table, row); err != nil {
		return nil, err
	}
	if u.Derived, err = b.IndexExprs(c.table); err != nil {
		return nil, err
	}
	if u.Checks, err = b.rowChecks(c.table, c.view); err != nil {
		return nil, err
	}
	if u.Triggers, err = b.Triggers(c.table, schema.OnUpdate, c.access.Updated); err != nil {
		return nil, err
	}
	if u.Routing, err = b.routeWrite(c.table, schema.OnUpdate, c.access.Updated); err != nil {
		return nil, err
	}
	tests := c.security.newRowTests(schema.Update | c.access.Need&schema.Select)
	if u.Input, err = c.security.checkNewRows(u.Input, u.Row, &u.Checks, rowClass{tests: tests}); err != nil {
		return nil, err
	}
	return b.written("UPDATE", u, r), nil
}

// assignment binds one item of SET into values, by ordinal, with the place of
// each value. They get the types of their columns when all are bound.
func (b *Binder) assignment(a ast.Assignment, t *schema.Table, sc *scope, values []expr.Expr, places []int) error {
	var cols []int
	for _, n := range a.Cols {
		i := t.Column(n.Parts[0])
		if i < 0 {
			return sqlerr.New(sqlerr.UndefinedColumn, "column \"%s\" of relation \"%s\" does not exist", n.Parts[0], t.Name).At(n.Pos)
		}
		if err := checkFieldPath(t.Columns[i], n); err != nil {
			return err
		}
		cols = append(cols, i)
	}
	toField := slices.ContainsFunc(a.Cols, func(n ast.Name) bool { return len(n.Parts) > 1 })
	if toField && a.Multiple {
		row, ok := a.Value.(*ast.Row)
		if !ok || len(row.Elems) != len(cols) {
			return sqlerr.NotSupported("assignment to a field among several columns, other than from a row of as many values").At(a.Pos)
		}
		for k, x := range row.Elems {
			if err := b.assignment(ast.Assignment{Pos: a.Cols[k].Pos, Cols: a.Cols[k : k+1], Value: x}, t, sc, values, places); err != nil {
				return err
			}
		}
		return nil
	}
	if a.Target != nil || toField {
		i := cols[0]
		before := values[i]
		switch {
		case before == nil:
			c := sc.items[0].own(i) // the table that is changed comes first
			before = expr.Column{Index: c.id, T: t.Columns[i].Type}
		case !isSetPart(before, t.Columns[i].Type):
			return multipleAssignments(t, i)
		}
		e, err := b.setPart(a, t, i, before, sc)
		values[i], places[i] = e, a.Pos
		return err
	}
	set := func(i int, e expr.Expr, pos int) error {
		if values[i] != nil {
			return multipleAssignments(t, i)
		}
		values[i], places[i] = e, pos
		return nil
	}
	one := func(i int, x ast.Expr) error {
		if _, ok := x.(*ast.Default); !ok {
			if err := updatable(t.Columns[i]); err != nil {
				return err
			}
		} else {
			d, err := b.defaultOf(t, i)
			if err != nil {
				return err
			}
			return set(i, d, -1)
		}
		e, err := b.bindClean(x, sc)
		if err != nil {
			return err
		}
		return set(i, e, loc(x))
	}
	if len(cols) == 1 {
		if row, ok := a.Value.(*ast.Row); ok && len(row.Elems) == 1 && (a.Multiple || t.Columns[cols[0]].Type.ID != types.Record) {
			return one(cols[0], row.Elems[0])
		}
		return one(cols[0], a.Value)
	}
	const mismatch = "number of columns does not match number of values"
	switch v := a.Value.(type) {
	case *ast.Row:
		if len(v.Elems) != len(cols) {
			return sqlerr.New(sqlerr.SyntaxError, mismatch).At(v.Pos)
		}
		for k, x := range v.Elems {
			if err := one(cols[k], x); err != nil {
				return err
			}
		}
		return nil
	case *ast.Subquery:
		r, err := b.query(v.Query, sc)
		if err != nil {
			return err
		}
		if len(r.cols) != len(cols) {
			return sqlerr.New(sqlerr.SyntaxError, mismatch).At(v.Pos)
		}
		for k, i := range cols {
			if err := updatable(t.Columns[i]); err != nil {
				return err
			}
			if r.cols[k].T.ID == types.Unknown {
				if err := b.retype(&r, k, t.Columns[i].Type, v.Pos); err != nil {
					return err
				}
			}
			if err := set(i, r.cols[k].Ref(), v.Pos); err != nil {
				return err
			}
		}
		n := r.node
		if !singleRow(n) {
			n = &logical.SingleRow{Input: n}
		}
		return b.scalar(attachment{node: n}, sc, v.Pos)
	}
	return sqlerr.New(sqlerr.FeatureNotSupported, "source for a multiple-column UPDATE item must be a sub-SELECT or ROW() expression").At(loc(a.Value))
}

func (b *Binder) delete(s *ast.Delete) (*bound.Statement, error) {
	sc := &scope{ctes: b.visibleCTEs()}
	ctes, err := b.with(s.With, sc)
	if err != nil {
		return nil, err
	}
	c, err := b.rowsToChange(schema.Delete, s.Table, s.Using, sc)
	if err != nil {
		return nil, err
	}
	if err := b.restrict(c, s.Where, &s.Tail); err != nil {
		return nil, err
	}
	if err := b.unusedCTEs(ctes); err != nil {
		return nil, err
	}
	b.noteChoice(c.table, c.node)
	d := &logical.Delete{Input: c.node, Old: slices.Concat(c.old, c.bucket), Table: c.table, Locator: c.locator.ID, OldTime: b.needsOldTime(c.table)}
	if d.Derived, err = b.IndexExprs(c.table); err != nil {
		return nil, err
	}
	if sc, err = b.withVersions(sc, s.Versions, sc.items[0], nil); err != nil {
		return nil, err
	}
	r, err := b.returning(&s.Returning, c.table, sc, xmax(ownXID()))
	if err != nil {
		return nil, err
	}
	d.Returning, d.Out = r.exprs, r.out
	if err := c.reveal(schema.Delete); err != nil {
		return nil, err
	}
	if d.Triggers, err = b.Triggers(c.table, schema.OnDelete, nil); err != nil {
		return nil, err
	}
	if d.Routing, err = b.routeWrite(c.table, schema.OnDelete, nil); err != nil {
		return nil, err
	}
	return b.written("DELETE", d, r), nil
}

// needsOldTime reports whether an UPDATE or DELETE of t should read each row's time. Without it,
// a continuous aggregate on t would have to recompute the row's whole slice.
func (b *Binder) needsOldTime(t *schema.Table) bool {
	return t.Sliced() && !slices.Contains(t.Key, t.Time) && b.Options.View != nil && len(b.Options.View.RollupsOn(schema.ObjectID(t.ID))) > 0
}
