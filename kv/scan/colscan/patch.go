package colscan

import (
	"encoding/binary"
	"errors"
	"slices"
	"sync/atomic"
	"weak"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/storage/copies"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/kv/storage/segment"
	"github.com/dejaq/fasti/meta/schema"
)

// This file lays the changes of a released shard over its segment. The shard's versions are its
// changes, so no rows have to be compared: each version hides the segment's row with its key.

const (
	// keyedPatchShare: a shard with a primary key is read from its parts if it has more versions than
	// this fraction of its rows. Each version costs a search, and a full shard has millions of stubs.
	keyedPatchShare = 4
	// idFilterBits is the length of the hashes in an idFilter.
	idFilterBits = 16
)

// patch has the changes of one released shard, as a scan sees them. Scans may share it.
type patch struct {
	// A cached patch is valid for this header and codec, and while commit is the shard's newest.
	header weak.Pointer[segment.Header]
	codec  *mvcc.Codec
	commit schema.Timestamp

	// end is the bound of row keys after the sealed rows, or nil if the shard cannot be patched.
	// hasTail says that there may be rows from there on, which are read like those of any unsealed shard.
	end     []byte
	hasTail bool
	// addedRows counts the live versions before end. added has them by column of the table, or is nil.
	addedRows int
	added     []*vector.Vector

	// hidden has the hidden rows of each of the shard's row groups, from firstGroup on. Without a primary
	// key, only a pass over a row group's IDs finds them. That waits until a scan reads rows of the group,
	// so that a query for one series does not pay for the whole shard.
	hidden     []atomic.Pointer[[]uint16]
	firstGroup int
	ids        []uint64 // of the hidden rows, ascending
	keys       int      // how many were given to hide
}

// patchOf returns the patch of a shard, or nil if it can have none. own has the transaction's writes in the shard.
func (c *Source) patchOf(id segment.ID, h *segment.Header, at sealed, seen copies.Shard, own *mvcc.Overlay) (*patch, error) {
	s, sh := &c.scan, &h.Shards[at.number]
	if !s.Codec.Packs() || int(sh.Rows) < s.Env.SearchRows { // small shards are better read several at a time
		return nil, nil
	}
	// A shard that has left the group since the snapshot has no commit by which to cache its patch.
	last, isShared := seen.Stamp()
	isShared = isShared && own == nil
	var p *patch
	if isShared {
		p = s.Env.Changes.patch(sh.ID, h, s.Codec, seen)
	}
	// A patch that needs no versions stays right when the sealer packs the shard again.
	if p == nil || c.readsVersions(p) {
		if err := c.useParts(); err != nil {
			return nil, err
		}
		end, hasMore, err := c.parts.SealedEnd(id, sh)
		if end == nil || err != nil {
			return nil, err
		}
		if p == nil {
			p = &patch{codec: s.Codec, commit: last, end: end, hasTail: hasMore}
			isShared = isShared && !c.locators
			if err := c.fillPatch(p, id, h, at, own, isShared); errors.Is(err, errTooMany) {
				*p = patch{codec: s.Codec, commit: last}
			} else if err != nil {
				return nil, err
			}
			if isShared {
				s.Env.Changes.keepPatch(sh.ID, h, p)
			}
		}
	}
	if p.end == nil {
		return nil, nil
	}
	return p, nil
}

// readsVersions reports whether the added rows of a patch have to be read from the store.
func (c *Source) readsVersions(p *patch) bool {
	return p.addedRows > 0 && (p.added == nil || c.locators)
}

// fillPatch reads the versions of a shard into a patch that has its end. With keepRows it also sets added,
// if that is small enough to be cached.
func (c *Source) fillPatch(p *patch, id segment.ID, h *segment.Header, at sealed, own *mvcc.Overlay, keepRows bool) (err error) {
	from, to := keys.ShardBounds(id.Group, h.Shards[at.number].ID)
	p.firstGroup, _ = c.groups.Group(h, at.row)
	lastGroup, _ := c.groups.Group(h, at.end(h)-1)
	p.hidden = make([]atomic.Pointer[[]uint16], lastGroup-p.firstGroup+1)

	var added *addedRows
	defer func() { err = errors.Join(err, added.close()) }()
	visit := func(locator, value []byte) (err error) {
		if err = c.hide(p, h, at, locator); err != nil || len(value) == 0 || mvcc.IsStub(value) {
			return err
		}
		if p.addedRows++; !keepRows {
			return nil
		}
		if added == nil {
			if added, err = newAddedRows(&c.scan); err != nil {
				return err
			}
		}
		if err = added.append(locator, value); errors.Is(err, errTooMany) {
			keepRows, err = false, nil
		}
		return err
	}
	if err := c.parts.EachVersion(from, p.end, visit); err != nil {
		return err
	}
	for _, e := range own.Within(from, p.end).Entries() {
		if err := visit(e.Key, e.Value); err != nil {
			return err
		}
	}
	if keepRows && added != nil {
		if err := added.flush(); err == nil {
			p.added = added.builder.Columns()
		} else if !errors.Is(err, errTooMany) {
			return err
		}
	}
	p.index()
	isAlone, err := c.parts.Alone(p.end, to)
	p.hasTail = p.hasTail || !isAlone || own.Within(p.end, to) != nil
	return err
}

// hide hides the row with a locator, if the segment has one.
func (c *Source) hide(p *patch, h *segment.Header, at sealed, locator []byte) error {
	if p.keys++; p.codec.RowID() {
		if len(locator) != keys.RowOffset+mvcc.RowIDLen {
			return &keys.FormatError{Reason: "no row ID", Bytes: slices.Clone(locator)}
		}
		p.ids = append(p.ids, binary.BigEndian.Uint64(locator[keys.RowOffset:]))
		return nil
	}
	if p.keys > max(vector.MaxRows, int(h.Shards[at.number].Rows)/keyedPatchShare) {
		return errTooMany
	}
	row, ok, err := c.parts.SegmentRow(locator)
	if ok {
		group, start := c.groups.Group(h, row)
		slot := &p.hidden[group-p.firstGroup]
		if slot.Load() == nil {
			slot.Store(new([]uint16))
		}
		rows := slot.Load()
		*rows = append(*rows, uint16(row-start))
	}
	return err
}

// index prepares what hide has collected for searching. A row occurs twice if it has both a version
// and a write of the transaction.
func (p *patch) index() {
	for i := range p.hidden {
		if rows := p.hidden[i].Load(); rows != nil {
			slices.Sort(*rows)
			*rows = slices.Compact(*rows)
		}
	}
	slices.Sort(p.ids)
}

// size returns about how many bytes the patch takes once all its hidden rows are known.
func (p *patch) size() int64 {
	const patchBytes, vectorBytes = 384, 320
	n := int64(patchBytes + 8*cap(p.ids) + 4*p.keys + 32*len(p.hidden))
	for _, v := range p.added {
		n += vectorBytes + v.Memory()
	}
	return n
}

// groupIDs has the row IDs of one row group. Small shards share a row group, and so need the same.
type groupIDs struct {
	header *segment.Header
	group  int
	ids    []int64
}

// hiddenIn returns the hidden ones of rows [from, to) of the window's row group. The caller must not
// change them.
func (w *window) hiddenIn(from, to int) (_ []uint16, err error) {
	e, p := &w.extent, w.extent.patch
	if e.head != nil {
		return w.hiddenByHead(from, to)
	}
	if p == nil {
		return e.changes.hiddenIn(w.group, from, to), nil
	}
	slot := &p.hidden[w.group-p.firstGroup]
	if rows := slot.Load(); rows != nil {
		return between(*rows, from, to), nil
	}
	if len(p.ids) == 0 {
		return nil, nil
	}
	read := &w.source.rowIDs
	if read.header != e.header || read.group != w.group {
		read.header = nil
		if read.ids, err = w.source.reader.RowIDs(read.ids, e.id, e.header, w.group); err != nil {
			return nil, err
		}
		read.header, read.group = e.header, w.group
	}
	first, end := max(e.shard.row-w.start, 0), min(e.shard.end(e.header)-w.start, len(read.ids))
	if w.source.filter == nil {
		w.source.filter = new(idFilter)
	}
	w.source.filter.set(p.ids)
	rows := w.source.filter.find(read.ids[first:end], first)
	slot.Store(&rows) // a concurrent scan can only store the same
	return between(rows, from, to), nil
}

// idFilter finds a few row IDs among many.
type idFilter struct {
	ids    []uint64 // ascending
	hashes [1 << idFilterBits]bool
}

func hashID(id uint64) uint64 { return id * 0x9e3779b97f4a7c15 >> (64 - idFilterBits) }

// set makes f look for some IDs, which must not change.
func (f *idFilter) set(ids []uint64) {
	if len(f.ids) > 0 && len(ids) > 0 && &f.ids[0] == &ids[0] {
		return
	}
	for _, id := range f.ids {
		f.hashes[hashID(id)] = false
	}
	for _, id := range ids {
		f.hashes[hashID(id)] = true
	}
	f.ids = ids
}

// find returns the numbers of the rows that have one of the IDs, given the IDs of the rows from first on.
func (f *idFilter) find(ids []int64, first int) (rows []uint16) {
	for i := f.skip(ids); i < len(ids); i += 1 + f.skip(ids[i+1:]) {
		if _, found := slices.BinarySearch(f.ids, uint64(ids[i])); found {
			rows = append(rows, uint16(first+i))
		}
	}
	return rows
}

// skip returns how many IDs precede the first that may be wanted. As a function of its own, the loop
// keeps all its variables in registers.
//
//go:noinline
func (f *idFilter) skip(ids []int64) int {
	hashes := &f.hashes
	for i, id := range ids {
		if hashes[hashID(uint64(id))] {
			return i
		}
	}
	return len(ids)
}

// patch returns the cached patch of a shard, or nil.
func (c *ChangeCache) patch(id schema.ShardID, h *segment.Header, codec *mvcc.Codec, seen copies.Shard) *patch {
	c.mu.Lock()
	defer c.mu.Unlock()
	if p := c.patches[id]; p != nil && seen.Copy(p.commit) == copies.Current && p.codec == codec && p.header.Value() == h {
		return p
	}
	return nil
}

// keepPatch caches a patch. It evicts random others, because scans come to the shards in a cycle, in
// which the least recently used patch is the next one to be needed.
func (c *ChangeCache) keepPatch(id schema.ShardID, h *segment.Header, p *patch) {
	p.header = weak.Make(h)
	c.mu.Lock()
	defer c.mu.Unlock()
	if old := c.patches[id]; old != nil {
		c.patchSize -= old.size()
	}
	c.patches[id] = p
	c.patchSize += p.size()
	c.shrink(nil)
}
