package colscan

import (
	"math"
	"slices"

	"github.com/dejaq/fasti/kv/internal/reading/sortcache"
	"github.com/dejaq/fasti/kv/internal/storage/copies"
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
	// skipsEarlier says that the scan wants all series from some time on, and uses runs only to skip parts.
	skipsEarlier bool
	// tails lists the shards of which a segment has the first rows.
	tails []shardTail
	// growing lists the shards that may have rows after their runs.
	growing []schema.ShardID
	// parts counts the parts of the shard counted that the scan has opened, and smallParts the small ones
	// among them.
	counted           sortcache.Key
	parts, smallParts int
}

// notedParts is how many small parts a scan reports at a time, which takes the cache's lock.
const notedParts = 32

// shardTail has the bound of row keys at which the rows begin that a shard's segment lacks.
type shardTail struct {
	shard schema.ShardID
	from  []byte
}

// beginSorted decides whether a unit of a group may be read from runs. Those have no row IDs, and lack
// the transaction's own writes.
func (c *Source) beginSorted(g schema.GroupID) {
	s, spec := &c.sorted, c.scan.Spec
	s.tails, s.growing, s.counted, s.parts, s.smallParts = s.tails[:0], s.growing[:0], sortcache.Key{Group: g}, 0, 0
	mayHaveRuns := c.scan.Env.Sorted != nil && c.parts != nil && !c.locators && c.own == nil &&
		c.scan.Codec.RowID() && spec.Table.Sliced() && !spec.HasKeys()
	s.isAllowed = mayHaveRuns && c.seeker.ranges != nil
	s.skipsEarlier = mayHaveRuns && !s.isAllowed && c.times.column >= 0 && c.times.lo != math.MinInt64
	if s.isAllowed && len(s.columns) == 0 {
		s.columns = append(s.columns, c.order...)
		for col := range spec.Columns {
			s.columns = append(s.columns, c.scan.columnID(col))
		}
	}
}

// unsealedShards is unsealed for neighbouring shards that may have runs.
func (c *Source) unsealedShards(dst []extent, g schema.GroupID, shards []schema.ShardID) []extent {
	if !c.sorted.isAllowed && !c.sorted.skipsEarlier || !c.scan.Env.Sorted.Has(shards[0].Table) {
		return c.unsealed(dst, g, shards[0], shards[len(shards)-1])
	}
	for _, sh := range shards {
		from, to := keys.ShardBounds(g, sh)
		var hasRuns bool
		if dst, hasRuns = c.appendRuns(dst, sortcache.Key{Group: g, Shard: sh}, from, to); !hasRuns {
			dst = c.unsealed(dst, g, sh, sh)
		}
	}
	return dst
}

// appendTail adds the extents of the rows in [from, to), which follow a shard's rows in a segment.
func (c *Source) appendTail(dst []extent, key sortcache.Key, from, to []byte) []extent {
	if c.sorted.isAllowed || c.sorted.skipsEarlier {
		c.sorted.tails = append(c.sorted.tails, shardTail{key.Shard, from})
		if withRuns, hasRuns := c.appendRuns(dst, key, from, to); hasRuns {
			return withRuns
		}
	}
	return append(dst, extent{kind: fromParts, from: from, to: to})
}

// appendRuns adds the extents of a shard's rows in [from, to): one for each run that may have wanted times,
// and one for the rows after the runs. It adds nothing if there are no runs.
func (c *Source) appendRuns(dst []extent, key sortcache.Key, from, to []byte) (_ []extent, hasRuns bool) {
	if c.sorted.skipsEarlier {
		return c.appendLaterParts(dst, key, from, to)
	}
	var last *sortcache.Run
	for _, run := range c.scan.Env.Sorted.Runs(key, from, c.sorted.columns, c.scan.At) {
		if !c.scan.has(run.Header, c.scan.Spec.Columns) {
			break
		}
		if last = run; !run.Header.Shards[0].Times.Miss(c.times.lo, c.times.hi) {
			id := segment.ID{Group: key.Group, Table: key.Shard.Table}
			dst = append(dst, extent{kind: fromSegment, id: id, header: run.Header, run: run, end: run.Rows()})
		}
	}
	if last != nil && !c.isFinal(key, last) {
		dst = append(dst, extent{kind: fromParts, from: last.End, to: to})
		c.sorted.growing = append(c.sorted.growing, key.Shard)
	} else if last != nil && len(dst) > 0 && dst[len(dst)-1].kind == fromParts {
		// This empty extent keeps the parts before the shard from being joined with those after it.
		dst = append(dst, extent{kind: fromAdded})
	}
	return dst, last != nil
}

// appendLaterParts adds the extent of a shard's rows in [from, to) without the first ones, if its runs show that
// those are too early. Otherwise it adds nothing.
func (c *Source) appendLaterParts(dst []extent, key sortcache.Key, from, to []byte) (_ []extent, hasSkipped bool) {
	if c.times.lo <= key.Shard.Start {
		return dst, false
	}
	runs := c.scan.Env.Sorted.Runs(key, from, nil, c.scan.At)
	if len(runs) > 0 {
		c.sorted.growing = append(c.sorted.growing, key.Shard)
	}
	if from = sortcache.SkipBefore(key, runs, c.times.lo); from == nil {
		return dst, false
	}
	return append(dst, extent{kind: fromParts, from: from, to: to}), true
}

// isFinal reports whether a shard has no rows after a run. Finding that out in the store takes two seeks,
// which a query for recent rows would pay for each full shard of its slice.
func (c *Source) isFinal(key sortcache.Key, run *sortcache.Run) bool {
	if !run.IsFinal {
		return false
	}
	newest := c.scan.Env.Facts.NewestCommit(key.Group, key.Shard)
	return copies.SeenAt(newest, c.scan.At).Copy(run.AsOf) == copies.Current
}

// countPart notes that the scan opens a part of a shard, which has so many rows.
func (c *Source) countPart(shard schema.ShardID, rows int) {
	s := &c.sorted
	// A scan of all series asks for no first run, but has existing ones extended, because they let it skip parts.
	if !s.isAllowed && !slices.Contains(s.growing, shard) || !shard.HasTimedRows() {
		return
	}
	if s.counted.Shard != shard {
		s.counted.Shard, s.parts, s.smallParts = shard, 0, 0
	}
	// A stripe stays unpacked for so long that its first run repays sorting, however large the parts are.
	if rows < sortcache.SmallPartRows || c.scan.Spec.Table.Stripe() > 0 && !slices.Contains(s.growing, shard) {
		if s.smallParts++; s.smallParts%notedParts == 0 {
			c.scan.Env.Sorted.NoteSmallParts(s.counted, notedParts)
		}
	}
	// A shard with runs is worth keeping sorted to its end, because a scan then needs no seek in the store.
	if s.parts++; s.parts != c.scan.Env.Sorted.MinParts && (s.parts > 1 || !slices.Contains(s.growing, shard)) {
		return
	}
	from, _ := keys.ShardBounds(s.counted.Group, shard)
	if i := slices.IndexFunc(s.tails, func(t shardTail) bool { return t.shard == shard }); i >= 0 {
		from = s.tails[i].from
	}
	c.scan.Env.Sorted.Want(s.counted, from, s.columns)
}
