package logical

import (
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
)

// Between returns the operator of a condition that compares an expression over the
// columns of left with one over those of right, in either order; "" when c is
// something else. The operator is as written: not exchanged with its operands.
func Between(c expr.Expr, left, right Set) string {
	call, ok := c.(expr.Call)
	if !ok || len(call.Args) != 2 {
		return ""
	}
	l, r := call.Args[0], call.Args[1]
	if Constant(l) || Constant(r) || !(left.Covers(l) && right.Covers(r) || left.Covers(r) && right.Covers(l)) {
		return ""
	}
	if sig := function.ByID(call.Func); sig != nil {
		return sig.Name
	}
	return ""
}

// Commutator is the operator with its operands exchanged; "" for none.
func Commutator(op string) string {
	switch op {
	case "=", "<>":
		return op
	case "<":
		return ">"
	case "<=":
		return ">="
	case ">":
		return "<"
	case ">=":
		return "<="
	}
	return ""
}

// ColumnLeft turns 5 < x into x > 5.
func ColumnLeft(cond expr.Expr) expr.Expr {
	e, ok := cond.(expr.Call)
	if !ok || len(e.Args) != 2 || !Constant(e.Args[0]) || Constant(e.Args[1]) {
		return cond
	}
	sig := function.ByID(e.Func)
	if sig == nil || len(sig.Args) != 2 { // a variadic or user-defined function declares fewer
		return e
	}
	com := function.ByID(function.MakeID(Commutator(sig.Name), []types.ID{sig.Args[1], sig.Args[0]}, false))
	if com == nil {
		return e
	}
	e.Func, e.Args = com.ID, []expr.Expr{e.Args[1], e.Args[0]}
	return e
}
