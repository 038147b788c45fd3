package colscan

import (
	"slices"

	"github.com/dejaq/fasti/kv/internal/sortcache"
	"github.com/dejaq/fasti/kv/keys"
	"github.com/dejaq/fasti/kv/segment"
	"github.com/dejaq/fasti/meta/schema"
)

// This file reads the older rows of a shard that is still being written from their sorted copy (package
// sortcache), and asks for such a copy when a scan for some series has to open many parts.

// sortedReads is a Source's state for the current unit.
type sortedReads struct {
	// isAllowed says that the unit may be read from runs, which must then have these columns.
	isAllowed bool
	columns   []schema.ColumnID
	// tails lists the shards of which a segment has the first rows.
	tails []shardTail
	// parts counts the parts of the shard counted that the scan has opened.
	counted sortcache.Key
	parts   int
}

// shardTail has the bound of row keys at which the rows begin that a shard's segment lacks.
type shardTail struct {
	shard schema.ShardID
	from  []byte
}

// beginSorted decides whether a unit of a group may be read from runs. Those have no row IDs, and lack
// the transaction's own writes.
func (c *Source) beginSorted(g schema.GroupID) {
	s, spec := &c.sorted, c.scan.Spec
	s.tails, s.counted, s.parts = s.tails[:0], sortcache.Key{Group: g}, 0
	s.isAllowed = c.scan.Env.Sorted != nil && c.parts != nil && c.seeker.ranges != nil && !c.locators && c.own == nil &&
		c.scan.Codec.RowID() && spec.Table.Sliced() && !spec.HasKeys()
	if s.isAllowed && len(s.columns) == 0 {
		s.columns = append(s.columns, c.order...)
		for col := range spec.Columns {
			s.columns = append(s.columns, c.scan.columnID(col))
		}
	}
}

// unsealedShards is unsealed for neighbouring shards that may have runs.
func (c *Source) unsealedShards(dst []extent, g schema.GroupID, shards []schema.ShardID) []extent {
	if !c.sorted.isAllowed || !c.scan.Env.Sorted.Has(shards[0].Table) {
		return c.unsealed(dst, g, shards[0], shards[len(shards)-1])
	}
	for _, sh := range shards {
		from, to := keys.ShardBounds(g, sh)
		var rest []byte
		if dst, rest = c.appendRuns(dst, sortcache.Key{Group: g, Shard: sh}, from); rest == nil {
			dst = c.unsealed(dst, g, sh, sh)
		} else {
			dst = append(dst, extent{kind: fromParts, from: rest, to: to})
		}
	}
	return dst
}

// appendTail adds the extents of the rows in [from, to), which follow a shard's rows in a segment.
func (c *Source) appendTail(dst []extent, key sortcache.Key, from, to []byte) []extent {
	if c.sorted.isAllowed {
		c.sorted.tails = append(c.sorted.tails, shardTail{key.Shard, from})
		var rest []byte
		if dst, rest = c.appendRuns(dst, key, from); rest != nil {
			from = rest
		}
	}
	return append(dst, extent{kind: fromParts, from: from, to: to})
}

// appendRuns adds an extent for each run of a shard that may have wanted times. rest is the bound of row
// keys after the runs, or nil if there are none.
func (c *Source) appendRuns(dst []extent, key sortcache.Key, from []byte) (_ []extent, rest []byte) {
	for _, run := range c.scan.Env.Sorted.Runs(key, from, c.sorted.columns, c.scan.At) {
		if !c.scan.has(run.Header, c.scan.Spec.Columns) {
			break
		}
		if rest = run.End; !run.Header.Shards[0].Times.Miss(c.times.lo, c.times.hi) {
			id := segment.ID{Group: key.Group, Table: key.Shard.Table}
			dst = append(dst, extent{kind: fromSegment, id: id, header: run.Header, run: run, end: run.Rows()})
		}
	}
	return dst, rest
}

// countPart notes that the scan opens a part of a shard.
func (c *Source) countPart(shard schema.ShardID) {
	s := &c.sorted
	if !s.isAllowed || !shard.HasTimedRows() {
		return
	}
	if s.counted.Shard != shard {
		s.counted.Shard, s.parts = shard, 0
	}
	if s.parts++; s.parts != c.scan.Env.Sorted.MinParts {
		return
	}
	from, _ := keys.ShardBounds(s.counted.Group, shard)
	if i := slices.IndexFunc(s.tails, func(t shardTail) bool { return t.shard == shard }); i >= 0 {
		from = s.tails[i].from
	}
	c.scan.Env.Sorted.Want(s.counted, from, s.columns)
}
