package lower

import (
	"slices"

	"github.com/dejaq/fasti/planner/estimate"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
)

// minRunRows is the least input for which an aggregation tries runs. Fewer rows are sorted at once.
const minRunRows = 5000

// byRuns returns a copy of an aggregation that is split although its calls need their rows in the order of time;
// see physical.Agg.ByRuns. It returns nil unless the input is a scan that may well have that order.
func (p *parallelizer) byRuns(n *physical.Aggregate) *physical.Aggregate {
	first := slices.IndexFunc(n.Aggs, physical.Agg.ByRuns)
	workers, ok := n.Input.(*physical.Gather)
	if !ok || first < 0 || slices.ContainsFunc(n.Aggs, func(g physical.Agg) bool {
		return !g.ByRuns() && (g.NeedsAllRows() || function.ByID(g.Func).OrderMatters())
	}) {
		return nil
	}
	time := n.Aggs[first].Order[0].Expr
	if cast, ok := time.(expr.Call); ok && cast.Func == "cast(timestamp,timestamptz)" {
		time = cast.Args[0]
	}
	if scan := scanOfTime(workers.Input, time); scan == nil || scan.Sample != nil || estimate.Plan(workers, p.Tables)[workers].Rows < minRunRows {
		return nil
	}
	return splitAt(&physical.Gather{Input: copyChain(workers.Input)}, n)
}

// copyChain returns a copy of a scan and of the filters and projections above it.
func copyChain(n physical.Node) physical.Node {
	if scan, ok := n.(*physical.Scan); ok {
		return new(*scan)
	}
	return copyStep(n, copyChain(n.Inputs()[0]))
}
