package logical

import (
	"slices"

	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
)

// impliesMax bounds the conditions within a condition that Implies looks at.
const impliesMax = 100

// Implies reports whether p is true of every row of which all conds are; when it says no
// it may not have found out. It knows what PostgreSQL's predtest.c does: the same
// condition, AND and OR, comparisons of one expression with constants, and what no NULL
// passes.
func Implies(conds []expr.Expr, p expr.Expr) bool {
	left := impliesMax * impliesMax
	for _, q := range Conjuncts(nil, p) {
		if !slices.ContainsFunc(conds, func(c expr.Expr) bool { return implies(c, q, &left) }) {
			return false
		}
	}
	return true
}

// implies is Implies for one condition; left counts down the steps that are allowed.
func implies(c, p expr.Expr, left *int) bool {
	if *left--; *left < 0 {
		return false
	}
	if expr.Equal(c, p) {
		return expr.VolatilityOf(p) != function.Volatile
	}
	if a, ok := p.(expr.And); ok {
		return !slices.ContainsFunc(a.Args, func(q expr.Expr) bool { return !implies(c, q, left) })
	}
	switch c := c.(type) {
	case expr.Or:
		return !slices.ContainsFunc(c.Args, func(q expr.Expr) bool { return !implies(q, p, left) })
	case expr.And:
		return slices.ContainsFunc(c.Args, func(q expr.Expr) bool { return implies(q, p, left) })
	}
	switch p := p.(type) {
	case expr.Or:
		// A list of which the parts are in different arms is not looked at.
		return slices.ContainsFunc(p.Args, func(q expr.Expr) bool { return implies(c, q, left) })
	case expr.IsNull:
		return p.Not && expr.VolatilityOf(p) != function.Volatile && rejectsNull(c, p.X)
	}
	return restricts(restrictions(c), restrictions(p))
}

// rejectsNull reports whether c is not true when x is NULL.
func rejectsNull(c, x expr.Expr) bool {
	switch c := c.(type) {
	case expr.Not:
		return nullIfNull(c.X, x)
	case expr.IsNull:
		return c.Not && nullIfNull(c.X, x)
	case expr.Call:
		if op, y, _, isAll := overArray(c); op != nil { // ANY of an empty array is FALSE, and ALL is TRUE
			return !isAll && op.Strict && nullIfNull(y, x)
		}
	}
	return nullIfNull(c, x)
}

// nullIfNull reports whether e is NULL when x is.
func nullIfNull(e, x expr.Expr) bool {
	if isSameValue(e, x) {
		return true
	}
	switch e := e.(type) {
	case expr.In:
		return nullIfNull(e.X, x)
	case expr.Call:
		sig := function.ByID(e.Func)
		if sig == nil || !sig.Strict || sig.Internal() {
			return false // x = ANY ('{}') is FALSE
		}
		return slices.ContainsFunc(e.Args, func(a expr.Expr) bool { return nullIfNull(a, x) })
	}
	return false
}
