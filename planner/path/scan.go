package path

import (
	"cmp"
	"math/bits"
	"slices"
	"time"

	"github.com/dejaq/fasti/internal/optimization"
	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/estimate"
	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/planner/span"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
)

const (
	// triedShare is the estimated fraction of a table up to which a scan tries an index although reading
	// all rows seems cheaper, and guessedShare that fraction if the estimate is a guess. The scan counts
	// the entries when it opens, which costs little.
	triedShare, guessedShare = 0.05, 0.5
	// termShare is the fraction of the rows that the conditions on an inverted index are guessed to keep. It
	// is above that of an equality, because a search may turn out to have no terms, as with @> '{}'.
	termShare = 0.008
	// prefixFactor raises the guess for the first columns of a longer key, which would not have the further
	// columns if the first ones told the rows apart.
	prefixFactor = 1.5
	// guessedRows is the number of rows that a value of a key is hoped to have, if nothing is known.
	guessedRows = 4
	// fewFedRows is the most rows of a Feed that leave room for a far too low estimate.
	fewFedRows = 16
	// leastKept is the least fraction of the rows in an order that a scan expects to pass its other
	// conditions, unless it knows better.
	leastKept = 0.05
	// maxFedSeries is how many rows of a Feed a scan for the first row of each series takes. They are many,
	// because without them it has to visit every slice.
	maxFedSeries = 1 << 17
)

// scanner chooses the path of one scan.
type scanner struct {
	*chooser
	n *logical.Scan
	// table has all rows of the table, which is taken to have at least assumedRows.
	table estimate.Relation
	// path has what does not depend on the choice of a key.
	path physical.Path
	// rows is the number of rows within the time bounds, and wholeCost that of reading them without a key.
	rows, wholeCost float64
	// timed is plan.rows for the conditions on the time alone.
	timed estimate.Range
	// timeRanges are the options of a primary key that begins with the time. Those that the slices serve as well
	// are of use only for their order.
	timeRanges []option
	// isLimitedChange says that the scan serves an UPDATE or DELETE with a LIMIT.
	isLimitedChange bool
}

// option is one way to the rows of a scan: through spans of an index, or of the primary key.
type option struct {
	index *schema.Index // nil for the primary key
	spans []physical.Span
	probe *logical.Probe // nil unless the spans use it
	// entries is the estimated number of keys in the spans, and seeks the number of seeks for them.
	entries estimate.Range
	seeks   float64
	// rowCost is the cost of each entry.
	rowCost float64
}

// isRestricted reports whether the option leaves some rows of the table out.
func (o *option) isRestricted() bool {
	if physical.VisitsEach(o.spans) {
		return len(o.spans[0]) > 1
	}
	return o.spans != nil || o.index != nil && o.index.Predicate != ""
}

func (o *option) cost() float64 { return o.costOf(o.entries.Likely) }

func (o *option) costOf(entries float64) float64 {
	return openCost + o.seeks*seekCost + entries*o.rowCost
}

// rows returns plan.rows for an option, which may be nil, in a table of so many rows.
func (o *option) rows(all float64) estimate.Range {
	// A large Feed may well give up, and leave all rows.
	if o == nil || o.spans == nil || o.probe != nil && o.probe.Rows > fewFedRows {
		return estimate.Range{}
	}
	rows := o.entries
	switch {
	case rows.Low > 0:
	case o.probe != nil:
		rows.Likely = o.probe.Rows * guessedRows
	case rows.Likely <= all*guessedShare/2:
		rows.Likely = guessedRows
	default: // a range with only one end
		rows.Likely = 0
	}
	if !o.keepsOrder() { // the join that feeds it deals with a wrong estimate
		return estimate.Exactly(rows.Likely)
	}
	return rows
}

// narrower returns plan.rows for a scan that has two restrictions.
func narrower(a, b estimate.Range) estimate.Range {
	if a.High == 0 || b.High == 0 {
		return cmp.Or(a, b)
	}
	return estimate.Range{Low: min(a.Low, b.Low), Likely: cmp.Or(min(a.Likely, b.Likely), a.Likely, b.Likely), High: min(a.High, b.High)}
}

// scan plans a scan.
func (c *chooser) scan(n *logical.Scan, g goal) plan {
	s := *n
	early, late := splitEffects(n)
	if s.Filter = logical.CheapFirst(early); len(late) > 0 {
		rest := &logical.Filter{Input: &s, Conds: late}
		g.reads = nil
		p := c.scan(&s, g.withKeys(logical.MovableKeys(rest, logical.MovableKeys(n, g.keys))).scaled(1)).below(rest)
		if n.Barrier != nil { // the policies may be among the late conditions
			p.node = &logical.Limit{Input: p.node, Barrier: n.Barrier}
		}
		return p
	}
	if n.Virtual {
		return plan{node: &s, cost: openCost}
	}
	if p, ok := c.oneRow(&s, g); ok {
		return p
	}
	p := c.assumingLarge(&s, g)
	// A join should not go out of its way to avoid reading a small table. Rows that are to be changed are
	// different, because a queue is small at one moment and large at the next.
	if s.ColumnID(physical.LocatorColumn) == 0 {
		p.cost = min(p.cost, openCost+max(c.Tables.TableRows(n.Table), smallRows)*versionRowCost)
	}
	return p
}

// oneRow plans the lookup of one whole primary key. Small transactions consist of these, so it estimates nothing.
func (c *chooser) oneRow(n *logical.Scan, g goal) (_ plan, ok bool) {
	if len(n.Filter) < len(n.Table.Key) {
		return plan{}, false
	}
	spans := span.Conditions{Filter: n.Filter}.Build(primaryKey(n))
	if len(spans) != 1 || spans[0].Single() < len(n.Table.Key) || !c.Off.Use(optimization.KeySearches) {
		return plan{}, false
	}
	n.Path = physical.Path{KeySpans: spans, Guards: guards(n), Bounds: span.TimeBounds(n), Implied: span.Implied(n)}
	n.Path.Exact = len(n.Filter) == len(n.Table.Key) && !slices.ContainsFunc(spans[0], func(c physical.KeyCond) bool {
		return c.Cond < 0 || !isPlainInteger(c.Values[0])
	})
	return plan{node: n, cost: openCost, keys: len(g.keys), rows: estimate.Exactly(1)}, true
}

// isPlainInteger reports whether e is an integer whose evaluation cannot fail.
func isPlainInteger(e expr.Expr) bool {
	switch e := e.(type) {
	case expr.Const, expr.Param:
		return logical.IsInteger(e.Type().ID)
	case expr.Call:
		return logical.WidensInteger(e) && isPlainInteger(e.Args[0])
	}
	return false
}

// guards returns the conditions of a scan that can be tested before it reads anything.
func guards(n *logical.Scan) (conds []expr.Expr) {
	for _, c := range n.Filter {
		if expr.IsConstant(c) && expr.EffectOf(c) < expr.Raises {
			conds = append(conds, c)
		}
		conds = append(conds, testsOfFixedValue(n.Filter, c)...)
	}
	return conds
}

// testsOfFixedValue returns nothing unless cond is "column = value". Then it returns the other conditions on that column
// alone, with the value in its place. In "q = $1 AND q IN (1, 2)", another $1 would find rows only to drop them all.
func testsOfFixedValue(filter []expr.Expr, cond expr.Expr) (tests []expr.Expr) {
	call, _ := cond.(expr.Call)
	if len(filter) < 2 || !isEquality(cond) {
		return nil
	}
	// Equal values of other types may differ in what a condition sees, as 1.0 and 1.00 do.
	column, isColumn := call.Args[0].(expr.Column)
	value, isParam := call.Args[1].(expr.Param)
	if !isColumn || !isParam || value.T.ID != column.T.ID || !logical.IsInteger(value.T.ID) && value.T.ID != types.Text && value.T.ID != types.UUID {
		return nil
	}
	for _, other := range filter {
		isAlone := !slices.ContainsFunc(expr.Columns(other), func(id int) bool { return id != column.Index })
		if isAlone && !expr.IsConstant(other) && !expr.Equal(other, cond) && expr.EffectOf(other) == expr.Pure && !hasEffects(other) {
			tests = append(tests, logical.Substitute(other, map[int]expr.Expr{column.Index: value}))
		}
	}
	return tests
}

// assumingLarge plans a scan that it owns, for a table of at least assumedRows rows.
func (c *chooser) assumingLarge(n *logical.Scan, g goal) plan {
	original := *n
	s := c.newScanner(n)
	p := s.choose(g)
	if entries, ok := c.partialEntries(&original, g, p); ok && c.Off.Allows(optimization.IndexScans) && c.Off.Use(optimization.PartialEntries) {
		return entries
	}
	g.reads = nil // a union needs further columns of its branches
	if union, ok := c.union(&original, g, p); ok && c.Off.Use(optimization.ScanUnions) {
		return union
	}
	return p
}

func (c *chooser) newScanner(n *logical.Scan) scanner {
	s := scanner{chooser: c, n: n, table: c.Tables.Table(n, assumedRows), path: n.Path}
	s.path.Guards, s.path.Bounds, s.path.Implied = guards(n), span.TimeBounds(n), span.Implied(n)
	s.rows = s.table.Rows * s.restrictTimes()
	rowCost := float64(packedRowCost)
	if n.ColumnID(physical.LocatorColumn) != 0 {
		rowCost = versionRowCost
	}
	s.wholeCost = openCost + s.rows*rowCost*s.restrictLead()
	if n.Table.Sliced() {
		s.wholeCost += slicedShards * seekCost
	}
	return s
}

// eachConditions calls f with the scan's own conditions, and with those together with each probe's.
func (s *scanner) eachConditions(f func(span.Conditions)) {
	f(span.Conditions{Filter: s.n.Filter})
	for i := range s.n.Probes {
		f(span.Conditions{Filter: s.n.Filter, Probe: &s.n.Probes[i]})
	}
}

// restrictTimes sets the Times of the path, and returns the fraction of the rows within all time bounds.
func (s *scanner) restrictTimes() float64 {
	if !s.n.Table.Sliced() {
		return 1
	}
	column, ok := tableColumn(s.n, s.n.Table.Time)
	if !ok {
		return 1
	}
	conds := slices.Clip(s.path.Bounds)
	if list, ok := listOfTimes(s.n, column); ok {
		s.path.Times, conds = append(s.path.Times, list), append(conds, list)
	}
	for i := range s.n.Probes {
		p := &s.n.Probes[i]
		for _, c := range (span.Conditions{Probe: p}).On(column, 0) {
			if c.IsFed && c.Op <= physical.KeyAny {
				// Many fed times may lie in as many slices, or bound ranges that are far apart.
				if s.path.Times = append(s.path.Times, c); p.Rows <= 1 {
					conds = append(conds, c)
				}
			}
		}
	}
	// Partitions are pruned before a Feed has its times, and not by the arms of an OR. With these bounds, the scan
	// of a partition that cannot have the times ends at once.
	if s.unions > 0 && len(conds) > 0 || slices.ContainsFunc(s.path.Times, func(c physical.KeyCond) bool { return c.IsFed }) {
		s.path.Bounds = slices.Concat(s.path.Bounds, s.n.Within)
	}
	if i := slices.IndexFunc(conds, func(c physical.KeyCond) bool { return c.Op.Fixes() }); i >= 0 {
		conds = conds[i : i+1]
	}
	if len(conds) == 0 {
		return 1
	}
	share := s.table.KeyShare(column.Expr, conds)
	if s.timed = share.Scaled(s.table.Rows); !conds[0].Op.Fixes() {
		s.timed.Likely = 0 // a range of times often has millions of rows
	} else if share.Low == 0 {
		s.timed.Likely = guessedRows
	}
	return share.Likely
}

// listOfTimes returns a condition with the several values that a scan's filter allows in the time column.
func listOfTimes(n *logical.Scan, column span.Column) (list physical.KeyCond, ok bool) {
	spans := span.Conditions{Filter: n.Filter}.Build(span.Key{Columns: []span.Column{column}})
	list = physical.KeyCond{Op: physical.KeyIn, Cond: -1}
	for _, conds := range spans {
		at := slices.IndexFunc(conds, func(c physical.KeyCond) bool { return c.Op.Fixes() && c.Op != physical.KeyNull })
		switch {
		case at < 0, conds[at].Op == physical.KeyAny && len(spans) > 1:
			return list, false
		case conds[at].Op == physical.KeyAny:
			list.Op = physical.KeyAny
		}
		list.Values = append(list.Values, conds[at].Values...)
	}
	return list, list.Op == physical.KeyAny || len(list.Values) > 1
}

// restrictLead sets the Lead of the path, and returns the fraction of the rows that have one of its values.
func (s *scanner) restrictLead() (share float64) {
	share = 1
	lead, ok := leadColumn(s.n)
	if !ok {
		return share
	}
	s.path.Series = s.Tables.Series(s.n.Table)
	s.eachConditions(func(conds span.Conditions) {
		for _, c := range conds.On(lead, 0) {
			if !c.Op.Fixes() || c.Op == physical.KeyNull || c.IsFed != (conds.Probe != nil) {
				continue
			}
			own := s.table.KeyShare(lead.Expr, []physical.KeyCond{c}).Likely
			if c.IsFed {
				own *= conds.Probe.Rows
			}
			if c.Cond = -1; s.path.Lead == nil || own < share {
				s.path.Lead, share = &c, min(own, 1)
			}
		}
	})
	return share
}

// choose returns the best plan that reads through one key.
func (s *scanner) choose(g goal) plan {
	if p, ok := s.byLocators(); ok {
		return p
	}
	primary, indexes := s.options()
	usual, options := s.unordered(primary, indexes), slices.Concat(primary, indexes)
	best := usual
	switch {
	case g.isAllRows():
	case len(g.keys) > 0 && !slices.ContainsFunc(g.keys, func(k physical.SortKey) bool { return !expr.IsConstant(k.Expr) }):
		best.keys = len(g.keys) // any order will do
	case s.Off.Use(optimization.OrderedScans):
		best = s.ordered(usual, g, options)
		if p, ok := s.counted(usual, best, g, options); ok {
			optimization.CountedChoices.Count()
			return p
		}
	}
	if o := s.indexForMoments(best, indexes); o != nil {
		s.path.Index, s.path.IndexSpans, s.path.IsForMoments = o.index.ID, o.spans, true
	}
	// A regular table is read row by row, so a whole morsel costs far more than the few rows that are wanted.
	if len(g.keys) == 0 && g.rows < vector.MaxRows && best.order.By == physical.NoOrder && best.index == nil && !s.n.Table.Sliced() {
		best.order.Wanted = few(g.rows)
	}
	p := s.finish(best)
	if len(g.keys) == 0 && g.isLimited() && best.index != nil { // workers would look up rows beyond the limit
		s.n.IsParallel = false
	}
	if !s.Off.Allows(optimization.CountedChoices) {
		return p
	}
	return s.shortestKey(p, best, options)
}

// counted returns a plan that chooses between the order of best and a narrow key only when it runs.
func (s *scanner) counted(usual, best choice, g goal, options []option) (p plan, ok bool) {
	if !s.Off.Allows(optimization.CountedChoices) {
		return p, false
	}
	if p, ok = s.termsOrSlices(usual, best, g, options); ok {
		return p, true
	}
	if p, ok = s.orderOrKey(usual, best, g, options); ok {
		return p, true
	}
	return s.keyBeforeSlices(best, g, options)
}

// indexForMoments returns the option of an index on the time, if a choice would read whole slices for a time or a
// range with both ends. It changes no estimate, because only the scan finds out how long the range is.
func (s *scanner) indexForMoments(c choice, indexes []option) (found *option) {
	t := s.n.Table
	if !t.Sliced() || slices.Index(t.Key, t.Time) == 0 || c.index != nil || c.primary != nil || s.path.Lead != nil || c.order.By != physical.NoOrder {
		return nil
	}
	for i := range indexes {
		o, x := &indexes[i], indexes[i].index
		isOpen := func(conds physical.Span) bool { return conds.Fixed() == 0 && len(conds) < 2 }
		if x.Keys[0].Column == t.Time && !x.Inverted && o.spans != nil && !slices.ContainsFunc(o.spans, isOpen) {
			found = o
		}
	}
	// Where many series share each time, the scan would count their entries and then read the slice after all.
	if at := keyColumn(s.n, t.Time); found != nil && s.table.IsSampled(at) && s.table.Rows > minCounted*s.table.Groups([]expr.Expr{at}) {
		return nil
	}
	return found
}

// byLocators plans a scan whose conditions fix the ctid.
func (s *scanner) byLocators() (_ plan, ok bool) {
	ctid, ok := ctidColumn(s.n)
	if !ok {
		return plan{}, false
	}
	s.eachConditions(func(conds span.Conditions) {
		if all := conds.On(ctid, 0); s.path.Locators == nil && len(all) > 0 && all[0].Op.Fixes() && all[0].Op != physical.KeyNull {
			s.path.Locators = &all[0]
		}
	})
	if s.path.Locators == nil {
		return plan{}, false
	}
	return s.finish(choice{cost: openCost + limitGuess*fetchCost, most: span.MaxRanges}), true
}

// options returns the ways through the primary key and through the indexes. Each key has one without a
// probe, which may have no spans, and one for each probe that narrows it.
func (s *scanner) options() (primary, indexes []option) {
	add := func(all []option, x *schema.Index, key span.Key, predicate []expr.Expr) []option {
		s.eachConditions(func(conds span.Conditions) {
			// A join has no use for the rows that fail a probe, so that may imply the predicate too. The usual
			// case is an index of the values that are not NULL.
			if predicate != nil && len(s.n.Probes) > 0 && !logical.Implies(s.n.Filter, logical.Conjunction(predicate)) &&
				(conds.Probe == nil || !logical.Implies(slices.Concat(s.n.Filter, conds.Probe.Conds), logical.Conjunction(predicate))) {
				return
			}
			o := option{index: x, spans: conds.Build(key), probe: conds.Probe}
			if o.probe == nil || slices.ContainsFunc(o.spans, physical.Span.IsFed) {
				s.estimate(&o, key, predicate)
				all = append(all, o)
			}
		})
		return all
	}
	t := s.n.Table
	if len(t.Key) > 0 && s.Off.Allows(optimization.KeySearches) {
		primary = add(nil, nil, primaryKey(s.n), nil)
	}
	if t.Sliced() && len(t.Key) > 0 && t.Key[0] == t.Time { // the slices already serve a range of times
		// A scan for changing rows cannot skip by a segment's bounds, and so would read all of a merged shard.
		needsRange := t.MayHaveMerged() && s.n.ColumnID(physical.LocatorColumn) != 0
		isServed := func(s physical.Span) bool {
			hasBothEnds := len(s) > 1 && s[1].Key == 0
			return s.Fixed() == 0 && (!needsRange || !hasBothEnds)
		}
		s.timeRanges = slices.Clone(primary)
		primary = slices.DeleteFunc(primary, func(o option) bool {
			isFedOr := len(o.spans) > 1 && o.probe != nil && o.probe.IsSingle // no time bounds come of that
			return o.spans == nil || !isFedOr && slices.ContainsFunc(o.spans, isServed)
		})
	}
	for i := range t.Indexes {
		x := &t.Indexes[i]
		predicate, ok := predicateOf(s.n, x)
		if x.State != schema.IndexReady || !ok || !s.Off.Allows(optimization.IndexScans) {
			continue
		}
		if (x.Inverted || len(s.n.Probes) == 0) && predicate != nil && !logical.Implies(s.n.Filter, logical.Conjunction(predicate)) {
			continue
		}
		if columns := indexColumns(s.n, x); !x.Inverted {
			first := len(indexes)
			indexes = add(indexes, x, span.Key{Columns: columns}, predicate)
			if first == len(indexes) || indexes[first].spans != nil && indexes[first].spans[0].Fixed() > 0 {
				continue
			}
			if o, ok := s.byDueTime(x); ok {
				indexes = slices.Insert(indexes, first+1, o)
			}
		} else {
			s.eachConditions(func(conds span.Conditions) {
				if o, ok := s.byTerms(x, columns, conds); ok && (conds.Probe == nil || o.spans[0].IsFed()) {
					indexes = append(indexes, o)
				}
			})
		}
	}
	return primary, indexes
}

// byTerms returns the way through an inverted index, if it can look up some of the conditions.
func (s *scanner) byTerms(x *schema.Index, columns []span.Column, conds span.Conditions) (_ option, ok bool) {
	var terms physical.Span
	for i, column := range columns {
		for _, c := range conds.Terms(column, i) {
			if c.Op == physical.KeyContains || c.Op == physical.KeyHasPath || c.Op == physical.KeyMatchesPath || x.Keys[i].Class != schema.PathClass {
				terms = append(terms, c)
			}
		}
	}
	return option{
		index: x, spans: []physical.Span{terms}, probe: conds.Probe, seeks: s.shards(nil, 0), rowCost: entryCost + fetchCost,
		entries: estimate.Range{Likely: s.rows * termShare, High: s.rows},
	}, terms != nil
}

// estimate fills in the figures of an option whose key and spans are set.
func (s *scanner) estimate(o *option, key span.Key, predicate []expr.Expr) {
	t, x := s.n.Table, o.index
	format := keys.FormatOf(t, x)
	switch o.rowCost = entryCost + fetchCost; {
	case x == nil:
		o.rowCost = versionRowCost
	case covers(s.n, x):
		o.rowCost = entryCost
	}
	spans := o.spans
	if spans == nil {
		spans = []physical.Span{nil}
	}
	// A long list of spans is uniform, so its first spans stand for all.
	const sampledSpans = 8
	weight := float64(len(spans)) / float64(min(len(spans), sampledSpans))
	for _, conds := range spans[:min(len(spans), sampledSpans)] {
		rows, ranges, fixed := estimate.Exactly(s.rows), 1.0, conds.Fixed()
		for from, to := 0, 0; from < len(conds); from = to {
			for to = from; to < len(conds) && conds[to].Key == conds[from].Key; {
				to++
			}
			c := &conds[from]
			if c.Op == physical.KeyEach {
				ranges *= 2 * s.buckets(x) // one seek finds the value, and one its range
				continue
			}
			share := s.table.KeyShare(key.Columns[c.Key].Expr, conds[from:to])
			if format.Ordinal(c.Key) == t.Time && t.Sliced() && (!c.IsFed || o.probe.Rows <= 1) && share.Likely > 0 {
				share = share.Scaled(1 / share.Likely) // s.rows has been reduced by it, so only the doubt is left
			}
			rows = rows.Times(share)
			switch c.Op {
			case physical.KeyAny:
				ranges *= estimate.Elements(c.Values[0])
			case physical.KeyIn:
				ranges *= float64(len(c.Values))
			default:
			}
		}
		if fixed == format.Len() && (x == nil || x.Unique) && !slices.ContainsFunc(conds, func(c physical.KeyCond) bool { return c.Op == physical.KeyNull }) {
			rows = estimate.Exactly(ranges)
		}
		if rows.IsDoubtful() && fixed > 0 && conds[len(conds)-1].Key < format.Len()-1 {
			rows.Likely *= prefixFactor
		}
		if conds.IsFed() {
			rows, ranges = rows.AtLeastOne().Scaled(o.probe.Rows), ranges*o.probe.Rows
		}
		o.entries, o.seeks = o.entries.Plus(rows.Scaled(weight)), o.seeks+weight*ranges*s.shards(&format, fixed)
	}
	for _, cond := range predicate {
		// The spans have already counted a condition on one of their columns.
		if !slices.ContainsFunc(spans[0], func(c physical.KeyCond) bool {
			return slices.Equal(expr.Columns(key.Columns[c.Key].Expr), expr.Columns(cond))
		}) {
			share := estimate.Exactly(s.table.Share([]expr.Expr{cond}))
			if o.spans == nil && !s.hasStatistics() {
				share.Low, share.High = 0, 1
			}
			o.entries = o.entries.Times(share)
		}
	}
	o.entries = o.entries.AtLeastOne()
	o.entries.Likely = min(o.entries.Likely, s.rows)
	if x != nil && len(o.spans) == 1 && o.entries.IsDoubtful() && (o.spans[0].Fixed() == 0 || physical.VisitsEach(o.spans)) {
		s.guessBacklog(o)
	}
}

// guessBacklog adjusts the guess for a range of an index's first column, which may be the due time of a
// queue. Each lease moves its rows out of that range, and the rows that wait for the future are outside it,
// so the range is short however long the queue is.
func (s *scanner) guessBacklog(o *option) {
	const backlogShare = 0.01
	isDue := o.index.Purpose == schema.DueIndex || physical.VisitsEach(o.spans) || slices.Contains(s.n.Assigned, o.index.Keys[0].Column)
	switch {
	case isDue && s.isLimitedChange:
		o.entries.Likely = s.rows * backlogShare
	case s.isLimitedChange:
		o.entries.Likely = max(o.entries.Likely, 2*s.rows*backlogShare)
	case isDue:
		o.entries.Likely *= 0.9
	}
}

// shards returns the estimated number of shards in which a range with so many fixed columns is sought.
func (s *scanner) shards(format *keys.Format, fixed int) float64 {
	t := s.n.Table
	isFixed := func(ordinal int) bool {
		for i := range fixed {
			if format.Ordinal(i) == ordinal {
				return true
			}
		}
		return false
	}
	if format != nil && fixed == format.Len() && format.IsUnique() {
		return 1
	}
	hashed, shards := t.PartitionBy, 1.0
	if len(hashed) == 0 {
		hashed = t.Key
	}
	if len(hashed) == 0 || slices.ContainsFunc(hashed, func(ordinal int) bool { return !isFixed(ordinal) }) {
		shards = float64(t.Partitions)
	}
	if t.Sliced() && !isFixed(t.Time) {
		shards *= slicedShards
	}
	return shards
}

// choice is a decision about a scan.
type choice struct {
	// primary and index are the options that the path has. Either may be nil.
	primary, index *option
	// isNarrow says that one of them is expected to be cheaper than reading all rows.
	isNarrow bool
	cost     float64
	order    physical.ScanOrder
	keys     int
	// most bounds the rows of a Feed.
	most int
}

// unordered chooses the cheapest way to all rows.
func (s *scanner) unordered(primary, indexes []option) choice {
	best, unfed := choice{cost: s.wholeCost}, s.wholeCost
	for i := range primary {
		// The spans of a probe begin like those without it, and fall back on them if its Feed gives up.
		if o := &primary[i]; o.spans != nil && (best.primary == nil || best.primary.probe == nil || o.cost() < best.primary.cost()) {
			if o.probe == nil {
				unfed = min(unfed, o.cost())
			}
			if !s.isLimitedChange || o.spans[0].Fixed() > 0 {
				best.primary = o
			}
		}
	}
	if best.cost = unfed; best.primary != nil {
		best.cost = min(best.cost, best.primary.cost())
	}
	for i := range indexes {
		o := &indexes[i]
		if !o.isRestricted() || !s.findsSingleRows(o) || s.isServedByLead(o) || s.isServedByWholeKeys(o, best.primary) {
			continue
		}
		if o.probe == nil {
			unfed = min(unfed, o.cost())
		}
		if (o.cost() < best.cost || s.isWorthTrying(o, best.primary)) && (best.index == nil || o.cost() < best.index.cost()) {
			best.index = o
		}
	}
	if best.index != nil {
		best.cost = min(best.cost, best.index.cost())
	}
	best.isNarrow, best.most = best.cost < s.wholeCost, physical.MinFedRows
	for _, o := range [...]*option{best.primary, best.index} {
		if o != nil && o.probe != nil {
			each := (o.cost() - openCost) / o.probe.Rows
			best.most = max(best.most, int(min(unfed/each, span.MaxRanges)))
		}
	}
	best.most = 1 << bits.Len(uint(best.most-1)) // so that slightly different estimates give equal plans
	return best
}

// isServedByWholeKeys reports whether an index has only conditions that also fix the whole primary key, which may be
// nil. A lookup of a whole key uses Bloom filters and recent rows in memory. A seek in an index has to search every
// level of the store, which costs more than the narrower entries save.
func (s *scanner) isServedByWholeKeys(o, primary *option) bool {
	return primary != nil && primary.spans[0].Fixed() == len(s.n.Table.Key) && o.index.Predicate == "" && primary.uses(o)
}

// isWorthTrying reports whether a scan should count the entries of an index that seems to cost more than
// its other way, because the estimate may be wrong. That count is compared with all rows of the table. So
// the index must use every condition that the primary key does.
func (s *scanner) isWorthTrying(o, primary *option) bool {
	if primary != nil && !o.uses(primary) {
		cost := primary.costOf(primary.entries.High)
		if primary.probe != nil { // no Choose would return to a key that is fed
			cost = primary.cost()
		}
		if primary.cost() < s.wholeCost || o.probe == primary.probe && cost < o.cost() {
			return false
		}
	}
	share := o.entries.Likely / s.rows
	// An unknown value may be a rare one, however common the others are.
	mayBeRare := o.entries.IsDoubtful() && (share <= guessedShare || o.entries.Low > 0 && o.spans != nil && o.spans[0].Fixed() > 0)
	return o.probe != nil || s.searchesWideSlice(o) || share <= triedShare || mayBeRare
}

// searchesWideSlice reports whether an option finds times within slices that a scan would have to read whole.
func (s *scanner) searchesWideSlice(o *option) bool {
	t := s.n.Table
	return hasWideSlices(t) && !t.RepeatsOrder(o.index) && o.index.Keys[0].Column == t.Time && o.spans != nil
}

// hasWideSlices reports whether a few times of a table cost far more than their rows. The estimates assume that
// time bounds leave no other rows, which is true enough only of short slices, and of rows that are stored in the
// order of time.
func hasWideSlices(t *schema.Table) bool {
	const wideSlice = int64(time.Hour / time.Microsecond)
	return t.Sliced() && t.Width >= wideSlice && len(t.Key) > 0 && t.Key[0] != t.Time
}

// uses reports whether o has all conditions of another option.
func (o *option) uses(other *option) bool {
	return len(other.spans) == 1 && len(o.spans) > 0 && !slices.ContainsFunc(other.spans[0], func(c physical.KeyCond) bool {
		return !slices.ContainsFunc(o.spans[0], func(own physical.KeyCond) bool {
			return c.Cond >= 0 && own.Cond == c.Cond || c.IsFed && own.Op == c.Op && slices.EqualFunc(own.Values, c.Values, expr.Equal)
		})
	})
}

// findsSingleRows reports false for a unique index that repeats the table's order, unless it is worth
// trying. A time range asks for the rows of a series, which the table stores together. Other conditions may
// name a few rows by an ID. If they name many, the scan reads the sorted rows after all.
func (s *scanner) findsSingleRows(o *option) bool {
	if !s.n.Table.RepeatsOrder(o.index) {
		return true
	}
	return o.spans != nil && !slices.ContainsFunc(o.spans[0], func(c physical.KeyCond) bool {
		return c.Key == len(o.index.Keys)-1 && o.spans[0].Fixed() < len(o.index.Keys)
	})
}

// isServedByLead reports whether an option looks up whole series, each of many rows, in a table that is sorted by
// series. A search in the sorted rows decodes the neighbouring rows of a series together, and an index one by one.
func (s *scanner) isServedByLead(o *option) bool {
	// So many lookups of packed rows take about as long as the search.
	const fewRows = 32
	t := s.n.Table
	if s.path.Lead == nil || !t.Sliced() || o.index.Predicate != "" || o.index.Inverted || o.rowCost == entryCost || s.n.ColumnID(physical.LocatorColumn) != 0 {
		return false
	}
	return len(o.spans) == 1 && len(o.spans[0]) == 1 && o.index.Keys[0].Column == t.SortedBy()[0] && s.rowsPerSeries(s.n) > fewRows
}

// rowsPerSeries returns the average number of rows that have one value in the first column of a table's order.
// It returns 0 if that is not known, or if the scan cannot seek by that column.
func (c *chooser) rowsPerSeries(n *logical.Scan) float64 {
	lead, ok := leadColumn(n)
	if table := c.Tables.Table(n, 0); ok && table.IsSampled(lead.Expr) {
		return table.Rows / table.Groups([]expr.Expr{lead.Expr})
	}
	return 0
}

// finish gives the scan the path of a choice.
func (s *scanner) finish(c choice) plan {
	n, path := s.n, &s.n.Path
	*path = s.path
	if path.Order = c.order; c.primary != nil {
		path.KeySpans = c.primary.spans
	}
	if c.index != nil {
		optimization.IndexScans.Count()
		path.Index, path.IndexSpans = c.index.index.ID, c.index.spans
		path.EntryConds = entryConds(n, c.index.index, c.index.spans)
	} else {
		path.SkipLocked, path.LockStrength = false, 0
	}
	if len(path.KeySpans) == 1 && path.KeySpans[0].Single() > 1 { // a longer prefix of the primary key is more selective
		path.Lead = nil
	}
	p := plan{node: n, cost: c.cost, keys: c.keys, slices: c.order.By == physical.SliceOrder, leaps: c.order.Groups > 0}
	p.rows = narrower(s.timed, narrower(c.primary.rows(s.rows), c.index.rows(s.rows)))
	if len(n.Probes) > 0 {
		path.Conds(func(cond *physical.KeyCond) {
			most := max(c.most, physical.MinFedRows)
			if cond == path.Lead && p.slices {
				most = maxFedSeries
			}
			for _, v := range cond.Values {
				if param, ok := v.(expr.Param); ok && cond.IsFed {
					p.feeds = append(p.feeds, feedUse{param.N, most})
				}
			}
		})
	}
	// Workers are not worth starting for an index that has been chosen because it leaves few rows.
	isFew := c.index != nil && c.index.probe == nil && c.index.cost() <= c.cost
	n.IsParallel = c.order.By == physical.NoOrder && !isFew && path.Locators == nil
	return p
}

// limitedChange plans the LIMIT of an UPDATE or DELETE whose conditions an index can decide alone. The scan
// reads a few entries at a time, and rows are fetched only for the entries within the limit. ok is false
// for any other LIMIT.
func (c *chooser) limitedChange(l *logical.Limit, n *logical.Scan, g goal) (_ plan, ok bool) {
	if n.Table.Sliced() || slices.ContainsFunc(n.Filter, expr.HasRowEffect) {
		return plan{}, false
	}
	tested := logical.Set{}
	logical.Exprs(n, tested.AddExpr)
	entries, rows := *n, &logical.Fetch{Table: n.Table, Alias: n.Alias}
	entries.Filter, entries.Ordinals, entries.Out = logical.CheapFirst(n.Filter), nil, nil
	for i, col := range n.Out {
		if n.Ordinals[i] == physical.LocatorColumn {
			rows.Locator = col
		} else if !tested.Has(col.ID) {
			rows.Ordinals, rows.Out = append(rows.Ordinals, n.Ordinals[i]), append(rows.Out, col)
			continue
		}
		entries.Ordinals, entries.Out = append(entries.Ordinals, n.Ordinals[i]), append(entries.Out, col)
	}
	s := c.newScanner(&entries)
	s.isLimitedChange = true
	best := s.unordered(s.options())
	if best.index == nil || !covers(&entries, best.index.index) {
		return plan{}, false
	}
	best.primary, best.order = nil, physical.ScanOrder{By: physical.IndexOrder, Wanted: few(g.rows)}
	p := s.finish(best).below(l)
	rows.Input, p.node = p.node, rows
	return p, true
}

// splitEffects separates the conditions with side effects from those that a scan may test on whole
// batches. They belong in a Filter, which the executor can run on demand.
func splitEffects(n *logical.Scan) (early, late []expr.Expr) {
	if !slices.ContainsFunc(n.Filter, expr.HasRowEffect) {
		return n.Filter, nil
	}
	// An index over a user-defined function can only serve conditions that stay in the scan.
	indexed := expr.EffectOf(n.Derived...) == expr.Raises
	for _, c := range n.Filter {
		// The cast in is_number(t) AND t::int > 0 has to stay after the function.
		guarded := len(late) > 0 && expr.Any(c, func(e expr.Expr) bool {
			call, ok := e.(expr.Call)
			sig := function.ByID(call.Func)
			return ok && sig != nil && !sig.Total && call.T.ID != types.Bool && !expr.IsConstant(call)
		})
		if guarded || expr.HasRowEffect(c) && (!indexed || expr.EffectOf(c) == expr.Acts) {
			late = append(late, c)
		} else {
			early = append(early, c)
		}
	}
	return early, late
}
