package colscan

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"math/bits"
	"slices"
	"sync"

	"github.com/dejaq/fasti/internal/optimization"
	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/storage/copies"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/kv/storage/segment"
	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/meta/schema"
)

// This file finds the changes of a segment by comparing its row keys with those of its shards. That is
// for segments that are only a copy, and for small shards. Other shards get a patch (patch.go).

const (
	// changesMost bounds the changes of one segment. With more, its changed shards are read from versions.
	changesMost = 16 << 20
	// ChangesTwice is from how many rows of a shard on its changes are looked for only when
	// a second scan wants the same: to find them costs about as much as to read the versions.
	ChangesTwice = 64 << 10
	// changesSorted bounds the rows of a shard that are sorted by their ids to be compared.
	changesSorted = 1 << 20
	// maxFinders is how many scans may look for the changes of one segment at once. After a large commit, a
	// scan of one shard thus need not wait for a scan of all. More would mostly repeat each other's work.
	maxFinders = 2
)

// changes are what has become of the rows of a segment since it was written: which of them
// count no more, and what has come instead. They never change; new ones take their place.
type changes struct {
	codec  *mvcc.Codec
	header *segment.Header
	shards []changedShard // by their number in the header
	hidden []uint32       // rows of the segment, ascending
	// inGroups has the same by row group, as rows of it; nil before changes were looked for.
	inGroups [][]uint16
	added    []*vector.Vector // rows, by column of the table, in the order of their shards
}

// changedShard is a shard of a segment as of its commit last: its hidden rows end at hidden,
// its added ones at added, and begin where those of the shard before end.
type changedShard struct {
	last          schema.Timestamp
	hidden, added int
}

// unchanged returns the changes of a segment that has none.
func unchanged(c *mvcc.Codec, h *segment.Header) *changes {
	x := &changes{codec: c, header: h, shards: make([]changedShard, len(h.Shards))}
	for i := range h.Shards {
		x.shards[i].last = h.Shards[i].LastTS
	}
	return x
}

// of reports whether x, which may be nil, are changes of a segment, with the columns of a
// codec.
func (x *changes) of(c *mvcc.Codec, h *segment.Header) bool {
	return x != nil && x.codec == c && (x.header == h ||
		x.header.Generation == h.Generation && slices.Equal(x.header.Shards, h.Shards) && slices.Equal(x.header.Groups, h.Groups))
}

// state says what the segment and x, which may be nil, are worth together for shard number i.
func (x *changes) state(seen copies.Shard, h *segment.Header, i int) copies.State {
	if x == nil {
		return seen.Segment(&h.Shards[i])
	}
	return seen.Copy(x.shards[i].last)
}

// addedOf returns where the added rows of shard number i are.
func (x *changes) addedOf(i int) (from, to int) {
	if x == nil {
		return 0, 0
	}
	if i > 0 {
		from = x.shards[i-1].added
	}
	return from, x.shards[i].added
}

// hiddenIn returns the hidden ones of rows [from, to) of a row group. The caller must not change them.
func (x *changes) hiddenIn(group, from, to int) []uint16 {
	if x == nil || x.inGroups == nil {
		return nil
	}
	return between(x.inGroups[group], from, to)
}

// between returns those of the ascending rows that are in [from, to).
func between(rows []uint16, from, to int) []uint16 {
	rows = rows[below(rows, from):]
	return rows[:below(rows, to)]
}

// below returns how many of rows, which rise, are below one. It is a binary search without branches, which would be
// guessed wrong half of the time.
func below(rows []uint16, row int) (n int) {
	for left := len(rows); left > 0; left /= 2 {
		n += (left + 1) / 2 & ((int(rows[n+(left-1)/2]) - row) >> (bits.UintSize - 1))
	}
	return n
}

// regroup makes inGroups of hidden.
func (x *changes) regroup() {
	x.inGroups = make([][]uint16, len(x.header.Groups))
	all, first := make([]uint16, 0, len(x.hidden)), uint32(0)
	for i, g := range x.header.Groups {
		from := len(all)
		for len(all) < len(x.hidden) && x.hidden[len(all)] < first+g.Rows {
			all = append(all, uint16(x.hidden[len(all)]-first))
		}
		x.inGroups[i], first = all[from:], first+g.Rows
	}
}

func (x *changes) size() int64 {
	n := int64(6*len(x.hidden) + 24*(len(x.shards)+len(x.inGroups)))
	for _, v := range x.added {
		n += v.Memory()
	}
	return n
}

// ChangeCache keeps the changes of segments that were read last.
type ChangeCache struct {
	mu        sync.Mutex
	blocks    map[segment.ID]*changedBlock
	patches   map[schema.ShardID]*patch
	size      int64 // of blocks
	patchSize int64
	clock     uint64
	share     *store.Share
}

// Close returns the cache's share of memory to the store.
func (c *ChangeCache) Close() { c.share.Close() }

// NewChangeCache returns an empty cache, which takes its memory from the store's cache.
func NewChangeCache(s *store.Store) *ChangeCache {
	c := &ChangeCache{blocks: map[segment.ID]*changedBlock{}, patches: map[schema.ShardID]*patch{}}
	c.share = s.Cache().Share(store.SegmentChanges, &c.mu, func() { c.shrink(nil) })
	return c
}

// changedBlock has the changes of one segment.
type changedBlock struct {
	// Guarded by the cache's mu:
	size int64
	used uint64

	// finders holds a token for each scan that is looking for changes.
	finders chan struct{}

	mu     sync.Mutex
	now    *changes
	wanted map[schema.ShardID]schema.Timestamp // large shards that were asked for once
	// tooMany are shards with more changes than are kept, as of their commits.
	tooMany map[schema.ShardID]schema.Timestamp
}

func (c *ChangeCache) block(id segment.ID) *changedBlock {
	c.mu.Lock()
	defer c.mu.Unlock()
	b := c.blocks[id]
	if b == nil {
		b = &changedBlock{wanted: map[schema.ShardID]schema.Timestamp{}, tooMany: map[schema.ShardID]schema.Timestamp{}}
		b.finders = make(chan struct{}, maxFinders)
		c.blocks[id] = b
	}
	c.clock++
	b.used = c.clock
	return b
}

// grew notes the size of a block, and drops those that were used longest ago while there is
// too much.
func (c *ChangeCache) grew(id segment.ID, b *changedBlock, size int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.blocks[id] != b {
		return // dropped meanwhile
	}
	size += 256
	c.size += size - b.size
	b.size = size
	c.shrink(b)
}

// shrink evicts patches and blocks other than b until the cache is within its bound. Each of the two
// can claim half of it. mu is held.
func (c *ChangeCache) shrink(b *changedBlock) {
	most := c.share.Limit()
	for id, p := range c.patches {
		if c.size+c.patchSize <= most || c.patchSize <= most/2 {
			break
		}
		c.patchSize -= p.size()
		delete(c.patches, id)
	}
	for c.size+c.patchSize > most && len(c.blocks) > 1 {
		var oldest segment.ID
		least := uint64(1<<64 - 1)
		for id, o := range c.blocks {
			if o != b && o.used < least {
				oldest, least = id, o.used
			}
		}
		c.size -= c.blocks[oldest].size
		delete(c.blocks, oldest)
	}
	c.share.Hold(c.size + c.patchSize)
}

// changes returns the changes of a segment in which the shards with these numbers are as of
// their commits last, as far as that pays; nil if there are none at all.
func (c *Source) changes(id segment.ID, h *segment.Header, numbers []int, last []schema.Timestamp) (*changes, error) {
	s := &c.scan
	if !s.has(h, s.Codec.KeyColumns()) || s.Codec.RowID() && !slices.Contains(h.Columns, segment.RowIDs) {
		return nil, nil
	}
	b := s.Env.Changes.block(id)
	b.mu.Lock()
	defer b.mu.Unlock()
	old := b.now
	if !old.of(s.Codec, h) {
		old = unchanged(s.Codec, h)
		b.now = old
		s.Env.Changes.grew(id, b, old.size())
		clear(b.wanted)
		clear(b.tooMany)
	}
	var renew []int
	for i, n := range numbers {
		sh, seen := &h.Shards[n], copies.SeenAt(last[i], s.At)
		if old.state(seen, h, n) == copies.Current || seen.Copy(b.tooMany[sh.ID]) == copies.Current {
			continue
		}
		if c.scan.Codec.Packs() { // a shard that was packed since is read from its parts
			if err := c.useParts(); err != nil {
				return nil, err
			}
			from, to := keys.ShardBounds(id.Group, sh.ID)
			packed, err := c.parts.Alone(from, to)
			if packed && err == nil { // not when late rows lie beside those that only a segment has
				var first *mvcc.Sealed
				first, err = c.parts.FirstSealed(id.Group, sh.ID)
				packed = first == nil
			}
			if err != nil {
				return nil, err
			}
			if packed {
				continue
			}
		}
		if sh.Rows >= ChangesTwice && seen.Copy(b.wanted[sh.ID]) != copies.Current {
			b.wanted[sh.ID] = last[i]
			continue
		}
		renew = append(renew, i)
	}
	if len(renew) == 0 {
		return old, nil
	}
	x, err := c.findChanges(id, b, old, numbers, last, renew)
	if err != nil && !errors.Is(err, errTooMany) {
		return nil, err
	}
	size := int64(0)
	if err == nil {
		size = x.size()
	}
	if err != nil || size > min(changesMost, s.Env.Changes.share.Limit()) {
		for _, i := range renew {
			b.tooMany[h.Shards[numbers[i]].ID] = last[i]
		}
		return old, nil
	}
	optimization.SegmentChanges.Count()
	b.now = x
	s.Env.Changes.grew(id, b, size)
	return x, nil
}

// findChanges calls changeFinder.find. The caller holds b.mu, which is released meanwhile.
func (c *Source) findChanges(id segment.ID, b *changedBlock, old *changes, numbers []int, last []schema.Timestamp, renew []int) (*changes, error) {
	b.mu.Unlock()
	defer b.mu.Lock()
	b.finders <- struct{}{}
	defer func() { <-b.finders }()
	// Another scan may have done the work while this one has waited.
	b.mu.Lock()
	isMissing := func(i int) bool {
		return b.now.state(copies.SeenAt(last[i], c.scan.At), old.header, numbers[i]) != copies.Current
	}
	if b.now.of(old.codec, old.header) && !slices.ContainsFunc(renew, isMissing) {
		defer b.mu.Unlock()
		return b.now, nil
	}
	b.mu.Unlock()
	f, err := newChangeFinder(c, id, old)
	if err != nil {
		return nil, err
	}
	x, err := f.find(numbers, last, renew)
	return x, errors.Join(err, f.close())
}

// changeFinder compares the rows of a segment's shards with their versions, both in the order of
// the row keys.
type changeFinder struct {
	scan *Scan
	id   segment.ID
	old  *changes
	out  *changes
	*addedRows

	reader *segment.Reader
	// The keys of rows [first, first+len(ends)) of the segment, one after the other.
	keyed  []schema.ColumnID
	chunks []segment.Chunk
	group  int // whose chunks are read, -1 for none
	parts  []vector.Vector
	first  int
	ends   []int
	arena  []byte
	// byID are the rows of the present shard when the segment has them in another order.
	byID []numbered
}

// numbered is a row of a segment with its row id.
type numbered struct {
	id  uint64
	row uint32
}

func newChangeFinder(c *Source, id segment.ID, old *changes) (*changeFinder, error) {
	s := &c.scan
	f := &changeFinder{scan: s, id: id, old: old, out: unchanged(s.Codec, old.header), reader: c.reader, group: -1}
	for _, o := range s.Codec.KeyColumns() {
		f.keyed = append(f.keyed, s.Codec.Table().Columns[o].ID)
	}
	if s.Codec.RowID() {
		f.keyed = append(f.keyed, segment.RowIDs.ID)
	}
	f.chunks, f.parts = make([]segment.Chunk, len(f.keyed)), make([]vector.Vector, len(f.keyed))
	var err error
	f.addedRows, err = newAddedRows(s)
	return f, err
}

// find returns the changes with the shards numbers[i], i in renew, as of last[i], and all
// others as they were.
func (f *changeFinder) find(numbers []int, last []schema.Timestamp, renew []int) (*changes, error) {
	row := 0
	for n := range f.old.shards {
		sh := &f.old.header.Shards[n]
		if len(renew) > 0 && numbers[renew[0]] == n {
			before := len(f.out.hidden)
			if err := f.shard(sh, row); err != nil {
				return nil, err
			}
			slices.Sort(f.out.hidden[before:])
			f.out.shards[n].last = last[renew[0]]
			renew = renew[1:]
		} else if err := f.keep(n); err != nil {
			return nil, err
		}
		f.out.shards[n].hidden, f.out.shards[n].added = len(f.out.hidden), f.builder.Len()+f.m.Rows()
		row += int(sh.Rows)
	}
	err := f.flush()
	f.out.added = f.builder.Columns()
	f.out.regroup()
	return f.out, err
}

// keep takes over what is known of shard number n.
func (f *changeFinder) keep(n int) error {
	old := &f.old.shards[n]
	from, to := f.old.addedOf(n)
	hidden := 0
	if n > 0 {
		hidden = f.old.shards[n-1].hidden
	}
	f.out.shards[n].last = old.last
	f.out.hidden = append(f.out.hidden, f.old.hidden[hidden:old.hidden]...)
	if from == to {
		return nil
	}
	if err := f.flush(); err != nil {
		return err
	}
	rows := make([]uint32, to-from)
	for i := range rows {
		rows[i] = uint32(from + i)
	}
	return f.builder.AppendRows(f.old.added, rows)
}

// shard compares a shard, whose rows begin at row of the segment, with its versions.
func (f *changeFinder) shard(sh *segment.Shard, row int) error {
	from, to := keys.ShardBounds(f.id.Group, sh.ID)
	f.rows.Seek(from, to, nil)
	first, end := row, row+int(sh.Rows)
	// The table's order may have changed since the statement was planned, or since the segment was written.
	codec := f.scan.Codec
	sorted := codec.Packs() && (len(codec.Table().OrderBy) > 0 || codec.RowID() && len(f.old.header.Order) > 0)
	if sorted {
		if err := f.sort(first, end); err != nil {
			return err
		}
	}
	for {
		key, value, ts, ok, err := f.rows.NextVersion(sh.LastTS)
		if err != nil {
			return err
		}
		cmp := -1 // the row of the segment is before the version's
		for ; row < end && cmp < 0; row++ {
			var sealed []byte
			at := uint32(row)
			if sorted {
				at = f.byID[row-first].row
				f.arena = binary.BigEndian.AppendUint64(f.arena[:0], f.byID[row-first].id)
				sealed = f.arena
			} else if sealed, err = f.key(row); err != nil {
				return err
			}
			if ok {
				cmp = bytes.Compare(sealed, key[keys.RowOffset:])
			}
			if cmp > 0 {
				break
			}
			if cmp < 0 || ts > sh.LastTS {
				f.out.hidden = append(f.out.hidden, at)
			}
		}
		if !ok {
			return nil
		}
		if cmp == 0 && ts <= sh.LastTS {
			continue
		}
		if err := f.append(key, value); err != nil {
			return err
		}
	}
}

// sort fills byID with rows [from, to) of the segment.
func (f *changeFinder) sort(from, to int) error {
	if to-from > changesSorted {
		return errTooMany
	}
	f.byID = f.byID[:0]
	for row := from; row < to; row++ {
		id, err := f.key(row)
		if err != nil {
			return err
		}
		f.byID = append(f.byID, numbered{binary.BigEndian.Uint64(id), uint32(row)})
	}
	f.first, f.ends = 0, f.ends[:0] // their memory is used for single keys
	slices.SortFunc(f.byID, func(a, b numbered) int { return cmp.Compare(a.id, b.id) })
	return nil
}

// key returns the row key of a row of the segment; rows are asked for in order.
func (f *changeFinder) key(row int) ([]byte, error) {
	if row >= f.first+len(f.ends) || row < f.first {
		if err := f.readKeys(row); err != nil {
			return nil, err
		}
	}
	i, from := row-f.first, 0
	if i > 0 {
		from = f.ends[i-1]
	}
	return f.arena[from:f.ends[i]], nil
}

// readKeys makes the keys of the rows from one on.
func (f *changeFinder) readKeys(row int) error {
	group, start := f.old.header.Group(row)
	if group != f.group {
		f.group = -1
		for i, id := range f.keyed {
			if err := f.reader.Read(f.id, f.old.header, id, group, &f.chunks[i]); err != nil {
				return err
			}
		}
		f.group = group
	}
	n := min(int(f.old.header.Groups[group].Rows)-(row-start), vector.MaxRows)
	for i := range f.chunks {
		f.chunks[i].Decode(row-start, row-start+n, &f.parts[i])
	}
	f.first, f.ends, f.arena = row, f.ends[:0], f.arena[:0]
	for i := range n {
		f.arena = f.scan.Codec.AppendKeyRow(f.arena, f.parts, i)
		f.ends = append(f.ends, len(f.arena))
	}
	return nil
}
