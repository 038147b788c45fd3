package lower

import (
	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/planner/physical"
)

// applyOver returns the Apply of a lateral join without its right side, and its lowered left side,
// which has at least the columns in need.
func applyOver(n *logical.Join, need logical.Set) (*physical.Apply, rel) {
	bound := plus(need)
	for _, b := range n.Binds {
		bound.Add(b.Col.ID)
	}
	left := narrow(gather(lower(withWantedBuckets(n), bound), bound), bound)
	a := &physical.Apply{Kind: n.Kind, Left: left.node, Memo: !logical.Volatile(n.Right), IsLimited: n.IsLimited}
	if total, ok := n.Left.(*logical.Aggregate); ok && len(total.Keys) == 0 || logical.IsOneRow(n.Left) {
		a.Memo = false // no second row could use the results
	}
	// An uncorrelated subquery has one value for all rows, even if it is volatile.
	a.Memo = a.Memo || n.Guard.ID != 0 && len(n.Binds) == 0 && !n.PerRow
	a.PerRange = n.PerRange && len(n.On) == 0
	for i, b := range n.Binds {
		if i == 0 {
			a.First = b.N
		}
		a.Params = append(a.Params, left.pos[b.Col.ID])
	}
	return a, left
}

// lowerApply evaluates the right side of a lateral join for each left row.
func lowerApply(n *logical.Join, need logical.Set) rel {
	in := plus(need, n.On...)
	a, left := applyOver(n, in)
	right := narrow(gather(lower(n.Right, in), in), in)
	a.Right = right.node
	both := rel{pos: make(map[int]int, len(left.pos)+len(right.pos))}
	width := len(left.node.Fields())
	for id, p := range left.pos {
		both.pos[id] = p
	}
	for id, p := range right.pos {
		both.pos[id] = width + p
	}
	a.Residual = both.exprs(logical.CheapFirst(n.On))
	a.Out = append(a.Out, left.node.Fields()...)
	if n.Filters() {
		return rel{node: a, pos: left.pos}
	}
	a.Out = append(a.Out, right.node.Fields()...)
	both.node = a
	return both
}
