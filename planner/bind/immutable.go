package bind

import (
	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
)

// IsImmutable reports whether the value of e may be stored in an index or a generated column.
func IsImmutable(e expr.Expr) bool {
	var withOperators func(x expr.Expr) (expr.Expr, bool)
	withOperators = func(x expr.Expr) (expr.Expr, bool) {
		if call, ok := x.(expr.Call); ok && appliedCall(call).Func != call.Func {
			return logical.Rewrite(appliedCall(call), withOperators), true
		}
		return nil, false
	}
	return expr.VolatilityOf(logical.Rewrite(e, withOperators)) == function.Immutable
}

// appliedCall returns the call that decides how volatile c is. For ANY and ALL over an array that is
// their operator, whereas their own signatures are stable to allow for any operator.
func appliedCall(c expr.Call) expr.Call {
	if c.Func == "fasti_any(text,any,any)" || c.Func == "fasti_all(text,any,any)" {
		if operator, ok := c.Args[0].(expr.Const); ok {
			c.Func, c.Args = function.ID(operator.Value.S), c.Args[1:]
		}
	}
	return c
}
