package lower

import (
	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
)

// lowerMerge makes a merge join of two sides that are in the order of its keys.
func lowerMerge(n *logical.Join, need logical.Set) rel {
	in := plus(need, n.On...)
	left, right := narrow(lower(n.Left, in), in), narrow(lower(n.Right, in), in)
	j := &physical.Join{Kind: n.Kind, Left: left.node, Right: right.node, Merge: physical.MergeAscending}
	if n.LeftOrder[0].Desc {
		j.Merge = physical.MergeDescending
	}
	for i := range n.LeftOrder {
		j.LeftKeys = append(j.LeftKeys, left.expr(n.LeftOrder[i].Expr))
		j.RightKeys = append(j.RightKeys, right.expr(n.RightOrder[i].Expr))
	}
	both := beside(left, right)
	for _, c := range logical.CheapFirst(n.On) {
		if !merged(n, c) {
			j.Residual = append(j.Residual, both.expr(c))
		}
	}
	j.Out = append(j.Out, left.node.Fields()...)
	r := left
	if !n.Filters() {
		j.Out = append(j.Out, right.node.Fields()...)
		r = both
	}
	return rel{node: j, pos: r.pos}
}

// merged reports whether c is the equality of two keys by which the sides are merged.
func merged(n *logical.Join, c expr.Expr) bool {
	call, ok := c.(expr.Call)
	if !ok || len(call.Args) != 2 || function.ByID(call.Func).Name != "=" {
		return false
	}
	for i := range n.LeftOrder {
		l, r := n.LeftOrder[i].Expr, n.RightOrder[i].Expr
		if expr.Equal(call.Args[0], l) && expr.Equal(call.Args[1], r) || expr.Equal(call.Args[0], r) && expr.Equal(call.Args[1], l) {
			return true
		}
	}
	return false
}

// beside gives the places of left and right columns in the rows of a join.
func beside(left, right rel) rel {
	both := rel{pos: make(map[int]int, len(left.pos)+len(right.pos))}
	width := len(left.node.Fields())
	for id, p := range left.pos {
		both.pos[id] = p
	}
	for id, p := range right.pos {
		both.pos[id] = width + p
	}
	return both
}
