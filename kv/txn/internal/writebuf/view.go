package writebuf

import (
	"bytes"
	"cmp"
	"context"
	"math"
	"slices"
	"sync/atomic"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/scan/read"
	"github.com/dejaq/fasti/kv/storage/layout"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/meta/schema"
)

// Table describes a table that a transaction has written.
type Table struct {
	Storage schema.TableID
	// Codec comes from Unpacker. Set.Encode does not need it.
	Codec *mvcc.Codec
	// Packed means that the transaction has written parts.
	Packed bool
}

// Unpacker returns the codec that makes rows of a transaction's own parts, given the table's codec.
// It also knows the dropped columns, because a rollback to a savepoint may bring them back.
func Unpacker(tbl *schema.Table, codec *mvcc.Codec) (*mvcc.Codec, error) {
	if len(tbl.Dropped) == 0 || !codec.Packs() {
		return codec, nil
	}
	return mvcc.NewCodec(layout.WithDroppedColumns(tbl))
}

// Views has the writes to one table that a statement sees. Groups without any are left out.
type Views map[schema.GroupID]*View

// OnlyEntries restricts new views to index entries, so that they need not unpack parts.
func (all Views) OnlyEntries() {
	for _, v := range all {
		v.index = true
	}
}

// EachRow calls f with the locator of each row that was written, perhaps more than once.
func (all Views) EachRow(f func(locator []byte)) error {
	for group, v := range all {
		from, to := keys.KindBounds(group, keys.KindRow)
		err := v.older.Scan(from, to, false, func(key, _ []byte) bool {
			f(key)
			return true
		})
		if err != nil {
			return err
		}
		err = v.each(func(key []byte, w *mvcc.Write) {
			if !w.Index {
				f(key)
			}
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// View is what a statement sees of its own transaction's writes to one table in one group. It does
// not change. A nil View has no writes.
type View struct {
	buffer *Buffer
	// codec is the unpacker of the table as the transaction has written it last.
	codec *mvcc.Codec
	// index means that only index entries are wanted.
	index bool
	indexedWrites
	extents []extent      // the newer writes
	walked  *atomic.Int64 // sortedWrites.walked
}

// extent is the range of a chunk that a statement sees and the index lacks.
type extent struct {
	chunk  *chunk
	number int
	from   int    // bytes that the index has
	end    int    // bytes seen; 0: all
	ws     []byte // the seen bytes, when they were in memory as the scan began
	// omitted is how many bytes of earlier blocks a coordinator has cut out of ws.
	omitted int

	blocks []block // of the table, in order
}

// Views returns the writes to a table that the current statement sees.
func (s *Set) Views(ctx context.Context, tbl Table) (all Views, _ error) {
	for _, buf := range s.Buffers {
		v, err := buf.view(ctx, tbl)
		if err != nil {
			return nil, err
		}
		if v.older.Runs()+len(v.extents) > 0 {
			if all == nil {
				all = make(Views)
			}
			all[buf.Group.ID()] = v
		}
	}
	return all, nil
}

// EachRowAfter calls f with the rows of a table that were written between a position and Seen. Unlike a
// scan, it does not sort them, and so needs only one chunk in memory.
func (buf *Buffer) EachRowAfter(from Position, tbl Table, f func(locator, value []byte) error) error {
	extents, err := buf.extentsAfter(from, tbl.Storage)
	v := View{buffer: buf, codec: tbl.Codec, walked: new(atomic.Int64)}
	for i := 0; i < len(extents) && err == nil; i++ {
		readErr := v.walk(&extents[i], nil, nil, leastShard, greatestShard, func(key []byte, it *mvcc.Writes) bool {
			if w := &it.Write; !w.Index && len(w.Value) > 0 && !mvcc.IsStub(w.Value) {
				err = f(key, w.Value)
			}
			return err == nil
		})
		if readErr != nil {
			return readErr
		}
	}
	return err
}

// view is Set.Views for one group.
func (buf *Buffer) view(ctx context.Context, tbl Table) (*View, error) {
	id, codec := tbl.Storage, tbl.Codec
	if buf.indexed != nil {
		return &View{buffer: buf, codec: codec, indexedWrites: *buf.indexed}, nil
	}
	s := buf.sortedOf(id)
	extents, err := buf.extentsAfter(s.end, id)
	if err != nil {
		return nil, err
	}
	v := &View{buffer: buf, codec: codec, walked: &s.walked, extents: extents}
	// After an inner statement, the index may reach beyond what this statement sees.
	if buf.Seen.after(s.end) {
		if s.walks++; s.worthExtending(v, tbl.Packed) {
			if err := s.extend(ctx, v); err != nil {
				return nil, err
			}
		}
	}
	v.indexedWrites = s.view(buf.Seen)
	return v, nil
}

// extentsAfter returns the writes to a table that the statement sees after a position.
func (buf *Buffer) extentsAfter(from Position, id schema.TableID) (extents []extent, err error) {
	for at := from; buf.Seen.after(at); at = (Position{chunk: at.chunk + 1}) {
		p := extent{chunk: buf.chunks[at.chunk], number: at.chunk, from: at.offset}
		if at.chunk == buf.Seen.chunk {
			p.end = buf.Seen.offset
		}
		buf.mu.Lock()
		if !p.chunk.off {
			p.ws = p.chunk.ws.Bytes()
			if p.end > 0 {
				p.ws = p.ws[:p.end:p.end]
			}
		}
		buf.mu.Unlock()
		if err := p.find(id); err != nil {
			return nil, err
		}
		if len(p.blocks) > 0 {
			extents = append(extents, p)
		}
	}
	return extents, nil
}

// find lists the blocks of a table.
func (p *extent) find(id schema.TableID) error {
	if all := p.chunk.blocks; all != nil {
		for i, b := range all {
			if b.shard.Table == id && (p.end == 0 || b.offset < p.end) && (i+1 == len(all) || all[i+1].offset > p.from) {
				p.blocks = append(p.blocks, block{b.shard, max(b.offset, p.from)})
			}
		}
		return nil
	}
	var last schema.ShardID
	for off := p.from; off < len(p.ws); {
		at := max(off, 1)
		b, next, err := mvcc.NextBlock(p.ws, off)
		if err != nil {
			return err
		}
		if n := len(p.blocks); b.Shard.Table == id && (n == 0 || last != b.Shard) {
			p.blocks = append(p.blocks, block{b.Shard, at})
		}
		last, off = b.Shard, next
	}
	return nil
}

// Overlay returns the newest write of each key in the range of a unit, or nil if there is none. It
// reads staged chunks from r, or from the group's leader if r is nil.
func (v *View) Overlay(c *ChunkCache, r store.Reader, u *read.Unit) (*mvcc.Overlay, error) {
	if v == nil {
		return nil, nil
	}
	o, err := v.Newer(c, r, u)
	if err != nil {
		return nil, err
	}
	older, _, err := v.Indexed(u.From, u.To, false, math.MaxInt)
	return o.Over(older), err
}

// Value returns the newest write of one row of a shard. v may be nil.
func (v *View) Value(locator []byte, shard schema.ShardID) (value []byte, ok bool, err error) {
	if v == nil {
		return nil, false, nil
	}
	from, to := keys.Bounds(locator)
	o, err := v.Newer(nil, nil, &read.Unit{First: shard, Last: shard, From: from, To: to})
	if err != nil {
		return nil, false, err
	}
	if value, ok = o.Get(locator); ok {
		return value, true, nil
	}
	return v.older.Get(locator)
}

// Newer is Overlay without the indexed writes.
func (v *View) Newer(c *ChunkCache, r store.Reader, u *read.Unit) (*mvcc.Overlay, error) {
	if v == nil {
		return nil, nil
	}
	from, to := u.From[:len(u.From)-1], u.To[:len(u.To)-1] // as locators are: without an end
	var all gathered
	for i := range v.extents {
		err := v.walk(&v.extents[i], c, r, u.First, u.Last, func(key []byte, it *mvcc.Writes) bool {
			switch {
			case bytes.Compare(key, from) < 0 || bytes.Compare(key, to) >= 0:
			case v.extents[i].ws == nil: // else each overlay might hold a copy of the whole chunk
				all.add(key, all.keep(it.Write.Value))
			default:
				all.add(key, it.Write.Value)
			}
			return true
		})
		if err != nil {
			return nil, err
		}
	}
	return all.overlay(), nil
}

// each calls f with all writes that the index lacks, as walk does.
func (v *View) each(f func(key []byte, k *mvcc.Write)) (err error) {
	for i := 0; i < len(v.extents) && err == nil; i++ {
		err = v.walk(&v.extents[i], nil, nil, leastShard, greatestShard, func(key []byte, it *mvcc.Writes) bool {
			f(key, &it.Write)
			return true
		})
	}
	return err
}

// walk calls f with the writes of an extent to the shards first … last, oldest first, and with their store keys without
// a version, which are valid until f returns; false ends it.
func (v *View) walk(p *extent, c *ChunkCache, r store.Reader, first, last schema.ShardID, f func(key []byte, it *mvcc.Writes) bool) (err error) {
	var ws, key []byte
	for _, b := range p.blocks {
		if b.shard.Compare(first) < 0 || b.shard.Compare(last) > 0 {
			continue
		}
		if ws == nil {
			if ws, err = c.bytes(v.buffer, p, r); err != nil {
				return err
			}
			key = make([]byte, 0, keys.RowOffset+32) // and the keys of most tables
		}
		it := mvcc.ReadWritesAt(ws, b.offset)
		if !v.index {
			it.Unpack(v.codec)
		}
		for it.Next() && it.Write.Shard == b.shard {
			if k := &it.Write; k.Kind != mvcc.Lock && (k.Index || !v.index) {
				if key = k.AppendLocator(key[:0], v.buffer.Group.ID()); !f(key, it) {
					return nil
				}
			}
		}
		v.walked.Add(int64(it.Offset() - b.offset))
		if err := it.Err(); err != nil {
			return err
		}
	}
	return nil
}

// gathered are writes, oldest first, that become an overlay.
type gathered struct {
	entries []mvcc.OverlayEntry
	arena   []byte
}

// add copies the key, not the value.
func (g *gathered) add(key, value []byte) {
	g.entries = append(g.entries, mvcc.OverlayEntry{Key: g.keep(key), Value: value})
}

// keep returns a copy.
func (g *gathered) keep(b []byte) []byte {
	if cap(g.arena)-len(g.arena) < len(b) {
		g.arena = make([]byte, 0, max(128, min(32<<10, 2*cap(g.arena)), len(b)))
	}
	n := len(g.arena)
	g.arena = append(g.arena, b...)
	return slices.Clip(g.arena[n:])
}

// overlay returns the newest write of each key, nil if there is none.
func (g *gathered) overlay() *mvcc.Overlay {
	entries := g.entries
	if len(entries) == 0 {
		return nil
	}
	slices.SortStableFunc(entries, func(a, b mvcc.OverlayEntry) int { return bytes.Compare(a.Key, b.Key) })
	n := 0
	for i := range entries {
		if i+1 < len(entries) && bytes.Equal(entries[i].Key, entries[i+1].Key) {
			continue // a later write follows
		}
		entries[n] = entries[i]
		n++
	}
	return mvcc.NewOverlay(entries[:n])
}

// Backlog returns how much work a search of the view is: the number of sorted runs in the index,
// and the bytes of the writes that the index lacks.
func (v *View) Backlog() (runs, unsorted int) {
	for _, p := range v.extents {
		unsorted += cmp.Or(p.end, p.chunk.size) - p.from
	}
	return v.older.Runs(), unsorted
}

// MayHaveWritten reports whether the transaction may have written a key of one kind in a shard. prefix
// is what those keys begin with. v may be nil.
func (v *View) MayHaveWritten(shard schema.ShardID, prefix []byte) bool {
	if v == nil {
		return false
	}
	for i := range v.extents {
		if slices.ContainsFunc(v.extents[i].blocks, func(b block) bool { return b.shard == shard }) {
			return true
		}
	}
	found, end := false, keys.AppendAfter(nil, prefix)
	err := v.older.Scan(prefix, end[:len(end)-1], false, func(_, _ []byte) bool {
		found = true
		return false
	})
	return found || err != nil // the scan of that shard reports the error
}
