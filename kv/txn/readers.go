package txn

import (
	"cmp"
	"sync"

	"github.com/dejaq/fasti/kv/replication/manager"
	"github.com/dejaq/fasti/meta/schema"
)

// readers tracks the timestamps at which open transactions read, and at which their writes are checked.
// Versions that only older reads could see are garbage.
type readers struct {
	mu sync.Mutex
	// open are the transactions that hold a timestamp, Snapshot.hold.
	open map[*Txn]struct{}
	// newest is the highest timestamp at which anything has been read. All later statements read above
	// it, except those of AutocommitStatement.
	newest schema.Timestamp
	// released is the highest horizon so far. An AutocommitStatement may read below newest, but not below
	// released, nor below floor, which was taken after the catalog had these definitions.
	released, floor schema.Timestamp
	definitions     int64
	// recent has the values of newest at the last two calls of horizon, the older one first.
	recent [2]schema.Timestamp
}

// enter keeps the versions that t may read from now on from being collected. A transaction that has
// written keeps its earlier hold, because its writes are checked at that timestamp.
func (r *readers) enter(t *Txn) {
	if t.Snapshot.hold != 0 && t.Snapshot.scope == nil && (len(t.buffered.Buffers) > 0 || t.nesting.needsOldSnapshot()) {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	t.Snapshot.hold, t.Snapshot.scope = max(r.newest, 1), nil
	r.open[t] = struct{}{}
}

// read notes at which timestamp t reads, after enter.
func (r *readers) read(t *Txn, at schema.Timestamp) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.newest = max(r.newest, at)
	if len(t.buffered.Buffers) == 0 && !t.nesting.needsOldSnapshot() {
		t.Snapshot.hold = at
	}
}

func (r *readers) leave(t *Txn) {
	if t.Snapshot.hold == 0 {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	t.Snapshot.hold, t.Snapshot.scope = 0, nil
	delete(r.open, t)
}

// pin gives p the same hold on old versions that t has now. The hold lasts until leave is called for p.
func (r *readers) pin(p, t *Txn) {
	r.mu.Lock()
	defer r.mu.Unlock()
	p.Snapshot.hold, p.Snapshot.scope = cmp.Or(t.Snapshot.hold, t.Snapshot.present), t.Snapshot.scope
	r.open[p] = struct{}{}
}

// lift notes that all future reads are above a timestamp.
func (r *readers) lift(ts schema.Timestamp) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.newest = max(r.newest, ts)
}

// last returns the highest timestamp at which anything has been read.
func (r *readers) last() schema.Timestamp {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.newest
}

// horizon returns the timestamps below which no transaction of this node reads any more.
func (r *readers) horizon() manager.Horizon {
	r.mu.Lock()
	defer r.mu.Unlock()
	h := manager.Horizon{All: r.newest}
	for t := range r.open {
		if t.Snapshot.scope == nil || len(t.Snapshot.scope.storages) > maxHeldTables {
			h.All = min(h.All, t.Snapshot.hold)
			continue
		}
		for storage := range t.Snapshot.scope.storages {
			h.Hold(storage, t.Snapshot.hold)
		}
	}
	r.released, r.recent = max(r.released, h.All), [2]schema.Timestamp{r.recent[1], r.newest}
	return h
}

// holdFrom makes t hold a timestamp that is at or above ts and has not been released, and returns it.
//
// A low one is best, because a read then need not wait for the commits in flight. But if each statement took
// the lowest, overlapping statements would pass the same timestamp on, and no garbage would ever be collected.
// So it is at least what was the newest a moment ago.
func (r *readers) holdFrom(t *Txn, ts schema.Timestamp) schema.Timestamp {
	r.mu.Lock()
	defer r.mu.Unlock()
	t.Snapshot.hold = max(ts, r.released, r.recent[0])
	r.newest, r.open[t] = max(r.newest, t.Snapshot.hold), struct{}{}
	return t.Snapshot.hold
}
