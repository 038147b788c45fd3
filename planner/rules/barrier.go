package rules

import (
	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/sql/expr"
)

// pushBarrier lets only harmless conditions through the barrier above a table's policies. They can
// then use indexes and prune shards. The other conditions see no hidden rows.
func pushBarrier(n *logical.Limit, conds []expr.Expr) logical.Node {
	below, above := passing(n, conds)
	input := push(n.Input, below)
	if scan, isScan := input.(*logical.Scan); isScan && len(above) == 0 {
		// The scan applies the policies itself, and all conditions on its rows have arrived. Without
		// a node above it, the scan can run in parallel and serve an ORDER BY.
		hiding := *scan
		hiding.Barrier = n.Barrier
		return &hiding
	}
	return filter(n.With([]logical.Node{input}), above)
}
