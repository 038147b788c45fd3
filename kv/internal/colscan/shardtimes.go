package colscan

import (
	"math"
	"slices"
	"sync"
	"weak"

	"github.com/dejaq/fasti/kv/segment"
	"github.com/dejaq/fasti/kv/vector"
	"github.com/dejaq/fasti/meta/schema"
)

// This file learns which times the shards of an overflowing slice have. Rows mostly arrive in the order
// of their times, so each such shard covers a short part of its slice, but no metadata says which.

const (
	// maxKnownShards bounds a TimeCache, at about 100 bytes for each shard.
	maxKnownShards = 1 << 14
	// measuredRows is how many rows of a shard one scan measures. A query for one series reads far
	// fewer, so the work is spread over several queries.
	measuredRows = 1 << 18
)

// TimeCache has the earliest and the latest time of packed shards. The zero value is empty. It is
// safe for concurrent use.
type TimeCache struct {
	mu     sync.Mutex
	shards map[schema.ShardID]ShardTimes
}

// ShardTimes describes the rows that a shard had at one commit.
type ShardTimes struct {
	Commit schema.Timestamp
	// Min and Max are valid if IsComplete is set. Until then they cover the rows before row next of the
	// shard, in the order that it has under header.
	Min, Max   int64
	IsComplete bool
	next       int
	header     weak.Pointer[segment.Header]
}

// Request returns what is known about a shard, and asks the scans that read it to find out the rest.
func (c *TimeCache) Request(id schema.ShardID) ShardTimes {
	c.mu.Lock()
	defer c.mu.Unlock()
	times, ok := c.shards[id]
	if !ok {
		if c.shards == nil || len(c.shards) == maxKnownShards {
			c.shards = map[schema.ShardID]ShardTimes{}
		}
		c.shards[id] = times
	}
	return times
}

func (c *TimeCache) get(id schema.ShardID) (times ShardTimes, isRequested bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	times, isRequested = c.shards[id]
	return times, isRequested
}

func (c *TimeCache) update(id schema.ShardID, times ShardTimes) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if old, ok := c.shards[id]; ok && (times.Commit > old.Commit || times.Commit == old.Commit && !old.IsComplete) {
		c.shards[id] = times
	}
}

// enteredShard is the shard of a segment that a Source is reading.
type enteredShard struct {
	shard *segment.Shard
	times ShardTimes
}

// enterShard looks up the times of the shard that src has come to, and measures more of them if
// they are wanted.
func (c *Source) enterShard(src *extent) {
	sh, cache := &src.header.Shards[src.shard.number], c.scan.Env.Times
	if c.entered.shard == sh {
		return
	}
	if c.entered = (enteredShard{shard: sh}); sh.Rows < timeSeekRows || c.times.column < 0 {
		return
	}
	times, isRequested := cache.get(sh.ID)
	if !isRequested || times.Commit > sh.LastTS {
		return
	}
	if times.Commit != sh.LastTS || !times.IsComplete && times.header.Value() != src.header {
		// Measuring begins with the next scan. It would not pay for a single query of old data, or for a
		// segment that changes between any two scans.
		cache.update(sh.ID, ShardTimes{Commit: sh.LastTS, Min: math.MaxInt64, Max: math.MinInt64, header: weak.Make(src.header)})
		return
	}
	// A damaged chunk fails only the scans that need it.
	if !times.IsComplete && c.measure(src, &times) == nil {
		cache.update(sh.ID, times)
	}
	c.entered.times = times
}

// measure adds the next rows of the shard of src to times.
func (c *Source) measure(src *extent, times *ShardTimes) error {
	h, values := src.header, new(vector.Vector)
	at, end := src.shard.row+times.next, src.shard.end(h)
	var chunk segment.Chunk
	for limit := min(end, at+measuredRows); at < limit; {
		group, start := c.groups.Group(h, at)
		if err := c.reader.View(src.id, h, c.scan.columnID(c.times.column), group, &chunk); err != nil {
			return err
		}
		for groupEnd := min(end, start+chunk.Rows()); at < groupEnd; at += values.Len {
			chunk.Decode(at-start, min(groupEnd, at+vector.MaxRows)-start, values)
			decoded := values.I64[:values.Len]
			times.Min, times.Max = min(times.Min, slices.Min(decoded)), max(times.Max, slices.Max(decoded))
		}
	}
	times.next, times.IsComplete = at-src.shard.row, at == end
	return nil
}

// cutsEntered reports whether the entered shard may have times that are not wanted and can be skipped.
func (c *Source) cutsEntered() bool {
	if t := &c.entered.times; t.IsComplete {
		return t.Min < c.times.lo || c.times.hi < t.Max
	}
	return c.times.cuts(c.scan.Spec.Table, c.entered.shard.ID)
}
