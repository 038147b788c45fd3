package rules

import (
	"slices"

	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
)

// impliedForSide returns what the disjunctions among a join's conditions say about one side alone. From
//
//	a.x = 1 AND b.y = 2 OR a.x = 3 AND b.y = 4
//
// follows a.x = 1 OR a.x = 3, which can filter a before the join. The join still tests the original.
func impliedForSide(conds []expr.Expr, side logical.Set) (implied []expr.Expr) {
	// The copy is evaluated for rows that the original never sees, so it must not be able to fail.
	usable := func(e expr.Expr) bool {
		return side.Covers(e) && !logical.Constant(e) && expr.IsTotal(e) && expr.VolatilityOf(e) != function.Volatile
	}
	var weaken func(e expr.Expr) expr.Expr // returns nil if e says nothing about the side
	weaken = func(e expr.Expr) expr.Expr {
		if usable(e) {
			return e
		}
		switch e := e.(type) {
		case expr.And:
			if terms := slices.DeleteFunc(each(e.Args, weaken), isMissing); len(terms) > 0 {
				return logical.Conjunction(terms)
			}
		case expr.Or:
			if arms := each(e.Args, weaken); !slices.ContainsFunc(arms, isMissing) {
				return expr.Or{Args: arms}
			}
		}
		return nil
	}
	for _, c := range conds {
		if _, isOr := c.(expr.Or); isOr {
			implied = append(implied, weaken(c))
		}
	}
	return normalizeAll(slices.DeleteFunc(implied, isMissing))
}

// columnsOfFirstLeaf returns the columns of n's first table, and so none of a subquery that n joins. A condition on
// the value of a subquery may bound a scan, and the subquery would then run although no row needs it.
func columnsOfFirstLeaf(n logical.Node) logical.Set {
	for len(n.Inputs()) > 0 {
		n = n.Inputs()[0]
	}
	return logical.Columns(n)
}

func isMissing(e expr.Expr) bool { return e == nil }
