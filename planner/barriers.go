package planner

import (
	"slices"

	"github.com/dejaq/fasti/kv/invariants"
	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/planner/rules"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// This file checks that no rule or path has let a reader's expression see hidden rows. It compares
// the finished plan with the bound statement, so it also catches code that forgets logical.MayMoveBelow.

// checksPlans is "on" in the server of the end-to-end tests, for which the linker sets it.
var checksPlans string

func isChecking() bool { return checksPlans == "on" || invariants.Enabled }

// eachNode calls f for n and all nodes below it.
func eachNode(n logical.Node, f func(logical.Node)) {
	f(n)
	for _, in := range n.Inputs() {
		eachNode(in, f)
	}
}

// noteOwnCalls records in each barrier of a bound statement the functions that are called below it.
func noteOwnCalls(root logical.Node) {
	eachNode(root, func(n logical.Node) {
		barrier := logical.BarrierOf(n)
		if barrier == nil {
			return
		}
		barrier.Own = map[function.ID]bool{}
		note := func(e expr.Expr) bool {
			if call, ok := e.(expr.Call); ok {
				barrier.Own[call.Func] = true
			}
			return true
		}
		// These rules add calls, or replace an operator by its opposite.
		for _, form := range []logical.Node{n, rules.Normalize(rules.HideExpired(n))} {
			eachNode(form, func(below logical.Node) { logical.Exprs(below, func(e expr.Expr) { expr.Walk(e, note) }) })
		}
	})
}

// checkBarriers fails if a plan calls a function below a barrier that is neither harmless nor the
// barrier's own. above has the barriers above n.
func checkBarriers(n logical.Node, above []*logical.Barrier) error {
	if barrier := logical.BarrierOf(n); barrier != nil {
		above = append(slices.Clip(above), barrier)
	}
	var risky []function.ID
	if len(above) > 0 {
		logical.Exprs(n, func(e expr.Expr) { risky = append(risky, logical.RiskyCalls(n, e)...) })
	}
	for _, id := range risky {
		if slices.ContainsFunc(above, func(b *logical.Barrier) bool { return !b.Own[id] }) {
			return sqlerr.New(sqlerr.InternalError, "the plan calls %s below a security barrier", id)
		}
	}
	for _, in := range n.Inputs() {
		if err := checkBarriers(in, above); err != nil {
			return err
		}
	}
	return nil
}

// withoutBarriers removes the nodes that are only barriers from a plan in which nothing will move any more.
func withoutBarriers(n logical.Node) logical.Node {
	if l, ok := n.(*logical.Limit); ok && l.Barrier != nil {
		return withoutBarriers(l.Input)
	}
	return logical.MapInputs(n, withoutBarriers)
}
