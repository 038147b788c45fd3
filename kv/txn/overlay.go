package txn

import (
	"bytes"
	"context"
	"math"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/dejaq/fasti/kv/keys"
	"github.com/dejaq/fasti/kv/layout"
	"github.com/dejaq/fasti/kv/mvcc"
	"github.com/dejaq/fasti/kv/store"
	"github.com/dejaq/fasti/kv/writeindex"
	"github.com/dejaq/fasti/meta/schema"
)

// cacheBytes bounds the staged pieces that one scan keeps in memory, and one part in cachePart of the store's cache
// those of all scans.
const (
	cacheBytes = 32 << 20
	cachePart  = 8
)

// written is what a statement sees of its own transaction's writes to one table in one
// group. It does not change while the scan lives.
type written struct {
	list *list
	// codec is the unpacker of the table as the transaction has written it last.
	codec *mvcc.Codec
	// index: nobody asks for rows, only for entries of indexes.
	index  bool
	older  writeindex.View // the older writes
	parts  []part          // the newer ones
	walked *atomic.Int64   // sortedWrites.walked
}

// part is the seen piece of a list, or what is seen of it.
type part struct {
	piece *piece
	chunk int
	from  int    // bytes that the index has
	end   int    // bytes seen; 0: all
	ws    []byte // the seen bytes, when they were in memory as the scan began
	// omitted is how many bytes of earlier blocks a coordinator has cut out of ws.
	omitted int

	blocks []block // of the table, in order
}

// written returns what the current statement sees of the transaction's writes to a
// table, by group. Groups without any are not in it.
func (t *Txn) written(ctx context.Context, id schema.TableID) (map[schema.GroupID]*written, error) {
	if t.tables[id] == nil {
		return nil, nil
	}
	codec, err := t.tables[id].unpacker()
	if err != nil {
		return nil, err
	}
	var all map[schema.GroupID]*written
	for _, l := range t.lists {
		w, err := l.written(ctx, id, codec)
		if err != nil {
			return nil, err
		}
		if w.older.Runs()+len(w.parts) > 0 {
			if all == nil {
				all = make(map[schema.GroupID]*written)
			}
			all[l.group.ID()] = w
		}
	}
	return all, nil
}

// unpacker returns the codec that makes rows of the transaction's own parts. It has the columns that were dropped
// too: RollbackTo may bring them back.
func (w *table) unpacker() (_ *mvcc.Codec, err error) {
	if len(w.tbl.Dropped) == 0 || !w.codec.Packs() {
		return w.codec, nil
	}
	if w.whole == nil {
		w.whole, err = mvcc.NewCodec(layout.WithDroppedColumns(w.tbl))
	}
	return w.whole, err
}

// written is Txn.written for one group.
func (l *list) written(ctx context.Context, id schema.TableID, codec *mvcc.Codec) (*written, error) {
	if l.indexed != nil {
		return &written{list: l, codec: codec, older: *l.indexed}, nil
	}
	s := l.sortedOf(id)
	parts, err := l.partsAfter(s.end, id)
	if err != nil {
		return nil, err
	}
	w := &written{list: l, codec: codec, walked: &s.walked, parts: parts}
	// After an inner statement, the index may reach beyond what this statement sees.
	if l.seen.after(s.end) {
		if s.walks++; s.worthExtending(w, l.txn.tables[id].part != nil) {
			if err := s.extend(ctx, w); err != nil {
				return nil, err
			}
		}
	}
	w.older = s.index.View(l.seen.inIndex())
	return w, nil
}

// partsAfter returns the writes to a table that the statement sees after a position.
func (l *list) partsAfter(from position, id schema.TableID) (parts []part, err error) {
	for at := from; l.seen.after(at); at = (position{piece: at.piece + 1}) {
		p := part{piece: l.pieces[at.piece], chunk: at.piece, from: at.offset}
		if at.piece == l.seen.piece {
			p.end = l.seen.offset
		}
		l.mu.Lock()
		if !p.piece.off {
			p.ws = p.piece.ws.Bytes()
			if p.end > 0 {
				p.ws = p.ws[:p.end:p.end]
			}
		}
		l.mu.Unlock()
		if err := p.find(id); err != nil {
			return nil, err
		}
		if len(p.blocks) > 0 {
			parts = append(parts, p)
		}
	}
	return parts, nil
}

// find lists the blocks of a table.
func (p *part) find(id schema.TableID) error {
	if all := p.piece.blocks; all != nil {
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

// pieceCache keeps pieces that were read back from their group, first come. Readers
// share it. A nil one keeps none.
type pieceCache struct {
	mu   sync.Mutex
	m    map[*piece][]byte
	size int64 // of DB.pieces, until the scan is closed
}

// bytes returns the seen bytes of a part.
func (c *pieceCache) bytes(l *list, p *part, r store.Reader) ([]byte, error) {
	if p.ws != nil {
		return p.ws, nil
	}
	ws := c.get(p.piece)
	if ws == nil {
		var err error
		if ws, err = l.bytes(p.piece, p.chunk, r); err != nil {
			return nil, err
		}
		c.keep(l.txn.db, p.piece, ws)
	}
	if p.end > 0 {
		ws = ws[:p.end]
	}
	return ws, nil
}

func (c *pieceCache) get(p *piece) []byte {
	if c == nil {
		return nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.m[p]
}

func (c *pieceCache) keep(db *DB, p *piece, ws []byte) {
	if c == nil {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	size := int64(len(ws))
	if c.m[p] != nil || c.size+size > cacheBytes {
		return
	}
	if db.pieces.Add(size) > db.opts.Data.CacheBytes()/cachePart {
		db.pieces.Add(-size)
		return
	}
	if c.m == nil {
		c.m = make(map[*piece][]byte)
	}
	c.m[p] = ws
	c.size += size
}

// overlay returns the newest writes of each key of [from, to), bounds of store keys in
// the shards first … last; nil if there are none, or w is.
func (w *written) overlay(c *pieceCache, r store.Reader, first, last schema.ShardID, from, to []byte) (*mvcc.Overlay, error) {
	if w == nil {
		return nil, nil
	}
	o, err := w.newer(c, r, first, last, from, to)
	if err != nil {
		return nil, err
	}
	older, _, err := readSorted(w.older, from, to, false, math.MaxInt)
	return o.Over(older), err
}

// value returns the newest write of one row of a shard. w may be nil.
func (w *written) value(locator []byte, shard schema.ShardID) (value []byte, ok bool, err error) {
	if w == nil {
		return nil, false, nil
	}
	from, to := keys.Bounds(locator)
	o, err := w.newer(nil, nil, shard, shard, from, to)
	if err != nil {
		return nil, false, err
	}
	if value, ok = o.Get(locator); ok {
		return value, true, nil
	}
	return w.older.Get(locator)
}

// newer is overlay without the indexed writes.
func (w *written) newer(c *pieceCache, r store.Reader, first, last schema.ShardID, from, to []byte) (*mvcc.Overlay, error) {
	from, to = from[:len(from)-1], to[:len(to)-1] // as locators are: without an end
	var all gathered
	for i := range w.parts {
		err := w.walk(&w.parts[i], c, r, first, last, func(key []byte, it *mvcc.Writes) bool {
			switch {
			case bytes.Compare(key, from) < 0 || bytes.Compare(key, to) >= 0:
			case w.parts[i].ws == nil: // else each overlay might hold a copy of the whole piece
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
func (w *written) each(f func(key []byte, k *mvcc.Write)) (err error) {
	for i := 0; i < len(w.parts) && err == nil; i++ {
		err = w.walk(&w.parts[i], nil, nil, leastShard, greatestShard, func(key []byte, it *mvcc.Writes) bool {
			f(key, &it.Write)
			return true
		})
	}
	return err
}

// walk calls f with the writes of a part to the shards first … last, oldest first, and with their store keys without
// a version, which are valid until f returns; false ends it.
func (w *written) walk(p *part, c *pieceCache, r store.Reader, first, last schema.ShardID, f func(key []byte, it *mvcc.Writes) bool) (err error) {
	var ws, key []byte
	for _, b := range p.blocks {
		if b.shard.Compare(first) < 0 || b.shard.Compare(last) > 0 {
			continue
		}
		if ws == nil {
			if ws, err = c.bytes(w.list, p, r); err != nil {
				return err
			}
			key = make([]byte, 0, keys.RowOffset+32) // and the keys of most tables
		}
		it := mvcc.ReadWritesAt(ws, b.offset)
		if !w.index {
			it.Unpack(w.codec)
		}
		for it.Next() && it.Write.Shard == b.shard {
			if k := &it.Write; k.Kind != mvcc.Lock && (k.Index || !w.index) {
				if key = k.AppendLocator(key[:0], w.list.group.ID()); !f(key, it) {
					return nil
				}
			}
		}
		w.walked.Add(int64(it.Offset() - b.offset))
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
