package rules

import (
	"slices"

	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/sql/expr"
)

// scanFilters has, by the ID of a WITH query, the scans of it with their conditions.
type scanFilters map[int][]filteredScan

type filteredScan struct {
	*logical.CTEScan
	conds []expr.Expr
}

// collect adds the scans in a tree whose conditions have been pushed down.
func (s scanFilters) collect(n logical.Node) {
	var conds []expr.Expr
	if f, ok := n.(*logical.Filter); ok {
		n, conds = f.Input, f.Conds
	}
	if scan, ok := n.(*logical.CTEScan); ok {
		s[scan.ID] = append(s[scan.ID], filteredScan{scan, conds})
	}
	for _, in := range n.Inputs() {
		s.collect(in)
	}
}

// wanted returns conditions that every row of w satisfies which one of its scans returns. If one scan asks
// for year = 2000 and the other for year = 2001, the query need not compute any other year. The statement
// has so many parameters.
func (s scanFilters) wanted(w *logical.With, params int) (conds []expr.Expr) {
	scans := s[w.ID]
	if !w.IsOpen || len(scans) == 0 || logical.EffectOf(w.Query) > expr.Fails {
		return nil
	}
	for i, col := range w.Out {
		var arms condList
		isRestricted := true
		for _, scan := range scans {
			own := scan.condsOn(i, col, params)
			if isRestricted = len(own) > 0; !isRestricted {
				break
			}
			arms.add(logical.Conjunction(own))
		}
		switch {
		case !isRestricted || !isCopied(w.Query, col.ID):
		case len(arms.conds) == 1:
			conds = append(conds, arms.conds[0])
		default:
			conds = append(conds, expr.Or{Args: arms.conds})
		}
	}
	return conds
}

// condsOn returns the conditions that speak only of column i of the scan, rewritten to speak of col. It leaves
// out those that can fail, or that use a value of an enclosing query.
func (s filteredScan) condsOn(i int, col logical.Col, params int) (conds []expr.Expr) {
	id := s.Out[i].ID
	isOuterValue := func(e expr.Expr) bool {
		p, ok := e.(expr.Param)
		return ok && p.N > params
	}
	own, _ := split(s.conds, func(c expr.Expr) bool {
		return !logical.Constant(c) && (logical.Set{id: {}}).Covers(c) && logical.SuitsAllRows(s.CTEScan, c) && expr.EffectOf(c) == expr.Pure &&
			!expr.Any(c, isOuterValue)
	})
	for _, c := range own {
		conds = append(conds, logical.Substitute(c, map[int]expr.Expr{id: col.Ref()}))
	}
	return conds
}

// isCopied reports whether a column of n is a constant, or comes unchanged from a table or a grouping key. A
// condition on a computed column would take the computation with it, to rows for which it may fail.
func isCopied(n logical.Node, id int) bool {
	at := func(cols []logical.Col) int {
		return slices.IndexFunc(cols, func(c logical.Col) bool { return c.ID == id })
	}
	from := func(in logical.Node, def expr.Expr) bool {
		if c, ok := def.(expr.Column); ok {
			return isCopied(in, c.Index)
		}
		_, isConst := def.(expr.Const)
		return isConst
	}
	switch n := n.(type) {
	case *logical.Project:
		return at(n.Out) >= 0 && from(n.Input, n.Exprs[at(n.Out)])
	case *logical.Aggregate:
		return at(n.KeyCols) >= 0 && from(n.Input, n.Keys[at(n.KeyCols)])
	case *logical.Append:
		k := at(n.Out)
		for i, in := range n.All {
			if k < 0 || !isCopied(in, n.In[i][k]) {
				return false
			}
		}
		return true
	}
	for _, in := range n.Inputs() {
		if at(in.Cols()) >= 0 {
			return isCopied(in, id)
		}
	}
	return len(n.Inputs()) == 0
}
