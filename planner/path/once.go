package path

import (
	"slices"

	"github.com/dejaq/fasti/internal/optimization"
	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
)

// Many cheap plans read a part of their statement more than once: for each chunk of rows, or after they have
// given way to another plan. That must repeat no side effect. This file keeps the values that are computed
// only once from ruling such plans out:
//
//   - A call of a stable function without columns has one value in a statement, and the executor remembers it.
//   - An uncorrelated subquery with side effects becomes a WITH query before any path is chosen. Such a query runs
//     at its first use, as it does in PostgreSQL, and its rows are kept. If the chosen plan reads it only
//     once after all, the subquery returns to its place.

// isRepeatable reports whether n can be read several times, with the same rows and no further side effects.
func (c *chooser) isRepeatable(n logical.Node) bool {
	return c.repeatsForChunks(n) && !reads(n, isSystemTable)
}

func isSystemTable(leaf logical.Node) bool {
	s, ok := leaf.(*logical.Scan)
	return ok && s.Virtual
}

// repeatsForChunks is isRepeatable for the body of a Chunked, which computes a system table only once.
func (c *chooser) repeatsForChunks(n logical.Node) bool {
	switch n := n.(type) {
	case *logical.Lock, *logical.Input:
		return false
	case *logical.Scan:
		if n.Sample != nil || n.ReadsArchive() {
			return false
		}
	case *logical.CTEScan:
		return n.Effect < expr.Raises || n.IsSubquery && c.storesSubqueries()
	case *logical.ProjectSet:
		if slices.ContainsFunc(n.Calls, func(call logical.SetCall) bool { return call.Func != "" && hasEffects(expr.Call{Func: call.Func}) }) {
			return false
		}
	}
	repeats := true
	logical.Exprs(n, func(e expr.Expr) {
		// A stable function of a scalar subquery is like one of a constant.
		if j, ok := n.(*logical.Join); ok && joinsValue(j) && !c.ChangesSettings && expr.VolatilityOf(e) != function.Volatile {
			e = withoutValues(e, logical.Columns(j.Right))
		}
		repeats = repeats && !c.isUnrepeatable(e)
	})
	return repeats && !slices.ContainsFunc(n.Inputs(), func(in logical.Node) bool { return !c.repeatsForChunks(in) })
}

// isUnrepeatable reports whether a second evaluation of e for a row could give another value, or be noticed.
func (c *chooser) isUnrepeatable(e expr.Expr) bool {
	if c.ChangesSettings { // a stable function may read the setting
		return hasEffects(e)
	}
	return expr.VolatilityOf(e) == function.Volatile || expr.HasRowEffect(e)
}

// hasEffects reports whether e is volatile, or calls a user's function.
func hasEffects(e expr.Expr) bool {
	return expr.VolatilityOf(e) == function.Volatile || expr.EffectOf(e) >= expr.Raises
}

// isInert reports whether n is repeatable, and may also run although the statement turns out not to need its rows.
func (c *chooser) isInert(n logical.Node) bool {
	return logical.EffectOf(n) < expr.Raises && c.isRepeatable(n)
}

// storedQuery is a subquery that has become a WITH query.
type storedQuery struct {
	// subquery is what the statement had, and with has its plan.
	subquery logical.Node
	with     *logical.With
	plan     plan
	// isWrapped says that a SingleRow stands above the scans, from which the choice learns that they have one row.
	isWrapped bool
}

// storesSubqueries reports whether a plan may read the kept rows of a subquery with side effects several times.
func (c *chooser) storesSubqueries() bool {
	return !c.ChangesSettings && c.Off.Allows(optimization.StoredSubqueries)
}

// storeSubqueries returns n with scans of WITH queries in the place of its uncorrelated subqueries with side effects.
func (c *chooser) storeSubqueries(n logical.Node) logical.Node {
	if !c.storesSubqueries() {
		return n
	}
	return c.storeBelow(n, nil)
}

// storeBelow replaces the subqueries in n, innermost first. bound has the parameters that nodes above n set.
func (c *chooser) storeBelow(n logical.Node, bound []int) logical.Node {
	switch n := n.(type) {
	case *logical.Join:
		if !n.Lateral {
			break
		}
		left, inner := c.storeBelow(n.Left, bound), slices.Clip(bound)
		for _, b := range n.Binds {
			inner = append(inner, b.N)
		}
		// Such a right side must run for each left row, even if it does not depend on the row.
		if right := n.Right; !n.PerRow && !n.PerRange {
			if right = c.storeBelow(right, inner); left != n.Left || right != n.Right {
				return n.With([]logical.Node{left, right})
			}
		} else if left != n.Left {
			return n.With([]logical.Node{left, right})
		}
		return n
	case *logical.Precompute, *logical.Recursive, *logical.Choose: // these have parameters or copies of their own
		return n
	}
	n = logical.MapInputs(n, func(in logical.Node) logical.Node { return c.storeBelow(in, bound) })
	j, isJoin := n.(*logical.Join)
	if !isJoin || !j.Filters() && !joinsValue(j) {
		return n
	}
	if right := c.store(j.Right, bound); right != j.Right {
		return j.With([]logical.Node{j.Left, right})
	}
	return n
}

// store returns a scan of a new WITH query in the place of a subquery, unless that is repeatable or correlated.
func (c *chooser) store(n logical.Node, bound []int) logical.Node {
	if c.repeatsForChunks(n) || isCorrelated(n, bound) {
		return n
	}
	isOneRow := logical.IsOneRow(n)
	if !isOneRow && logical.IsAtMostOneRow(n) { // the conditions on a scalar subquery stay outside
		return logical.MapInputs(n, func(in logical.Node) logical.Node { return c.store(in, bound) })
	}
	q := &storedQuery{subquery: n, isWrapped: isOneRow, with: &logical.With{ID: c.NextID, Name: "subquery", Query: n, Out: n.Cols()}}
	c.NextID++
	if c.stored == nil {
		c.stored = map[int]*storedQuery{}
	}
	c.stored[q.with.ID], c.est.Queries = q, append(slices.Clip(c.est.Queries), q.with)
	scan := &logical.CTEScan{ID: q.with.ID, Name: q.with.Name, Out: q.with.Out, Effect: logical.EffectOf(n), IsSubquery: true}
	if isOneRow {
		return &logical.SingleRow{Input: scan}
	}
	return scan
}

// isCorrelated reports whether n uses one of some parameters, or rows that exist only at its place in the plan.
func isCorrelated(n logical.Node, bound []int) (is bool) {
	switch n := n.(type) {
	case *logical.Input, *logical.WorkTable:
		return true
	case *logical.Scan:
		is = n.Sample != nil
	}
	logical.Exprs(n, func(e expr.Expr) {
		is = is || expr.Any(e, func(x expr.Expr) bool { p, ok := x.(expr.Param); return ok && slices.Contains(bound, p.N) })
	})
	return is || slices.ContainsFunc(n.Inputs(), func(in logical.Node) bool { return isCorrelated(in, bound) })
}

// scanOfStored plans the scan of a stored subquery. Every plan runs the subquery once, so only reading its rows counts.
func (c *chooser) scanOfStored(n *logical.CTEScan, q *storedQuery) plan {
	if q.plan.node == nil {
		q.plan = c.whole(q.subquery)
	}
	return plan{node: n, cost: c.rows(n) * packedRowCost, rows: q.plan.rows}
}

// placeSubqueries completes a chosen plan. A stored subquery that the plan reads only once returns to its place.
// The others become WITH queries just above the query that reads them, after those of the statement that they may read.
func (c *chooser) placeSubqueries(root logical.Node) logical.Node {
	if w, ok := root.(*logical.With); ok {
		query, above := c.returnSubqueries(w.Query)
		return below(above, w.With([]logical.Node{query, c.placeSubqueries(w.Input)}))
	}
	root, above := c.returnSubqueries(root)
	return below(above, root)
}

// below returns n as the input of some WITH queries, of which each may read the earlier ones.
func below(queries []*logical.With, n logical.Node) logical.Node {
	for _, w := range slices.Backward(queries) {
		n = w.With([]logical.Node{w.Query, n})
	}
	return n
}

// returnSubqueries is placeSubqueries for one query. It returns the WITH queries that have to stand above it.
func (c *chooser) returnSubqueries(root logical.Node) (_ logical.Node, queries []*logical.With) {
	runs := map[int]int{}
	c.countRuns(root, 1, runs)
	var place func(logical.Node) logical.Node
	place = func(n logical.Node) logical.Node {
		q := c.storedAt(n)
		switch {
		case q == nil:
			return logical.MapInputs(n, place)
		case runs[q.with.ID] == 1:
			return place(q.plan.node)
		case !slices.ContainsFunc(queries, func(w *logical.With) bool { return w.ID == q.with.ID }):
			optimization.StoredSubqueries.Count()
			w := *q.with
			w.Query = place(q.plan.node) // this appends the queries that it reads
			queries = append(queries, &w)
		}
		return n
	}
	root = place(root)
	return root, queries
}

// storedAt returns the subquery whose place n has taken, or nil.
func (c *chooser) storedAt(n logical.Node) *storedQuery {
	single, isWrapped := n.(*logical.SingleRow)
	if isWrapped {
		n = single.Input
	}
	if scan, ok := n.(*logical.CTEScan); ok && c.stored[scan.ID] != nil && c.stored[scan.ID].isWrapped == isWrapped {
		return c.stored[scan.ID]
	}
	return nil
}

// countRuns adds up how often a plan may read each stored subquery. n itself may run so many times.
func (c *chooser) countRuns(n logical.Node, times int, runs map[int]int) {
	const many = 2
	if q := c.storedAt(n); q != nil {
		if runs[q.with.ID] += times; runs[q.with.ID] == times { // the subquery itself runs only once
			c.countRuns(q.plan.node, 1, runs)
		}
		return
	}
	for _, in := range n.Inputs() {
		isRepeated := false
		switch n := n.(type) {
		case *logical.Chunked:
			isRepeated = in == n.Body
		case *logical.Join:
			isRepeated = n.Lateral && in == n.Right && !logical.IsAtMostOneRow(n.Left)
		case *logical.Choose: // a probe runs in rounds
			isRepeated = slices.Contains(n.Probes, in)
		}
		if isRepeated {
			c.countRuns(in, many, runs)
		} else {
			c.countRuns(in, times, runs)
		}
	}
}
