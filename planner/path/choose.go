package path

import (
	"cmp"
	"math"
	"slices"

	"github.com/dejaq/fasti/internal/optimization"
	"github.com/dejaq/fasti/planner/estimate"
	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
)

// Options are the surroundings of the choice.
type Options struct {
	Tables estimate.Source
	// NextID is the first column ID that is free, and Params the number of the statement's parameters.
	NextID, Params int
	// ChangesSettings is the result of logical.ChangesSettings.
	ChangesSettings bool
	// Off has the paths that are not considered.
	Off optimization.Set
}

// Choose returns root with a path for each scan and a method for each join.
func Choose(root logical.Node, o Options) logical.Node {
	c := &chooser{Options: o, est: estimate.Estimator{Source: o.Tables}}
	c.Params = max(c.Params, logical.LastBoundParam(root))
	root = c.plan(c.storeSubqueries(root), allRows()).node
	if c.stored == nil {
		return root
	}
	return c.placeSubqueries(root)
}

// chooser holds the state of one statement's choice.
type chooser struct {
	Options
	est estimate.Estimator
	// known has the plans for allRows of the nodes that have alternatives above them.
	known map[logical.Node]plan
	tries int
	// unions is the number of unions whose branches are being planned.
	unions int
	// isSplitByPredicates says that one of those unions already has the branches for partial indexes.
	isSplitByPredicates bool
	// isComparingValues says that withValue is planning its left side twice. Doing so again inside would take
	// exponential time.
	isComparingValues bool
	// readRows has, by the ID of a WITH query, the most rows that a plan of one of its scans expects to read.
	readRows map[int]float64
	// stored has the subqueries that have become WITH queries, by the IDs of those; see once.go.
	stored map[int]*storedQuery
}

// goal is what the consumer of a node wants.
type goal struct {
	// keys is the wanted order, which may be none. isPrefix says that the consumer sorts by further keys,
	// and so reads all rows that are equal in these.
	keys     []physical.SortKey
	isPrefix bool
	// rows is how many rows it is expected to read, or +Inf.
	rows float64
	// isGuess says that rows comes from a LIMIT that is not a constant.
	isGuess bool
	// groups, if not 0, says that of rows that agree in so many of the keys only the first is wanted.
	groups int
	// wantedGroups is how many of those groups it is expected to read, or 0 if that is not known.
	wantedGroups float64
	// reads, if not nil, has the only columns that the consumer reads. Only scans look at it.
	reads logical.Set
	// isLocking says that the rows are locked as they come.
	isLocking bool
	// isLazy says that rows is what the scans of a WITH query are expected to read of it.
	isLazy bool
}

func allRows() goal { return goal{rows: math.Inf(1)} }

func (g goal) isLimited() bool { return !math.IsInf(g.rows, 1) }

func (g goal) isAllRows() bool { return len(g.keys) == 0 && !g.isLimited() }

// firstLeaps returns how many groups a scan that seeks each group should read at first. Such a seek
// costs as much as a hundred rows, so a guess should be too low rather than too high.
func (g goal) firstLeaps() float64 {
	const guessedLeaps = 10
	if g.isGuess {
		return min(g.rows, guessedLeaps)
	}
	return g.rows
}

// withKeys returns the goal for an input, which can be asked for a prefix of the keys. If that prefix is
// empty, the consumer is going to sort all rows.
func (g goal) withKeys(keys []physical.SortKey) goal {
	switch {
	case len(keys) == len(g.keys):
	case len(keys) == 0:
		return allRows()
	default:
		g.isPrefix, g.groups = true, 0
	}
	g.keys = keys
	return g
}

// scaled returns the goal for an input that needs so many rows for each row of the result.
func (g goal) scaled(factor float64) goal {
	g.rows, g.groups = g.rows*factor, 0
	return g
}

// plan is a node in which all choices have been made.
type plan struct {
	node logical.Node
	// cost is that of the rows which the goal needs. If the order is not the goal's, those are all rows.
	cost float64
	// keys is how many of the goal's keys order the rows. slices says instead that the rows come in scan
	// windows, in the order of the first key.
	keys   int
	slices bool
	// leaps says that it returns only about one row of each of the goal's groups.
	leaps bool
	// rows is how many rows the keys and times of its scans leave, and zero if they have none. Where there are no
	// statistics, Likely trusts a key more than the estimate of the node does. It is 0 if no key deserves that.
	rows estimate.Range
	// feeds has the parameters of probes that its scans use.
	feeds []feedUse
}

// isOrdered reports whether the plan can return the first rows of the goal without reading all.
func (p plan) isOrdered() bool { return p.keys > 0 || p.slices }

// below returns the plan of n, whose only input has the plan p and keeps its order.
func (p plan) below(n logical.Node) plan {
	if n.Inputs()[0] != p.node {
		n = n.With([]logical.Node{p.node})
	}
	p.node = n
	return p
}

// unordered returns p without the promise of an order.
func (p plan) unordered() plan {
	p.keys, p.slices = 0, false
	return p
}

// combined returns a plan for a node whose inputs have some plans.
func combined(n logical.Node, cost float64, inputs ...plan) plan {
	p := plan{node: n, cost: cost}
	for _, in := range inputs {
		p.cost, p.feeds, p.rows = p.cost+in.cost, append(p.feeds, in.feeds...), p.rows.Plus(in.rows)
	}
	p.rows.Likely = 0 // it depends on the node
	return p
}

func (c *chooser) rows(n logical.Node) float64 { return c.est.Of(n).Rows }

// hopedRows returns the number of rows of n for a choice whose worst case is bounded.
func (c *chooser) hopedRows(n logical.Node) float64 {
	return min(c.rows(n), cmp.Or(c.whole(n).rows.Likely, math.Inf(1)))
}

// isCheapToPlan reports whether whole(n) can be called without mayTry. Planning the joins below each join once
// more would take exponential time.
func (c *chooser) isCheapToPlan(n logical.Node) bool {
	_, isKnown := c.known[n]
	return isKnown || isLinear(n)
}

// isLinear reports whether n has no join, apart from those with the value of a subquery, which are quick to plan.
func isLinear(n logical.Node) bool {
	j, isJoin := n.(*logical.Join)
	isJoin = isJoin && !joinsValue(j)
	return !isJoin && !slices.ContainsFunc(n.Inputs(), func(in logical.Node) bool { return !isLinear(in) })
}

// mayTry reports whether the statement can afford to explore another alternative.
func (c *chooser) mayTry() bool {
	c.tries++
	return c.tries <= maxTries
}

// whole is plan for allRows, for a node that may be planned more than once.
func (c *chooser) whole(n logical.Node) plan {
	p, ok := c.known[n]
	if !ok {
		if p = c.plan(n, allRows()); c.known == nil {
			c.known = map[logical.Node]plan{}
		}
		c.known[n] = p
	}
	return p
}

// plan chooses the paths in n for a goal.
func (c *chooser) plan(n logical.Node, g goal) plan {
	if s, ok := n.(*logical.Scan); ok {
		return c.scan(s, g)
	}
	// Any plan may sort an input by the keys of its goal, and so compute them for rows that n drops.
	g = g.withKeys(logical.MovableKeys(n, g.keys))
	g.reads = nil
	switch n := n.(type) {
	case *logical.Project:
		return c.plan(n.Input, g.withKeys(n.KeysBelow(g.keys)).readBy(n)).below(n)
	case *logical.Filter:
		factor := 1.0
		if g.isLimited() {
			factor = c.rows(n.Input) / c.rows(n)
		}
		g = g.scaled(factor)
		p := c.plan(n.Input, g)
		// A condition that acts, such as pg_try_advisory_lock(id), must not run for all rows because a subquery's test
		// has lost their order.
		if test, ok := n.Input.(*logical.Join); ok && test.Filters() && g.isLimited() && expr.EffectOf(n.Conds...) == expr.Acts {
			p = c.sorted(p, n.Input, g)
		}
		return p.below(n)
	case *logical.Sort:
		return c.sort(n, g)
	case *logical.Limit:
		return c.limit(n, g)
	case *logical.Lock:
		return c.lock(n, g)
	case *logical.DistinctOn:
		return c.distinctOn(n, g)
	case *logical.Aggregate:
		return c.aggregate(n, g)
	case *logical.Window:
		return c.window(n, g)
	case *logical.Append:
		return c.append(n, g)
	case *logical.Join:
		return c.join(n, g)
	case *logical.SingleRow:
		if q := c.storedAt(n); q != nil {
			return c.plan(n.Input, allRows()).below(n)
		}
	case *logical.Precompute:
		return c.precompute(n, g)
	case *logical.Choose:
		if n.On != nil {
			return c.searchOrRead(n)
		}
	case *logical.With:
		c.est.Queries = append(slices.Clip(c.est.Queries), n)
		if isSortedQuery(n.Query) && logical.EffectOf(n.Query) < expr.Raises {
			return c.sortedWith(n)
		}
	case *logical.CTEScan:
		if q := c.stored[n.ID]; q != nil {
			return c.scanOfStored(n, q)
		}
		c.noteRead(n, g)
	}
	var inputs []plan
	chosen := logical.MapInputs(n, func(in logical.Node) logical.Node {
		inputs = append(inputs, c.plan(in, allRows()))
		return inputs[len(inputs)-1].node
	})
	return combined(chosen, 0, inputs...)
}

// precompute gives the alternative of n the order that its input has.
func (c *chooser) precompute(n *logical.Precompute, g goal) plan {
	p := c.plan(n.Input, g)
	if p.slices {
		p = c.sorted(p, n.Input, g)
	}
	g = g.withKeys(g.keys[:p.keys])
	p.node = n.With([]logical.Node{p.node, c.sorted(c.plan(n.Otherwise, g), n.Otherwise, g).node})
	return p
}

// total returns the cost of a plan of n for a goal, together with the sort that it still needs.
func (c *chooser) total(p plan, n logical.Node, g goal) float64 {
	if len(g.keys) == 0 || p.isOrdered() {
		return p.cost
	}
	return p.cost + sortCost(c.rows(n), g)
}

// sorted returns a plan of n for the goal g that delivers all of its keys.
func (c *chooser) sorted(p plan, n logical.Node, g goal) plan {
	if p.keys < len(g.keys) {
		p.cost = c.total(p, n, g)
		p.node = &logical.Sort{Input: p.node, Keys: g.keys, Limit: -1, Presorted: p.keys, Slices: p.slices}
	}
	p.keys, p.slices = len(g.keys), false
	return p
}

// sharedKeys returns the length of the common prefix of two orders.
func sharedKeys(a, b []physical.SortKey) (n int) {
	for n < min(len(a), len(b)) && a[n].Desc == b[n].Desc && a[n].NullsFirst == b[n].NullsFirst && expr.Equal(a[n].Expr, b[n].Expr) {
		n++
	}
	return n
}

// keysOver returns the leading keys that read only some columns and have the same value each time.
func keysOver(keys []physical.SortKey, columns logical.Set) []physical.SortKey {
	for i, k := range keys {
		if !columns.Covers(k.Expr) || expr.VolatilityOf(k.Expr) == function.Volatile {
			return keys[:i]
		}
	}
	return keys
}

func (c *chooser) sort(n *logical.Sort, above goal) plan {
	g, shared := goal{keys: n.Keys, rows: math.Inf(1), isLocking: above.isLocking}, sharedKeys(above.keys, n.Keys)
	switch {
	case n.Limit >= 0:
		g.rows = float64(n.Limit)
	case n.Count != nil:
		g.rows, g.isGuess = limitGuess, true
	case shared == len(above.keys):
		g.groups, g.wantedGroups = above.groups, above.wantedGroups
	}
	if shared == len(above.keys) {
		g.rows = min(g.rows, above.rows)
	}
	p := c.plan(n.Input, g)
	if n.Limit >= 0 || n.Count != nil {
		p.node = c.limitSlices(p.node, *n)
	}
	if p.keys < len(n.Keys) {
		p.cost = c.total(p, n.Input, g)
		s := *n
		s.Input, s.Presorted, s.Slices = p.node, p.keys, p.slices
		p.node = &s
	}
	if p.keys > 0 {
		p = c.giveWay(p, n, g)
	}
	p.keys, p.slices = shared, false
	return p
}

func (c *chooser) limit(n *logical.Limit, above goal) plan {
	if n.Barrier != nil { // it limits nothing
		return c.plan(n.Input, above.scaled(1)).below(n)
	}
	g := allRows()
	if count, isKnown := n.Count.(expr.Const); isKnown && !count.Value.Null {
		g.rows = float64(max(count.Value.I, 0))
	} else if n.Count != nil && !isKnown {
		g.rows, g.isGuess = limitGuess, true
	}
	if len(above.keys) == 0 && above.isLazy { // the reader stops before the LIMIT does
		g.rows = min(g.rows, above.rows)
	}
	if offset, isKnown := n.Offset.(expr.Const); isKnown {
		g.rows += float64(max(offset.Value.I, 0))
	} else if n.Offset != nil {
		g.rows += limitGuess
	}
	if s, ok := n.Input.(*logical.Scan); ok && s.Target && n.Count != nil {
		if p, ok := c.limitedChange(n, s, g); ok && c.Off.Use(optimization.LimitedChanges) {
			return p
		}
	}
	return c.plan(n.Input, g).below(n).unordered()
}

func (c *chooser) lock(n *logical.Lock, above goal) plan {
	input := n.Input
	for _, r := range n.Rows {
		if locator, ok := r.Locator.(expr.Column); ok && r.Wait == physical.SkipLocked {
			input = skipLocked(input, locator.Index, r.Strength)
		}
	}
	// The order in which rows are locked is that of the query's own ORDER BY, which is below the Lock.
	g := above.withKeys(nil).scaled(1)
	g.isLocking = true
	return c.plan(input, g).below(n).unordered()
}

// skipLocked lets the scans that a column of locators comes from leave out locked rows, where such a row
// only takes rows of n with it that the Lock above would skip.
func skipLocked(n logical.Node, locator int, strength physical.LockStrength) logical.Node {
	below := func(in logical.Node) logical.Node { return skipLocked(in, locator, strength) }
	switch x := n.(type) {
	case *logical.Scan:
		if x.ColumnID(physical.LocatorColumn) == locator {
			s := *x
			s.Path.SkipLocked, s.Path.LockStrength = true, strength
			return &s
		}
	case *logical.Filter:
		return logical.MapInputs(n, below)
	case *logical.Sort:
		if x.Limit < 0 && x.Count == nil {
			return logical.MapInputs(n, below)
		}
	case *logical.Project:
		i := slices.IndexFunc(x.Out, func(c logical.Col) bool { return c.ID == locator })
		if i < 0 {
			break
		}
		if c, ok := x.Exprs[i].(expr.Column); ok {
			return x.With([]logical.Node{skipLocked(x.Input, c.Index, strength)})
		}
	case *logical.Append:
		if x.OfPartitions {
			return logical.MapInputs(n, below)
		}
	case *logical.Join:
		switch {
		case x.Asof || x.Kind == physical.Right || x.Kind == physical.Full:
		case x.Kind == physical.Inner && !x.Lateral:
			return logical.MapInputs(n, below)
		default:
			return x.With([]logical.Node{below(x.Left), x.Right})
		}
	}
	return n
}

func (c *chooser) distinctOn(n *logical.DistinctOn, above goal) plan {
	sort, isSorted := n.Input.(*logical.Sort)
	if !isSorted || sort.Limit >= 0 || sort.Count != nil {
		return c.plan(n.Input, allRows()).below(n)
	}
	g, shared := goal{keys: sort.Keys, rows: math.Inf(1), groups: n.LeadingKeys(sort)}, sharedKeys(above.keys, sort.Keys)
	if shared == len(above.keys) && above.isLimited() {
		g.rows, g.wantedGroups = above.rows*c.rows(n.Input)/c.rows(n), above.firstLeaps()
	}
	p := c.plan(sort, g).below(n)
	p.keys, p.leaps = shared, false
	return p
}

// window lets a window function over partitions return its first rows early, if its input can come in
// the order of the partitions.
func (c *chooser) window(n *logical.Window, above goal) plan {
	usual := c.whole(n.Input)
	if !c.Off.Allows(optimization.FirstGroups) {
		return usual.below(n)
	}
	if p, ok := c.streamedWindow(n, above, usual); ok {
		return p
	}
	if !above.isLimited() || len(n.Partition) == 0 || !c.mayTry() {
		return usual.below(n)
	}
	keys := append(orderOfGroups(n.Partition, above.keys), n.Order...)
	shared := sharedKeys(above.keys, keys)
	if len(above.keys) > 0 && shared == 0 || len(keysOver(keys, logical.Columns(n.Input))) < len(keys) {
		return usual.below(n)
	}
	in := c.est.Of(n.Input)
	g := goal{keys: keys, rows: above.rows + in.Rows/in.Groups(n.Partition)}
	p := c.inOrder(n.Input, g, -1)
	if !p.isOrdered() || p.cost > usual.cost+in.Rows*sortRowCost {
		return usual.below(n)
	}
	// The operator would collect a whole batch of partitions before it returns a row.
	w := *n
	p = c.sorted(p, n.Input, g)
	w.Input, w.IsSorted = c.chunkOf(n.Input), true
	p.node, p.keys = &logical.Chunked{Input: p.node, Body: &w, Rows: few(above.rows), Groups: n.Partition}, shared
	return p
}

// streamedWindow plans a window without partitions that has only lag and lead, if a key gives its order.
// The operator then returns rows as they arrive, so a search for the first gap ends at that gap.
func (c *chooser) streamedWindow(n *logical.Window, above goal, usual plan) (_ plan, ok bool) {
	isWide := func(call logical.WindowCall) bool { _, ok := physical.ShortShift(call.Func, call.Args); return !ok }
	if !above.isLimited() || len(n.Partition) > 0 || len(n.Order) == 0 || slices.ContainsFunc(n.Calls, isWide) {
		return plan{}, false
	}
	if sharedKeys(above.keys, n.Order) < len(above.keys) || len(keysOver(n.Order, logical.Columns(n.Input))) < len(n.Order) || !c.mayTry() {
		return plan{}, false
	}
	_, ahead := n.Reach()
	p := c.inOrder(n.Input, goal{keys: n.Order, rows: above.rows + float64(ahead.Rows)}, -1)
	if p.keys < len(n.Order) || p.cost > usual.cost+c.rows(n.Input)*sortRowCost {
		return plan{}, false
	}
	w := *n
	w.Input, w.IsSorted = p.node, true
	p.node, p.keys = &w, len(above.keys)
	return p, true
}

// orderOfGroups returns an order in which rows with equal values of some expressions stand together. It
// begins like the wanted order as far as it can.
func orderOfGroups(groups []expr.Expr, wanted []physical.SortKey) (keys []physical.SortKey) {
	rest := slices.Clone(groups)
	for _, k := range wanted {
		i := slices.IndexFunc(rest, func(e expr.Expr) bool { return expr.Equal(e, k.Expr) })
		if i < 0 {
			break
		}
		keys, rest = append(keys, k), slices.Delete(rest, i, i+1)
	}
	for _, e := range rest {
		keys = append(keys, physical.SortKey{Expr: e})
	}
	return keys
}
