package rules

import (
	"slices"

	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
)

// FirstRows finds the first row of each key by time, or by the next column of an index, without sorting
// all rows:
//
//	DISTINCT ON (host) of t       the rows by host, ts DESC of those that
//	by host, ts DESC              DISTINCT ON (host) gives of t by ts DESC
func FirstRows(n logical.Node) logical.Node { return firstRowsBelow(n, false) }

// firstRowsBelow is FirstRows for a node of whose rows a LIMIT may take only the first.
func firstRowsBelow(n logical.Node, isLimited bool) logical.Node {
	switch x := n.(type) {
	case *logical.DistinctOn:
		n, isLimited = firstRows(x, isLimited), false
	case *logical.Limit:
		isLimited = x.Count != nil
	case *logical.Project:
	default:
		isLimited = false
	}
	return logical.MapInputs(n, func(in logical.Node) logical.Node { return firstRowsBelow(in, isLimited) })
}

func firstRows(n *logical.DistinctOn, isLimited bool) logical.Node {
	s, ok := n.Input.(*logical.Sort)
	if !ok || s.Limit >= 0 || s.Count != nil {
		return n
	}
	keys := logical.Set{}
	for _, k := range n.Keys {
		c, ok := k.(expr.Column)
		if !ok {
			return n
		}
		keys.Add(c.Index)
	}
	within := slices.Clone(s.Keys)
	for len(within) > 0 {
		c, ok := within[0].Expr.(expr.Column)
		if !ok || !keys.Has(c.Index) {
			break
		}
		within = within[1:]
	}
	led := len(s.Keys) - len(within) // 0 for LATEST ON, whose rows have no order
	if led != len(keys) && led != 0 || len(within) == 0 {
		return n
	}
	by, ok := within[0].Expr.(expr.Column)
	if !ok {
		return n
	}
	if !inSlices(s.Input, by.Index) {
		// An index may have the keys in another order, or turned around.
		order, ok := indexed(s.Input, keys, by.Index)
		if !ok {
			return n
		}
		if within[0].Desc != order[len(order)-1].Desc {
			// Turned around, the index would give the keys that the LIMIT wants last.
			if isLimited && led > 0 && expr.Equal(order[0].Expr, s.Keys[0].Expr) && order[0].Desc == s.Keys[0].Desc {
				return n
			}
			for i := range order {
				order[i].Desc, order[i].NullsFirst = !order[i].Desc, !order[i].NullsFirst
			}
		}
		within = append(order[:len(order)-1], within...)
		if slices.EqualFunc(within, s.Keys, func(a, b physical.SortKey) bool {
			return expr.Equal(a.Expr, b.Expr) && a.Desc == b.Desc && a.NullsFirst == b.NullsFirst
		}) {
			return n
		}
	}
	first := *n
	first.Input = &logical.Sort{Input: s.Input, Keys: within, Limit: -1}
	if led == 0 {
		return &first
	}
	c := *s
	c.Input = &first
	return &c
}

// indexed reports whether n filters and projects a table of which an index, or the
// primary key of one without a time column, begins with columns that conditions fix and
// those of the set, and goes on with next; order is that of these and next.
func indexed(n logical.Node, set logical.Set, next int) (order []physical.SortKey, ok bool) {
	switch n := n.(type) {
	case *logical.Filter:
		return indexed(n.Input, set, next)
	case *logical.Project:
		below, back := logical.Set{}, map[int]int{}
		for i, o := range n.Out {
			if c, ok := n.Exprs[i].(expr.Column); ok && (set.Has(o.ID) || o.ID == next) {
				below.Add(c.Index)
				back[c.Index] = o.ID
			}
		}
		if len(back) != len(set)+1 {
			return nil, false
		}
		at := 0
		for c, o := range back {
			if o == next {
				at = c
				delete(below, c)
			}
		}
		order, ok = indexed(n.Input, below, at)
		for i, k := range order {
			c := k.Expr.(expr.Column)
			order[i].Expr = expr.Column{Index: back[c.Index], T: c.T}
		}
		return order, ok
	case *logical.Scan:
		if n.Virtual || n.Sample != nil {
			return nil, false
		}
		if !n.Table.Sliced() {
			keys := make([]schema.IndexKey, len(n.Table.Key))
			for i, o := range n.Table.Key {
				keys[i].Column = o
			}
			if order, ok := leads(n, keys, set, next); ok {
				return order, true
			}
		}
		for i := range n.Table.Indexes {
			x := &n.Table.Indexes[i]
			if x.State == schema.IndexReady && !x.Inverted && x.Predicate == "" && (len(set) == 0 || !n.Table.Sliced()) {
				if order, ok := leads(n, x.Keys, set, next); ok {
					return order, true
				}
			}
		}
	}
	return nil, false
}

// leads is indexed for the keys of one index of a scan.
func leads(n *logical.Scan, keys []schema.IndexKey, set logical.Set, next int) (order []physical.SortKey, ok bool) {
	found := 0
	for _, k := range keys {
		i := slices.Index(n.Ordinals, k.Column)
		if i < 0 || k.Column < 0 {
			return nil, false
		}
		c := n.Out[i]
		key := physical.SortKey{Expr: c.Ref(), Desc: k.Desc, NullsFirst: k.NullsFirst}
		switch {
		case set.Has(c.ID):
			found++
		case c.ID == next && found == len(set):
			return append(order, key), true
		case fixes(n.Filter, c.ID):
			continue
		default:
			return nil, false
		}
		order = append(order, key)
	}
	return nil, false
}

// fixes reports whether one of the conditions says that the column equals a constant.
func fixes(conds []expr.Expr, column int) bool {
	return slices.ContainsFunc(conds, func(c expr.Expr) bool {
		call, ok := c.(expr.Call)
		if !ok || len(call.Args) != 2 || !logical.Constant(call.Args[1]) {
			return false
		}
		sig := function.ByID(call.Func)
		l, ok := call.Args[0].(expr.Column)
		return ok && l.Index == column && sig != nil && sig.Name == "="
	})
}

// inSlices reports whether n filters and projects a table of which the column is the
// time column, so that its slices are in order, and may be read twice.
func inSlices(n logical.Node, column int) bool {
	volatile := false
	logical.Exprs(n, func(e expr.Expr) { volatile = volatile || expr.VolatilityOf(e) == function.Volatile })
	if volatile {
		return false
	}
	switch n := n.(type) {
	case *logical.Scan:
		if n.Virtual || !n.Table.Sliced() || n.Sample != nil {
			return false
		}
		i := slices.Index(n.Ordinals, n.Table.Time)
		return i >= 0 && n.Out[i].ID == column
	case *logical.Filter:
		return inSlices(n.Input, column)
	case *logical.Project:
		for i, o := range n.Out {
			if o.ID == column {
				c, ok := n.Exprs[i].(expr.Column)
				return ok && inSlices(n.Input, c.Index)
			}
		}
	}
	return false
}
