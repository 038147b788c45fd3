package path

import (
	"math"
	"slices"

	"github.com/dejaq/fasti/internal/optimization"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
)

// aggregate plans an aggregation. It usually reads all rows into a hash table, but an order of its input
// can give it the least and the greatest value at once, or its first groups early.
func (c *chooser) aggregate(n *logical.Aggregate, g goal) plan {
	isOneGroup := !slices.ContainsFunc(n.Keys, func(k expr.Expr) bool { return !isFixed(n.Input, k) })
	if isOneGroup && len(n.Aggs) == 0 && len(n.Keys) > 0 {
		if p, ok := c.anyRow(n); ok && c.Off.Use(optimization.FirstGroups) {
			return p
		}
	}
	isExtreme := hasOnlyExtremes(n) && isOneGroup
	if !isExtreme && (len(n.Keys) == 0 || !g.isLimited()) {
		if p, ok := c.distinctSeries(n); ok {
			return p
		}
		if p, ok := c.extremeOfEachGroup(n); ok {
			return p
		}
		return c.plan(n.Input, allRows().readBy(n)).below(n)
	}
	usual := c.whole(n.Input).below(n)
	// A single min or max reads its input once, so the subqueries of its conditions may lock rows, as in PostgreSQL.
	readsOnce := isExtreme && len(n.Aggs) == 1 && len(n.Keys) == 0 && c.isRepeatable(withoutLockingTests(n.Input))
	if !readsOnce && !c.isRepeatable(n.Input) || !c.mayTry() {
		return usual
	}
	usual.cost += c.rows(n.Input) * probeRowCost
	if isExtreme {
		if p, ok := c.extremes(n); ok && (choosesOrder(p.node) || p.cost <= max(usual.cost+2*openCost, 2*smallCost)) && c.Off.Use(optimization.Extremes) {
			return p
		}
		return usual
	}
	// A primary key has to unpack rows in every shard to find its next value. That takes as long as seeking so
	// many series at once.
	const seriesPerLeap = 400
	series, seeks := c.distinctSeries(n)
	if seeks && reads(n.Input, hasPrimaryKey) && c.rows(n) < seriesPerLeap*g.rows {
		return series
	}
	// If the cost of reading all rows rests on a guess, the first groups of an order are the safer choice.
	total := c.total(usual, n, g)
	p, ok := c.firstGroups(n, g)
	isCheaper := ok && (c.guessesGroups(n) || choosesOrder(p.node) || p.cost < max(total/margin, min(total, margin*smallCost), 2*smallCost))
	if isCheaper && c.Off.Use(optimization.FirstGroups) {
		return p
	}
	if seeks {
		return series
	}
	if p, ok := c.extremeOfEachGroup(n); ok {
		return p
	}
	return usual
}

// withoutLockingTests returns n without the row locks of the subqueries that run for each of its rows.
func withoutLockingTests(n logical.Node) logical.Node {
	var unlocked func(n logical.Node) logical.Node
	unlocked = func(n logical.Node) logical.Node {
		if lock, ok := n.(*logical.Lock); ok {
			return unlocked(lock.Input)
		}
		return logical.MapInputs(n, unlocked)
	}
	if j, ok := n.(*logical.Join); ok && j.Lateral {
		return j.With([]logical.Node{withoutLockingTests(j.Left), unlocked(j.Right)})
	}
	return logical.MapInputs(n, withoutLockingTests)
}

// anyRow plans an aggregation that has no calls and at most one group, as that of an EXISTS in the select list has in
// a nested loop. ok is false if the search for a row might look up many in vain.
func (c *chooser) anyRow(n *logical.Aggregate) (_ plan, ok bool) {
	if !c.isRepeatable(n.Input) || !c.mayTry() {
		return plan{}, false
	}
	p := c.plan(n.Input, goal{rows: 1}.readBy(n)).unordered()
	scan, mayDrop := drivingScan(p.node)
	p.node = &logical.Limit{Input: p.node, Count: integer(1)}
	return p.below(n), scan != nil && !mayDrop
}

// extremeOfEachGroup plans DISTINCT, min or max for a few large groups, by a scan that leaps from the first row of one group
// to that of the next.
func (c *chooser) extremeOfEachGroup(n *logical.Aggregate) (_ plan, ok bool) {
	if p, ok := n.Input.(*logical.Project); ok && len(n.Aggs) == 0 && !logical.Volatile(p) {
		if keys := inline(n.Keys, p.Out, p.Exprs); len(keys) == len(n.Keys) && slices.EqualFunc(keys, n.Keys, isPlainCopy) {
			n = &logical.Aggregate{Input: p.Input, Keys: keys, KeyCols: n.KeyCols}
		}
	}
	s, ok := n.Input.(*logical.Scan)
	if !ok || len(n.Keys) == 0 || len(n.Aggs) > 0 && !hasOnlyExtremes(n) || !c.isRepeatable(s) || len(s.Probes) > 0 || s.Table.Sliced() && len(n.Aggs) > 0 {
		return plan{}, false
	}
	var order []physical.SortKey
	if len(n.Aggs) > 0 {
		order = extremeOrder(&n.Aggs[0])
	}
	if slices.ContainsFunc(n.Aggs, func(a logical.Agg) bool { return sharedKeys(extremeOrder(&a), order) == 0 }) {
		return plan{}, false
	}
	// The scan also visits the groups that its conditions drop.
	table := c.Tables.Table(s, 0)
	cost := openCost + table.Groups(n.Keys)*float64(s.Table.Partitions)*seekCost
	wanted := 0.0
	if s.Table.Sliced() {
		cost, wanted = cost*slicedShards, table.Groups(n.Keys)
	}
	if slices.ContainsFunc(n.Keys, func(k expr.Expr) bool { return !table.IsSampled(k) }) || !c.mayTry() || cost > c.whole(s).cost/margin {
		return plan{}, false
	}
	for _, isDesc := range []bool{false, true} {
		g := goal{rows: math.Inf(1), groups: len(n.Keys), wantedGroups: wanted}
		for _, k := range n.Keys {
			g.keys = append(g.keys, physical.SortKey{Expr: k, Desc: isDesc, NullsFirst: isDesc})
		}
		g.keys = append(g.keys, order...)
		if p := c.plan(s, g.readBy(n)); p.leaps && p.keys == len(g.keys) && c.Off.Use(optimization.GroupLeaps) {
			p.cost, p.leaps = cost, false
			return p.unordered().below(n), true
		}
	}
	return plan{}, false
}

// isPlainCopy reports whether e is a column of the same type as its use above a projection.
func isPlainCopy(e, above expr.Expr) bool {
	_, isColumn := e.(expr.Column)
	return isColumn && e.Type().ID == above.Type().ID
}

func hasPrimaryKey(leaf logical.Node) bool {
	s, ok := leaf.(*logical.Scan)
	return ok && len(s.Table.Key) > 0
}

// distinctSeries plans SELECT DISTINCT of the column by which a time-partitioned table is sorted first. It asks
// for the last row of each series, because such a scan skips the rows of the series that it has seen.
func (c *chooser) distinctSeries(n *logical.Aggregate) (_ plan, ok bool) {
	// Shorter series leave too little to skip, and a scan of all rows has several workers.
	const longSeries = 256
	if len(n.Aggs) > 0 || len(n.Keys) != 1 {
		return plan{}, false
	}
	in, key := n.Input, n.Keys[0]
	if p, ok := in.(*logical.Project); ok && !logical.Volatile(p) {
		if below, ok := logical.NewInliner(p.Out, p.Exprs).InlineAll(key); ok {
			in, key = p.Input, below
		}
	}
	s, ok := in.(*logical.Scan)
	if !ok || !s.Table.Sliced() || !c.isRepeatable(s) || len(s.Probes) > 0 {
		return plan{}, false
	}
	t := s.Table
	if lead, ok := leadColumn(s); !ok || !expr.Equal(lead.Expr, key) || t.SortedBy()[0] == t.Time || c.rowsPerSeries(s) < longSeries {
		return plan{}, false
	}
	// A condition on another column would make the scan read all rows, and may have an index.
	if slices.ContainsFunc(s.Ordinals, func(o int) bool { return o != t.Time && o != t.SortedBy()[0] }) {
		return plan{}, false
	}
	if !c.Off.Use(optimization.GroupLeaps) {
		return plan{}, false
	}
	if s.ColumnID(t.Time) == 0 {
		s = new(*s)
		s.Ordinals = append(slices.Clip(s.Ordinals), t.Time)
		s.Out = append(slices.Clip(s.Out), logical.Col{ID: c.NextID, Name: t.Columns[t.Time].Name, T: t.Columns[t.Time].Type.Base()})
		c.NextID++
	}
	newest := &logical.Sort{Input: s, Keys: []physical.SortKey{{Expr: keyColumn(s, t.Time), Desc: true}}, Limit: -1}
	grouped := *n
	grouped.Keys = []expr.Expr{key}
	return c.plan(&logical.DistinctOn{Input: newest, Keys: grouped.Keys}, allRows()).unordered().below(&grouped), true
}

// guessesGroups reports whether nothing is known about the size of the groups.
func (c *chooser) guessesGroups(n *logical.Aggregate) bool {
	in := c.est.Of(n.Input)
	return !slices.ContainsFunc(expr.Columns(n.Keys...), func(id int) bool { return !in.LacksDistinct(expr.Column{Index: id}) })
}

// hasOnlyExtremes reports whether n has calls, and all are of min and max.
func hasOnlyExtremes(n *logical.Aggregate) bool {
	return len(n.Aggs) > 0 && !slices.ContainsFunc(n.Aggs, func(a logical.Agg) bool { return extremeOrder(&a) == nil })
}

// isFixed reports whether n is a scan whose conditions leave one value of a column.
func isFixed(n logical.Node, column expr.Expr) bool {
	if p, ok := n.(*logical.Project); ok {
		below, ok := logical.NewInliner(p.Out, p.Exprs).InlineAll(column)
		return ok && isFixed(p.Input, below)
	}
	s, ok := n.(*logical.Scan)
	return ok && slices.ContainsFunc(s.Filter, func(cond expr.Expr) bool {
		call, _ := cond.(expr.Call)
		if !isEquality(cond) || !expr.Equal(call.Args[0], column) || !expr.IsConstant(call.Args[1]) {
			return false
		}
		// Across other types, several values of the column may equal the same constant.
		a, b := column.Type().ID, call.Args[1].Type().ID
		return a == b || logical.IsInteger(a) && logical.IsInteger(b) || logical.IsText(a) && logical.IsText(b)
	})
}

// extremeOrder returns the order in which the first row decides a call of min or max, or nil for any other
// call. NULLs come last in it.
func extremeOrder(a *logical.Agg) []physical.SortKey {
	sig := function.ByID(a.Func)
	if sig == nil || sig.Routine != 0 || sig.Name != "min" && sig.Name != "max" || len(a.Args) != 1 || a.Filter != nil || len(a.Order) > 0 ||
		logical.Constant(a.Args[0]) || expr.VolatilityOf(a.Args[0]) == function.Volatile {
		return nil
	}
	return []physical.SortKey{{Expr: logical.Uncast(a.Args[0]), Desc: sig.Name == "max"}}
}

// extremes gives an aggregation of min and max only the rows that decide its calls. ok is false unless
// each of those rows is the first in an order in which the input can be read.
func (c *chooser) extremes(n *logical.Aggregate) (_ plan, ok bool) {
	var orders [][]physical.SortKey
	var firsts []plan
	mayLoseGroup := false
	for i := range n.Aggs {
		g := goal{keys: extremeOrder(&n.Aggs[i]), rows: 1}.readBy(n)
		if slices.ContainsFunc(orders, func(o []physical.SortKey) bool { return sharedKeys(o, g.keys) == 1 }) {
			continue
		}
		p := c.inOrder(n.Input, g, 1)
		// A join delivers any order by sorting one side.
		if key := g.keys[0].Expr; !p.isOrdered() || len(n.Keys) == 0 && !isLinear(n.Input) && p.cost > smallCost {
			// An index may have its NULLs at the wrong end, or a partial index may leave them out.
			if notNull := []expr.Expr{expr.IsNull{X: key, Not: true}}; expr.EffectOf(key) == expr.Pure {
				p = c.inOrder(withFilter(n.Input, notNull), g, 1)
				mayLoseGroup = len(n.Keys) > 0
			}
		}
		if !p.isOrdered() {
			return p, false
		}
		if p.keys == 0 {
			p.node = &logical.Sort{Input: p.node, Keys: g.keys, Limit: 1, Slices: true}
		}
		p.node = &logical.Limit{Input: p.node, Count: integer(1)}
		orders, firsts = append(orders, g.keys), append(firsts, p.unordered())
	}
	if mayLoseGroup { // a group whose values are all NULL still has a row in the result
		p := c.plan(n.Input, goal{rows: 1}).unordered()
		p.node = &logical.Limit{Input: p.node, Count: integer(1)}
		firsts = append(firsts, p)
	}
	if len(firsts) == 1 {
		return firsts[0].below(n), true
	}
	used := logical.Set{}
	logical.Exprs(n, used.AddExpr)
	cols := slices.DeleteFunc(slices.Clone(n.Input.Cols()), func(c logical.Col) bool { return !used.Has(c.ID) })
	return withBranches(unionOf(cols, len(firsts)), firsts, nil).unordered().below(n), true
}

// unionOf returns an Append without inputs, for so many branches that have its own column IDs.
func unionOf(cols []logical.Col, branches int) *logical.Append {
	ids := logical.IDs(cols)
	return &logical.Append{Out: cols, In: slices.Repeat([][]int{ids}, branches)}
}

// firstGroups aggregates an input that comes in the order of some group keys, one chunk of whole groups at
// a time. ok is false if it cannot come in such an order.
func (c *chooser) firstGroups(n *logical.Aggregate, above goal) (_ plan, ok bool) {
	refs := logical.Refs(n.KeyCols)
	order := orderOfGroups(refs, above.keys)
	if len(above.keys) > 0 {
		order = order[:sharedKeys(above.keys, order)]
	}
	in := c.est.Of(n.Input)
	g := goal{keys: logical.InlineKeys(order, n.KeyCols, n.Keys), rows: (above.rows + 1) * in.Rows / c.rows(n), isPrefix: true}
	if len(g.keys) == 0 {
		return plan{}, false
	}
	if c.guessesGroups(n) { // the chunks grow if a group has more than one row
		g.rows = above.rows + 1
	}
	if len(n.Aggs) == 0 && len(g.keys) == len(n.Keys) { // DISTINCT needs one row of each group
		g.groups, g.wantedGroups = len(g.keys), above.firstLeaps()+1
	}
	p := c.inOrder(n.Input, g, -1)
	if p.leaps { // the scan's first batch has one more row, which shows that the chunk is complete
		g.rows = above.firstLeaps()
	}
	if p.slices {
		g.keys = g.keys[:1]
		p = c.sorted(p, n.Input, g)
	}
	chunked := &logical.Chunked{Input: p.node, Rows: few(g.rows), Groups: physical.KeyExprs(g.keys[:p.keys])}
	chunked.Body = n.With([]logical.Node{c.chunkOf(n.Input)})
	if p.keys = 0; len(above.keys) > 0 {
		// All further keys can be sorted here if the chunks hold the groups that are equal in those before.
		chunked.Body, p.keys = &logical.Sort{Input: chunked.Body, Keys: above.keys, Limit: -1}, len(above.keys)
	}
	p.node, p.cost, p.leaps = chunked, p.cost+chunkCost+g.rows*hashRowCost, false
	return p, len(chunked.Groups) > 0 && len(keysOver(above.keys, logical.Columns(n))) == len(above.keys)
}

// chunkOf returns the node that stands for a chunk of the rows of n.
func (c *chooser) chunkOf(n logical.Node) *logical.Chunk {
	c.NextID++
	return &logical.Chunk{Out: n.Cols(), Number: logical.Col{ID: c.NextID - 1, Name: "number", T: types.Of(types.Int8)}}
}

// few returns the size of a first batch for an expected number of rows.
func few(rows float64) int { return int(min(math.Ceil(max(rows, 1)), vector.MaxRows)) }

// reads reports whether a leaf of n satisfies a test.
func reads(n logical.Node, test func(leaf logical.Node) bool) bool {
	in := n.Inputs()
	return len(in) == 0 && test(n) || slices.ContainsFunc(in, func(in logical.Node) bool { return reads(in, test) })
}
