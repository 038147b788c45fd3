package rules

import (
	"slices"

	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
)

// LastRowsOfJoins finds the last (or first) row of each series before the series is joined to its
// attributes, so that a scan can seek those rows:
//
//	SELECT DISTINCT ON (h.name) … FROM t JOIN hosts h ON h.id = t.host ORDER BY h.name, ts DESC
//	SELECT h.name, last(v, ts) FROM t JOIN hosts h ON h.id = t.host GROUP BY h.name
//
// The joins and the groups must use no column of the table but the series. All rows of a series then
// have the same partners and belong to the same groups, so only its last row can be the last of a group.
//
// For the same reason it looks for those rows in each branch of a UNION ALL, in each partition, and in
// each range of a continuous aggregate's stored rows.
func LastRowsOfJoins(root logical.Node) logical.Node {
	return rewriteUp(root, func(n logical.Node) logical.Node {
		switch x := n.(type) {
		case *logical.Aggregate:
			if order, _, ok := chosenOrder(x); ok {
				if in := thinSeries(x.Input, x.Keys, []physical.SortKey{order}, passed{}); in != nil {
					return x.With([]logical.Node{in})
				}
			}
		case *logical.DistinctOn:
			if sort, ok := x.Input.(*logical.Sort); ok && sort.Limit < 0 && sort.Count == nil {
				// The keys of DISTINCT ON do not decide between the rows of one group.
				order := slices.DeleteFunc(slices.Clone(sort.Keys), func(k physical.SortKey) bool {
					return slices.ContainsFunc(x.Keys, func(e expr.Expr) bool { return expr.Equal(e, k.Expr) })
				})
				if in := thinSeries(sort.Input, x.Keys, order, passed{}); in != nil {
					return x.With([]logical.Node{sort.With([]logical.Node{in})})
				}
			}
		}
		return n
	})
}

// chosenOrder returns the order in which the first row of a group decides all calls of n, if there
// is such an order. NULLs come last in it, because the calls ignore rows without a time. values
// reports whether a call returns something other than the time.
func chosenOrder(n *logical.Aggregate) (order physical.SortKey, values, ok bool) {
	for i, a := range n.Aggs {
		sig := function.ByID(a.Func)
		if sig == nil || a.Filter != nil || len(a.Order) > 0 || !slices.Contains([]string{"first", "last", "min", "max"}, sig.Name) {
			return order, false, false
		}
		key := physical.SortKey{Expr: a.Args[len(a.Args)-1], Desc: sig.Name == "last" || sig.Name == "max"}
		if i > 0 && (key.Desc != order.Desc || !expr.Equal(key.Expr, order.Expr)) {
			return order, false, false
		}
		order, values = key, values || len(a.Args) == 2
	}
	return order, values, len(n.Aggs) > 0
}

// passed says which kinds of nodes thinSeries has descended through.
type passed struct{ join, union bool }

// thinSeries returns n with the tables below its joins and unions reduced to the first row of each series
// in the order, which must begin with a table's time. It returns nil if that could change the first row
// of a group. deciding are the expressions above n that choose rows or form groups.
func thinSeries(n logical.Node, deciding []expr.Expr, order []physical.SortKey, above passed) logical.Node {
	if len(order) == 0 || !mayComputeBelow(n, order) {
		return nil
	}
	time, ok := order[0].Expr.(expr.Column)
	if !ok {
		return nil
	}
	switch x := n.(type) {
	case *logical.Scan:
		series, ok := leadColumn(x)
		if !ok || !seeksSeries(x, series.Ref(), time) {
			return nil
		}
		// Without groups, a union needs one row of each branch, which a scan in the order of time finds sooner.
		if !above.join && (!above.union || !slices.Contains(expr.Columns(deciding...), series.ID)) {
			return nil
		}
		own := logical.Columns(x)
		if slices.ContainsFunc(order, func(k physical.SortKey) bool { return !own.Covers(k.Expr) }) {
			return nil
		}
		if slices.ContainsFunc(deciding, func(e expr.Expr) bool {
			return slices.Contains(expr.Columns(e), series.ID) && logical.TellsEqualsApart(e)
		}) {
			return nil // the rows of one series could have different partners
		}
		delete(own, series.ID)
		if slices.ContainsFunc(expr.Columns(deciding...), own.Has) || slices.ContainsFunc(deciding, volatileExpr) || logical.Volatile(x) {
			return nil
		}
		return firstOfEach(x, series.Ref(), order)
	case *logical.Filter:
		if in := thinSeries(x.Input, slices.Concat(deciding, x.Conds), order, above); in != nil {
			return x.With([]logical.Node{in})
		}
	case *logical.Project:
		if slices.ContainsFunc(x.Exprs, volatileExpr) {
			return nil
		}
		inliner, inlined := logical.NewInliner(x.Out, x.Exprs), true
		inline := func(e expr.Expr) expr.Expr {
			below, ok := inliner.Inline(e)
			if inlined = inlined && ok; !ok {
				return e
			}
			return below
		}
		deciding, order = each(deciding, inline), mapKeys(order, inline)
		if in := thinSeries(x.Input, deciding, order, above); inlined && in != nil {
			return x.With([]logical.Node{in})
		}
	case *logical.Append:
		branches := slices.Clone(x.All)
		for i, in := range x.All {
			rename := renamer(x, i)
			if thin := thinSeries(in, each(deciding, rename), mapKeys(order, rename), passed{join: above.join, union: true}); thin != nil {
				branches[i] = thin
			}
		}
		if !slices.Equal(branches, x.All) {
			return x.With(branches)
		}
	case *logical.Join:
		if readsRollup(x) {
			if in := thinSeries(x.Right, deciding, order, above); in != nil {
				return x.With([]logical.Node{x.Left, in})
			}
		}
		// A series keeps one row, so an outer or anti join still finds the same rows without a partner.
		if x.Lateral || x.Asof {
			return nil
		}
		c, deciding := *x, slices.Concat(deciding, x.On)
		side := &c.Right
		if logical.Columns(x.Left).Has(time.Index) {
			side = &c.Left
		}
		if *side = thinSeries(*side, deciding, order, passed{join: true}); *side != nil {
			return &c
		}
	}
	return nil
}

func volatileExpr(e expr.Expr) bool { return expr.VolatilityOf(e) == function.Volatile }
