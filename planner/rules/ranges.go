package rules

import (
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
)

// rangeAsComparisons turns "column <@ range" and "range @> column" into two comparisons, from which
// scans derive their bounds and joins their range conditions. The range then appears twice, so it must
// be a column or the same for all rows.
func rangeAsComparisons(c expr.Call) (e expr.Expr, ok bool) {
	var element, within expr.Expr
	switch c.Func {
	case "<@(anyelement,anyrange)":
		element, within = c.Args[0], c.Args[1]
	case "@>(anyrange,anyelement)":
		within, element = c.Args[0], c.Args[1]
	default:
		return nil, false
	}
	_, isColumn := element.(expr.Column)
	_, isStored := within.(expr.Column)
	repeatable := isStored || len(expr.Columns(within)) == 0 && expr.VolatilityOf(within) != function.Volatile
	// A numrange with an exclusive bound has no least or greatest element.
	if !isColumn || !repeatable || within.Type().ID == types.NumRange {
		return nil, false
	}
	t := element.Type().Plain()
	compare := func(op string, end function.ID) expr.Expr {
		bound := expr.Call{Func: end, Args: []expr.Expr{within}, T: t}
		return expr.Call{Func: function.Operator(op, t.ID, t.ID).ID, Args: []expr.Expr{element, bound}, T: c.T}
	}
	return expr.And{Args: []expr.Expr{compare(">=", "fasti_range_first(anyrange)"), compare("<=", "fasti_range_last(anyrange)")}}, true
}
