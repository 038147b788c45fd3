package fragment

import (
	"math"
	"slices"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/executor/operator/agg"
	"github.com/dejaq/fasti/executor/operator/filter"
	"github.com/dejaq/fasti/executor/operator/limit"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/expr"
)

// Fragment is a Split in one execution of its plan.
type Fragment struct {
	split *Split
	plan  physical.Node
	// origins has, for each node of the plan's spine, the node of the statement's plan that it was
	// made from, or nil.
	origins []physical.Node
	params  []vector.Datum
	// rows is the most rows that a site sends; math.MaxInt64 if there is no limit.
	rows int64
}

// Bind computes what the sites cannot: the expressions that need the session, and the limit. If the
// split does not work with these values, it returns the node that must stay at the coordinator
// instead. An expression that fails is such a case, because the statement might never evaluate it.
func (s *Split) Bind(q *op.Context) (_ *Fragment, stays physical.Node) {
	f := &Fragment{split: s, params: make([]vector.Datum, len(q.Params)), rows: math.MaxInt64}
	nodes := spine(s.plan)
	for i, n := range slices.Backward(nodes) {
		var c physical.Node
		switch n := n.(type) {
		case *physical.Scan:
			scan := withoutConditions(n, s.local)
			if _, aggregated := nodes[max(i-1, 0)].(*physical.Aggregate); !aggregated {
				scan = PlainForms(scan)
			}
			c = scan
		case *physical.Join:
			// The site gets the value of a Feed as a parameter, so that it reads what the
			// coordinator has routed.
			c = edited(n, func(j *physical.Join) { j.Left, j.Right, j.Feed = f.plan, &physical.Input{Out: n.Right.Fields()}, nil })
		case *physical.Aggregate:
			c = edited(n, func(a *physical.Aggregate) { a.Input, a.Mode, a.Out = f.plan, physical.Partial, n.Out[:len(n.Keys)] })
		case *physical.Sort:
			c = f.bindSort(q, n)
		default:
			c = withInput(n, f.plan)
		}
		if c != nil {
			c = f.bindExprs(q, c)
		}
		switch {
		case c == nil && s.distinct != nil: // n may be a node that the statement's plan does not have
			return nil, s.At
		case c == nil:
			return nil, n
		}
		f.push(c, n)
	}
	if s.distinct != nil {
		f.origins[0], f.origins[1] = s.distinct.Input, nil
	}
	if s.limit != nil {
		if !f.limitTo(q, s.limit.Count, s.limit.Offset) {
			return nil, s.limit
		}
		f.push(&physical.Limit{Input: f.plan, Count: bigint(f.rows)}, nil)
	}
	return f, nil
}

func bigint(n int64) expr.Expr { return expr.Const{Value: vector.IntDatum(n), T: types.Of(types.Int8)} }

// push makes n the top of the plan.
func (f *Fragment) push(n, origin physical.Node) {
	f.plan, f.origins = n, slices.Insert(f.origins, 0, origin)
}

// limitTo sets the limit of each site. It reports false if there is none that is of use. The LIMIT
// at the coordinator reports what is wrong with the numbers.
func (f *Fragment) limitTo(q *op.Context, count, offset expr.Expr) bool {
	rows, err := limit.Wanted(q, count, offset)
	if err != nil || rows <= 0 || rows == math.MaxInt64 {
		return false
	}
	f.rows = rows
	return true
}

// bindSort returns n over the plan so far, with a constant limit. It returns nil if the limit turns
// out to be of no use.
func (f *Fragment) bindSort(q *op.Context, n *physical.Sort) physical.Node {
	s := edited(n, func(s *physical.Sort) { s.Input = f.plan })
	if n.Count == nil {
		if n == f.split.plan && n.Limit >= 0 {
			f.rows = n.Limit
		}
		return s
	}
	if !f.limitTo(q, n.Count, n.Offset) {
		return nil
	}
	s.Limit, s.Count, s.Offset = f.rows, nil, nil
	// Now that the limit is known, each worker can keep its own first rows.
	if g, ok := f.plan.(*physical.Gather); ok && !reduces(g.Input) {
		first := f.bindExprs(q, withInput(s, g.Input))
		if first == nil {
			return nil
		}
		g.Input, f.origins = first, slices.Insert(f.origins, 1, nil)
	}
	return s
}

// bindExprs returns n with portable expressions, or nil if one could not be computed. It notes the
// parameters that they use. The others do not travel.
func (f *Fragment) bindExprs(q *op.Context, n physical.Node) physical.Node {
	failed := false
	n = mapExprs(n, func(e expr.Expr, _ []physical.Field) expr.Expr {
		if !portable(e) {
			folded, err := fold(q, e)
			if err != nil {
				failed = true
				return e
			}
			e = folded
		}
		expr.Walk(e, func(x expr.Expr) bool {
			if p, ok := x.(expr.Param); ok && p.N <= len(q.Params) {
				f.params[p.N-1] = q.Params[p.N-1]
			}
			return true
		})
		return e
	})
	if failed {
		return nil
	}
	return n
}

// finish returns the operator of Split.At over the rows of all sites.
func (f *Fragment) finish(rows op.Operator) (op.Operator, error) {
	s := f.split
	switch at := s.At.(type) {
	case *physical.Aggregate:
		if s.distinct != nil {
			return agg.New(rows, resultTypes(f.plan), s.distinct)
		}
		return agg.NewFinal(rows, at)
	case *physical.Sort:
		if f.rows < math.MaxInt64 {
			return limit.New(rows, bigint(f.rows), nil), nil
		}
	}
	if len(s.local) == 0 {
		return rows, nil
	}
	conds := make([]expr.Expr, len(s.local))
	for i, at := range s.local {
		conds[i] = s.Scan.Filter[at]
	}
	return filter.New(rows, physical.Types(s.Scan.Out), conds)
}

// partialOf returns the aggregate whose states a fragment returns, or nil if it returns rows.
func partialOf(plan physical.Node) *physical.Aggregate {
	if g, ok := plan.(*physical.Gather); ok {
		plan = g.Input
	}
	a, _ := plan.(*physical.Aggregate)
	return a
}

// resultTypes returns the types of the columns that a site sends.
func resultTypes(plan physical.Node) []types.Type {
	if p := physical.PiecesOf(plan); p != nil {
		return append(physical.Types(p.Fields()), types.Of(types.Bytea))
	}
	if a := partialOf(plan); a != nil {
		return agg.PartialTypes(a)
	}
	return physical.Types(plan.Fields())
}
