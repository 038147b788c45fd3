package txn

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/dejaq/fasti/kv/replica"
	"github.com/dejaq/fasti/kv/route"
	"github.com/dejaq/fasti/kv/wire"
	"github.com/dejaq/fasti/kv/writeindex"
	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/schema"
)

// A scan at a site must see the transaction's own writes. Sending all of them with each scan would
// make a long transaction take quadratic time. After some scans, the site therefore keeps an index of
// the writes, and each further scan brings only an update. The index is a cache: if the site has lost
// it or has missed an update, it refuses the scan, and the coordinator sends all writes again.

const (
	// siteIndexBytes is the size of a transaction from which it asks sites to keep its writes.
	siteIndexBytes = 16 << 10
	// A site keeps at most maxSiteIndexes that no scan uses, each for at most siteIndexIdle. Nobody
	// tells it when a transaction has ended.
	maxSiteIndexes = 256
	siteIndexIdle  = 5 * time.Second
)

var errNoSiteIndex = errors.New("txn: the site lacks the transaction's earlier writes")

// sentWrites is what a coordinator knows about the index that a site has of one list and table.
type sentWrites struct {
	// generation tells the index from earlier ones, for which requests may still be on their way.
	generation uint64
	// scans counts the scans that have sent all writes, and updates those that have sent an update.
	scans   int
	updates uint64
	// end is the position up to which the index is valid. A rollback lowers it.
	end position
}

// indexUpdate brings a site's index up to date for one scan.
type indexUpdate struct {
	group              schema.GroupID
	generation, number uint64
	// parts replace the writes after from. The scan reads those up to seen.
	from, seen position
	parts      []part
}

// nextIndexUpdate returns the update for a scan of a table, or nil if the scan should send all writes.
func (l *list) nextIndexUpdate(storage schema.TableID) (*indexUpdate, error) {
	t := l.txn
	if t.bytes < siteIndexBytes || t.view.Level() < cluster.LevelSiteIndexes {
		return nil, nil
	}
	sent, walks := &l.sortedOf(storage).sent, t.db.opts.sortWalks
	if t.tables[storage].part != nil { // packed rows take many times their space in an index
		walks = max(walks, min(walks*len(l.pieces), postponedWalks))
	}
	if sent.updates == 0 && sent.scans < walks {
		sent.scans++
		return nil, nil
	}
	if err := l.wait(); err != nil {
		return nil, groupError(err)
	}
	parts, err := l.partsAfter(sent.end, storage)
	if err != nil {
		return nil, err
	}
	u := &indexUpdate{l.group.ID(), sent.generation, sent.updates, sent.end, l.seen, parts}
	if sent.updates++; l.seen.after(sent.end) {
		sent.end = l.seen
	}
	return u, nil
}

// forgetSiteIndexes makes the next scans of some groups send all writes again.
func (t *Txn) forgetSiteIndexes(storage schema.TableID, groups []*route.Group) {
	for _, l := range t.lists {
		if s := l.sorted[storage]; s != nil && slices.Contains(groups, l.group) {
			s.sent = sentWrites{generation: s.sent.generation + 1}
		}
	}
}

func (u *indexUpdate) write(w *wire.Writer) {
	w.Uint(uint64(u.group))
	w.Uint(u.generation)
	w.Uint(u.number)
	for _, p := range []position{u.from, u.seen} {
		w.Len(p.piece)
		w.Len(p.offset)
	}
	wire.WriteList(w, u.parts, func(p part) {
		// A write set is one byte for its format, followed by blocks, so the earlier blocks can be cut
		// out. A staged piece goes without bytes, because the site has it in its store.
		if p.ws != nil && p.from > 0 {
			p.ws, p.omitted = slices.Concat(p.ws[:1], p.ws[p.from:]), p.from-1
		}
		w.Len(p.chunk)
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
		from: position{number(), number()}, seen: position{number(), number()},
	}
	u.parts = wire.ReadList(r, func() part {
		p := part{piece: &piece{off: true}, chunk: number(), end: number(), omitted: number(), ws: r.Bytes()}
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

// applyIndexUpdate gives a visiting transaction the writes of one group. endVisit releases them.
func (t *Txn) applyIndexUpdate(ctx context.Context, u *indexUpdate) error {
	storage := t.visit.point.storage
	codec, err := t.tables[storage].unpacker()
	if err != nil {
		return err
	}
	x := t.db.siteIndexes.acquire(siteIndexKey{t.id, u.group, storage, u.generation}, &t.db.sorted)
	t.visit.indexes = append(t.visit.indexes, x)
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.updates != u.number {
		return errNoSiteIndex
	}
	l := &list{txn: t, group: t.db.leader(u.group)}
	x.index.Truncate(u.from.inIndex())
	if err := x.addParts(ctx, &written{list: l, codec: codec, parts: u.parts, walked: &x.walked}); err != nil {
		// The disk may be full, for example. The scan can still succeed without an index.
		return cmp.Or(context.Cause(ctx), fmt.Errorf("%w: %s", errNoSiteIndex, err.Error()))
	}
	x.updates++
	l.indexed = new(x.index.View(u.seen.inIndex()))
	t.lists = append(t.lists, l)
	return nil
}

type siteIndexKey struct {
	txn        replica.TxnID
	group      schema.GroupID
	storage    schema.TableID
	generation uint64
}

// siteIndex is a site's index of one list and table.
type siteIndex struct {
	mu sync.Mutex // guards the next two fields
	sortedWrites
	updates uint64

	// The mutex of siteIndexes guards these.
	visits   int
	lastUsed time.Time
}

// siteIndexes has the indexes of a site. Their memory counts against DB.sorted.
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
		for idle := siteIndexIdle; len(s.byKey) >= maxSiteIndexes && idle > 0; idle /= 2 {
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

// evict removes the indexes that no scan has used for some time.
func (s *siteIndexes) evict(idle time.Duration) {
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
