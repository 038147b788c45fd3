package logical

import (
	"slices"

	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
)

// Either joins conditions with OR. What all of them demand stands before it: a AND b OR a AND c
// becomes a AND (b OR c), so that joins and scans find a.
func Either(args []expr.Expr) expr.Expr {
	arms := make([][]expr.Expr, len(args))
	for i, a := range args {
		arms[i] = Conjuncts(nil, a)
	}
	in := func(arm []expr.Expr, c expr.Expr) int {
		return slices.IndexFunc(arm, func(x expr.Expr) bool { return expr.Equal(x, c) })
	}
	var all []expr.Expr
	for _, c := range slices.Clone(arms[0]) {
		if expr.VolatilityOf(c) == function.Volatile || slices.ContainsFunc(arms, func(arm []expr.Expr) bool { return in(arm, c) < 0 }) {
			continue
		}
		all = append(all, c)
		for i, arm := range arms {
			at := in(arm, c)
			arms[i] = slices.Delete(slices.Clone(arm), at, at+1)
		}
	}
	if all == nil {
		return expr.Or{Args: args}
	}
	rest := make([]expr.Expr, 0, len(arms))
	for _, arm := range arms {
		if len(arm) == 0 {
			return expr.And{Args: all}
		}
		rest = append(rest, Conjunction(arm))
	}
	return expr.And{Args: append(all, expr.Or{Args: rest})}
}

// factored returns conjuncts in which what all arms of an OR demand is a conjunct of its own.
func factored(conds []expr.Expr) (all []expr.Expr) {
	for _, c := range conds {
		// The common part may be what keeps the rest from failing.
		if or, ok := c.(expr.Or); ok && expr.EffectOf(c) == expr.Pure {
			all = Conjuncts(all, Either(or.Args))
		} else {
			all = append(all, c)
		}
	}
	return all
}
