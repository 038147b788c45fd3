package path

import (
	"math"
	"slices"

	"github.com/dejaq/fasti/internal/optimization"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/planner/estimate"
	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/expr"
)

const (
	// manyMatches is the number of partners of a row from which a semi or anti join should stop at the first.
	manyMatches = 32
	// maxLeasedRows bounds the rows of a lease whose order is worth keeping.
	maxLeasedRows = 10_000
	// maxSortedRows bounds the rows that are sorted in order to drive a join with them.
	maxSortedRows = 10_000
)

// sides is a join as one side that drives it and one that is looked up. kind is Inner, Left, Semi or Anti.
type sides struct {
	kind         physical.JoinKind
	outer, inner logical.Node
	on           []expr.Expr
}

// sidesOf returns the ways in which a join can be driven by one of its sides.
func sidesOf(n *logical.Join) []sides {
	if isRowNotIn(n) { // no key can search for rows that may be equal
		return nil
	}
	switch n.Kind {
	case physical.Inner:
		return []sides{{n.Kind, n.Left, n.Right, n.On}, {n.Kind, n.Right, n.Left, n.On}}
	case physical.Right:
		return []sides{{physical.Left, n.Right, n.Left, n.On}}
	case physical.Left, physical.Semi, physical.Anti:
		return []sides{{n.Kind, n.Left, n.Right, n.On}}
	default:
		return nil
	}
}

// join chooses the method of a join.
func (c *chooser) join(n *logical.Join, g goal) plan {
	g.groups = 0
	if n.Lateral {
		return c.lateral(n, g)
	}
	if joinsValue(n) {
		return c.withValue(n, g)
	}
	if isGate(n) && !g.isAllRows() {
		return c.gated(n, g)
	}
	if n.Asof {
		if p, ok := c.asofSearch(n, g); ok {
			return p
		}
		return c.hashJoin(n)
	}
	hashed := c.hashJoin(n)
	best := hashed
	for _, s := range sidesOf(n) {
		if !g.isLimited() && c.isLease(s.outer) && n.Kind != physical.Semi && n.Kind != physical.Anti {
			if p, ok := c.lookup(s, allRows(), c.rows(s.outer)); ok {
				return p
			}
		}
	}
	cost := c.total(best, n, g)
	if p, ok := c.mergeJoin(n, g); ok && c.Off.Use(optimization.MergeJoins) {
		best, cost = p, p.cost
	}
	isDriven := false
	for _, s := range sidesOf(n) {
		// Without a LIMIT all methods read the outer side alike, so the margin is not about that.
		shared := 0.0
		if !g.isLimited() && c.isCheapToPlan(s.outer) {
			shared = min(c.whole(s.outer).cost, cost)
		}
		limit := shared + max((cost-shared)/margin, min(cost-shared, smallCost))
		if isDriven && g.isLimited() { // the other side has shown the margin already
			limit = cost
		}
		if c.hasLargeGroups(s.inner) { // the hash join's cost grows with the groups, and that of a loop does not
			limit = cost
		}
		if g.isLimited() && len(g.keys) > 0 && hashed.rows.IsDoubtful() { // its cost rests on a guess, and a page in order has a bound
			if limit = max(limit, cost); !isDriven && c.isPageOfGuessedRows(n, s, g) {
				limit += g.rows * (seekCost + fetchCost)
			}
		}
		if !g.isLimited() && c.buildsOnAGuess(n, s) { // a seek for each outer row is the better bet
			limit = max(limit, cost+c.whole(s.outer).cost+chunkCost+c.rows(s.outer)*(seekCost+fetchCost))
		}
		allowance := 0.0
		if g.isLocking && g.isLimited() && n.Filters() && c.matches(s) > manyMatches {
			allowance = c.costOfGrowth(s.outer, g) // the inner side is the one that may be a backlog
		}
		p, ok := c.driven(n, s, g, limit+allowance)
		if ok && isLoopOfSeeks(p.node) {
			limit += allowance
		}
		if ok && c.total(p, n, g) < limit {
			best, cost, isDriven = p, c.total(p, n, g), true
		}
	}
	if p, ok := c.mergedMembers(n, g); ok && p.cost < cost && c.Off.Use(optimization.MergedMembers) {
		return p
	}
	if p, ok := c.testInChunks(n, g); ok {
		// All methods read the whole subquery, so the margin is not about that.
		shared := min(c.costOfSubqueries(n), cost)
		if c.total(p, n, g)-shared < (cost-shared)/margin && c.Off.Use(optimization.ChunkedTests) {
			return p
		}
	}
	if best.node == hashed.node {
		return c.withPreview(n, hashed)
	}
	return best
}

// costOfGrowth returns the part of a scan's cost that only comes of taking a small table to have assumedRows.
func (c *chooser) costOfGrowth(n logical.Node, g goal) float64 {
	s, ok := n.(*logical.Scan)
	if !ok {
		return 0
	}
	return max(0, c.plan(s, g).cost-openCost-c.Tables.TableRows(s.Table)*versionRowCost)
}

// isLoopOfSeeks reports whether n is a nested loop that reads no inner row in vain.
func isLoopOfSeeks(n logical.Node) bool {
	j, ok := n.(*logical.Join)
	if !ok || !j.Lateral {
		return false
	}
	scan, mayDrop := drivingScan(j.Right)
	return scan != nil && !mayDrop
}

// isPageOfGuessedRows reports whether a goal asks for a page of an outer side whose size is a guess,
// as that of "id > $1 AND id <= $2" is, and whose rows mostly have partners. The cost of a hash join
// then has the lookups of only a few rows, and that of a lookup join has those of the whole page.
// In fact the hash join needs at least as many.
func (c *chooser) isPageOfGuessedRows(n *logical.Join, s sides, g goal) bool {
	return g.rows <= maxCounted && c.rows(n) >= c.rows(s.outer)/2 && c.isCheapToPlan(s.outer) && c.whole(s.outer).rows.IsDoubtful()
}

// buildsOnAGuess reports whether the hash join of n would build an inner side that may be a whole large table, as
// that of "id >= $1" may, although the outer side is known to have very few rows.
func (c *chooser) buildsOnAGuess(n *logical.Join, s sides) bool {
	if (s.outer == n.Left) == n.BuildLeft || c.rows(s.outer) > fewFedRows || !c.isCheapToPlan(s.outer) || !c.isCheapToPlan(s.inner) {
		return false
	}
	inner := c.whole(s.inner).rows
	return inner.IsDoubtful() && inner.Likely == 0 && c.rows(s.inner) > physical.MinFedRows && !c.whole(s.outer).rows.IsDoubtful()
}

// hashJoin plans a hash join with the sides that the rules have chosen. The side that is built probes the
// other, unless rows of that side matter without a partner.
func (c *chooser) hashJoin(n *logical.Join) plan {
	j := *n
	streamed, built := &j.Left, &j.Right
	if j.BuildLeft {
		streamed, built = built, streamed
	}
	var f *feed
	if !j.Asof && (j.BuildLeft || j.Kind == physical.Inner || j.Kind == physical.Right || j.Kind == physical.Semi) {
		*streamed, f = c.probe(j.On, *built, *streamed, c.hopedRows(*built))
	}
	rowCost := c.rows(*built)*hashRowCost + c.rows(*streamed)*probeRowCost
	if on := split(n); len(on.LeftKeys)+on.Inequalities == 0 && !isRowNotIn(n) {
		rowCost += c.rows(*built) * c.rows(*streamed) * probeRowCost
	}
	a, b := c.whole(*streamed), c.whole(*built)
	if isGate(n) {
		b = c.firstRow(*built)
	}
	if *streamed, *built = a.node, b.node; f != nil {
		j.Feed = f.take(&a)
	}
	p := combined(&j, rowCost, a, b)
	if j.Feed != nil && a.rows.Likely > 0 || j.Kind >= physical.Semi && !j.BuildLeft {
		p.rows.Likely = a.rows.Likely
	}
	return p
}

func split(n *logical.Join) estimate.Condition {
	return estimate.SplitCondition(n.On, logical.Columns(n.Left), logical.Columns(n.Right))
}

// isLease reports whether n returns a few rows that it has locked or changed. Programs expect a join of
// those to keep their order, as PostgreSQL's nested loop does.
func (c *chooser) isLease(n logical.Node) bool {
	return logical.EffectOf(n) == expr.Acts && c.rows(n) <= maxLeasedRows && locks(n)
}

// locks reports whether n has a Lock, or reads a WITH query with side effects.
func locks(n logical.Node) bool {
	switch n := n.(type) {
	case *logical.Lock:
		return true
	case *logical.CTEScan:
		return n.Effect == expr.Acts
	}
	return slices.ContainsFunc(n.Inputs(), locks)
}

// driven plans a join as a lookup join or a nested loop. ok is false if neither can cost less than a limit.
func (c *chooser) driven(n *logical.Join, s sides, above goal, limit float64) (best plan, ok bool) {
	outerRows, g := c.rows(s.outer), allRows()
	if above.isLimited() {
		g = above.withKeys(keysOver(s.outerKeys(above.keys), logical.Columns(s.outer)))
	}
	if g.isLimited() {
		kept := c.rows(n) / outerRows
		if g.isLocking {
			kept = max(kept, leastKept)
		}
		if g.isPrefix {
			g.rows += outerRows / c.est.Of(s.outer).Groups(physical.KeyExprs(g.keys))
		}
		g.rows = max(g.rows/kept, 1)
	}
	needed := min(outerRows, g.rows)
	if !g.isLimited() && c.isCheapToPlan(s.outer) { // if the rows are more, a lookup join stops probing, which a nested loop cannot
		outerRows = c.hopedRows(s.outer)
	}
	// A hash join that builds the outer side does as well as a lookup join that needs all its rows.
	isBuilt := (s.outer == n.Left) == n.BuildLeft
	isTest := s.kind == physical.Semi || s.kind == physical.Anti
	lookedUp := min(needed, outerRows)
	// For many rows, a hash join is the safer choice. It runs in parallel, and key filters pass through it.
	mayBeMany := lookedUp > physical.MinFedRows || reads(s.outer, hasLargeProbe)
	if !g.isLimited() && (mayBeMany || !reads(s.inner, c.mayBeLarge)) && len(split(n).LeftKeys) > 0 {
		return best, false
	}
	if chunkCost+lookedUp*probeRowCost >= limit || !c.repeatsInner(s, g) || !c.mayTry() {
		return best, false
	}
	if len(g.keys) > 0 && outerRows > maxSortedRows && !g.isLocking && !c.plan(s.outer, g).isOrdered() {
		// Sorting the whole outer side leaves little to gain, and much to lose if few of its rows have partners.
		return best, false
	}
	if !isBuilt || needed < outerRows {
		best, ok = c.lookup(s, g, lookedUp)
	}
	isFed := ok && best.cost < limit || isBuilt && needed >= outerRows && len(split(n).LeftKeys) > 0
	if needed*loopCost < limit && c.isRepeatable(s.inner) && (!isFed || isTest && c.matches(s) > manyMatches || c.hasLargeGroups(s.inner)) {
		if p, isPossible := c.nestedLoop(s, g); isPossible && (!ok || p.cost < best.cost) {
			return p, true
		}
	}
	return best, ok
}

// hasLargeProbe reports whether the estimate of a leaf relies on a Feed that may well give up.
func hasLargeProbe(leaf logical.Node) bool {
	s, ok := leaf.(*logical.Scan)
	return ok && slices.ContainsFunc(s.Probes, func(p logical.Probe) bool { return p.Rows > fewFedRows })
}

// mayBeLarge reports false for a leaf that only reads a table which a sample has shown to be small.
func (c *chooser) mayBeLarge(leaf logical.Node) bool {
	s, ok := leaf.(*logical.Scan)
	return !ok || s.ColumnID(physical.LocatorColumn) != 0 || c.Tables.Statistics == nil || c.Tables.Statistics(s.Table) == nil ||
		c.Tables.TableRows(s.Table) > smallRows
}

// outerKeys replaces the inner columns among sort keys by the outer columns that are equal to them.
func (s sides) outerKeys(keys []physical.SortKey) []physical.SortKey {
	if s.kind != physical.Inner {
		return keys
	}
	keys = slices.Clone(keys)
	for _, cond := range s.on {
		outer, inner, ok := equalColumns(cond, logical.Columns(s.outer), logical.Columns(s.inner))
		for i := range keys {
			if ok && expr.Equal(keys[i].Expr, inner) {
				keys[i].Expr = outer
			}
		}
	}
	return keys
}

// matches returns the estimated number of inner rows for each outer row.
func (c *chooser) matches(s sides) float64 {
	inner := c.est.Of(s.inner)
	return inner.Rows * estimate.PairShare(c.est.Of(s.outer), inner, estimate.SplitCondition(s.on, logical.Columns(s.outer), logical.Columns(s.inner)))
}

// hasLargeGroups reports whether n computes nothing but min and max, of groups with many rows. A nested loop may find
// each of them with one seek.
func (c *chooser) hasLargeGroups(n logical.Node) bool {
	switch n := n.(type) {
	case *logical.Project:
		return c.hasLargeGroups(n.Input)
	case *logical.Aggregate:
		return (len(n.Aggs) == 0 || hasOnlyExtremes(n)) && c.rows(n.Input) > manyMatches*c.rows(n)
	}
	return false
}

// lookup plans a lookup join whose outer side has the goal g, and of which so many outer rows are needed.
func (c *chooser) lookup(s sides, g goal, needed float64) (_ plan, ok bool) {
	isTest := s.kind == physical.Semi || s.kind == physical.Anti
	on := estimate.SplitCondition(s.on, logical.Columns(s.outer), logical.Columns(s.inner))
	if !c.suitsChunks(s, g) || len(on.LeftKeys) == 0 && (isTest || on.Inequalities == 0) || !c.Off.Use(optimization.LookupJoins) {
		return plan{}, false
	}
	probed, f := c.probe(s.on, s.outer, s.inner, needed)
	outer, inner := c.outer(s.outer, g), c.whole(probed)
	chunk := c.chunkOf(s.outer)
	j := &logical.Join{Kind: s.kind, Left: inner.node, Right: chunk, On: s.on, Feed: f.take(&inner)}
	switch {
	case isTest:
		j.Left, j.Right, j.BuildLeft = chunk, inner.node, true
	case s.kind == physical.Left:
		j.Kind = physical.Right
	}
	// Without a Feed each chunk reads the whole inner side, so it should have all the rows that are needed.
	chunked := &logical.Chunked{Input: outer.node, Rows: few(needed)}
	if j.Feed == nil {
		if inner.cost *= 2; !reads(s.inner, isSystemTable) || reads(s.inner, isStoredTable) { // a system table stays in memory
			chunked.Rows = few(4 * needed)
		}
	} else if inner.rows.Likely > 0 && !g.isLimited() {
		// If the search finds many more rows, it reads the side once, just as a hash join would.
		inner.cost = min(inner.cost, openCost+inner.rows.Likely*(seekCost+fetchCost))
	}
	if !g.isLimited() {
		chunked.Rows = vector.MaxRows
	}
	chunked.Body = &logical.Sort{Input: j, Keys: []physical.SortKey{{Expr: chunk.Number.Ref()}}, Limit: -1}
	p := combined(chunked, chunkCost+needed*(hashRowCost+sortRowCost)+c.rows(probed)*probeRowCost, outer, inner)
	if p.keys = outer.keys; j.Feed != nil {
		p.rows.Likely = max(inner.rows.Likely, outer.rows.Likely)
	}
	return p, true
}

// suitsChunks reports whether the join may run once for each chunk of its outer side.
func (c *chooser) suitsChunks(s sides, g goal) bool {
	// The rows of an Input arrive one at a time, and the next may not exist until this one has been answered.
	isInput := func(leaf logical.Node) bool { _, is := leaf.(*logical.Input); return is }
	return c.repeatsInner(s, g) && !reads(s.outer, isInput) && !slices.ContainsFunc(s.on, c.isUnrepeatable)
}

// repeatsInner reports whether each chunk may read the inner side again. With a system table there,
// that is worthwhile only if a LIMIT spares the rest of a stored table. The size of a system table
// is unknown and often small, so a join that needs a partner there might pass over all outer rows.
func (c *chooser) repeatsInner(s sides, g goal) bool {
	if c.isRepeatable(s.inner) {
		return true
	}
	needsPartner := s.kind == physical.Inner || s.kind == physical.Semi
	return !needsPartner && g.isLimited() && c.repeatsForChunks(s.inner) && reads(s.outer, isStoredTable)
}

func isStoredTable(leaf logical.Node) bool {
	s, ok := leaf.(*logical.Scan)
	return ok && !s.Virtual
}

// outer plans the side that drives a join, in the whole order of a goal.
func (c *chooser) outer(n logical.Node, g goal) plan {
	if g.isAllRows() {
		return c.whole(n)
	}
	return c.sorted(c.plan(n, g), n, g)
}

// nestedLoop plans a join that runs its inner side for each outer row, with the join's conditions in the
// filters of its scans. Unlike a lookup join, it can use several indexes for an OR or search an inverted
// index, and it stops at the first partner of a semi or anti join.
func (c *chooser) nestedLoop(s sides, g goal) (_ plan, ok bool) {
	j, ok := c.parametrized(s)
	if !ok || !c.Off.Use(optimization.NestedLoops) {
		return plan{}, false
	}
	return c.loop(j, c.outer(s.outer, g), g.rows), true
}

// parametrized returns a lateral join whose inner scans have the join's conditions, with parameters in place of
// the outer columns. ok is false if no scan can take one.
func (c *chooser) parametrized(s sides) (_ *logical.Join, ok bool) {
	j := &logical.Join{Kind: s.kind, Lateral: true, Left: s.outer, On: s.on}
	used, params := logical.Set{}, map[int]expr.Expr{}
	for _, cond := range s.on {
		used.AddExpr(cond)
	}
	for _, col := range s.outer.Cols() {
		if _, isBound := params[col.ID]; used.Has(col.ID) && !isBound {
			j.Binds = append(j.Binds, logical.Bind{Col: col, N: c.Params + 1 + len(j.Binds)})
			params[col.ID] = expr.Param{N: c.Params + len(j.Binds), T: col.T}
		}
	}
	var conds []expr.Expr
	for _, cond := range s.on {
		if hasEffects(cond) {
			return nil, false
		}
		// The join would compute a failing value only for an outer row that has a candidate.
		if expr.EffectOf(cond) == expr.Pure {
			conds = append(conds, logical.ColumnLeft(logical.Substitute(cond, params)))
		}
	}
	if j.Right = withFilter(s.inner, conds); j.Right == s.inner {
		return nil, false
	}
	c.Params += len(j.Binds)
	return j, true
}

// lateral plans a join whose right side runs for each left row. It keeps the order of the left side. Under
// a LIMIT that side is sorted first if need be, because each of its rows is costly and may take locks.
func (c *chooser) lateral(n *logical.Join, above goal) plan {
	g := allRows()
	if keys := keysOver(above.keys, logical.Columns(n.Left)); above.isLimited() && !n.PerRange {
		g = above.withKeys(keys)
	}
	return c.loop(n, c.outer(n.Left, g), g.rows)
}

// loop completes the plan of a lateral join, of whose left side so many rows are needed at most.
func (c *chooser) loop(n *logical.Join, left plan, needed float64) plan {
	g := allRows()
	if n.Filters() {
		g.rows = 1
	}
	right := c.plan(n.Right, g)
	right.cost = (right.cost + loopCost) * min(needed, c.rows(n.Left))
	j := *n
	j.Left, j.Right, j.IsLimited = left.node, right.node, !math.IsInf(needed, 1)
	p := combined(&j, 0, left, right)
	p.keys = left.keys
	return p
}
