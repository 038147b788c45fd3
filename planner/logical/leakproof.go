package logical

import (
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
)

// Leakproof reports whether a condition reveals nothing about a row except through its result. A
// function that can fail may put its arguments into the error, and a user's function can do anything.
func Leakproof(cond expr.Expr) bool {
	return !expr.Any(cond, func(e expr.Expr) bool {
		call, ok := e.(expr.Call)
		if !ok || Constant(call) {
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
