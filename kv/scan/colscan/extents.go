package colscan

import (
	"cmp"
	"errors"
	"slices"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/scan/head"
	"github.com/dejaq/fasti/kv/scan/read"
	"github.com/dejaq/fasti/kv/storage/copies"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/kv/storage/segment"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
)

// This file finds out where the rows of a unit are stored.

// extent is a run of a unit's rows that are stored in the same way.
type extent struct {
	kind     extentKind
	id       segment.ID
	header   *segment.Header
	changes  *changes
	patch    *patch     // if not nil, the extent is one shard of a segment
	head     *head.View // if not nil, the extent is one shard, and this layer of its head
	layer    int
	run      *head.Run        // if not nil, it is the segment
	cursor   head.Cursor      // in a recent layer
	shardID  schema.ShardID   // of a recent layer
	added    []*vector.Vector // by column of the table
	at, end  int              // rows, of a segment or of what was added to it
	shard    sealed           // of a segment: the one that has row at, or one before it
	from, to []byte           // keys, of versions and parts
	begun    bool             // of parts
}

type extentKind uint8

const (
	fromVersions extentKind = iota
	fromParts               // rows without versions
	fromSegment
	fromAdded
	fromRecent // a layer of a head that is not frozen
	fromSeries // only of a window: the rows of one series in several shards of a segment
	fromRows   // all rows, one by one, because the transaction has written some
)

// foundSegment is a segment that a reader has looked up, and where the last unit has ended in it.
type foundSegment struct {
	id     segment.ID
	header *segment.Header // nil if there is none that serves the scan
	passed sealed
}

// recentBlocks is the size of Source.recent.
const recentBlocks = 16

// cachedRows bounds what one scan adds to the cache: some 128 KiB a column.
const cachedRows = 1 << 17

// sealed is where a segment has a shard: its number, -1 for nowhere, and its first row.
type sealed struct{ number, row int }

// extents says where the rows of u are: in their order, but for those that were added to
// segments, and those that have versions beside parts, which come last.
func (c *Source) extents(u *read.Unit, dst []extent) ([]extent, error) {
	isKeyRange := c.scan.Spec.HasKeys() && !c.scan.IsSeries
	if c.own != nil && (!c.scan.Codec.Packs() || isKeyRange) {
		return append(dst, extent{kind: fromRows, from: u.From, to: u.To}), nil
	}
	var err error
	if c.unitEnd = u.To; isKeyRange {
		dst = append(dst, extent{kind: fromParts, from: u.From, to: u.To})
	} else {
		dst, err = c.stored(u, dst)
	}
	for i := range dst {
		if err != nil || dst[i].kind != fromParts {
			continue
		}
		if c.own.Within(dst[i].from, dst[i].to) != nil {
			dst[i].kind = fromRows
			continue
		}
		if err = c.useParts(); err != nil {
			break
		}
		var alone bool
		if alone, err = c.parts.Alone(dst[i].from, dst[i].to); !alone && err == nil {
			dst = append(dst, extent{from: c.parts.FirstVersion(), to: dst[i].to})
		}
	}
	return dst, err
}

// stored is extents without the rows that have versions beside parts.
func (c *Source) stored(u *read.Unit, dst []extent) ([]extent, error) {
	id := segment.ID{Group: u.Group, Table: c.scan.Spec.Table.Storage(), Block: u.Block}
	found, err := c.blockSegment(id)
	if err != nil {
		return nil, err
	}
	if c.beginHeads(); found.header == nil && c.heads.use == noHeads {
		return c.unsealedShards(dst, u.Group, u.Shards), nil
	}
	return c.fromSegment(found, u.Shards, dst)
}

// blockSegment returns the segment of a block, which is valid until the next call.
func (c *Source) blockSegment(id segment.ID) (*foundSegment, error) {
	found := &c.recent[id.Group%recentBlocks]
	if found.id == id {
		return found, nil
	}
	return found, c.lookUp(id, found)
}

// lookUp finds a segment. A damaged one counts as none, because the rows or their parts will tell.
func (c *Source) lookUp(id segment.ID, found *foundSegment) error {
	*found = foundSegment{id: id}
	if !readsSegments(c.scan.Spec, c.scan.Codec) {
		return nil
	}
	h, err := c.cache.Find(c.reader, id)
	if err != nil && !errors.Is(err, segment.ErrCorrupt) {
		return err
	}
	if h != nil && c.scan.has(h, c.scan.Spec.Columns) && (!c.scan.IsSeries || c.ordered(h)) {
		found.header = h
	}
	return nil
}

// noSegment stands in for a missing segment.
var noSegment segment.Header

// fromSegment adds the extents of neighbouring shards that a segment may have.
func (c *Source) fromSegment(found *foundSegment, shards []schema.ShardID, dst []extent) ([]extent, error) {
	id, h := found.id, cmp.Or(found.header, &noSegment)
	x, err := c.find(found, h, shards)
	if err != nil {
		return nil, err
	}
	c.added = c.added[:0]
	rows, served := 0, 0
	for i := range shards {
		p := c.places[i]
		prev := len(dst) - 1
		view := c.heads.of[i]
		if view != nil && c.heads.use == readHeads {
			if view.HasBase() {
				served, rows = served+1, rows+int(h.Shards[p.number].Rows)
			}
			dst = c.appendHead(dst, view, extent{kind: fromSegment, id: id, header: h, shard: p}, shards[i])
			continue
		}
		if patch := c.patches[p.number]; patch != nil {
			served, rows = served+1, rows+int(h.Shards[p.number].Rows)
			dst = c.patched(dst, extent{kind: fromSegment, id: id, header: h, patch: patch, at: p.row, end: p.end(h), shard: p}, view)
			continue
		}
		if p.number < 0 || x.state(c.seen(i), h, p.number) != copies.Current {
			if view != nil && !view.HasBase() {
				from, to := keys.ShardBounds(id.Group, shards[i])
				dst = c.appendLaterParts(dst, view, from, to)
			} else {
				dst = c.unsealedShards(dst, id.Group, shards[i:i+1])
			}
			continue
		}
		served++
		n := int(h.Shards[p.number].Rows)
		rows += n
		if prev >= 0 && dst[prev].kind == fromSegment && dst[prev].header == h && dst[prev].changes == x && dst[prev].patch == nil && dst[prev].head == nil && dst[prev].end == p.row {
			dst[prev].end += n
		} else if n > 0 {
			dst = append(dst, extent{kind: fromSegment, id: id, header: h, changes: x, at: p.row, end: p.row + n, shard: p})
		}
		if from, to := x.addedOf(p.number); from < to {
			if prev := len(c.added) - 1; prev >= 0 && c.added[prev].kind == fromAdded && c.added[prev].end == from {
				c.added[prev].end = to
			} else {
				c.added = append(c.added, extent{kind: fromAdded, added: x.added, at: from, end: to})
			}
		}
	}
	c.scan.Progress.shards.Add(int64(served))
	c.first = c.scan.Progress.rows.Add(int64(rows)) <= cachedRows
	return append(dst, c.added...), nil
}

// patched adds the extent of a shard that has a patch, followed by those of its new rows. view may be nil.
func (c *Source) patched(dst []extent, e extent, view *head.View) []extent {
	p := e.patch
	from, to := keys.ShardBounds(e.id.Group, e.header.Shards[e.shard.number].ID)
	if e.header.Shards[e.shard.number].Times.Miss(c.times.lo, c.times.hi) {
		e.end = e.at // only the changes can have wanted times
	}
	if dst = append(dst, e); c.readsVersions(p) {
		dst = append(dst, extent{kind: fromVersions, from: from, to: p.end})
	} else if p.addedRows > 0 {
		dst = append(dst, extent{kind: fromAdded, added: p.added, end: p.addedRows})
	}
	if p.hasTail {
		dst = c.appendLaterParts(dst, view, p.end, to)
	}
	return dst
}

// unsealedShards adds neighbouring shards that neither a segment nor a head serves to the extents.
func (c *Source) unsealedShards(dst []extent, g schema.GroupID, shards []schema.ShardID) []extent {
	if c.scan.IsSeries {
		return c.appendSeriesRanges(dst, g, shards)
	}
	kind, first, last := fromVersions, shards[0], shards[len(shards)-1]
	if c.scan.Codec.Packs() {
		kind = fromParts
	}
	from, _ := keys.ShardBounds(g, first)
	_, to := keys.ShardBounds(g, last)
	// If the key begins with the time, the wanted times are a range of keys.
	if s, t := c.scan.Spec, c.scan.Spec.Table; c.times.column >= 0 && slices.Index(t.Key, t.Time) == 0 && s.Lo < s.Hi {
		keyOf := func(sh schema.ShardID, time int64) []byte {
			return keys.AppendEnd(keys.Append(keys.AppendRowPrefix(nil, g, sh), t.Columns[t.Time].Type, vector.IntDatum(time)))
		}
		if s.Lo > first.Start {
			from = keyOf(first, s.Lo)
		}
		if _, end, ok := read.ShardTimes(t, last, last); ok && s.Hi < end {
			to = keyOf(last, s.Hi)
		}
	}
	if prev := len(dst) - 1; prev >= 0 && dst[prev].kind == kind {
		dst[prev].to = to
		return dst
	}
	return append(dst, extent{kind: kind, from: from, to: to})
}

// find fills last, places and heads.of for some shards, and returns the changes of their segment as
// far as they matter and are known, else nil.
func (c *Source) find(found *foundSegment, h *segment.Header, shards []schema.ShardID) (*changes, error) {
	id := found.id
	c.last = slices.Grow(c.last[:0], len(shards))[:len(shards)]
	c.scan.Env.Facts.NewestCommits(id.Group, shards, c.last)
	c.places, c.changed, c.commits = c.places[:0], c.changed[:0], c.commits[:0]
	clear(c.patches)
	at, row := found.passed.number, found.passed.row
	if at > 0 && h.Shards[at-1].ID.Compare(shards[0]) >= 0 {
		at, row = 0, 0
	}
	for i, sh := range shards {
		for at < len(h.Shards) && h.Shards[at].ID.Compare(sh) < 0 {
			row += int(h.Shards[at].Rows)
			at++
		}
		c.places, c.heads.of = append(c.places, sealed{number: -1}), append(c.heads.of, nil)
		var copied *segment.Shard
		if at < len(h.Shards) && h.Shards[at].ID == sh && (h.Shards[at].Sorted || !c.scan.IsSeries) {
			c.places[i], copied = sealed{at, row}, &h.Shards[at]
		}
		var own *mvcc.Overlay
		if c.own != nil {
			own = c.own.Within(keys.ShardBounds(id.Group, sh))
		}
		isCopied := copies.Latest(c.last[i]).Segment(copied) == copies.Current
		if isCopied && own == nil {
			continue
		}
		var err error
		if !isCopied && c.last[i] != 0 {
			if c.heads.of[i], err = c.headOf(head.Key{Group: id.Group, Shard: sh}, copied, own); err != nil {
				return nil, err
			}
		}
		if copied == nil || c.heads.of[i] != nil && c.heads.use == readHeads {
			continue
		}
		if c.scan.IsSeries { // seeking its keys costs less than finding the changes of all series
			c.places[i].number = -1
			continue
		}
		seen := c.seen(i)
		commit, isShared := seen.Stamp()
		switch p, err := c.patchOf(id, h, c.places[i], seen, own); {
		case err != nil:
			return nil, err
		case p != nil:
			if c.patches == nil {
				c.patches = map[int]*patch{}
			}
			c.patches[at] = p
		case own != nil:
			c.places[i].number = -1
		case isShared: // the changes can be cached by that commit
			c.changed, c.commits = append(c.changed, at), append(c.commits, commit)
		}
	}
	if found.passed = (sealed{at, row}); len(c.changed) == 0 || c.locators {
		return nil, nil
	}
	return c.changes(id, h, c.changed, c.commits)
}

// seen returns the i-th of the shards that find was given last, as the scan sees it.
func (c *Source) seen(i int) copies.Shard { return copies.SeenAt(c.last[i], c.scan.At) }

// has is HasColumns for the scan's table.
func (s *Scan) has(h *segment.Header, columns []int) bool {
	return HasColumns(h, s.Codec, s.Spec.Table, columns)
}

// HasColumns reports whether some columns of a table can be read from a segment. That includes a column
// that was added after the segment was written, in which all its rows have the same value.
func HasColumns(h *segment.Header, codec *mvcc.Codec, t *schema.Table, columns []int) bool {
	for _, o := range columns {
		if o == read.Locator {
			if !slices.Contains(h.Columns, segment.RowIDs) {
				return false
			}
			continue
		}
		col := &t.Columns[o]
		stored, ok := h.Column(col.ID)
		switch {
		case !ok:
			// Only the segments of packed tables keep dropped columns. In others the column may be gone
			// instead of new. Seeks read the columns of the order directly.
			if !codec.Packs() || o == t.Time || slices.Index(t.SortedBy(), o) == 0 {
				return false
			}
		case col.Missing != nil && !h.HasDefaults, !schema.StoredAlike(types.Type{ID: stored.Type}, col.Type):
			return false
		}
	}
	return true
}
