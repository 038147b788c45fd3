package writebuf

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/replication/route"
	"github.com/dejaq/fasti/kv/storage/writeindex"
	"github.com/dejaq/fasti/kv/txn/internal/txnerr"
	"github.com/dejaq/fasti/meta/schema"
)

// A scan at a site must see the transaction's own writes. Sending all of them with each scan would
// make a long transaction take quadratic time. After some scans, the site therefore keeps an index of
// the writes, and each further scan brings only an update. The index is a cache: if the site has lost
// it or has missed an update, it refuses the scan, and the coordinator sends all writes again.

const (
	// SiteIndexBytes is the size of a transaction from which it asks sites to keep its writes.
	SiteIndexBytes = 16 << 10
	// maxSiteIndexes bounds the indexes that no scan uses.
	maxSiteIndexes = 256
	// SiteIndexIdle is how long a site keeps such an index. It is not told when a transaction ends.
	SiteIndexIdle = 5 * time.Second
)

// ErrNoSiteIndex means that a site has lost its index, or has missed an update of it.
var ErrNoSiteIndex = errors.New("txn: the site lacks the transaction's earlier writes")

// sentWrites is what a coordinator knows about the index that a site has of one buffer and table.
type sentWrites struct {
	// generation tells the index from earlier ones, for which requests may still be on their way.
	generation uint64
	// scans counts the scans that have sent all writes, and updates those that have sent an update.
	scans   int
	updates uint64
	// end is the position up to which the index is valid. A rollback lowers it.
	end Position
}

// indexUpdate brings a site's index up to date for one scan.
type indexUpdate struct {
	group              schema.GroupID
	generation, number uint64
	// extents replace the writes after from. The scan reads those up to seen.
	from, seen Position
	extents    []extent
}

// nextIndexUpdate returns the update for a scan of a table, or nil if the scan should send all writes.
func (buf *Buffer) nextIndexUpdate(tbl Table) (*indexUpdate, error) {
	storage := tbl.Storage
	sent, walks := &buf.sortedOf(storage).sent, buf.set.env.SortWalks
	if tbl.Packed { // packed rows take many times their space in an index
		walks = max(walks, min(walks*len(buf.chunks), postponedWalks))
	}
	if sent.updates == 0 && sent.scans < walks {
		sent.scans++
		return nil, nil
	}
	if err := buf.Wait(); err != nil {
		return nil, txnerr.FromGroup(err)
	}
	extents, err := buf.extentsAfter(sent.end, storage)
	if err != nil {
		return nil, err
	}
	u := &indexUpdate{buf.Group.ID(), sent.generation, sent.updates, sent.end, buf.Seen, extents}
	if sent.updates++; buf.Seen.after(sent.end) {
		sent.end = buf.Seen
	}
	return u, nil
}

// ForgetSiteIndexes makes the next scans of some groups send all writes again.
func (s *Set) ForgetSiteIndexes(storage schema.TableID, groups []*route.Group) {
	for _, buf := range s.Buffers {
		if x := buf.sorted[storage]; x != nil && buf.isIn(groups) {
			x.sent = sentWrites{generation: x.sent.generation + 1}
		}
	}
}

func (u *indexUpdate) write(w *wire.Writer) {
	w.Uint(uint64(u.group))
	w.Uint(u.generation)
	w.Uint(u.number)
	for _, p := range []Position{u.from, u.seen} {
		w.Len(p.chunk)
		w.Len(p.offset)
	}
	wire.WriteList(w, u.extents, func(p extent) {
		// A write set is one byte for its format, followed by blocks, so the earlier blocks can be cut
		// out. A staged chunk goes without bytes, because the site has it in its store.
		if p.ws != nil && p.from > 0 {
			p.ws, p.omitted = slices.Concat(p.ws[:1], p.ws[p.from:]), p.from-1
		}
		w.Len(p.number)
		w.Len(p.end)
		w.Len(p.omitted)
		w.Bytes(p.ws)
		wire.WriteList(w, p.blocks, func(b block) {
			route.WriteShardID(w, b.shard)
			w.Len(b.offset - p.omitted)
		})
	})
}

func readIndexUpdate(r *wire.Reader) *indexUpdate {
	number := func() int { return int(r.UintMax(replica.MaxChunk)) }
	u := &indexUpdate{
		group: route.ReadGroupID(r), generation: r.Uint(), number: r.Uint(),
		from: Position{number(), number()}, seen: Position{number(), number()},
	}
	u.extents = wire.ReadList(r, func() extent {
		p := extent{chunk: &chunk{off: true}, number: number(), end: number(), omitted: number(), ws: r.Bytes()}
		p.blocks = wire.ReadList(r, func() block { return block{route.ReadShardID(r), number()} })
		if len(p.ws) == 0 {
			p.ws = nil
		} else if slices.ContainsFunc(p.blocks, func(b block) bool { return b.offset > len(p.ws) }) {
			r.Fail("invalid write set")
		}
		return p
	})
	return u
}

// applyIndexUpdate adds the buffer of one group, which reads from the site's index.
func (in *Received) applyIndexUpdate(ctx context.Context, u *indexUpdate) error {
	env := in.set.env
	x := env.siteIndexes.acquire(siteIndexKey{in.set.Txn, u.group, in.table.Storage, u.generation}, &env.Space)
	in.indexes = append(in.indexes, x)
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.updates != u.number {
		return ErrNoSiteIndex
	}
	buf := in.set.Add(in.router.Group(u.group), false)
	x.truncate(u.from)
	if err := x.addExtents(ctx, &View{buffer: buf, codec: in.table.Codec, extents: u.extents, walked: &x.walked}); err != nil {
		// The disk may be full, for example. The scan can still succeed without an index.
		return cmp.Or(context.Cause(ctx), fmt.Errorf("%w: %s", ErrNoSiteIndex, err.Error()))
	}
	x.updates++
	buf.indexed = new(x.view(u.seen))
	return nil
}

type siteIndexKey struct {
	txn        replica.TxnID
	group      schema.GroupID
	storage    schema.TableID
	generation uint64
}

// siteIndex is a site's index of one buffer and table.
type siteIndex struct {
	mu sync.Mutex // guards the next two fields
	sortedWrites
	updates uint64

	// The mutex of siteIndexes guards these.
	visits   int
	lastUsed time.Time
}

// siteIndexes has the indexes of a site. Their memory counts against Env.Space.
type siteIndexes struct {
	mu    sync.Mutex
	byKey map[siteIndexKey]*siteIndex
}

// acquire returns an index, which is empty if the site had none, and keeps it until release.
func (s *siteIndexes) acquire(key siteIndexKey, space *writeindex.Space) *siteIndex {
	s.mu.Lock()
	defer s.mu.Unlock()
	x := s.byKey[key]
	if x == nil {
		if s.byKey == nil {
			s.byKey = map[siteIndexKey]*siteIndex{}
		}
		for idle := SiteIndexIdle; len(s.byKey) >= maxSiteIndexes && idle > 0; idle /= 2 {
			s.evictLocked(idle)
		}
		x = &siteIndex{sortedWrites: sortedWrites{index: writeindex.New(space)}}
		s.byKey[key] = x
	}
	x.visits++
	return x
}

func (s *siteIndexes) release(x *siteIndex) {
	s.mu.Lock()
	defer s.mu.Unlock()
	x.visits--
	x.lastUsed = time.Now()
}

// EvictSiteIndexes removes the indexes that no scan has used for some time.
func (e *Env) EvictSiteIndexes(idle time.Duration) {
	s := &e.siteIndexes
	s.mu.Lock()
	defer s.mu.Unlock()
	s.evictLocked(idle)
}

func (s *siteIndexes) evictLocked(idle time.Duration) {
	for key, x := range s.byKey {
		if x.visits == 0 && time.Since(x.lastUsed) >= idle {
			x.index.Truncate(0)
			delete(s.byKey, key)
		}
	}
}
