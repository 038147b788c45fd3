package colscan

import (
	"math"
	"sort"

	"github.com/dejaq/fasti/kv/column/encoding"
	"github.com/dejaq/fasti/kv/column/vector"
)

// This file finds integer lead values in a shard that was too large to be sorted as a whole. Such a shard
// consists of sorted runs, so each block of the lead column has a narrow range of values. The bounds of the
// blocks rule out nearly all rows, and the rest of a row group is gathered into one morsel.

// seekBlocks is seekRuns for such a shard. It leaves long stretches of wanted rows to seek.
func (c *Source) seekBlocks(src *extent, w *window, n int) (ok bool, err error) {
	s, r, sh := &c.seeker, &c.runs, &src.header.Shards[src.shard.number]
	if s.ranges == nil || s.nulls || s.class != integerLeads || int(sh.Rows) < c.searchRows || sh.Sorted && c.ordered(src.header) {
		return false, nil
	}
	ch, err := w.chunk(s.column)
	if err != nil {
		return false, err
	}
	from, to := src.at-w.start, min(src.at+n, src.shard.end(src.header))-w.start
	next := from
	r.spans, r.hidden = r.spans[:0], nil
	for rows := 0; next < to && rows+OwnMorselRows <= vector.MaxRows; {
		wanted, after, isShort := s.nextBlocks(&ch.Chunk, next, to)
		if !isShort {
			break
		}
		if next = after; wanted.from < wanted.to {
			r.spans, rows = append(r.spans, wanted), rows+wanted.to-wanted.from
		}
	}
	if next == from {
		return false, nil
	}
	if len(r.spans) > 0 {
		if r.hidden, err = w.hiddenIn(r.spans[0].from, r.spans[len(r.spans)-1].to); err != nil {
			return false, err
		}
	}
	src.at = w.start + r.fill(w, next)
	w.last, w.sorted = w.first, false
	return true, nil
}

// nextBlocks passes over the blocks from row from on that may have wanted values, and then over those that
// have none. It returns the wanted part of the former, and the row after the latter. isShort is false if the
// former may have more than OwnMorselRows rows.
func (s *seeker) nextBlocks(ch *encoding.Chunk, from, to int) (wanted rowSpan, after int, isShort bool) {
	// All wanted values in rows [from, end) lie between least and greatest.
	end, least, greatest := from, int64(math.MaxInt64), int64(math.MinInt64)
	for after = from; after < to; end = after {
		after = min(end-end%encoding.BlockRows+encoding.BlockRows, to)
		lo, hi, ok := ch.Bounds(end, after)
		if !ok || after-from > OwnMorselRows {
			return rowSpan{}, from, false
		}
		i := sort.Search(len(s.ranges), func(k int) bool { return s.ranges[k].hi.I >= lo.I })
		if i == len(s.ranges) || s.ranges[i].lo.I > hi.I {
			gapLo, gapHi := s.gapBefore(i)
			after = ch.Skip(after, to, gapLo, gapHi)
			break
		}
		if i+1 == len(s.ranges) || s.ranges[i+1].lo.I > hi.I {
			hi = s.ranges[i].hi
		}
		least, greatest = min(least, s.ranges[i].lo.I), max(greatest, hi.I)
	}
	if wanted = (rowSpan{from, end}); from == end {
		return wanted, after, true
	}
	ch.Decode(from, end, &s.values)
	isOutside := func(row int) bool { x := s.values.Int(row - from); return x < least || x > greatest }
	for wanted.from < wanted.to && isOutside(wanted.from) {
		wanted.from++
	}
	for wanted.from < wanted.to && isOutside(wanted.to-1) {
		wanted.to--
	}
	return wanted, after, true
}

// gapBefore returns the unwanted integers before range i, of which there must be some. i may be the number of ranges.
func (s *seeker) gapBefore(i int) (lo, hi int64) {
	lo, hi = math.MinInt64, math.MaxInt64
	if i > 0 {
		lo = s.ranges[i-1].hi.I + 1
	}
	if i < len(s.ranges) {
		hi = s.ranges[i].lo.I - 1
	}
	return lo, hi
}
