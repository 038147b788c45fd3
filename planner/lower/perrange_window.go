package lower

import (
	"slices"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/planner/span"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
)

// withWantedBuckets returns the left side of a lateral join. If the join reads a continuous aggregate with
// joined tables or a time zone, it passes the statement's conditions on the bucket to function.RollupRanges.
// The read would otherwise follow the changes of those tables into all buckets, or compute all stale buckets.
func withWantedBuckets(n *logical.Join) logical.Node {
	ranges, ok := n.Left.(*logical.ProjectSet)
	if !n.PerRange || !ok || len(ranges.Calls[0].Args) <= function.RollupRangesArgs {
		return n.Left
	}
	// The conditions have been pushed into every branch, of which the first scans the stored rows.
	first := n.Right
	for len(first.Inputs()) > 0 {
		first = first.Inputs()[0]
	}
	stored, ok := first.(*logical.Scan)
	if !ok || !stored.Table.StoresRollup() {
		return n.Left
	}
	isOfRange := func(e expr.Expr) bool {
		p, ok := e.(expr.Param)
		return ok && slices.ContainsFunc(n.Binds, func(b logical.Bind) bool { return b.N == p.N })
	}
	call := ranges.Calls[0]
	for _, cond := range stored.Filter {
		if expr.Any(cond, isOfRange) {
			continue
		}
		for _, b := range span.PlainTimeBounds(stored, cond) {
			call.Args = append(slices.Clip(call.Args), expr.Const{Value: vector.IntDatum(int64(b.Op)), T: types.Of(types.Int4)}, b.Values[0])
		}
	}
	return &logical.ProjectSet{Input: ranges.Input, Calls: []logical.SetCall{call}}
}
