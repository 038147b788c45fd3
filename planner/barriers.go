package planner

import (
	"slices"

	"github.com/dejaq/fasti/kv/base/invariants"
	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/planner/rules"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// This file checks that no rule or path has let a reader's expression see hidden rows. It compares
// the finished plan with the bound statement, so it also catches code that forgets logical.MayMoveBelow.
// It judges calls by their signatures alone, and so catches mistakes of that function too.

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

// noteOwnCalls records in each barrier of a bound statement the calls below it.
func noteOwnCalls(root logical.Node) {
	eachNode(root, func(n logical.Node) {
		barrier := logical.BarrierOf(n)
		if barrier == nil {
			return
		}
		barrier.Own = map[logical.CallSite]bool{}
		note := func(e expr.Expr) bool {
			if call, ok := e.(expr.Call); ok {
				barrier.Own[logical.CallSite{Func: call.Func, Pos: call.Pos}] = true
			}
			return true
		}
		// These rules add calls, or replace an operator by its opposite.
		for _, form := range []logical.Node{n, rules.Normalize(rules.HideExpired(n))} {
			eachNode(form, func(below logical.Node) { logical.Exprs(below, func(e expr.Expr) { expr.Walk(e, note) }) })
		}
	})
}

// checkBarriers fails if a plan has a call below a barrier that could be noticed and is not the
// barrier's own. above has the barriers above n.
func checkBarriers(n logical.Node, above []*logical.Barrier) (err error) {
	if barrier := logical.BarrierOf(n); barrier != nil {
		above = append(slices.Clip(above), barrier)
	}
	check := func(e expr.Expr) bool {
		call, ok := e.(expr.Call)
		if ok && !isSilent(call) && slices.ContainsFunc(above, func(b *logical.Barrier) bool { return !b.Own[logical.CallSite{Func: call.Func, Pos: call.Pos}] }) {
			err = sqlerr.New(sqlerr.InternalError, "the plan calls %s below a security barrier", call.Func)
		}
		return err == nil
	}
	if len(above) > 0 {
		if logical.Exprs(n, func(e expr.Expr) { expr.Walk(e, check) }); err != nil {
			return err
		}
	}
	for _, in := range n.Inputs() {
		if err := checkBarriers(in, above); err != nil {
			return err
		}
	}
	return nil
}

// isSilent reports whether a call can raise neither an error nor a notice, whatever its arguments are.
func isSilent(call expr.Call) bool {
	sig := function.ByID(call.Func)
	switch {
	case sig == nil:
		return false
	case sig.Name == "fasti_any" || sig.Name == "fasti_all":
		operator, _ := call.Args[0].(expr.Const)
		return isSilent(expr.Call{Func: function.ID(operator.Value.S), T: expr.Bool})
	case sig.Name == "fasti_array":
		return len(expr.Columns(call)) == 0
	case sig.Kind == function.Cast && call.T.Mod >= 0:
		return sig.Total && sig.Name == "cast" && call.T.IsString()
	}
	return sig.Total && sig.Routine == 0
}

// withoutBarriers removes the nodes that are only barriers from a plan in which nothing will move any more.
func withoutBarriers(n logical.Node) logical.Node {
	if l, ok := n.(*logical.Limit); ok && l.Barrier != nil {
		return withoutBarriers(l.Input)
	}
	return logical.MapInputs(n, withoutBarriers)
}
