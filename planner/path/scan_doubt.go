package path

import (
	"cmp"
	"math"
	"math/bits"
	"slices"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/planner/span"
	"github.com/dejaq/fasti/sql/expr"
)

// This file plans a Choose for a scan whose low and high estimates favour different keys. In
//
//	SELECT * FROM jobs WHERE state = $1 ORDER BY id LIMIT 10
//
// the primary key is best for a common state, and the index on the state for a rare one. Either reads the whole
// table if it is the wrong one. So the plan has both, and counts some entries of the index.

const (
	// minCounted entries are read in so little time that no other way is worth a look. maxCounted bounds the
	// entries that are counted for the first rows of an order, and maxRaced those for all rows.
	minCounted, maxCounted, maxRaced = 256, vector.MaxRows, 1 << 16
	// maxProbes bounds the keys whose entries are counted.
	maxProbes = 3
)

// withRivals returns the chosen option, and those with other conditions that may turn out to be cheaper.
func (s *scanner) withRivals(chosen *option, options []option) []*option {
	all := []*option{chosen}
	if chosen.keepsOrder() && chosen.entries.High <= minCounted {
		return all
	}
	var others []*option
	for i := range options {
		o, x := &options[i], options[i].index
		isUsable := o.keepsOrder() && o.isRestricted() && (x == nil || !s.n.Table.RepeatsOrder(x))
		// The rows of a primary key are cheap, so only a guess gives an index a chance against it.
		isOpen := o.entries.Low == 0 || chosen.index != nil && (o.entries.IsDoubtful() || chosen.entries.IsDoubtful() && o.entries.Likely <= s.rows*triedShare)
		// A Feed that gives up leaves all entries.
		if isUsable && isOpen && x != chosen.index && (!chosen.keepsOrder() || o.costOf(o.entries.Low) < chosen.costOf(chosen.entries.High)) {
			others = append(others, o)
		}
	}
	slices.SortStableFunc(others, func(a, b *option) int { return cmp.Compare(a.cost(), b.cost()) })
	for _, o := range others {
		if len(all) < maxProbes && !slices.ContainsFunc(all, func(taken *option) bool { return taken.uses(o) }) {
			all = append(all, o)
		}
	}
	return all
}

// shortestKey lets the plan p of a choice switch to another key if that has fewer entries.
func (s *scanner) shortestKey(p plan, c choice, options []option) plan {
	chosen := cmp.Or(c.index, c.primary)
	if chosen == nil || c.order.By != physical.NoOrder || c.index == nil && (!chosen.keepsOrder() || chosen.entries.Likely < 2*minCounted) {
		return p
	}
	all := s.withRivals(chosen, options)
	if len(all) == 1 {
		return p
	}
	// If all keys have many entries, counting them must cost only a small part of reading all rows.
	const probeShare = 1.0 / 32
	most, n := max(probeShare*s.rows*packedRowCost/entryCost, 2*minCounted), &logical.Choose{}
	switch e := chosen.entries; {
	case e.Low > 0 && e.High <= 2*e.Likely && chosen.keepsOrder(): // its own entries need no count
		all, most = all[1:], min(most, chosen.cost()/all[1].rowCost/2)
		n.Otherwise = len(all)
	case c.index != nil && c.index.index.Inverted: // its probe cannot stop after a few entries, so it comes last
		slices.Reverse(all)
		n.Otherwise = len(all) - 1
	}
	if n.Most = powerOfTwo(max(most, minCounted/2), maxRaced); len(all) > 1 {
		n.Most -= physical.FirstProbeRows // the doubling batches of a probe add up to this
	}
	if p.feeds = slices.Concat(p.feeds, s.addBranches(n, all, c, allRows())); n.Otherwise == len(all) {
		n.Branches = append(n.Branches, p.node)
	}
	p.node = n
	return p
}

// orderOrKey returns a plan that chooses between the key of usual and the order of another key. best is the
// choice by the likely estimates. ok is false if those are good enough, or if there is only one way.
func (s *scanner) orderOrKey(usual, best choice, g goal, options []option) (_ plan, ok bool) {
	narrow := cmp.Or(usual.index, usual.primary)
	if narrow == nil || len(g.keys) == 0 || g.rows > maxCounted || !s.isDoubtful(narrow, best) {
		return plan{}, false
	}
	return s.keyOrOrder(narrow, usual, best, g, options)
}

// termsOrSlices returns a plan that chooses between an inverted index and the order of the slices, if best is the
// latter. Nothing is known about a term before its entries are counted. The slices have a frequent term in their
// first rows, but for a rare one the scan would compute the terms of every row.
func (s *scanner) termsOrSlices(usual, best choice, g goal, options []option) (_ plan, ok bool) {
	terms := usual.index
	if terms == nil || !terms.index.Inverted || !terms.keepsOrder() || best.order.By != physical.SliceOrder || !s.isLarge() {
		return plan{}, false
	}
	return s.keyOrOrder(terms, usual, usual, g, options)
}

// keyOrOrder is orderOrKey once the option narrow of usual has been found worth counting.
func (s *scanner) keyOrOrder(narrow *option, usual, best choice, g goal, options []option) (_ plan, ok bool) {
	inOrder := best
	if best.order.By == physical.NoOrder {
		inOrder = s.ordered(choice{cost: math.Inf(1), most: usual.most}, g, options)
	}
	// The order is taken if many rows pass, and then it finds the wanted ones early.
	manyCost := inOrder.cost
	switch key := cmp.Or(inOrder.index, inOrder.primary); {
	case inOrder.order.By == physical.SliceOrder && best.order.By == physical.NoOrder:
		// Where the estimates choose the slices, they stay, because operators above make use of their windows.
		inOrder.primary = usual.primary
	case inOrder.keys == 0, key.index == narrow.index, key.uses(narrow):
		return plan{}, false
	default:
		manyCost = min(manyCost, key.costOf(float64(inOrder.order.Wanted)))
	}
	g.keys = g.keys[:max(inOrder.keys, 1)]
	n := &logical.Choose{Most: s.fewMatches(narrow, g), Otherwise: 1}
	if inOrder.keys > 0 && s.mayTakeOver() {
		n.Order, n.Most = g.keys, n.Most-physical.FirstProbeRows // the doubling batches of the probe add up to this
	}
	feeds, many := s.addBranches(n, []*option{narrow}, usual, g), s.branch(inOrder, g)
	n.Branches = append(n.Branches, many.node)
	p := combined(n, 0, many, plan{feeds: feeds, rows: narrow.entries})
	// Neither end of the estimate is known to be more likely than the other.
	p.cost, p.keys = openCost+(narrow.costOf(narrow.entries.Low)+float64(n.Most)*entryCost+manyCost)/2, len(g.keys)
	return p, true
}

// keyBeforeSlices returns a plan that looks for the first rows of a goal in the order of a key on the time. The
// choice bySlices reads at least a whole slice, but is many times faster for each row. So it takes over if the rows
// do not come soon. ok is false if there is no such key, or if it is unlikely to find them in time.
func (s *scanner) keyBeforeSlices(bySlices choice, g goal, options []option) (_ plan, ok bool) {
	// So many rows of a key take as long as a packed slice of a usual size.
	const sliceRows = 128
	expected, matching := g.rows, s.table.Rows*s.table.Share(s.n.Filter)
	if s.hasStatistics() {
		expected *= max(1, s.rows/matching)
	}
	if bySlices.order.By != physical.SliceOrder || s.path.Lead != nil || s.n.Sample != nil || expected > sliceRows {
		return plan{}, false
	}
	var byKey choice
	least, all := math.Inf(1), slices.Concat(options, s.timeRanges)
	for i := range all {
		// An option with a probe follows its key's option without one, which reads rows that the join drops.
		if c, cost, ok := s.inOrderOf(&all[i], g, matching, bySlices); ok && (cost <= least || all[i].probe != nil) {
			byKey, least = c, cost
		}
	}
	if byKey.keys == 0 || byKey.order.Wanted > sliceRows { // further keys of the goal need all rows of a time
		return plan{}, false
	}
	// Looking up a packed row costs more than reading it in the order of its key, so an index may waste fewer rows.
	if byKey.index != nil && byKey.index.rowCost > fetchCost && expected-g.rows > sliceRows/2 {
		return plan{}, false
	}
	byKey.cost = min(byKey.cost, bySlices.cost)
	if len(s.n.Probes) == 0 && decides(cmp.Or(byKey.index, byKey.primary).spans, s.n.Filter) { // every row counts
		return s.finish(byKey), true
	}
	if !s.mayTakeOver() {
		return plan{}, false
	}
	g.keys = g.keys[:byKey.keys]
	late, p := s.branch(bySlices, g), s.branch(byKey, g)
	most := powerOfTwo(max(4*expected, sliceRows), maxCounted)
	p.node = &logical.Choose{Branches: []logical.Node{late.node, p.node}, Most: most, Otherwise: 1, Order: g.keys}
	p.feeds = slices.Concat(p.feeds, late.feeds)
	return p, true
}

// mayTakeOver reports whether one branch of a Choose may continue after the rows of another. It tests the rows again
// that the other has dropped since its last result, so they would get a second chance to pass random() < 0.1.
func (s *scanner) mayTakeOver() bool { return s.n.Sample == nil && !logical.Volatile(s.n) }

// limitSlices passes the limit of a sort on to its planned input, if that is the Choose of keyBeforeSlices. The
// branch that takes over would otherwise decode and sort whole slices. It may keep other tied rows than those that
// have been returned. Enough rows remain even then, because the Choose drops at most as many as it has returned.
func (c *chooser) limitSlices(planned logical.Node, top logical.Sort) logical.Node {
	switch in := top.Input.(type) {
	case *logical.Project:
		if keys := in.KeysBelow(top.Keys); len(keys) == len(top.Keys) {
			top.Input, top.Keys = in.Input, keys
			return plan{node: c.limitSlices(planned.Inputs()[0], top)}.below(planned).node
		}
	case *logical.Scan:
		if n, ok := planned.(*logical.Choose); ok && len(n.Probes) == 0 && c.isRepeatable(&top) {
			branches := n.Inputs()
			top.Slices = true
			branches[0] = top.With(branches[0].Inputs())
			return n.With(branches)
		}
	}
	return planned
}

// choosesOrder reports whether the scans of n look at the data before they rely on an order.
func choosesOrder(n logical.Node) bool {
	choice, ok := n.(*logical.Choose)
	return ok && !choice.GivesWay || len(n.Inputs()) > 0 && choosesOrder(n.Inputs()[0])
}

// powerOfTwo bounds a limit and rounds it down, so that slightly different estimates give equal plans.
func powerOfTwo(limit, most float64) int { return 1 << (bits.Len(uint(min(limit, most))) - 1) }

// fewMatches returns the number of entries up to which reading all of an option is better than looking for the
// first rows of a goal in another order.
func (s *scanner) fewMatches(o *option, g goal) int {
	// If the rows that pass all conditions are spread evenly over that order, both cost the same at about this number.
	kept := 1.0
	if len(o.spans) == 1 {
		kept = max(s.table.Share(s.otherConditions(o.spans[0])), leastKept)
	}
	most := math.Sqrt(g.rows / kept * s.Tables.TableRows(s.n.Table))
	// Rows that have to be looked up cost more than those that the order passes over. But a range is often one of
	// times, whose rows stand together in the order of an ID, perhaps at its far end.
	const lookupFactor = 4
	if isRange := len(o.spans) > 0 && !o.spans[0][len(o.spans[0])-1].Op.Fixes(); !isRange && o.rowCost > fetchCost {
		most /= lookupFactor
	}
	return powerOfTwo(max(most, minCounted), maxCounted)
}

// isDoubtful reports whether it is worth counting the entries of an option before following a choice.
func (s *scanner) isDoubtful(o *option, best choice) bool {
	if x := o.index; x != nil && (x.Inverted || s.n.Table.RepeatsOrder(x)) || !o.keepsOrder() || !s.isLarge() {
		return false
	}
	if best.order.By != physical.NoOrder {
		// A queue is leased too often to count its entries each time, if statistics speak for the order.
		return o.entries.IsDoubtful() && (s.n.ColumnID(physical.LocatorColumn) == 0 || !s.hasStatistics() || isSweep(o, best))
	}
	// Even the most rows may be so few that sorting them is quick.
	return o.entries.IsDoubtful() && o.entries.High > min(max(minCounted, 2*o.entries.Likely), maxCounted)
}

// isSweep reports whether an option has an unknown value that may well leave no rows, while the choice inOrder
// passes over the whole table. The search for the expired jobs of a tenant is an example. The due time of a
// queue is not: most of its rows are due, or else it is short.
func isSweep(o *option, inOrder choice) bool {
	key := cmp.Or(inOrder.index, inOrder.primary)
	if key == nil || key.isRestricted() || len(o.spans) != 1 || physical.VisitsEach(o.spans) {
		return false
	}
	conds := o.spans[0]
	last := conds[len(conds)-1]
	// An index has to fetch each row that it passes over, which costs far more than the count. Statistics say
	// nothing about a range whose end is unknown.
	if (inOrder.index != nil || !last.Op.Fixes()) && len(last.Values) > 0 && !span.Instants(last.Values[0].Type().ID) {
		return true
	}
	return o.entries.Low == 0 && (conds.Fixed() > 0 || o.index == nil) && !last.Op.Fixes()
}

// isLarge reports false if a sample has shown that reading the whole table takes little time.
func (s *scanner) isLarge() bool {
	return s.Tables.Statistics == nil || s.Tables.Statistics(s.n.Table) == nil || s.Tables.TableRows(s.n.Table) > maxCounted
}

// addBranches gives n a probe and a branch for each option, which takes the place of the index of a choice. It
// returns the Feeds that the branches use.
func (s *scanner) addBranches(n *logical.Choose, options []*option, c choice, g goal) (feeds []feedUse) {
	first := few(float64(n.Most))
	if len(options) > 1 || n.Order != nil {
		first = physical.FirstProbeRows
	}
	for _, o := range options {
		own := c
		if own.index = o; o.index == nil {
			own.index, own.primary = nil, o
		}
		probe, branch := s.entriesOf(o, first), s.branch(own, g)
		n.Probes, n.Branches, feeds = append(n.Probes, probe.node), append(n.Branches, branch.node), slices.Concat(feeds, probe.feeds, branch.feeds)
	}
	return feeds
}

// branch returns the plan of a copy of the scan that follows a choice, in the order of a goal.
func (s *scanner) branch(c choice, g goal) plan {
	own := *s
	own.n = new(*s.n)
	p := own.finish(c)
	own.n.IsParallel = s.n.IsParallel // workers share all branches or none
	return s.sorted(p, p.node, g)
}

// entriesOf returns a scan without columns that has a row for each entry of an option. first is the size of
// its first batch.
func (s *scanner) entriesOf(o *option, first int) plan {
	entries := *o
	entries.spans = nil
	for _, span := range o.spans {
		span = slices.Clone(span)
		for i := range span {
			span[i].Cond = -1 // this scan has no filter
		}
		entries.spans = append(entries.spans, span)
	}
	own := *s
	own.n, own.path.Implied = &logical.Scan{Table: s.n.Table, Alias: s.n.Alias, Probes: s.n.Probes}, nil
	own.path.IsProbe, own.path.SkipLocked = true, false
	// A scan in an order reads in short batches, and so not much further than the limit.
	var order physical.ScanOrder
	if o.index != nil && !o.index.Inverted {
		order = physical.ScanOrder{By: physical.IndexOrder, Wanted: first}
	} else if o.index == nil {
		order = physical.ScanOrder{By: physical.KeyOrder, Wanted: first}
	}
	return own.finish(entries.choice(order))
}

func integer(n int) expr.Const {
	return expr.Const{Value: vector.IntDatum(int64(n)), T: types.Of(types.Int8)}
}
