package colscan

import (
	"math"
	"slices"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/scan/read"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
)

// This file skips rows by their time within a shard. That matters where slices are much longer than
// the time range of a query: each series then has one short run of wanted rows.

const (
	// timeStepRows is how many rows are tested at a time, by the bounds that their chunk stores.
	timeStepRows = 256
	// timeSeekRows is the size from which the rows of a shard are tested.
	timeSeekRows = 1 << 14
)

// timeRange has the wanted times of a Source, including both ends.
type timeRange struct {
	column int // position of the time column in Spec.Columns; -1 if it is not read or no timestamp
	lo, hi int64
	values vector.Vector
}

func timeRangeOf(s *read.Spec) timeRange {
	r := timeRange{column: -1, lo: s.Lo, hi: s.Hi}
	if s.Hi != math.MaxInt64 && s.Hi != math.MinInt64 {
		r.hi--
	}
	if t := s.Table; t.Sliced() {
		if id := t.Columns[t.Time].Type.ID; id == types.Timestamp || id == types.Timestamptz {
			r.column = slices.Index(s.Columns, t.Time)
		}
	}
	return r
}

// KeepTimes implements read.Narrower.
func (c *Source) KeepTimes(lo, hi int64) {
	c.times.lo, c.times.hi = max(c.times.lo, lo), min(c.times.hi, hi)
}

// seekTimes is seek for the wanted times.
func (c *Source) seekTimes(src *extent, w *window, start, n int) (int, error) {
	r, sh := &c.times, &src.header.Shards[src.shard.number]
	if sh.Rows < timeSeekRows || sh.ID.Partition == schema.NullPartition || !c.cutsEntered() {
		return n, nil
	}
	ch, err := w.chunk(r.column)
	if err != nil {
		return 0, err
	}
	at, to := src.at-start, min(src.at+n, src.shard.end(src.header))-start
	first := at
	for at < to && at-first < vector.MaxRows {
		next := min(at-at%timeStepRows+timeStepRows, to)
		if lo, hi, ok := ch.Bounds(at, next); ok && (hi.I < r.lo || lo.I > r.hi) {
			if first < at {
				break
			}
			first = next
		}
		at = next
	}
	src.at = start + first
	return at - first, nil
}

// cutsEntered reports whether the entered shard may have times that are not wanted and can be skipped.
func (c *Source) cutsEntered() bool {
	if t := &c.entered.Times; t.IsKnown && c.times.column >= 0 {
		return t.Min < c.times.lo || c.times.hi < t.Max
	}
	return c.times.cuts(c.scan.Spec.Table, c.entered.ID)
}

// outsideTimes reports whether none of rows [from, to) of a part has a wanted time.
func (c *Source) outsideTimes(p *mvcc.Part, from, to int) (bool, error) {
	r := &c.times
	if r.column < 0 || r.lo == math.MinInt64 && r.hi == math.MaxInt64 {
		return false, nil
	}
	v := &r.values
	if err := p.Decode(c.scan.Codec, c.scan.Spec.Table.Time, from, to, v); err != nil || v.Nulls != nil || v.Form != vector.Flat {
		return false, err
	}
	return !slices.ContainsFunc(v.I64[:v.Len], func(t int64) bool { return r.lo <= t && t <= r.hi }), nil
}
