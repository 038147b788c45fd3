package rules

import (
	"slices"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
)

// LastRows rewrites the ways of asking for the last (or first) row of each series to DISTINCT ON
// over a sort by time, which a scan answers by seeking. The series must be the first column of the
// table's order. These spellings are recognized:
//
//	hosts h, LATERAL (SELECT … FROM t WHERE host = h.id ORDER BY ts DESC LIMIT 1)
//	SELECT host, last(v, ts), max(ts) FROM t GROUP BY host
//	… row_number() OVER (PARTITION BY host ORDER BY ts DESC) … WHERE row_number = 1
func LastRows(n logical.Node) logical.Node {
	n = logical.MapInputs(n, LastRows)
	switch x := n.(type) {
	case *logical.Join:
		return lateralLastRows(x)
	case *logical.Aggregate:
		return aggregateLastRows(x)
	case *logical.Filter:
		for _, c := range x.Conds {
			if column, ok := keepsFirstNumber(c); ok {
				return x.With([]logical.Node{numberedLastRows(x.Input, column)})
			}
		}
	}
	return n
}

// firstOfEach returns the first row of each series of n in an order that begins with time.
func firstOfEach(n logical.Node, series expr.Expr, order []physical.SortKey) logical.Node {
	return &logical.DistinctOn{Input: &logical.Sort{Input: n, Keys: order, Limit: -1}, Keys: []expr.Expr{series}}
}

// seeksSeries reports whether n filters and projects a table, series is the first column of that
// table's order, and time is its time column.
func seeksSeries(n logical.Node, series, time expr.Expr) bool {
	t, ok := time.(expr.Column)
	if !ok || !inSlices(n, t.Index) {
		return false
	}
	for {
		c, ok := series.(expr.Column)
		if !ok {
			return false
		}
		switch x := n.(type) {
		case *logical.Scan:
			lead, ok := leadColumn(x)
			return ok && lead.ID == c.Index
		case *logical.Project:
			i := slices.IndexFunc(x.Out, func(o logical.Col) bool { return o.ID == c.Index })
			if i < 0 {
				return false
			}
			series = x.Exprs[i]
		}
		n = n.Inputs()[0]
	}
}

// leadColumn returns the first column of the table's order, if a scan can seek series by it.
func leadColumn(n *logical.Scan) (logical.Col, bool) {
	if t := n.Table; t.Searched() && t.SortedBy()[0] != t.Time {
		if i := slices.Index(n.Ordinals, t.SortedBy()[0]); i >= 0 {
			return n.Out[i], true
		}
	}
	return logical.Col{}, false
}

// aggregateLastRows gives an aggregation only the rows that its calls would choose.
func aggregateLastRows(n *logical.Aggregate) logical.Node {
	order, values, ok := chosenOrder(n)
	if !ok || len(n.Keys) > 1 {
		return n
	}
	keys := []physical.SortKey{order}
	if len(n.Keys) == 1 {
		if !seeksSeries(n.Input, n.Keys[0], order.Expr) {
			return n
		}
		return n.With([]logical.Node{firstOfEach(n.Input, n.Keys[0], keys)})
	}
	// Package path handles min and max alone.
	if time, ok := order.Expr.(expr.Column); !ok || !values || !inSlices(n.Input, time.Index) {
		if in := limitRanges(n.Input, logical.Sort{Keys: keys, Limit: 1}); in != nil {
			return n.With([]logical.Node{in})
		}
		return n
	}
	one := expr.Const{Value: vector.IntDatum(1), T: types.Of(types.Int8)}
	return n.With([]logical.Node{&logical.Limit{Input: &logical.Sort{Input: n.Input, Keys: keys, Limit: 1}, Count: one}})
}

// keepsFirstNumber recognizes column = 1, column <= 1 and column < 2.
func keepsFirstNumber(cond expr.Expr) (column int, ok bool) {
	if !simpleComparison(cond) {
		return 0, false
	}
	call := cond.(expr.Call) //nolint:errcheck // simpleComparison has checked it
	bound, ok := call.Args[1].(expr.Const)
	if !ok || bound.Value.Null || !isInteger(bound.T) {
		return 0, false
	}
	op := function.ByID(call.Func).Name
	return call.Args[0].(expr.Column).Index, bound.Value.I == 1 && (op == "=" || op == "<=") || bound.Value.I == 2 && op == "<" //nolint:errcheck // simpleComparison has checked it
}

func isInteger(t types.Type) bool {
	return t.ID == types.Int2 || t.ID == types.Int4 || t.ID == types.Int8
}

// numberedLastRows gives a window only the first row of each partition, if column is its
// row_number and no other row is wanted of n.
func numberedLastRows(n logical.Node, column int) logical.Node {
	switch x := n.(type) {
	case *logical.Project:
		if i := slices.IndexFunc(x.Out, func(o logical.Col) bool { return o.ID == column }); i >= 0 && !logical.Volatile(x) {
			if c, ok := x.Exprs[i].(expr.Column); ok {
				return x.With([]logical.Node{numberedLastRows(x.Input, c.Index)})
			}
		}
	case *logical.Window:
		if len(x.Calls) != 1 || x.Out[0].ID != column || function.ByID(x.Calls[0].Func).Name != "row_number" || len(x.Order) == 0 {
			break
		}
		if len(x.Partition) == 1 && seeksSeries(x.Input, x.Partition[0], x.Order[0].Expr) {
			return x.With([]logical.Node{firstOfEach(x.Input, x.Partition[0], x.Order)})
		}
		if in := thinSeries(x.Input, x.Partition, x.Order, passed{}); in != nil {
			return x.With([]logical.Node{in})
		}
	}
	return n
}

// lateralLastRows replaces one scan for each left row by one scan for all series, which is then
// joined to the left rows. The sides change places, so that the join can feed its keys to the scan.
func lateralLastRows(j *logical.Join) logical.Node {
	if !j.Lateral || j.Guard.ID != 0 || len(j.Binds) != 1 || j.Filters() {
		return j
	}
	u := unbinder{bind: j.Binds[0]}
	rows := u.rewrite(j.Right)
	if rows == nil || logical.Volatile(rows) {
		return j
	}
	kind := j.Kind
	if kind == physical.Left {
		kind = physical.Right
	}
	return &logical.Join{Kind: kind, Left: rows, Right: j.Left, On: append([]expr.Expr{u.on}, j.On...)}
}

// unbinder turns the right side of a lateral join into a query for the rows of all series.
type unbinder struct {
	bind logical.Bind
	// limited and sorted say that rewrite has descended below the LIMIT 1 and the sort.
	limited, sorted bool
	series          logical.Col
	on              expr.Expr // series = the left column
}

// rewrite returns n without the parameter and with the series as a further column. It returns nil
// unless n is LIMIT 1 over a sort by time over one series of a table or a continuous aggregate, with
// projections in between and filters above.
func (u *unbinder) rewrite(n logical.Node) logical.Node {
	if scan, ok := n.(*logical.Scan); ok {
		return u.scan(scan)
	}
	if f, ok := n.(*logical.Filter); ok && u.sorted {
		return u.rollup(f)
	}
	safe := true
	logical.Exprs(n, func(e expr.Expr) { safe = safe && u.safe(n, e) })
	if !safe {
		return nil
	}
	switch x := n.(type) {
	case *logical.Project:
		in := u.rewrite(x.Input)
		if in == nil {
			return nil
		}
		c := *x
		if c.Input = in; !logical.Columns(x).Has(u.series.ID) {
			c.Exprs, c.Out = append(slices.Clip(c.Exprs), u.series.Ref()), append(slices.Clip(c.Out), u.series)
		}
		return &c
	case *logical.Filter: // a condition of the outer query on the row that was found
		if u.limited {
			return nil
		}
		if in := u.rewrite(x.Input); in != nil {
			return x.With([]logical.Node{in})
		}
	case *logical.Limit:
		if rows, ok := wanted(x); !ok || rows != 1 || x.Offset != nil || len(x.Ties) > 0 || u.limited {
			return nil
		}
		u.limited = true
		return u.rewrite(x.Input)
	case *logical.Sort:
		if !u.limited || u.sorted || x.Limit >= 0 || x.Count != nil {
			return nil
		}
		u.sorted = true
		if in := u.rewrite(x.Input); in != nil && seeksSeries(storedRows(in), u.series.Ref(), x.Keys[0].Expr) {
			return firstOfEach(in, u.series.Ref(), x.Keys)
		}
	}
	return nil
}

// scan takes the condition series = parameter out of a scan.
func (u *unbinder) scan(n *logical.Scan) logical.Node {
	series, ok := leadColumn(n)
	if !ok || !u.sorted {
		return nil
	}
	c := *n
	if c.Filter, ok = u.takeCondition(n, n.Filter, []logical.Col{series}); !ok {
		return nil
	}
	return &c
}

// rollup takes the condition series = parameter out of a filter above a continuous aggregate.
func (u *unbinder) rollup(n *logical.Filter) logical.Node {
	if storedRows(n.Input) == n.Input || u.uses(n.Input) {
		return nil
	}
	rest, ok := u.takeCondition(n, n.Conds, n.Cols())
	if !ok {
		return nil
	}
	return filter(n.Input, rest)
}

// takeCondition returns the conditions of n without the one that compares one of some columns with the
// parameter. That column becomes the series. ok is false if there is none, or if the rest is not safe.
func (u *unbinder) takeCondition(n logical.Node, conds []expr.Expr, columns []logical.Col) (rest []expr.Expr, ok bool) {
	for _, cond := range conds {
		if call, ok := cond.(expr.Call); ok && u.on == nil && simpleComparison(cond) && function.ByID(call.Func).Name == "=" && u.isParam(call.Args[1]) {
			id := call.Args[0].(expr.Column).Index //nolint:errcheck // simpleComparison has checked it
			if i := slices.IndexFunc(columns, func(c logical.Col) bool { return c.ID == id }); i >= 0 {
				call.Args = []expr.Expr{call.Args[0], u.bind.Col.Ref()}
				u.series, u.on = columns[i], call
				continue
			}
		}
		if !u.safe(n, cond) {
			return nil, false
		}
		rest = append(rest, cond)
	}
	return rest, u.on != nil
}

// uses reports whether the parameter occurs in n or below it.
func (u *unbinder) uses(n logical.Node) (found bool) {
	logical.Exprs(n, func(e expr.Expr) { found = found || expr.Any(e, u.isParam) })
	return found || slices.ContainsFunc(n.Inputs(), u.uses)
}

func (u *unbinder) isParam(e expr.Expr) bool {
	p, ok := e.(expr.Param)
	return ok && p.N == u.bind.N
}

// safe reports whether e can be evaluated for the rows of series that no left row asks for. It must
// not use the parameter, and no row may make it fail.
func (u *unbinder) safe(n logical.Node, e expr.Expr) bool {
	return logical.SuitsAllRows(n, e) && !expr.Any(e, u.isParam)
}
