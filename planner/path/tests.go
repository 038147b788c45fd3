package path

import (
	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/planner/physical"
)

// This file lets a scan keep its order and its LIMIT below the semi and anti joins that cannot look their rows up.

// isGate reports whether n is an EXISTS or NOT EXISTS that does not depend on the row, and so keeps all rows or none.
func isGate(n *logical.Join) bool {
	return len(n.On) == 0 && (n.Kind == physical.Semi || n.Kind == physical.Anti)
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
	if !n.Filters() || hasKeys || !above.isLimited() || len(above.keys) == 0 || !(sides{n.Kind, n.Left, n.Right, n.On}).suitsChunks(above) || !c.mayTry() {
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
	// If few rows pass, the chunks have to grow about so many times.
	const chunks = 4
	right.cost = chunks * (right.cost + c.rows(n.Right)*hashRowCost)
	p := combined(&logical.Chunked{Input: left.node, Body: body, Rows: few(g.rows)}, chunkCost, left, right)
	p.keys = left.keys
	return p, true
}

// givingWay guards the plan walk of a sort's input against the case that few rows pass its test in chunks, as when all
// queues are paused. Fetching rows in the order of an index then costs many times more than a scan. So once the walk
// has cost about as much as the scan and the sort would, they take over.
func (c *chooser) givingWay(walk plan, n *logical.Sort, g goal) plan {
	scan := scanBelowTest(walk.node)
	// A lease fetches only the rows that it locks, and needs a plain plan for that.
	if scan == nil || scan.Path.Order.By != physical.IndexOrder || g.isLocking || len(walk.feeds) > 0 || !isRepeatable(n) || !c.mayTry() {
		return walk
	}
	all, late := c.whole(n.Input), *n
	if len(all.feeds) > 0 {
		return walk
	}
	late.Input = all.node
	// The scan has its margin, and the doubling batches of the walk may run up to twice as far.
	const maxWalked = 1 << 30
	most := powerOfTwo(max(all.cost/(entryCost+fetchCost)/(2*margin), minCounted, 4*float64(scan.Path.Order.Wanted)), maxWalked)
	walk.node = &logical.Choose{Branches: []logical.Node{&late, walk.node}, Most: most, Otherwise: 1, Order: n.Keys}
	return walk
}

// scanBelowTest returns the scan that a result of testInChunks reads directly, or nil for another plan.
func scanBelowTest(n logical.Node) *logical.Scan {
	switch n := n.(type) {
	case *logical.Project:
		return scanBelowTest(n.Input)
	case *logical.Chunked:
		if body, ok := n.Body.(*logical.Sort); ok {
			if test, ok := body.Input.(*logical.Join); ok && test.Filters() && test.Feed == nil {
				scan, _ := n.Input.(*logical.Scan)
				return scan
			}
		}
	}
	return nil
}
