package bind

import (
	"slices"

	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// aggregateOwner returns the scope of the query that an aggregate call belongs to, and checks that
// the call is allowed there. That query is the innermost one whose columns or aggregates the call
// reads, directly or through the subqueries subs. A call that reads none belongs to sc.
func (sc *scope) aggregateOwner(a logical.Agg, subs []attachment, pos int) (*scope, error) {
	used := logical.Set{}
	mapAgg(a, func(e expr.Expr) expr.Expr {
		addUntagged(used, e)
		return e
	})
	for _, sub := range subs {
		sub.reads(used)
	}
	for s := sc; s != nil; s = s.parent {
		if s.group != nil && slices.ContainsFunc(s.group.cols, func(c logical.Col) bool { return used.Has(c.ID) }) {
			return nil, sqlerr.New(sqlerr.GroupingError, "aggregate function calls cannot be nested").At(pos)
		}
		if s.hasAny(used) {
			return s, noAggregate(s, pos)
		}
	}
	return sc, noAggregate(sc, pos)
}

// hasAny reports whether one of the columns belongs to the level itself.
func (sc *scope) hasAny(ids logical.Set) bool {
	for id := range ids {
		if sc.has(id) {
			return true
		}
	}
	return false
}

// cleanAgg removes the tags of a level and of those inside it from a call.
func cleanAgg(a logical.Agg, level int) logical.Agg {
	return mapAgg(a, func(e expr.Expr) expr.Expr { return clean(e, level) })
}

// mapAgg returns a with f applied to its expressions.
func mapAgg(a logical.Agg, f func(expr.Expr) expr.Expr) logical.Agg {
	a.Args, a.Order = slices.Clone(a.Args), slices.Clone(a.Order)
	for i, x := range a.Args {
		a.Args[i] = f(x)
	}
	for i, k := range a.Order {
		a.Order[i].Expr = f(k.Expr)
	}
	if a.Filter != nil {
		a.Filter = f(a.Filter)
	}
	return a
}
