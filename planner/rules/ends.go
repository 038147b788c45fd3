package rules

import (
	"slices"

	"github.com/dejaq/fasti/kv/vector"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
)

// Ends makes queries about the ends of time read slices in its order. min and max of
// the time column, alone, become those of its first and its last row:
//
//	max(ts) of t                  max(ts) of the first row of t by ts DESC NULLS LAST
//
// or of another column where an index has its ends, and the first row of each key by time
// is found without sorting all rows:
//
//	DISTINCT ON (host) of t       the rows by host, ts DESC of those that
//	by host, ts DESC              DISTINCT ON (host) gives of t by ts DESC
func Ends(n logical.Node) logical.Node {
	switch x := n.(type) {
	case *logical.Aggregate:
		n = extremes(x)
	case *logical.DistinctOn:
		n = firstRows(x)
	}
	return logical.MapInputs(n, Ends)
}

func extremes(n *logical.Aggregate) logical.Node {
	if len(n.Keys) > 0 || len(n.Aggs) == 0 {
		return n
	}
	var time logical.Col
	var ends [2]bool
	for _, a := range n.Aggs {
		sig := function.ByID(a.Func)
		if sig == nil || sig.Name != "min" && sig.Name != "max" || len(a.Args) != 1 || a.Filter != nil {
			return n
		}
		c, ok := a.Args[0].(expr.Column)
		if !ok || time.ID != 0 && time.ID != c.Index {
			return n
		}
		time = logical.Col{ID: c.Index, Name: sig.Name, T: c.T}
		if sig.Name == "min" {
			ends[0] = true
		} else {
			ends[1] = true
		}
	}
	input := n.Input
	if !inSlices(input, time.ID) {
		if _, ok := indexed(input, nil, time.ID); !ok {
			return n
		}
		some := expr.IsNull{X: time.Ref(), Not: true}
		input = PushDown(&logical.Filter{Input: input, Conds: []expr.Expr{some}})
	}
	var all []logical.Node
	for i, wanted := range ends {
		if wanted {
			keys := []physical.SortKey{{Expr: time.Ref(), Desc: i == 1}}
			one := expr.Const{Value: vector.IntDatum(1), T: types.Of(types.Int8)}
			all = append(all, &logical.Limit{Input: &logical.Sort{Input: input, Keys: keys, Limit: 1}, Count: one})
		}
	}
	c := *n
	if c.Input = all[0]; len(all) == 2 {
		c.Input = &logical.Append{All: all, In: [][]int{{time.ID}, {time.ID}}, Out: []logical.Col{time}}
	}
	return &c
}

func firstRows(n *logical.DistinctOn) logical.Node {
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
