package path

import (
	"cmp"
	"math"
	"slices"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/estimate"
	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/planner/span"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
)

// This file chooses whether a scan returns its rows in the order of a key.

// unsortedRows is a guess of how many rows of a table are too new to be in its order. A scan that seeks a series
// has to read them all.
const unsortedRows = 10_000

// ordered returns the best choice for a goal. usual is the best way to all rows, which would then be sorted.
func (s *scanner) ordered(usual choice, g goal, options []option) choice {
	t := s.n.Table
	if len(g.keys) == 0 {
		return s.firstRows(usual, g)
	}
	// matching is the estimated number of rows that pass all conditions.
	matching := s.table.Rows * s.table.Share(s.n.Filter)
	for _, o := range [...]*option{usual.primary, usual.index} {
		if o != nil && usual.isNarrow {
			matching = min(matching, o.entries.Likely)
		}
	}
	sorted := matching
	if x := usual.index; g.isLocking && usual.isNarrow && x != nil && x.entries.Likely > smallRows {
		sorted = x.entries.Likely // most rows of a backlog are due
	}
	best, limit := usual, usual.cost+sortCost(sorted, g)
	if s.path.Lead != nil && !usual.isNarrow && g.isLimited() {
		limit += unsortedRows * packedRowCost
	}
	highest := math.Inf(1) // bounds the cost that the choice reports
	if c, ok := g.keys[0].Expr.(expr.Column); ok && t.Sliced() && c.Index == s.n.ColumnID(t.Time) {
		// This order costs no more than reading all rows, so only a narrow index can be better.
		share := min(1, max(g.rows/matching, 1.0/slicedShards/slicedShards))
		if cost := openCost + (s.wholeCost-openCost)*share; usual.index == nil || !usual.isNarrow || t.RepeatsOrder(usual.index.index) || cost < limit {
			best = choice{primary: usual.primary, cost: min(cost, usual.cost), most: usual.most}
			best.order = physical.ScanOrder{By: physical.SliceOrder, Desc: g.keys[0].Desc, NullsFirst: g.keys[0].NullsFirst}
			// An index in the same order finds its first row without sorting a slice.
			switch {
			case !hasWideSlices(t) || !g.isLimited():
				limit = best.cost + min(matching, smallRows)*sortRowCost
			case s.hasStatistics():
				limit = best.cost + (s.wholeCost+matching*sortRowCost)/slicedShards
			default: // one slice may be the whole table, which is no better than the index at its worst
				limit, highest = math.Inf(1), best.cost
			}
		}
	}
	// The options of a key follow each other, and those with a probe come last. One of those is better than
	// the option without, which would read the rows that the join is going to drop.
	var probed *option
	var bounded choice
	for i := range slices.Backward(options) {
		o := &options[i]
		if probed != nil && probed.index == o.index && o.probe == nil {
			continue
		}
		// There are no statistics of terms. An inverted index is made for rare ones, and a scan in the order of
		// another key could read nearly all of that key to find them.
		if x := usual.index; x != nil && x.index.Inverted && o.entries.Likely > x.entries.Likely {
			continue
		}
		c, cost, ok := s.inOrderOf(o, g, matching, usual)
		if ok && o.probe != nil {
			probed = o
		}
		// Either way opens a range for each bucket of a queue, but only this one need not read the whole backlog.
		if x := usual.index; ok && x != nil && physical.VisitsEach(x.spans) && physical.VisitsEach(o.spans) && g.isLimited() && best.keys == 0 {
			cost = min(cost, limit)
		}
		if ok && (cost < limit || cost == limit && best.keys == 0) {
			best, limit = c, cost
		}
		if ok && c.keys == len(g.keys) && len(o.spans) == 1 && o.spans[0].Fixed() > 0 && (bounded.keys == 0 || cost < bounded.cost) {
			bounded = c
		}
	}
	// A walk through a whole key is cheap only for a common value. An index on that value and the order is cheap for all.
	if key := cmp.Or(best.index, best.primary); key != nil && !key.isRestricted() && bounded.keys > 0 && bounded.cost <= smallCost {
		best = bounded
	}
	best.cost = min(best.cost, highest)
	return best
}

// firstRows returns the choice for a few rows in any order. A scan in the order of a key reads in growing
// batches, where the usual scan would first count entries and then read thousands of rows.
func (s *scanner) firstRows(usual choice, g goal) choice {
	o, by := usual.index, physical.IndexOrder
	if o == nil && !s.n.Table.Sliced() && (usual.isNarrow || usual.primary != nil && decides(usual.primary.spans, s.n.Filter)) {
		o, by = usual.primary, physical.KeyOrder
	}
	switch {
	case o == nil && len(s.n.Filter) == 0:
		usual.cost = min(usual.cost, openCost+(s.wholeCost-openCost)*max(g.rows, vector.MaxRows)/s.rows)
		return usual
	case o == nil && s.n.Table.Sliced() && s.hasStatistics():
		// The matching rows are assumed to be spread over time, so the scan can stop within its first slices.
		share := max(g.rows/(s.table.Rows*s.table.Share(s.n.Filter)), leastKept)
		usual.cost = min(usual.cost, openCost+(s.wholeCost-openCost)*share)
		return usual
	case o == nil, !o.keepsOrder(), g.rows > vector.MaxRows, o.index != nil && (o.index.Inverted || s.n.Table.RepeatsOrder(o.index)):
		return usual
	case o.index == nil && o.spans[0].Fixed() == len(s.n.Table.Key):
		return usual
	case !usual.isNarrow && o.rowCost > entryCost && !decides(o.spans, s.n.Filter) && !s.keepsMost(o): // it could look up every row in vain
		return usual
	}
	c := o.choice(physical.ScanOrder{By: by, Wanted: few(g.rows)})
	c.cost = min(usual.cost, openCost+o.seeks*seekCost+min(o.entries.Likely, g.rows/leastKept)*o.rowCost)
	return c
}

// keepsMost reports whether statistics show that most entries of an option pass the scan's other conditions.
func (s *scanner) keepsMost(o *option) bool {
	return s.hasStatistics() && len(o.spans) == 1 && s.table.Share(s.otherConditions(o.spans[0])) > 0.5
}

// otherConditions returns the conditions of the scan that a span does not use.
func (s *scanner) otherConditions(conds physical.Span) (others []expr.Expr) {
	for i, cond := range s.n.Filter {
		if !slices.ContainsFunc(conds, func(c physical.KeyCond) bool { return c.Cond == i }) {
			others = append(others, cond)
		}
	}
	return others
}

// keepsOrder reports whether the spans of o are the same for all rows of a scan in an order.
func (o *option) keepsOrder() bool { return o.probe == nil || o.probe.IsSingle }

func (o *option) choice(order physical.ScanOrder) choice {
	if o.index == nil {
		return choice{primary: o, order: order}
	}
	return choice{index: o, order: order}
}

// inOrderOf returns the choice that reads in the order of an option's key, and its cost together with the
// sort that remains. ok is false if that order is of no use for the goal.
func (s *scanner) inOrderOf(o *option, g goal, matching float64, usual choice) (c choice, cost float64, ok bool) {
	t, x := s.n.Table, o.index
	if !o.keepsOrder() || x != nil && (x.Inverted || t.RepeatsOrder(x) && o.spans == nil) {
		return c, 0, false
	}
	order := orderOf(s.n, x, o.spans).serve(g.keys, g.groups)
	switch {
	case order.keys == 0, x == nil && order.skip > 0, multipliesLists(o.spans, order.skip):
		return c, 0, false
	case t.Sliced() && x == nil && (order.timed && t.Key[0] != t.Time || !g.isLimited()):
		return c, 0, false // the scan reads slice by slice, or in no order, much faster
	case t.Sliced() && x != nil && t.RepeatsOrder(x) && (order.timed || !s.findsSingleRows(o)):
		return c, 0, false
	}
	wanted := g.rows
	if g.isPrefix || order.keys < len(g.keys) { // all rows that are equal in these keys must be sorted
		wanted += matching / s.table.Groups(physical.KeyExprs(g.keys[:order.keys]))
	}
	kept := min(1, matching/o.entries.Likely)
	if decides(o.spans, s.n.Filter) {
		kept = 1
	}
	// If no other way is known to be short, the order bounds the worst case better than a sort of all rows.
	if !usual.isNarrow && (g.isLocking || !s.hasStatistics()) {
		kept = max(kept, leastKept)
	} else if x := usual.index; g.isLocking && x != nil && x.entries.Likely > smallRows {
		// Most rows of a backlog are due, although a comparison with now() is guessed to keep few.
		kept = max(kept, min(leastKept, x.entries.Likely/o.entries.Likely))
	}
	read := min(o.entries.Likely, wanted/kept)
	if order.groups > 0 {
		canLeap := order.keys == len(g.keys) && order.skip == 0 && order.groups <= keys.FormatOf(t, x).Len() &&
			s.keepsWholeGroups(o, g) && o.probe == nil && !physical.VisitsEach(o.spans) && s.n.Sample == nil &&
			(!t.Sliced() || order.timed && x != nil || !order.timed && g.wantedGroups > 0)
		switch {
		case !canLeap:
			order.groups = 0
		case g.wantedGroups > 0: // each group may need a seek in each shard
			wanted = g.wantedGroups
			read = min(read, 2*math.Sqrt(o.entries.Likely), wanted*o.seeks*seekCost/o.rowCost)
		default:
			read = min(read, 2*math.Sqrt(o.entries.Likely)) // cheap for few groups, and a few times a scan for many
		}
	}
	// The first batch has just the wanted rows. The batches grow, and other conditions may well keep all.
	c = o.choice(physical.ScanOrder{By: physical.IndexOrder, Desc: order.desc, Skip: order.skip, Groups: order.groups, Wanted: few(wanted)})
	seeks := o.seeks
	if x == nil {
		c.order.By = physical.KeyOrder
	}
	if order.timed && g.isLimited() { // it proceeds by scan windows
		seeks = max(1, seeks/slicedShards)
	}
	c.keys, c.cost = order.keys, openCost+seeks*seekCost+read*o.rowCost
	if cost = c.cost; order.keys < len(g.keys) {
		cost += read * kept * sortRowCost
	}
	return c, cost, true
}

// keepsWholeGroups reports whether the conditions of the scan keep either all or none of the entries that a
// group of the goal has in the spans of an option, or else its first ones. The group's first entry then speaks for the others.
func (s *scanner) keepsWholeGroups(o *option, g goal) bool {
	grouped := logical.Set{}
	for _, k := range g.keys[:g.groups] {
		if c, ok := k.Expr.(expr.Column); ok {
			grouped.Add(c.Index)
		}
	}
	for i, cond := range s.n.Filter {
		if g.groups < len(g.keys) && s.endsOrder(cond, g.keys[g.groups]) {
			continue
		}
		if !decidesAt(o.spans, i) && (!grouped.Covers(cond) || s.isUnrepeatable(cond) || logical.TellsEqualsApart(cond)) {
			return false
		}
	}
	return true
}

// endsOrder reports whether a condition keeps just the rows up to some value of a sort key, as "due <= now()" does.
func (s *scanner) endsOrder(cond expr.Expr, k physical.SortKey) bool {
	call, _ := cond.(expr.Call)
	sig := function.ByID(call.Func)
	column, isColumn := k.Expr.(expr.Column)
	if !isColumn || sig == nil || sig.Routine != 0 || len(call.Args) != 2 || !expr.Equal(call.Args[0], column) || !expr.IsConstant(call.Args[1]) {
		return false
	}
	a, b := column.T.ID, call.Args[1].Type().ID
	isPlain := logical.IsInteger(a) && logical.IsInteger(b) || a == b && (a == types.Timestamptz || a == types.Timestamp || a == types.Date)
	isNotNull := func(ordinal int) bool {
		return ordinal >= 0 && s.n.ColumnID(ordinal) == column.Index && s.n.Table.Columns[ordinal].NotNull
	}
	if !isPlain || s.isUnrepeatable(cond) || k.NullsFirst && !slices.ContainsFunc(s.n.Ordinals, isNotNull) {
		return false
	}
	if k.Desc {
		return sig.Name == ">" || sig.Name == ">="
	}
	return sig.Name == "<" || sig.Name == "<="
}

// multipliesLists reports whether the lists for the first columns of a span may have too many combinations.
// A scan in an order merges a range for each combination of the columns that the order skips.
func multipliesLists(spans []physical.Span, columns int) bool {
	return slices.ContainsFunc(spans, func(conds physical.Span) bool {
		lists, product := 0, 1.0
		for _, c := range conds {
			switch {
			case c.Key >= columns:
			case c.Op == physical.KeyIn:
				lists, product = lists+1, product*float64(len(c.Values))
			case c.Op != physical.KeyAny:
			case isConst(c.Values[0]):
				lists, product = lists+1, product*estimate.Elements(c.Values[0])
			default:
				lists, product = lists+1, product*span.MaxRanges/maxShortList
			}
		}
		return lists > 1 && product > span.MaxRanges
	})
}

// maxShortList is the length of a list that may stand beside an array of unknown length.
const maxShortList = 16

func isConst(e expr.Expr) bool {
	_, is := e.(expr.Const)
	return is
}

// hasStatistics reports whether all conditions of the scan are on columns with statistics.
func (s *scanner) hasStatistics() bool {
	return !slices.ContainsFunc(expr.Columns(s.n.Filter...), func(id int) bool { return !s.table.IsSampled(expr.Column{Index: id}) })
}

// decides reports whether spans let exactly the rows through that the conjuncts do, whatever the values are.
func decides(spans []physical.Span, filter []expr.Expr) bool {
	for i := range filter {
		if !decidesAt(spans, i) {
			return false
		}
	}
	return true
}

// decidesAt is decides for the conjunct at one position.
func decidesAt(spans []physical.Span, position int) bool {
	return len(spans) == 1 && slices.ContainsFunc(spans[0], func(c physical.KeyCond) bool { return c.Cond == position && isExact(spans[0], &c) })
}

// isExact reports whether a condition of a span is certain to restrict the key just as its conjunct does.
func isExact(s physical.Span, c *physical.KeyCond) bool {
	// A column that is fixed ignores its other conditions.
	sharesColumn := slices.ContainsFunc(s, func(o physical.KeyCond) bool { return o.Key == c.Key && o.Cond != c.Cond && o.Op.Fixes() })
	return c.Op != physical.KeyIn && c.Op != physical.KeyAny && !c.IsInexact && !sharesColumn && certain(c.Values)
}
