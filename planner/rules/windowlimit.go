package rules

import (
	"math"
	"slices"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/expr"
)

// LimitWindows gives a window without partitions only its first rows, if a LIMIT wants no others and its calls
// do not look far ahead. An index in the window's order then serves the query:
//
//	SELECT id, row_number() OVER (ORDER BY id) FROM t ORDER BY id LIMIT 20
func LimitWindows(n logical.Node) logical.Node {
	n = logical.MapInputs(n, LimitWindows)
	if l, ok := n.(*logical.Limit); ok && l.Count != nil && len(l.Ties) == 0 && l.Foreseen() {
		n = logical.MapInputs(n, func(in logical.Node) logical.Node { return limitWindow(in, l, nil) })
	}
	return n
}

// limitWindow limits the input of a window at or below n, of whose rows l takes the first in an order.
func limitWindow(n logical.Node, l *logical.Limit, order []physical.SortKey) logical.Node {
	below := func(order []physical.SortKey) logical.Node {
		return logical.MapInputs(n, func(in logical.Node) logical.Node { return limitWindow(in, l, order) })
	}
	switch n := n.(type) {
	case *logical.Project:
		if keys := n.KeysBelow(order); len(keys) == len(order) && expr.EffectOf(n.Exprs...) < expr.Raises {
			return below(keys)
		}
	case *logical.Sort:
		if order == nil {
			return below(n.Keys)
		}
	case *logical.Window:
		return firstOfWindow(n, l, order)
	}
	return n
}

// firstOfWindow returns w over only those input rows on which its first rows in an order depend.
func firstOfWindow(w *logical.Window, l *logical.Limit, order []physical.SortKey) logical.Node {
	shared := min(len(order), len(w.Order))
	isSame := func(a, b physical.SortKey) bool {
		return a.Desc == b.Desc && a.NullsFirst == b.NullsFirst && expr.Equal(a.Expr, b.Expr)
	}
	if len(w.Partition) > 0 || len(w.Order) == 0 || !slices.EqualFunc(order[:shared], w.Order[:shared], isSame) || logical.Volatile(w) {
		return w
	}
	_, reach := w.Reach()
	if reach.IsUnlimited || reach.Micros > 0 {
		return w
	}
	ahead := reach.Rows
	// The peers of the last row are kept too, because they belong to its frame.
	first := &logical.Limit{Input: &logical.Sort{Input: w.Input, Keys: w.Order, Limit: -1}, Count: l.Count}
	first.Ties = append(first.Ties, physical.KeyExprs(w.Order)...)
	// A longer order may prefer any of those peers, and the rows that follow that one would be missing.
	if ahead > 0 && len(order) > len(w.Order) {
		return w
	}
	if l.Offset == nil && ahead == 0 {
		return w.With([]logical.Node{first})
	}
	rows, ok := wanted(l)
	if !ok || rows > math.MaxInt32 {
		return w
	}
	count := func(n int64) expr.Expr { return expr.Const{Value: vector.IntDatum(n), T: types.Of(types.Int8)} }
	if first.Count = count(rows + ahead); ahead == 0 {
		return w.With([]logical.Node{first})
	}
	// The last rows lack those that follow them, so a sort above must not get to choose them.
	return &logical.Limit{Input: w.With([]logical.Node{first}), Count: count(rows)}
}
