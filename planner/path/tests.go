package path

import (
	"github.com/dejaq/fasti/planner/estimate"
	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/expr"
)

// This file lets a scan keep its order and its LIMIT below the semi and anti joins that cannot look their rows up.

// isGate reports whether n is an EXISTS or NOT EXISTS that does not depend on the row, and so keeps all rows or none.
func isGate(n *logical.Join) bool {
	return len(n.On) == 0 && (n.Kind == physical.Semi || n.Kind == physical.Anti)
}

// isRowNotIn reports whether n is NOT IN with several columns, for which a hash join searches the sorted rows of the subquery.
func isRowNotIn(n *logical.Join) bool {
	if n.Kind != physical.Anti || len(n.On) != 1 {
		return false
	}
	test, ok := n.On[0].(expr.IsTruth)
	return ok && test.Not && !test.Want && estimate.SplitCondition(logical.Conjuncts(nil, test.X), logical.Columns(n.Left), logical.Columns(n.Right)).Others == 0
}

// gated plans a gate. Its join has no keys, so it never spills and keeps the order of its left side.
func (c *chooser) gated(n *logical.Join, g goal) plan {
	rows := c.plan(n.Left, g)
	if rows.slices { // a join does not keep the windows of a scan apart
		rows = c.sorted(rows, n.Left, g)
	}
	test := c.firstRow(n.Right)
	p := combined(n.With([]logical.Node{rows.node, test.node}), 0, rows, test)
	p.keys, p.rows.Likely = rows.keys, rows.rows.Likely
	return p
}

// firstRow plans the subquery of a gate, of which one row is enough.
func (c *chooser) firstRow(n logical.Node) plan {
	if !isLinear(n) {
		return c.whole(n)
	}
	p := c.plan(n, goal{rows: 1})
	p.node = &logical.Limit{Input: p.node, Count: integer(1)}
	return p
}

// testInChunks plans NOT IN, or another test without keys, for the first rows in an order. Like a lookup join, it tests growing
// chunks of the left side. But it reads the whole subquery, so it pays only if that is small.
func (c *chooser) testInChunks(n *logical.Join, above goal) (_ plan, ok bool) {
	hasKeys := n.Kind != physical.AntiNull && len(split(n).LeftKeys) > 0
	if !n.Filters() || hasKeys || !above.isLimited() || len(above.keys) == 0 || !c.suitsChunks(sides{n.Kind, n.Left, n.Right, n.On}, above) || !c.mayTry() {
		return plan{}, false
	}
	g := above.scaled(1 / max(c.rows(n)/c.rows(n.Left), leastKept))
	left, right := c.plan(n.Left, g), c.whole(n.Right)
	if !left.isOrdered() {
		return plan{}, false
	}
	left = c.sorted(left, n.Left, g)
	chunk := c.chunkOf(n.Left)
	test := &logical.Join{Kind: n.Kind, Left: chunk, Right: right.node, On: n.On}
	body := &logical.Sort{Input: test, Keys: []physical.SortKey{{Expr: chunk.Number.Ref()}}, Limit: -1} // the join may spill
	right.cost += c.rows(n.Right) * hashRowCost                                                         // all chunks share one hash table
	p := combined(&logical.Chunked{Input: left.node, Body: body, Rows: few(g.rows)}, chunkCost, left, right)
	p.keys = left.keys
	return p, true
}

// costOfSubqueries returns what the subqueries of the tests at the top of n cost if they are read in full.
func (c *chooser) costOfSubqueries(n logical.Node) float64 {
	test, ok := n.(*logical.Join)
	if !ok || !test.Filters() || test.Lateral {
		return 0
	}
	cost := c.whole(test.Right).cost + c.rows(test.Right)*hashRowCost
	if left, ok := test.Left.(*logical.Join); ok && (left.Kind == physical.AntiNull || len(split(left).LeftKeys) == 0) {
		cost += c.costOfSubqueries(left)
	}
	return cost
}
