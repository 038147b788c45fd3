package rules

import (
	"slices"

	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/sql/expr"
)

// impliedForSide returns what the disjunctions among a join's conditions say about one side alone. From
//
//	a.x = 1 AND b.y = 2 OR a.x = 3 AND b.y = 4
//
// follows a.x = 1 OR a.x = 3, which can filter a before the join. The join still tests the original.
func impliedForSide(conds []expr.Expr, side logical.Set) (implied []expr.Expr) {
	// The copy is evaluated for rows that the original never sees, so it must not be able to fail.
	usable := func(e expr.Expr) bool { return side.Covers(e) && !logical.Constant(e) && expr.IsTotal(e) }
	for _, c := range conds {
		or, ok := c.(expr.Or)
		if !ok {
			continue
		}
		arms := make([]expr.Expr, len(or.Args))
		for i, arm := range or.Args {
			terms := []expr.Expr{arm}
			if and, ok := arm.(expr.And); ok {
				terms = and.Args
			}
			if terms, _ = split(terms, usable); len(terms) == 1 {
				arms[i] = terms[0]
			} else if len(terms) > 1 {
				arms[i] = expr.And{Args: terms}
			}
		}
		if !slices.ContainsFunc(arms, func(e expr.Expr) bool { return e == nil }) {
			implied = append(implied, expr.Or{Args: arms})
		}
	}
	return normalizeAll(implied)
}
