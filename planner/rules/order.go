package rules

import (
	"math"

	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/expr"
)

// limitGuess is how many rows a LIMIT wants that is no constant.
const limitGuess = 100

// Orders tells scans how many rows their tables have, and one that a Sort filters and
// projects in which order it wants the rows, and how many.
func (s estimator) Orders(n logical.Node) logical.Node {
	switch x := n.(type) {
	case *logical.Scan:
		c := *x
		if c.Rows = max(s.table(x), unknownRows); !x.Virtual {
			c.Series = s.Series(x.Table)
		}
		return &c
	case *logical.Sort:
		rows := math.Inf(1)
		switch {
		case x.Limit >= 0:
			rows = float64(x.Limit)
		case x.Count != nil:
			rows = limitGuess
		}
		n = x.With([]logical.Node{s.want(x.Input, x.Keys, rows, 0)})
	case *logical.Limit:
		l, _ := x.Input.(*logical.Lock)
		if l == nil || x.Count == nil {
			break
		}
		if sort, ok := l.Input.(*logical.Sort); ok {
			// Rows that others have locked may cost some more.
			rows, ok := wanted(x)
			if !ok {
				rows = limitGuess
			}
			in := s.Orders(s.want(sort.Input, sort.Keys, float64(rows), 0))
			return x.With([]logical.Node{l.With([]logical.Node{sort.With([]logical.Node{in})})})
		}
	case *logical.DistinctOn:
		if sort, ok := x.Input.(*logical.Sort); ok && sort.Limit < 0 && sort.Count == nil {
			if g := groups(x, sort); g > 0 {
				in := s.Orders(sort.Input)
				return x.With([]logical.Node{sort.With([]logical.Node{s.want(in, sort.Keys, math.Inf(1), g)})})
			}
		}
	}
	return logical.MapInputs(n, s.Orders)
}

// groups returns how many leading keys of the sort are those of n, 0 when they are not.
func groups(n *logical.DistinctOn, sort *logical.Sort) int {
	left := logical.Set{}
	for _, k := range n.Keys {
		c, ok := k.(expr.Column)
		if !ok {
			return 0
		}
		left.Add(c.Index)
	}
	for i, k := range sort.Keys {
		c, ok := k.Expr.(expr.Column)
		if !ok || !left.Has(c.Index) {
			return 0
		}
		if delete(left, c.Index); len(left) == 0 {
			return i + 1
		}
	}
	return 0
}

// want gives the scan below filters and projections of n, if there is one, the order in
// which rows are wanted of n, and the groups of which the first are.
func (s estimator) want(n logical.Node, keys []physical.SortKey, rows float64, groups int) logical.Node {
	switch x := n.(type) {
	case *logical.Scan:
		c := *x
		c.Order, c.Wanted = keys, rows
		if x.Sample == nil { // else the first row of a group may be left out
			c.Groups = groups
		}
		return &c
	case *logical.Join:
		return s.wantMerged(x, keys, rows)
	case *logical.Filter:
		return x.With([]logical.Node{s.want(x.Input, keys, rows/share(x.Conds), 0)})
	case *logical.Project:
		below := make([]physical.SortKey, 0, len(keys))
		inliner := logical.NewInliner(x.Out, x.Exprs)
		for _, k := range keys {
			var ok bool
			if k.Expr, ok = inliner.Inline(k.Expr); !ok {
				return n
			}
			below = append(below, k)
		}
		return x.With([]logical.Node{s.want(x.Input, below, rows, groups)})
	}
	return n
}
