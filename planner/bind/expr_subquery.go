package bind

import (
	"slices"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/bound"
	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/ast"
)

// attachment is a subquery in an expression: the clause's input is joined to it
// before the expression is evaluated. Without on every row meets each of node's
// rows, of which there is one; with on it is a left join that finds at
// most one row.
type attachment struct {
	node logical.Node
	on   []expr.Expr // over node's columns and those of the clause, tagged
	// guards are the conditions of its place, tagged; asked is the column that says
	// whether they hold.
	guards []expr.Expr
	asked  logical.Col
	// perRow marks an operand that pinVolatile has made a column.
	perRow bool
}

// of reports whether the subquery uses columns of cols only, beside its own.
func (a attachment) of(cols logical.Set, sc *scope) bool {
	own := logical.Columns(a.node)
	outside := false
	see := func(e expr.Expr) {
		used := logical.Set{}
		used.AddExpr(clean(e, sc.level))
		for id := range used {
			outside = outside || sc.has(id) && !own.Has(id) && !cols.Has(id)
		}
	}
	for _, c := range a.on {
		see(c)
	}
	for id := range logical.Free(a.node) {
		see(expr.Column{Index: id})
	}
	return !outside
}

// reads adds the columns that the join with a reads to a set.
func (a attachment) reads(to logical.Set) {
	for _, e := range slices.Concat(a.on, a.guards) {
		addUntagged(to, e)
	}
	for id := range logical.Free(a.node) {
		addUntagged(to, expr.Column{Index: id})
	}
}

// needed parts subqueries into those that expressions read, or one that they read does, and the others.
func needed(subs []attachment, by []expr.Expr) (some, others []attachment) {
	read := logical.Set{}
	for _, e := range by {
		addUntagged(read, e)
	}
	for _, a := range slices.Backward(subs) { // one may read those before it
		if !read.Meets(logical.Columns(a.node)) {
			others = slices.Insert(others, 0, a)
			continue
		}
		some = slices.Insert(some, 0, a)
		a.reads(read)
	}
	return some, others
}

// ready parts subqueries into those that can be joined before some columns are made, and the others.
func ready(subs []attachment, missing []logical.Col) (now, later []attachment) {
	for _, a := range subs {
		read := logical.Set{}
		if a.reads(read); !slices.ContainsFunc(missing, func(c logical.Col) bool { return read.Has(c.ID) }) {
			now = append(now, a)
			continue
		}
		later, missing = append(later, a), slices.Concat(missing, a.node.Cols())
	}
	return now, later
}

// onSubqueries puts the conditions of an ON clause on j, and the subqueries in
// them below or above it.
func onSubqueries(j *logical.Join, subs []attachment, conds []expr.Expr, sc *scope) (logical.Node, error) {
	left := true
	for _, a := range subs {
		left = left && a.of(logical.Columns(j.Left), sc)
	}
	var err error
	switch {
	case left:
		for i, a := range subs {
			subs[i].guards = askable(a.guards, j.Right.Cols(), sc.level)
		}
		j.Left, err = attach(j.Left, subs, sc, nil)
		j.On = conds
		return j, err
	case j.Kind == physical.Inner:
		n, err := attach(j, subs, sc, nil)
		return &logical.Filter{Input: n, Conds: conds}, err
	case j.Kind == physical.Right:
		j.Kind, j.Left, j.Right = physical.Left, j.Right, j.Left
		fallthrough
	case j.Kind == physical.Left:
		// The right rows are looked for with the left row at hand.
		n, err := attach(j.Right, subs, sc, nil)
		j.Right, j.Lateral = &logical.Filter{Input: n, Conds: conds}, true
		return j, err
	}
	return nil, sqlerr.NotSupported("correlated subquery in ON of a FULL JOIN")
}

// attach joins the subqueries of a clause to its input. fix is the grouping
// check for what the conditions say of the input; nil for none.
func attach(n logical.Node, subs []attachment, sc *scope, fix func(expr.Expr) (expr.Expr, error)) (logical.Node, error) {
	if fix == nil {
		fix = func(e expr.Expr) (expr.Expr, error) { return clean(e, sc.level), nil }
	}
	for _, s := range subs {
		j := &logical.Join{Kind: physical.Inner, Left: n, Right: s.node, Lateral: s.perRow, PerRow: s.perRow, IsSubquery: true}
		if len(logical.Free(s.node)) > 0 {
			right, err := logical.MapExprs(s.node, fix)
			if err != nil {
				return nil, err
			}
			j.Right, j.Lateral = right, true
		}
		if s.on != nil {
			j.Kind = physical.Left
		}
		for _, c := range s.on {
			var err error
			if c, err = fix(c); err != nil {
				return nil, err
			}
			j.On = append(j.On, c)
		}
		if s.asked.ID != 0 {
			if err := s.protect(j, sc, fix); err != nil {
				return nil, err
			}
		}
		n = j
	}
	return n, nil
}

// checkSubqueryAllowed refuses a subquery in the expressions that are stored or that COPY evaluates.
func (c clause) checkSubqueryAllowed(pos int) error {
	switch c {
	case inDefault:
		return sqlerr.New(sqlerr.FeatureNotSupported, "cannot use subquery in DEFAULT expression").At(pos)
	case inCopyWhere:
		return sqlerr.New(sqlerr.FeatureNotSupported, "cannot use subquery in COPY FROM WHERE condition").At(pos)
	case inCallArgs:
		return sqlerr.New(sqlerr.FeatureNotSupported, "cannot use subquery in CALL argument").At(pos)
	case inCheck:
		return sqlerr.New(sqlerr.FeatureNotSupported, "cannot use subquery in check constraint").At(pos)
	case inGenerated:
		return sqlerr.New(sqlerr.FeatureNotSupported, "cannot use subquery in column generation expression").At(pos)
	case inIndex:
		return sqlerr.New(sqlerr.FeatureNotSupported, "cannot use subquery in index expression").At(pos)
	case inPredicate:
		return sqlerr.New(sqlerr.FeatureNotSupported, "cannot use subquery in index predicate").At(pos)
	case inTransform:
		return sqlerr.New(sqlerr.FeatureNotSupported, "cannot use subquery in transform expression").At(pos)
	default:
		return nil
	}
}

// scalar registers an attachment with the clause being bound.
func (b *Binder) scalar(a attachment, sc *scope, pos int) error {
	if err := sc.clause.checkSubqueryAllowed(pos); err != nil {
		return err
	}
	if sc.scalars == nil {
		return sqlerr.NotSupported("subquery in %s", sc.clause.words()).At(pos)
	}
	if cols := sc.sets.columns(); cols != nil {
		if now, _ := ready([]attachment{a}, cols); now == nil {
			return sqlerr.New(sqlerr.DatatypeMismatch, "row comparison operator must not return a set").At(pos)
		}
	}
	if sc.guard != nil || logical.EffectOf(a.node) == expr.Acts {
		a.guards, a.asked = sc.guards(), b.col("asked", expr.Bool)
	}
	*sc.scalars = append(*sc.scalars, a)
	return nil
}

// subquery binds a query inside an expression.
func (b *Binder) subquery(q ast.Query, sc *scope) (result, error) {
	r, err := b.query(q, sc)
	if err == nil {
		err = b.textUnknowns(&r)
	}
	return r, err
}

// scalarSubquery binds a subquery of one column and at most one row.
func (b *Binder) scalarSubquery(e *ast.Subquery, sc *scope) (expr.Expr, error) {
	r, err := b.subquery(e.Query, sc)
	if err != nil {
		return nil, err
	}
	if len(r.cols) != 1 {
		return nil, sqlerr.New(sqlerr.SyntaxError, "subquery must return only one column").At(e.Pos)
	}
	b.noteSource(r.cols[0].ID, bound.Source{}) // to clients it is a computed column
	if free := logical.Free(r.node); len(free) > 0 {
		if x, ok, err := b.correlated(r, free, sc, e.Pos); ok || err != nil {
			return x, err
		}
	}
	n := r.node
	if !singleRow(n) {
		n = &logical.SingleRow{Input: n}
	}
	return r.cols[0].Ref(), b.scalar(attachment{node: n}, sc, e.Pos)
}

// rowWithSubquery compares a row value with the only row of a subquery, NULLs when it
// has none (manual 9.24.5).
func (b *Binder) rowWithSubquery(op string, l []ast.Expr, q *ast.Subquery, pos int, sc *scope) (expr.Expr, error) {
	xs, err := b.bindAll(l, sc)
	if err != nil {
		return nil, err
	}
	r, err := b.subquery(q.Query, sc)
	if err != nil {
		return nil, err
	}
	test, err := b.compareRows(op, xs, r, pos)
	if err != nil {
		return nil, err
	}
	n := r.node
	if !singleRow(n) {
		n = &logical.SingleRow{Input: n}
	}
	return test, b.scalar(attachment{node: n}, sc, q.Pos)
}

// singleRow reports whether n gives exactly one row by its form.
func singleRow(n logical.Node) bool {
	switch n := n.(type) {
	case *logical.Project:
		return singleRow(n.Input)
	case *logical.Sort:
		return singleRow(n.Input)
	case *logical.Aggregate:
		return len(n.Keys) == 0
	case *logical.Values:
		return len(n.Rows) == 1
	case *logical.SingleRow:
		return true
	}
	return false
}

// correlated binds a subquery whose rows equal the outer row in some columns: it
// is evaluated once for all outer rows, with these columns as a key by which each
// outer row finds its own. Three forms: an aggregate, which becomes one by groups;
// LIMIT 1, which keeps the first row of each key; anything else must have one row
// for each key that is asked for. The select list is evaluated on the outer row. ok
// is false for other subqueries, which are evaluated for each outer row.
func (b *Binder) correlated(r result, free logical.Set, sc *scope, pos int) (x expr.Expr, ok bool, err error) {
	value := r.cols[0].Ref()
	n := r.node
	limited := false
	if l, ok := n.(*logical.Limit); ok {
		if c, ok := l.Count.(expr.Const); !ok || l.Offset != nil || c.Value.I != 1 || len(l.Ties) > 0 {
			return nil, false, nil
		}
		limited, n = true, l.Input
	}
	var order []physical.SortKey
	if s, ok := n.(*logical.Sort); ok {
		order, n = slices.Clone(s.Keys), s.Input
	}
	for {
		p, ok := n.(*logical.Project)
		if !ok {
			break
		}
		inliner := logical.NewInliner(p.Out, p.Exprs)
		if value, ok = inliner.Inline(value); !ok {
			return nil, false, nil
		}
		for i := range order {
			if order[i].Expr, ok = inliner.Inline(order[i].Expr); !ok {
				return nil, false, nil
			}
		}
		n = p.Input
	}
	if v, ok := n.(*logical.Values); ok && len(v.Rows) == 1 && len(v.Out) == 0 {
		return value, true, nil // (SELECT outer.column)
	}
	agg, aggregates := n.(*logical.Aggregate)
	if aggregates && len(agg.Keys) > 0 {
		return nil, false, nil
	}
	// Aggregates and sort keys would be computed for rows that no outer row asks for.
	fails := slices.ContainsFunc(order, func(k physical.SortKey) bool { return failsForSomeRows(k.Expr) })
	if aggregates {
		logical.Exprs(agg, func(e expr.Expr) { fails = fails || failsForSomeRows(e) })
		n = agg.Input
	}
	if fails {
		return nil, false, nil
	}
	n, conds := logical.Pull(n, free, logical.OrderMatters)
	keys, on, ok := b.correlation(conds, logical.Columns(n), free)
	if !ok || b.setsPerRow {
		return nil, false, nil
	}
	a := attachment{on: on}
	switch {
	case aggregates:
		a.node = &logical.Aggregate{Input: n, Keys: keys.exprs, KeyCols: keys.cols, Aggs: agg.Aggs, AggCols: agg.AggCols}
		defs := map[int]expr.Expr{}
		for i, c := range agg.AggCols {
			if d := ofNoRows(agg.Aggs[i].Func); !d.Null {
				defs[c.ID] = expr.Coalesce{Args: []expr.Expr{c.Ref(), expr.Const{Value: d, T: c.T}}, T: c.T}
			}
		}
		value = logical.Substitute(value, defs)
	case limited:
		p := &logical.Project{Input: n, Exprs: keys.exprs, Out: keys.cols}
		for _, c := range n.Cols() {
			p.Exprs, p.Out = append(p.Exprs, c.Ref()), append(p.Out, c)
		}
		a.node = p
		if len(order) > 0 {
			a.node = &logical.Sort{Input: p, Keys: order, Limit: -1}
		}
		d := &logical.DistinctOn{Input: a.node}
		for _, k := range keys.cols {
			d.Keys = append(d.Keys, k.Ref())
		}
		a.node = d
	default:
		return nil, false, nil
	}
	if logical.Free(a.node).Meets(free) || logical.Volatile(a.node) {
		return nil, false, nil
	}
	if !aggregates {
		// No row is NULL, whatever the select list would make of NULLs.
		value = onlyIf(b.marked(&a), value)
	}
	return value, true, b.scalar(a, sc, pos)
}

// ofNoRows returns what an aggregate is of no rows. Where that is not NULL, it is never NULL of any.
func ofNoRows(aggregate function.ID) vector.Datum {
	switch function.ByID(aggregate).Name {
	case "count", "regr_count":
		return vector.IntDatum(0)
	case "rank", "dense_rank":
		return vector.IntDatum(1)
	case "percent_rank":
		return vector.FloatDatum(0)
	case "cume_dist":
		return vector.FloatDatum(1)
	}
	return vector.NullDatum
}

// onlyIf returns what is e where cond is TRUE, and NULL elsewhere.
func onlyIf(cond, e expr.Expr) expr.Expr {
	return expr.Case{Whens: []expr.When{{Cond: cond, Then: e}}, Else: expr.Const{Value: vector.NullDatum, T: e.Type()}, T: e.Type()}
}

// groupColumns are expressions to group by and the columns for them.
type groupColumns struct {
	exprs []expr.Expr
	cols  []logical.Col
}

// correlation splits conditions that must be equalities between an expression
// of outer columns and one of inner ones: keys are the inner sides, on the
// equalities of their columns with the outer sides.
func (b *Binder) correlation(conds []expr.Expr, inner, outer logical.Set) (keys groupColumns, on []expr.Expr, ok bool) {
	for _, c := range conds {
		call, ok := c.(expr.Call)
		if !ok || len(call.Args) != 2 {
			return keys, nil, false
		}
		if sig := function.ByID(call.Func); sig == nil || sig.Name != "=" {
			return keys, nil, false
		}
		side := -1
		for i, x := range call.Args {
			if inner.Covers(x) && !logical.Constant(x) && outer.Covers(call.Args[1-i]) {
				side = i
			}
		}
		if side < 0 {
			return keys, nil, false
		}
		key := b.col("key", call.Args[side].Type())
		keys.exprs, keys.cols = append(keys.exprs, call.Args[side]), append(keys.cols, key)
		args := []expr.Expr{call.Args[0], call.Args[1]}
		args[side] = key.Ref()
		on = append(on, expr.Call{Func: call.Func, Args: args, T: call.T})
	}
	return keys, on, len(conds) > 0
}

// marked adds a column to the attachment that is TRUE where a row was found, and
// returns the test of it.
func (b *Binder) marked(a *attachment) expr.Expr {
	mark := b.col("found", expr.Bool)
	p := &logical.Project{Input: a.node, Exprs: []expr.Expr{logical.True()}, Out: []logical.Col{mark}}
	for _, c := range a.node.Cols() {
		p.Exprs, p.Out = append(p.Exprs, c.Ref()), append(p.Out, c)
	}
	a.node = p
	return expr.IsNull{X: mark.Ref(), Not: true}
}

// existsValue is EXISTS in an expression: whether one row can be counted, or
// whether the outer row finds its group.
func (b *Binder) existsValue(e *ast.Exists, sc *scope) (expr.Expr, error) {
	r, err := b.subquery(e.Query, sc)
	if err != nil {
		return nil, err
	}
	r.node = withoutSelectList(r.node)
	if free := logical.Free(r.node); len(free) > 0 {
		in, conds := logical.Pull(r.node, free, logical.AnyMatters)
		keys, on, ok := b.correlation(conds, logical.Columns(in), free)
		if ok && !b.setsPerRow && !logical.Free(in).Meets(free) && !logical.Volatile(in) {
			a := attachment{node: &logical.Aggregate{Input: in, Keys: keys.exprs, KeyCols: keys.cols}, on: on}
			found := b.marked(&a)
			return found, b.scalar(a, sc, e.Pos)
		}
	}
	int8 := types.Of(types.Int8)
	count, err := function.Resolve("count", nil)
	if err != nil {
		return nil, err
	}
	one := expr.Const{Value: vector.IntDatum(1), T: int8}
	n := b.col("count", int8)
	agg := &logical.Aggregate{
		Input: &logical.Limit{Input: r.node, Count: one},
		Aggs:  []logical.Agg{{Func: count.ID, T: int8}}, AggCols: []logical.Col{n},
	}
	if err := b.scalar(attachment{node: agg}, sc, e.Pos); err != nil {
		return nil, err
	}
	return b.call("=", []expr.Expr{n.Ref(), one}, e.Pos)
}

// inValue is x [NOT] IN (query) in an expression. The distinct values are looked
// up; where x is not among them the answer is unknown if there is a NULL on
// either side of a comparison, which two counts over all values tell.
func (b *Binder) inValue(e *ast.In, sc *scope) (expr.Expr, error) {
	if row, ok := e.X.(*ast.Row); ok {
		return b.rowInValue(e, row, sc)
	}
	x, err := b.bind(e.X, sc)
	if err != nil {
		return nil, err
	}
	var r [2]result // one to look values up, one to count them
	before := b.entered
	if r[0], err = b.subquery(e.Query, sc); err != nil {
		return nil, err
	}
	if err := subqueryWidth(r[0], 1, e.Pos); err != nil {
		return nil, err
	}
	large := b.entered-before > maxCopiedQuery // binding it twice would double with each nested IN
	effect := logical.EffectOf(r[0].node)
	large = large || effect == expr.Acts // a second copy would act again
	// A guard cannot hold back the hash table of a join. That is given up if only one value would be looked up in it.
	// If the subquery acts, each row that passes the guard searches the stored rows instead.
	guarded := sc.guard != nil && (effect == expr.Acts || effect != expr.Pure && expr.IsConstant(x))
	isPerRow := guarded && !expr.IsConstant(x) && expr.VolatilityOf(x) != function.Volatile && expr.EffectOf(x) < expr.Raises
	switch {
	case len(logical.Free(r[0].node)) > 0, guarded && !isPerRow, large && readsWork(r[0].node, nil):
		return b.anyOf([]expr.Expr{x}, "=", false, e.Not, r[0], sc, e.Pos)
	case large:
		r = b.scanTwice(r[0])
	default:
		if r[1], err = b.subquery(e.Query, sc); err != nil {
			return nil, err
		}
	}
	y := r[0].cols[0]
	eq, err := b.call("=", []expr.Expr{x, y.Ref()}, e.Pos)
	if err != nil {
		return nil, err
	}
	equal := eq.(expr.Call)
	x = equal.Args[0]
	var found expr.Expr
	if isPerRow {
		found, err = b.searchValues(r[0].node, equal, sc, e.Pos)
	} else {
		found, err = b.joinValues(r[0].node, y, equal, sc, e.Pos)
	}
	if err != nil {
		return nil, err
	}
	int8 := types.Of(types.Int8)
	rows, notNull := b.col("count", int8), b.col("count", int8)
	count := &logical.Aggregate{Input: r[1].node, AggCols: []logical.Col{rows, notNull}}
	for _, args := range [][]expr.Expr{nil, {r[1].cols[0].Ref()}} {
		sig, err := function.Resolve("count", expr.Types(args))
		if err != nil {
			return nil, err
		}
		count.Aggs = append(count.Aggs, logical.Agg{Func: sig.ID, Args: args, T: int8})
	}
	counted := *sc
	if !isPerRow {
		counted.guard = nil // the hash table has run the subquery anyway
	}
	if err := b.scalar(attachment{node: count}, &counted, e.Pos); err != nil {
		return nil, err
	}
	zero := expr.Const{Value: vector.IntDatum(0), T: int8}
	empty, err := b.call("=", []expr.Expr{rows.Ref(), zero}, e.Pos)
	if err != nil {
		return nil, err
	}
	nulls, err := b.call("<", []expr.Expr{notNull.Ref(), rows.Ref()}, e.Pos)
	if err != nil {
		return nil, err
	}
	truth := func(t bool) expr.Expr { return expr.Const{Value: vector.BoolDatum(t != e.Not), T: expr.Bool} }
	unknown := expr.Const{Value: vector.NullDatum, T: expr.Bool}
	return expr.Case{T: expr.Bool, Else: truth(false), Whens: []expr.When{
		{Cond: found, Then: truth(true)},
		{Cond: empty, Then: truth(false)},
		{Cond: expr.Or{Args: []expr.Expr{expr.IsNull{X: x}, nulls}}, Then: unknown},
	}}, nil
}

// joinValues returns whether a row of n, whose only column is y, satisfies an equality with the outer row. It joins the distinct values.
func (b *Binder) joinValues(n logical.Node, y logical.Col, equal expr.Call, sc *scope, pos int) (found expr.Expr, _ error) {
	cast := equal.Args[1] // which may make different values equal
	if !expr.Equal(cast, y.Ref()) {
		y = b.col(y.Name, cast.Type())
		equal.Args = []expr.Expr{equal.Args[0], y.Ref()}
	}
	values := attachment{
		node: &logical.Aggregate{Input: n, Keys: []expr.Expr{cast}, KeyCols: []logical.Col{y}},
		on:   []expr.Expr{equal},
	}
	found = b.marked(&values)
	return found, b.scalar(values, sc, pos)
}

// searchValues is joinValues by a search for each outer row. n scans a WITH query, whose rows the executor indexes.
func (b *Binder) searchValues(n logical.Node, equal expr.Expr, sc *scope, pos int) (found expr.Expr, _ error) {
	count, err := function.Resolve("count", nil)
	if err != nil {
		return nil, err
	}
	bigint := types.Of(types.Int8)
	matches := b.col("count", bigint)
	search := &logical.Aggregate{
		Input: &logical.Filter{Input: n, Conds: []expr.Expr{equal}},
		Aggs:  []logical.Agg{{Func: count.ID, T: bigint}}, AggCols: []logical.Col{matches},
	}
	if err := b.scalar(attachment{node: search}, sc, pos); err != nil {
		return nil, err
	}
	return b.call(">", []expr.Expr{matches.Ref(), expr.Const{Value: vector.IntDatum(0), T: bigint}}, pos)
}

// subqueryWidth checks the columns of a subquery that is compared with n values.
func subqueryWidth(r result, n, pos int) error {
	switch {
	case len(r.cols) < n:
		return sqlerr.New(sqlerr.SyntaxError, "subquery has too few columns").At(pos)
	case len(r.cols) > n:
		return sqlerr.New(sqlerr.SyntaxError, "subquery has too many columns").At(pos)
	}
	return nil
}

// anyValue is [NOT] x op ANY|ALL (query) in an expression.
func (b *Binder) anyValue(x ast.Expr, op string, all, not bool, q ast.Query, sc *scope, pos int) (expr.Expr, error) {
	left := []ast.Expr{x}
	if row, ok := x.(*ast.Row); ok {
		left = row.Elems
	}
	xs, err := b.bindAll(left, sc)
	if err != nil {
		return nil, err
	}
	r, err := b.subquery(q, sc)
	if err != nil {
		return nil, err
	}
	return b.anyOf(xs, op, all, not, r, sc, pos)
}

// anyOf is anyValue over what is bound: for each outer row the comparisons with
// the rows of the subquery are counted.
func (b *Binder) anyOf(xs []expr.Expr, op string, all, not bool, r result, sc *scope, pos int) (expr.Expr, error) {
	r = b.runOnce(r)
	test, err := b.compareRows(op, xs, r, pos)
	if err != nil {
		return nil, err
	}
	int8 := types.Of(types.Int8)
	name := "bool_or"
	if all {
		name = "bool_and"
	}
	holds, rows, known := b.col(name, expr.Bool), b.col("count", int8), b.col("count", int8)
	agg := &logical.Aggregate{Input: r.node, AggCols: []logical.Col{holds, rows, known}}
	for i, args := range [][]expr.Expr{{test}, nil, {test}} {
		sig, err := function.Resolve([]string{name, "count", "count"}[i], expr.Types(args))
		if err != nil {
			return nil, err
		}
		agg.Aggs = append(agg.Aggs, logical.Agg{Func: sig.ID, Args: args, T: agg.AggCols[i].T})
	}
	if err := b.scalar(attachment{node: agg}, sc, pos); err != nil {
		return nil, err
	}
	some, err := b.call("<", []expr.Expr{known.Ref(), rows.Ref()}, pos)
	if err != nil {
		return nil, err
	}
	truth := func(t bool) expr.Expr { return expr.Const{Value: vector.BoolDatum(t != not), T: expr.Bool} }
	return expr.Case{T: expr.Bool, Else: truth(all), Whens: []expr.When{
		{Cond: expr.IsTruth{X: holds.Ref(), Want: !all}, Then: truth(!all)},
		{Cond: some, Then: expr.Const{Value: vector.NullDatum, T: expr.Bool}},
	}}, nil
}

// compareRows compares xs with the columns of a subquery by op ANY or ALL.
func (b *Binder) compareRows(op string, xs []expr.Expr, r result, pos int) (expr.Expr, error) {
	if err := subqueryWidth(r, len(xs), pos); err != nil {
		return nil, err
	}
	ys := make([]expr.Expr, len(xs))
	for i := range xs {
		ys[i] = r.cols[i].Ref()
	}
	if len(xs) > 1 {
		return b.rowsCompared(op, xs, ys, pos)
	}
	test, err := b.call(op, []expr.Expr{xs[0], ys[0]}, pos)
	if err == nil && test.Type().ID != types.Bool {
		err = sqlerr.New(sqlerr.DatatypeMismatch, "row comparison operator must yield type boolean, not type %s", types.Of(test.Type().ID)).At(pos)
	}
	return test, err
}
