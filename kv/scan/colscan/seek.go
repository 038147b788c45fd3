package colscan

import (
	"math"
	"slices"
	"sort"
	"strings"

	"github.com/dejaq/fasti/kv/column/encoding"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/scan/read"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/kv/storage/segment"
)

// This file finds the rows that have certain values in the lead column, which is the first column
// of Table.SortedBy. It may keep other rows too, so the caller of a scan still applies its conditions.

const (
	// seekRows is about how many rows can be read in the time of one binary search.
	seekRows = 16
	// gapRows is the longest run of unwanted rows that a morsel includes instead of ending before it.
	gapRows = 64
	// skippedGroups is how many row groups must be left for each wanted range, so that a binary search
	// opens fewer chunks than reading them in order.
	skippedGroups = 4
	// guessSteps is how many neighbours of a guessed row group are tried before the binary search.
	guessSteps = 2
	// manyRanges is from how many wanted ranges on those before a row are skipped by a binary search.
	manyRanges = 4
)

// leadRange is a range of lead values that includes both ends.
type leadRange struct{ lo, hi vector.Datum }

// seeker holds the lead values that a Source looks for.
type seeker struct {
	leadOrder
	column int            // position of the lead column in Spec.Columns
	ranges []leadRange    // disjoint and in order; nil if all rows are wanted
	nulls  bool           // rows whose lead value is NULL are wanted too
	leads  []vector.Datum // all values of the ranges, or nil
	bounds *leadRange     // of BoundLeads, or nil; all ranges lie within them
	// ranges[next:] can still occur in shard number shard of the segment with this header.
	header      *segment.Header
	shard, next int
	values      vector.Vector
	// firstShare is about which fraction of the last searched shard preceded its first wanted row, or 0.
	firstShare float64
	// probed is the last probe of skipGroups. rowsPerLead is the slope between two such probes, or 0.
	probed      leadProbe
	rowsPerLead float64
}

// usualRanges is for how many ranges leadRanges makes room at once.
const usualRanges = 64

// leadRanges merges consecutive integers, so that a dense set of IDs costs only two searches.
func leadRanges(values []vector.Datum) (ranges []leadRange) {
	ranges = slices.Grow(ranges, min(len(values), usualRanges))
	for _, d := range values {
		if last := len(ranges) - 1; last >= 0 && d.I != math.MinInt64 && d.I-1 == ranges[last].hi.I {
			ranges[last].hi = d
		} else {
			ranges = append(ranges, leadRange{d, d})
		}
	}
	return ranges
}

// KeepLeads implements read.Narrower.
func (c *Source) KeepLeads(values []vector.Datum) {
	if !c.scan.IsSeries { // that must return no other
		c.keepLeads(values)
	}
}

func (c *Source) keepLeads(values []vector.Datum) {
	s := &c.seeker
	normal := s.normalize(values)
	s.want(leadRanges(normal), false)
	// A head would return the rows of 1.5 again for 1.50.
	if c.known = (knownLeads{}); len(values) > 0 && len(normal) == len(values) {
		s.leads = values
	}
}

func (s *seeker) want(ranges []leadRange, nulls bool) {
	if s.column < 0 {
		return
	}
	if s.bounds != nil {
		ranges, nulls = s.bounds.clip(ranges), false
	}
	s.ranges, s.nulls, s.header, s.leads = ranges, nulls, nil, nil
}

// BoundLeads implements read.Narrower.
func (c *Source) BoundLeads(lo, hi *vector.Datum) {
	const longestRun = 32 // no value begins with so many bytes 0xff
	if c.scan.IsSeries {
		return
	}
	s := &c.seeker
	r := leadRange{vector.IntDatum(math.MinInt64), vector.IntDatum(math.MaxInt64)}
	if s.class != integerLeads {
		r = leadRange{hi: vector.Datum{S: strings.Repeat("\xff", longestRun), W: [2]uint64{math.MaxUint64, math.MaxUint64}}}
	}
	if lo != nil {
		r.lo = s.normalize([]vector.Datum{*lo})[0]
	}
	if hi != nil {
		r.hi = s.normalize([]vector.Datum{*hi})[0]
	}
	if s.bounds != nil {
		r = s.bounds.clip([]leadRange{r})[0]
	}
	s.bounds = &r
	s.want(s.ranges, false)
}

// clip returns the parts of some ranges that lie within b. Nil stands for all values.
func (b *leadRange) clip(ranges []leadRange) (within []leadRange) {
	if ranges == nil {
		ranges = []leadRange{*b}
	}
	for _, r := range ranges {
		if read.CompareLeads(r.lo, b.lo) < 0 {
			r.lo = b.lo
		}
		if read.CompareLeads(r.hi, b.hi) > 0 {
			r.hi = b.hi
		}
		if read.CompareLeads(r.lo, r.hi) <= 0 {
			within = append(within, r)
		}
	}
	if within == nil { // the searches need a range, and may return unwanted rows
		return []leadRange{{b.lo, b.lo}}
	}
	return within
}

// leadColumn returns the position of the lead column in Columns, or -1 if it cannot be searched.
func leadColumn(s *read.Spec) int {
	if !s.Table.Searched() {
		return -1
	}
	return slices.Index(s.Columns, s.Table.SortedBy()[0])
}

// seek moves src to the next wanted rows of its shard among the next n, and returns how many rows to
// read from there. It returns 0 after it has moved src past unwanted rows. start is the first row of
// the row group.
func (c *Source) seek(src *extent, w *window, start, n int) (int, error) {
	s, shardEnd := &c.seeker, src.shard.end(src.header)
	if s.enter(src) {
		src.at = shardEnd
		return 0, nil
	}
	ch, err := w.chunk(s.column)
	if err != nil {
		return 0, err
	}
	from, to := src.at-start, min(src.at+n, shardEnd)-start
	first, end, searched := 0, 0, false
	if sh := &src.header.Shards[s.shard]; sh.Sorted && c.ordered(src.header) && len(s.ranges)*seekRows <= max(int(sh.Rows), 4*seekRows) {
		first, end, searched = s.search(ch, from, to)
	}
	if !searched {
		first, end = s.trimChunk(ch, from, min(to, from+vector.MaxRows))
	}
	src.at = start + first
	return end - first, nil
}

// leadProbe is a row of a segment with its lead value, which is an integer.
type leadProbe struct {
	shard *segment.Shard
	row   int
	lead  int64
}

// slopeLeads is how far apart the lead values of two probes must be to give a useful slope.
const slopeLeads = 64

func (s *seeker) noteProbe(p leadProbe) {
	if leads := float64(p.lead) - float64(s.probed.lead); p.shard == s.probed.shard && max(leads, -leads) >= slopeLeads {
		s.rowsPerLead = float64(p.row-s.probed.row) / leads
	}
	s.probed = p
}

// skipGroups moves src past the row groups of its shard that precede the next wanted value, and reports
// whether there were any. It finds them by binary search, which opens few of their chunks. n is the
// number of rows that src has left in the row group of w.
func (c *Source) skipGroups(src *extent, w *window, n int) (bool, error) {
	s, h := &c.seeker, src.header
	end := min(src.end, src.shard.end(h))
	if s.ranges == nil || s.nulls || !h.Shards[src.shard.number].Sorted || !c.ordered(h) || s.enter(src) ||
		(end-src.at)/int(h.Groups[w.group].Rows) < skippedGroups*(len(s.ranges)-s.next) {
		return false, nil
	}
	// The first probe is the current row group, because that often has more wanted rows.
	before, probe, row, steps := src.at, *w, src.at+n-1, 0
	isFirst, rows := src.at == src.shard.row, float64(end-src.at)
	if isFirst && s.firstShare > 0 {
		// Neighbouring shards usually have the same series, and so have each at about the same place.
		row, steps = min(src.at+int(s.firstShare*rows), end-1), guessSteps
	}
	wanted, mayEstimate := s.ranges[s.next].lo, true
	for ; src.at < end; steps-- {
		probe.group, probe.start = c.groups.Group(h, row)
		groupEnd := min(end, probe.start+int(h.Groups[probe.group].Rows))
		last := groupEnd - 1 - probe.start
		ch, err := probe.chunk(s.column)
		if err != nil {
			return false, err
		}
		leads, ok := s.searcher(&ch.Chunk, last, last+1)
		if ok && leads.compare(last, &wanted) < 0 {
			src.at, row = groupEnd, groupEnd
		} else {
			end, row = probe.start, probe.start-1
		}
		isInteger := ok && s.class == integerLeads
		if isInteger {
			s.noteProbe(leadProbe{&h.Shards[src.shard.number], groupEnd - 1, leads.packed.At(last)})
		}
		switch {
		case steps > 0:
		case isInteger && mayEstimate && s.rowsPerLead > 0:
			// Series are mostly numbered in sequence and equally long. If not, this wastes three probes.
			estimate := float64(s.probed.row) + (float64(wanted.I)-float64(s.probed.lead))*s.rowsPerLead
			row, steps, mayEstimate = int(min(max(estimate, float64(src.at)), float64(end-1))), guessSteps+1, false
		default:
			row = (src.at + end) / 2
		}
	}
	if isFirst {
		s.firstShare = float64(src.at-before) / rows
	}
	return src.at > before, nil
}

// enter notes the shard of src that is about to be searched. It reports whether no wanted value can
// occur in the rest of that shard.
func (s *seeker) enter(src *extent) (exhausted bool) {
	if s.header != src.header || s.shard != src.shard.number {
		s.header, s.shard, s.next = src.header, src.shard.number, 0
	}
	return s.ranges != nil && s.next == len(s.ranges)
}

// search returns the next wanted rows among the sorted rows [from, to) of a chunk. If there are none,
// first and end are to. ok is false if one of the rows is NULL.
func (s *seeker) search(ch *segment.Chunk, from, to int) (first, end int, ok bool) {
	leads, ok := s.searcher(&ch.Chunk, from, to)
	if !ok {
		return 0, 0, false
	}
	if rest := s.ranges[s.next:]; len(rest) >= manyRanges && from < to {
		s.next += sort.Search(len(rest), func(i int) bool { return leads.compare(from, &rest[i].hi) <= 0 })
	}
	first, end = to, to
	for i := s.next; i < len(s.ranges); i++ {
		r := &s.ranges[i]
		lo := leads.atLeast(from, to, &r.lo)
		hi := leads.above(lo, to, &r.hi)
		switch found := first < to; {
		case lo == to, found && (lo-end > gapRows || end-first >= vector.MaxRows):
			return first, end, true
		case lo == hi && !found:
			s.next = i + 1 // a greater value follows, so the shard has no more rows in this range
		case lo == hi:
		case found:
			end = hi
		default:
			first, end = lo, hi
		}
		if from = hi; from == to {
			break
		}
	}
	return first, end, true
}

// trimChunk returns rows [from, to) of a chunk without the unwanted ones at both ends. If all are
// unwanted, first and end are to.
func (s *seeker) trimChunk(ch *segment.Chunk, from, to int) (first, end int) {
	if !s.nulls && s.class == integerLeads { // bounds say nothing about NULLs
		if lo, hi, ok := ch.Bounds(from, to); ok && !s.overlaps(lo.I, hi.I) {
			return to, to
		}
	}
	ch.DecodeRuns(from, to, nil, &s.values)
	first, end = s.trim(&s.values)
	return from + first, from + end
}

// trimPart is trimChunk for a part. An insert usually sorts its parts, so a series has one run.
func (c *Source) trimPart(p *mvcc.Part, from, to int) (first, end int, err error) {
	s := &c.seeker
	if s.ranges == nil || from == to {
		return from, to, nil
	}
	if outside, err := c.outsideTimes(p, from, to); outside || err != nil {
		return to, to, err
	}
	if err := p.Decode(c.scan.Codec, c.scan.Spec.Columns[s.column], from, to, &s.values); err != nil {
		return 0, 0, err
	}
	first, end = s.trim(&s.values)
	return from + first, from + end, nil
}

// trim returns the rows of v from its first wanted value to its last. If there are none, first and
// end are v.Len.
func (s *seeker) trim(v *vector.Vector) (first, end int) {
	values := v.RunValues()
	for first < values.Len && !s.wants(values, first) {
		first++
	}
	if first == values.Len {
		return v.Len, v.Len
	}
	for end = values.Len; !s.wants(values, end-1); {
		end--
	}
	if v.Form != vector.Runs {
		return first, end
	}
	if first > 0 {
		first = int(v.Ends[first-1])
	}
	return first, int(v.Ends[end-1])
}

// wants reports whether row i of the lead column has a wanted value.
func (s *seeker) wants(v *vector.Vector, i int) bool {
	switch {
	case v.IsNull(i):
		return s.nulls
	case s.class == integerLeads:
		x := v.Int(i)
		return s.overlaps(x, x)
	case s.class == wordLeads:
		w := v.Word(i)
		at := sort.Search(len(s.ranges), func(k int) bool { return encoding.CompareWords(s.ranges[k].hi.W, w) >= 0 })
		return at < len(s.ranges) && encoding.CompareWords(s.ranges[at].lo.W, w) <= 0
	}
	text := s.bytesOf(v, i)
	if r := &s.ranges[0]; len(s.ranges) == 1 && len(s.leads) == 1 && s.bounds == nil {
		return r.lo.S == string(text)
	}
	at := sort.Search(len(s.ranges), func(k int) bool { return s.ranges[k].hi.S >= string(text) })
	return at < len(s.ranges) && s.ranges[at].lo.S <= string(text)
}

// overlaps reports whether a wanted integer lies between lo and hi.
func (s *seeker) overlaps(lo, hi int64) bool {
	if hi < s.ranges[0].lo.I || lo > s.ranges[len(s.ranges)-1].hi.I {
		return false
	}
	at := sort.Search(len(s.ranges), func(k int) bool { return s.ranges[k].hi.I >= lo })
	return s.ranges[at].lo.I <= hi
}
