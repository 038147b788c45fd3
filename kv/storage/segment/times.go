package segment

import (
	"errors"
	"math"
	"slices"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/meta/schema"
)

// This file records which times large shards have. Rows mostly arrive in the order of their times, so
// each shard of an overflowing slice covers only a short part of that slice.

// TimedRows is the size from which a shard's times are worth recording.
const TimedRows = 1 << 14

// Times has the earliest and the latest time of a shard, if IsKnown is set.
type Times struct {
	Min, Max int64
	IsKnown  bool
}

// Miss reports whether the shard certainly has no time from first to last.
func (t Times) Miss(first, last int64) bool { return t.IsKnown && (t.Max < first || last < t.Min) }

func (s Shard) lacksTimes() bool {
	return !s.Times.IsKnown && s.Rows >= TimedRows && s.ID.HasTimedRows()
}

// LacksTimes reports whether RecordTimes has work to do.
func (h *Header) LacksTimes() bool { return slices.ContainsFunc(h.Shards, Shard.lacksTimes) }

// RecordTimes adds the missing times to the header of a segment, and returns that header. column is the
// table's time column, a timestamp. pace is called before each chunk, and can end the work.
func RecordTimes(s *store.Store, apply Apply, id ID, column schema.ColumnID, pace func() error) (h *Header, err error) {
	if h, err = Find(s.Reader(), id); h == nil || err != nil {
		return nil, err
	}
	r, err := NewReader(s.Reader())
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, r.Close()) }()
	row := 0
	for i, sh := range h.Shards {
		if sh.lacksTimes() {
			if h.Shards[i].Times, err = r.measureTimes(id, h, column, row, row+int(sh.Rows), pace); err != nil {
				return nil, err
			}
		}
		row += int(sh.Rows)
	}
	batch := s.NewBatch()
	defer func() { _ = batch.Close() }()
	if err := batch.Set(keys.Segment(id.Group, id.Table, id.Block), h.encode(), nil); err != nil {
		return nil, err
	}
	return h, apply(batch)
}

func (r *Reader) measureTimes(id ID, h *Header, column schema.ColumnID, at, end int, pace func() error) (Times, error) {
	times := Times{Min: math.MaxInt64, Max: math.MinInt64, IsKnown: true}
	var groups Cursor
	var chunk Chunk
	var values vector.Vector
	for at < end {
		group, start := groups.Group(h, at)
		if err := errors.Join(pace(), r.Read(id, h, column, group, &chunk)); err != nil {
			return Times{}, err
		}
		for groupEnd := min(end, start+chunk.Rows()); at < groupEnd; at += values.Len {
			chunk.Decode(at-start, min(groupEnd, at+vector.MaxRows)-start, &values)
			decoded := values.I64[:values.Len]
			times.Min, times.Max = min(times.Min, slices.Min(decoded)), max(times.Max, slices.Max(decoded))
		}
	}
	return times, nil
}

// LastSeen returns a shard as the header that was read last describes it, or nil. It reads nothing, so
// the caller must compare the shard's newest commit.
func (c *Cache) LastSeen(id ID, shard schema.ShardID) *Shard {
	c.mu.Lock()
	h := c.headers[id]
	c.mu.Unlock()
	if h != nil && h.Header != nil {
		if i, ok := slices.BinarySearchFunc(h.Shards, shard, func(s Shard, id schema.ShardID) int { return s.ID.Compare(id) }); ok {
			return &h.Shards[i]
		}
	}
	return nil
}
