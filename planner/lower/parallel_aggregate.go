package lower

import (
	"slices"

	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
)

func (p *parallelizer) aggregate(n *physical.Aggregate) physical.Node {
	seesOrder := slices.ContainsFunc(n.Aggs, func(g physical.Agg) bool {
		return len(g.Order) == 0 && function.ByID(g.Func).OrderMatters()
	})
	n.Input = p.rewrite(n.Input, seesOrder)
	switch {
	case n.Mode == physical.Partial:
		return n
	case n.Mode == physical.Final:
		return p.final(n)
	case slices.ContainsFunc(n.Aggs, physical.Agg.NeedsAllRows):
		return p.overAllRows(n)
	}
	if g := p.extensibleAt(n.Input); g != nil {
		return p.final(splitAt(g, n))
	}
	return n
}

// splitAt moves the first half of an aggregation below the Gather that is its input, and returns the second.
func splitAt(g *physical.Gather, n *physical.Aggregate) *physical.Aggregate {
	half := &physical.Aggregate{Input: g.Input, Keys: n.Keys, Aggs: n.Aggs, Mode: physical.Partial, Out: slices.Clip(n.Out[:len(n.Keys)])}
	loosen(half)
	g.Input = half
	return secondHalf(half, g, n.Out)
}

// final runs the second half of an aggregation in buckets if it has many groups or values.
func (p *parallelizer) final(n *physical.Aggregate) physical.Node {
	if _, ok := n.Input.(*physical.Gather); !ok || len(n.Keys) == 0 || !n.CollectsValues() && !p.isLarge(n) {
		return n
	}
	return p.groupInBuckets(n)
}

func (p *parallelizer) groupInBuckets(n *physical.Aggregate) physical.Node {
	n.Input = &physical.Repartition{Input: n.Input, Keys: n.Keys}
	return p.gather(n)
}

// overAllRows rewrites an aggregation that lowering has left whole, because a call has DISTINCT or an order.
func (p *parallelizer) overAllRows(n *physical.Aggregate) physical.Node {
	if !p.mayBeLarge(n.Input) {
		return n
	}
	g := p.workersOf(&n.Input)
	switch {
	case g == nil:
		return n
	case len(n.Keys) == 0 && hasOneDistinctArgument(n):
		return p.groupByArgument(g, n)
	case !slices.ContainsFunc(n.Aggs, func(g physical.Agg) bool { return g.NeedsAllRows() && !g.CollectsValues() }):
		return p.final(splitAt(g, n))
	case len(n.Keys) > 0 && slices.ContainsFunc(n.Aggs, func(g physical.Agg) bool { return !g.Distinct && len(g.Order) > 0 && g.Filter == nil }):
		return p.groupInBuckets(n) // such a call keeps all rows anyway
	}
	return n
}

// hasOneDistinctArgument reports whether all calls of n take the distinct values of the same expression.
func hasOneDistinctArgument(n *physical.Aggregate) bool {
	return !slices.ContainsFunc(n.Aggs, func(g physical.Agg) bool {
		return !g.Distinct || !g.CollectsValues() || g.Filter != nil || !expr.Equal(g.Args[0], n.Aggs[0].Args[0])
	})
}

// groupByArgument computes count(DISTINCT x) as count(x) over the groups of x. A single group could not be
// divided among workers.
func (p *parallelizer) groupByArgument(g *physical.Gather, n *physical.Aggregate) physical.Node {
	x := n.Aggs[0].Args[0]
	n.Input = p.final(splitAt(g, &physical.Aggregate{Keys: []expr.Expr{x}, Out: []physical.Field{{Name: "value", Type: x.Type()}}}))
	for i := range n.Aggs {
		n.Aggs[i].Args, n.Aggs[i].Distinct = []expr.Expr{expr.Column{T: x.Type()}}, false
	}
	if g := p.extensibleAt(n.Input); g != nil {
		return splitAt(g, n)
	}
	return n
}
