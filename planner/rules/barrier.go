package rules

import (
	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
)

// pushBarrier lets only leakproof conditions through the barrier above a table's policies. They can
// then use indexes and prune shards. The other conditions see no hidden rows.
func pushBarrier(n *logical.Limit, conds []expr.Expr) logical.Node {
	below, above := split(conds, leakproof)
	input := push(n.Input, below)
	if _, isScan := input.(*logical.Scan); isScan && len(above) == 0 {
		// The scan applies the policies itself, and all conditions on its rows have arrived. Without
		// the barrier, the scan can run in parallel and serve an ORDER BY.
		return input
	}
	return filter(n.With([]logical.Node{input}), above)
}

// leakproof reports whether a condition reveals nothing about a row except through its result. A
// function that can fail may put its arguments into the error, and a user's function can do anything.
func leakproof(cond expr.Expr) bool {
	return !expr.Any(cond, func(e expr.Expr) bool {
		call, ok := e.(expr.Call)
		if !ok || logical.Constant(call) {
			return false
		}
		sig := function.ByID(call.Func)
		return sig == nil || sig.Routine != 0 || !sig.Total && !comparesWithArray(call, sig)
	})
}

// comparesWithArray recognizes x op ANY (array) for an operator that cannot fail.
func comparesWithArray(call expr.Call, sig *function.Signature) bool {
	if sig.Name != "fasti_any" {
		return false
	}
	id, ok := call.Args[0].(expr.Const)
	operator := function.ByID(function.ID(id.Value.S))
	return ok && operator != nil && operator.Total
}
