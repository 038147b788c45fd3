package colscan

import (
	"math"
	"slices"

	"github.com/dejaq/fasti/kv/column/encoding"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/scan/read"
	"github.com/dejaq/fasti/kv/storage/segment"
	"github.com/dejaq/fasti/meta/schema"
)

// This file seeks within each series of a shard that is sorted by a lead column and then by time.
// The rows of a series are one run there, so a time range is found by two binary searches, and the
// last row is the end of the run. The cost depends on the number of series and not on the number of
// rows. The wanted rows of all runs in a row group are gathered into one morsel.

const (
	// MinRunRows is the average length of runs below which decoding all rows is faster than searching.
	MinRunRows = 8
	// sampledRuns is how many runs are searched before their average length is tested.
	sampledRuns = 32
	// OwnMorselRows is the number of consecutive wanted rows that are worth a morsel of their own.
	OwnMorselRows = 512
	// firstPieceRows is the first value of runSeeker.pieceRows.
	firstPieceRows = 64
	// narrowShare defines a narrow time range: one that is at most this fraction of a shard.
	narrowShare = 8
)

// runEnd says which rows of each series a Source has to return.
type runEnd uint8

const (
	wholeRuns runEnd = iota
	firstRows
	lastRows
)

// runSeeker is the state of seekRuns.
type runSeeker struct {
	// column is the slot of the lead column. If the scan does not read that column, it is an
	// additional slot after those of Spec.Columns. It is -1 if the table has another order.
	column int
	end    runEnd
	// Neighbouring series usually have rows at the same times, so each search first tries the result of
	// the previous run: its length, and the offsets of the first wanted row and of the end of the wanted rows.
	length, skipped, taken int
	// short is the shard whose runs have turned out too short, by its segment and number.
	short struct {
		header *segment.Header
		number int
	}
	spans  []rowSpan
	rows   []uint16 // window.picked
	hidden []uint16 // among the rows that are being searched

	// pieceRows is 0 unless BestFirst was called. long then has the unread rows of a long run, of which
	// each morsel takes pieceRows. The search goes on at row afterLong.
	pieceRows, afterLong int
	long                 rowSpan
	pieces               int // taken of long so far
}

// rowSpan is rows [from, to) of a row group.
type rowSpan struct{ from, to int }

// runColumn returns runSeeker.column.
func runColumn(s *read.Spec) int {
	t := s.Table
	if !t.Sliced() || !t.Searched() || len(t.SortedBy()) < 2 || t.SortedBy()[1] != t.Time {
		return -1
	}
	if i := leadColumn(s); i >= 0 {
		return i
	}
	return len(s.Columns)
}

// KeepEnds implements read.Narrower.
func (c *Source) KeepEnds(last bool) {
	if c.times.column < 0 && c.times.bounded() {
		return // the end of a run might be outside the bounds
	}
	if c.runs.end = firstRows; last {
		c.runs.end = lastRows
	}
}

// BestFirst implements read.Narrower.
func (c *Source) BestFirst() {
	if c.times.column >= 0 {
		c.runs.pieceRows = firstPieceRows
	}
}

// takeBest makes w those rows of runs.long that come first in the scan's order. The caller usually
// answers with KeepTimes, which excludes the rest of the run.
func (c *Source) takeBest(src *extent, w *window) error {
	r, long := &c.runs, &c.runs.long
	times, ok, err := w.searcher(c.times.column, long.from, long.to)
	if err != nil {
		return err
	}
	if ok {
		long.from = times.AtLeast(long.from, long.to, c.times.lo, long.from)
		long.to = times.Above(long.from, long.to, c.times.hi, long.to)
	}
	piece := *long
	if c.scan.Spec.Order.Desc {
		piece.from = max(piece.from, piece.to-r.pieceRows)
		long.to = piece.from
	} else {
		piece.to = min(piece.to, piece.from+r.pieceRows)
		long.from = piece.to
	}
	if long.from == long.to {
		src.at = w.start + r.afterLong
	} else if r.pieces++; r.pieces > 1 { // one piece was not enough for the caller
		r.pieceRows = min(4*r.pieceRows, vector.MaxRows)
	}
	w.last, w.sorted = w.first, true
	return w.setRange(piece.from, piece.to)
}

// seeksFew reports whether the Source is likely to need only a few rows of each chunk.
func (c *Source) seeksFew() bool {
	r, id := &c.times, c.entered.ID
	return c.seeker.ranges != nil || c.runs.end != wholeRuns ||
		c.runs.column >= 0 && uint64(r.hi-r.lo) <= uint64(c.scan.Spec.Table.ShardEnd(id)-id.Start)/narrowShare
}

// seekRuns makes w the next wanted rows among the next n rows of src, and moves src past them.
// w stays empty if there are none. ok is false, and src is unchanged, if the runs cannot be searched.
func (c *Source) seekRuns(src *extent, w *window, n int) (ok bool, err error) {
	r, number := &c.runs, src.shard.number
	sh := &src.header.Shards[number]
	if r.column < 0 || !sh.Sorted || !c.isSearched(src.header, number) || sh.ID.Partition == schema.NullPartition {
		return false, nil
	}
	cuts := c.cutsEntered()
	isOrdered := r.pieceRows > 0 && c.seeker.ranges != nil
	if !cuts && r.end == wholeRuns && !isOrdered || r.short.header == src.header && r.short.number == number || !c.ordered(src.header) {
		return false, nil
	}
	from, to := src.at-w.start, min(src.at+n, src.shard.end(src.header))-w.start
	if c.seeker.enter(src) {
		src.at = src.shard.end(src.header)
		return true, nil
	}
	ch, err := w.chunk(r.column)
	if err != nil {
		return false, err
	}
	leads, ok := c.seeker.searcher(&ch.Chunk, from, to)
	if !ok {
		return false, nil
	}
	if c.seeker.wantsOne() {
		var isFound bool
		if from, isFound = c.seeker.findSeries(&leads, src.shard.row-w.start, int(sh.Rows), from, to); !isFound {
			if src.at = w.start + to; from < to { // a later series follows, so the rest of the shard lacks it too
				src.at = src.shard.end(src.header)
			}
			return true, nil
		}
	}
	var times *encoding.Searcher
	if cuts || isOrdered {
		s, ok, err := w.searcher(c.times.column, from, to)
		if !ok {
			return false, err
		}
		times = &s
	}
	firstRange := c.seeker.next
	r.hidden = nil
	next, short := c.findSpans(&leads, times, from, to)
	// Finding the hidden rows can cost more than the search, so it waits until some rows are wanted.
	if len(r.spans) > 0 {
		first, end := from, to
		if r.end == wholeRuns {
			first, end = r.spans[0].from, r.spans[len(r.spans)-1].to
		}
		if r.hidden, err = w.hiddenIn(first, end); err != nil {
			return false, err
		}
		if len(r.hidden) > 0 && r.end != wholeRuns { // the end of a run may be hidden
			c.seeker.next = firstRange
			next, short = c.findSpans(&leads, times, from, to)
		}
	}
	if r.long.from < r.long.to {
		r.afterLong, r.pieces = next, 0
		return true, nil
	}
	if short {
		r.short.header, r.short.number = src.header, number
	}
	resume := r.fill(w, next)
	if resume < next { // the spans that are left will be searched again, so their series are still wanted
		c.seeker.next = firstRange
	}
	src.at = w.start + resume
	w.last, w.sorted = w.first, true
	return true, nil
}

// searcher returns the Searcher for rows [from, to) of a column in the window's row group, if any.
func (w *window) searcher(col, from, to int) (s encoding.Searcher, ok bool, err error) {
	ch, err := w.chunk(col)
	if err != nil {
		return s, false, err
	}
	s, ok = ch.Searcher(from, to)
	return s, ok, nil
}

// findSpans sets runs.spans to the wanted rows from row at on, until they fill a morsel or row to is
// reached. It returns the first row that it has not dealt with, and whether it has stopped because the
// runs are short. times is nil if all times are wanted.
func (c *Source) findSpans(leads *leadSearcher, times *encoding.Searcher, at, to int) (next int, short bool) {
	r := &c.runs
	r.spans = r.spans[:0]
	rows, runs, runRows := 0, 0, 0
	for at < to && rows < vector.MaxRows {
		if at = c.seeker.nextWanted(leads, at, to); at == to {
			break
		}
		if runs == sampledRuns && runRows < MinRunRows*sampledRuns {
			return at, true
		}
		end := leads.runEnd(at, to, at+r.length)
		if end < to { // otherwise the run may continue in the next row group
			r.length = end - at
		}
		runs, runRows = runs+1, runRows+end-at
		span := c.wantedOfRun(times, at, end)
		if n := span.to - span.from; n > 0 {
			if r.pieceRows > 0 && n > 2*r.pieceRows && times != nil {
				if len(r.spans) > 0 {
					return at, false
				}
				r.long = span
				return end, false
			}
			if rows+n > vector.MaxRows {
				span.to = span.from + vector.MaxRows - rows
				end = span.to
			}
			r.spans, rows = append(r.spans, span), rows+span.to-span.from
		}
		at = end
	}
	return at, false
}

// wantedOfRun returns the wanted rows of the run [at, end).
func (c *Source) wantedOfRun(times *encoding.Searcher, at, end int) rowSpan {
	r, span := &c.runs, rowSpan{at, end}
	if times != nil {
		if span.from = times.AtLeast(at, end, c.times.lo, at+r.skipped); span.from == end {
			r.skipped = end - at
			return rowSpan{}
		}
		span.to = times.Above(span.from, end, c.times.hi, at+r.taken)
		r.skipped, r.taken = span.from-at, span.to-at
	}
	switch r.end {
	case firstRows:
		for i := below(r.hidden, span.from); i < len(r.hidden) && int(r.hidden[i]) == span.from && span.from < span.to; i++ {
			span.from++
		}
		span.to = min(span.to, span.from+1)
	case lastRows:
		for i := below(r.hidden, span.to); i > 0 && int(r.hidden[i-1]) == span.to-1 && span.from < span.to; i-- {
			span.to--
		}
		span.from = max(span.from, span.to-1)
	case wholeRuns:
	}
	return span
}

// fill makes w the rows of the spans, or of the first few, and returns the row at which to continue.
// next is the row at which the search for the spans has stopped.
func (r *runSeeker) fill(w *window, next int) int {
	spans := r.spans
	if len(spans) == 0 {
		return next
	}
	// Decoding a range is much faster for each row than gathering, so a range is preferred if at least
	// half of its rows are wanted.
	first, wanted, n := spans[0].from, 0, 0
	for ; n < len(spans) && spans[n].to-first <= vector.MaxRows; n++ {
		if n > 0 && 2*(wanted+spans[n].to-spans[n].from) < spans[n].to-first {
			break
		}
		wanted += spans[n].to - spans[n].from
	}
	if n == len(spans) || wanted >= OwnMorselRows {
		w.hidden, w.picked = between(r.hidden, first, spans[n-1].to), nil
		if w.from, w.rows = first, spans[n-1].to-first-len(w.hidden); n < len(spans) {
			return spans[n].from
		}
		return next
	}
	r.rows = r.rows[:0]
	for _, s := range spans {
		for row := s.from; row < s.to; row++ {
			r.rows = append(r.rows, uint16(row))
		}
	}
	if len(r.hidden) > 0 {
		r.rows = slices.DeleteFunc(r.rows, func(row uint16) bool { _, isHidden := slices.BinarySearch(r.hidden, row); return isHidden })
	}
	w.from, w.rows, w.picked, w.hidden = first, len(r.rows), r.rows, nil
	return next
}

// findSeries returns the first of the sorted rows [from, to) that is not before the only wanted series, and whether
// it belongs to that. Their shard has so many rows from row first on.
func (s *seeker) findSeries(leads *leadSearcher, first, rows, from, to int) (at int, isFound bool) {
	// Neighbouring shards usually have the same series, and so have each at about the same place.
	wanted, guess := &s.ranges[0].lo, -1
	if s.firstShare > 0 {
		guess = first + int(s.firstShare*float64(rows))
	}
	if at = leads.atLeastNear(from, to, guess, wanted); at == to {
		return to, false
	}
	s.firstShare = (float64(at-first) + 0.5) / float64(rows)
	return at, leads.compare(at, wanted) == 0
}

// nextWanted returns the first of the sorted rows [at, to) that has a wanted lead value, or to.
func (s *seeker) nextWanted(leads *leadSearcher, at, to int) int {
	if s.ranges == nil {
		return at
	}
	for at < to && s.next < len(s.ranges) {
		r := &s.ranges[s.next]
		switch order := leads.compare(at, &r.lo); {
		case order < 0:
			at = leads.atLeast(at, to, &r.lo)
		case order == 0 || r.hi != r.lo && leads.compare(at, &r.hi) <= 0:
			return at
		default:
			s.next++
		}
	}
	return to
}

// bounded reports whether some times are not wanted.
func (r *timeRange) bounded() bool { return r.lo != math.MinInt64 || r.hi != math.MaxInt64 }

// cuts reports whether a shard may have times that are not wanted and can be skipped.
func (r *timeRange) cuts(t *schema.Table, id schema.ShardID) bool {
	if r.column < 0 {
		return false
	}
	end := t.ShardEnd(id)
	if end != math.MaxInt64 { // the last slice includes infinity
		end--
	}
	return id.Start < r.lo || r.hi < end
}

// gather decodes some rows of a window that has picked its rows. They are numbers in the row group.
func (w *window) gather(col int, rows []uint16, out *vector.Vector) error {
	ch, err := w.chunk(col)
	if err != nil {
		return err
	}
	if s := &w.source.slots[col]; s.lent {
		*out, s.lent = s.spare, false
	}
	if ch.Gather(rows, out); w.source.scan.Spec.Columns[col] == read.Locator {
		w.toLocators(out, func(i int) int { return int(rows[i]) })
	}
	return nil
}
