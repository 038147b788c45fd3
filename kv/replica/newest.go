package replica

import (
	"bytes"
	"errors"

	"github.com/dejaq/fasti/kv/directory"
	"github.com/dejaq/fasti/kv/invariants"
	"github.com/dejaq/fasti/kv/keys"
	"github.com/dejaq/fasti/kv/mvcc"
	"github.com/dejaq/fasti/kv/store"
	"github.com/dejaq/fasti/meta/schema"
)

const (
	// newestPart is which part of a store's cache each of the two generations of newestRows may
	// take, in one group.
	newestPart = 512
	// newestRowMost is the longest value that is kept, newestRowCost about what a row takes beside
	// its key and its value.
	newestRowMost, newestRowCost = 1 << 10, 160
	// smallSet is the longest write set whose rows are kept: loads are not looked up soon.
	smallSet = 4 << 10
)

// newestRows has the newest versions of rows that small transactions have changed, or somebody has
// looked up, lately. The store has them too, but to find one there costs as much as all else that is
// done for a row. The machine's mu guards it; it changes when an entry is published.
//
// A row that nobody asks for while the young generation fills goes with the old one.
//
// Package directory has only busy shards, so it does not replace this cache.
type newestRows struct {
	young, old  map[string]*newestRow // by locator
	bytes, aged int                   // of young and of old, about
	most        int                   // of bytes
	share       *store.Share          // has both; nil when the machine is closed

	// What the entry being applied writes: the applier's.
	written []rowWritten
	buf     []byte
}

type newestRow struct {
	locator string
	// shard has the row. One that was dropped is no more the group's, whatever has its id now.
	shard *shard
	ts    schema.Timestamp // 0: there is no version
	// asOf: the row had no newer version then. That holds until a commit which does not tell its rows, or not all:
	// of a transaction that writes in pieces, the large ones are not told.
	asOf  schema.Timestamp
	value []byte // empty for a tombstone
}

// rowWritten is a version that buf has: its locator up to value, and its value up to end.
type rowWritten struct {
	shard      *shard
	ts         schema.Timestamp
	inserted   bool
	value, end int
}

// note takes in what an entry writes.
func (n *newestRows) note(s *shard, w *mvcc.Write, ts schema.Timestamp, locator []byte) {
	n.buf = append(n.buf, locator...)
	at := len(n.buf)
	n.buf = append(n.buf, w.Value...)
	n.written = append(n.written, rowWritten{s, ts, w.Kind == mvcc.Insert, at, len(n.buf)})
}

// publish takes over what was noted, before the shards know of it.
func (n *newestRows) publish() {
	from := 0
	for _, w := range n.written {
		locator, value := n.buf[from:w.value], n.buf[w.value:w.end]
		from = w.end
		// A commit of two phases may come late, when its row was changed elsewhere and is here again.
		r, last := n.get(locator), w.shard.lastTS
		if r != nil && r.shard == w.shard {
			last = r.ts
		} else if w.inserted {
			continue // until somebody looks for it
		}
		if w.ts >= last {
			n.put(r, locator, newestRow{shard: w.shard, ts: w.ts, asOf: w.ts, value: value})
		}
	}
	n.written, n.buf = n.written[:0], n.buf[:0]
}

// get returns the row with a locator, nil if it is not here.
func (n *newestRows) get(locator []byte) *newestRow {
	if r := n.young[string(locator)]; r != nil {
		return r
	}
	r := n.old[string(locator)]
	if r != nil {
		n.keep(r)
	}
	return r
}

// put makes r, or a new row if that is nil, the version v, whose value is copied.
func (n *newestRows) put(r *newestRow, locator []byte, v newestRow) {
	if len(v.value) > newestRowMost {
		if r != nil {
			r.shard = nil
		}
		return
	}
	fresh := r == nil
	if fresh {
		r = &newestRow{locator: string(locator)}
	}
	before := cap(r.value)
	r.shard, r.ts, r.asOf, r.value = v.shard, v.ts, v.asOf, append(r.value[:0], v.value...)
	if fresh {
		n.keep(r)
	} else {
		n.bytes += cap(r.value) - before
	}
}

// keep brings a row into the young generation.
func (n *newestRows) keep(r *newestRow) {
	if n.young == nil || n.bytes > n.most {
		n.old, n.young, n.aged, n.bytes = n.young, make(map[string]*newestRow), n.bytes, 0
	}
	n.young[r.locator] = r
	n.bytes += newestRowCost + len(r.locator) + cap(r.value)
	if n.share != nil {
		n.share.Hold(int64(n.bytes + n.aged))
	}
}

// newestOf returns the newest version of a row, nil if it is not in memory; mu is held.
func (m *machine) newestOf(id schema.ShardID, locator []byte) *newestRow {
	r := m.rows.get(locator)
	if r == nil || r.shard == nil || r.shard != m.shards.inUse[id] || r.asOf <= r.shard.untoldTS {
		return nil
	}
	return r
}

// Newest appends to dst the value of a row at a timestamp, nothing if it has none, when that is its
// newest and in memory. The caller has passed KeyBarrier or ReadBarrier, as before a look into
// the data store.
func (g *Group) Newest(id schema.ShardID, locator []byte, at schema.Timestamp, dst []byte) (value []byte, ok bool) {
	g.m.mu.Lock()
	defer g.m.mu.Unlock()
	r := g.m.newestOf(id, locator)
	if r == nil || r.ts > at {
		return dst, false
	}
	if invariants.Enabled {
		g.m.checkNewest(r, at)
	}
	return append(dst, r.value...), true
}

// Free reports whether a shard is known to have never had the row with a locator, as of what is published.
func (g *Group) Free(id schema.ShardID, locator []byte) bool {
	g.m.mu.Lock()
	defer g.m.mu.Unlock()
	s := g.m.shards.inUse[id]
	return s != nil && s.topped && bytes.Compare(locator[keys.RowOffset:], s.top) > 0 || g.m.ends.free(s, locator)
}

// Found tells of a version that was the newest of a row at a timestamp, in the data store behind a
// barrier, or with ts 0 that there was none: the next Newest may have it. A version that is newer than
// the shard is of another one, which was dropped since.
func (g *Group) Found(id schema.ShardID, locator []byte, ts schema.Timestamp, value []byte, at schema.Timestamp) {
	g.m.mu.Lock()
	defer g.m.mu.Unlock()
	if s := g.m.shards.inUse[id]; s != nil && ts <= s.lastTS && s.lastTS <= at {
		g.m.rows.put(g.m.rows.get(locator), locator, newestRow{shard: s, ts: ts, asOf: at, value: value})
	}
}

// checkNewest compares a row with what the data store has at a timestamp. It may have no version
// any more: of a removed row, or of one that lies in a part.
func (m *machine) checkNewest(r *newestRow, at schema.Timestamp) {
	s, err := mvcc.NewSeeker(m.data.Reader())
	if err != nil {
		return
	}
	defer s.Close()
	w := mvcc.Write{Shard: r.shard.id, Key: []byte(r.locator[keys.RowOffset:])}
	ts, value, ok, err := s.NewestOf(m.gid, &w, at)
	invariants.Check(err != nil || !ok || ts == r.ts && bytes.Equal(value, r.value),
		"replica: %x at %d is of %d in memory and of %d in the store", r.locator, at, r.ts, ts)
}

// checkFree looks for a row that ends takes for free.
func (m *machine) checkFree(w *mvcc.Write) {
	s, err := mvcc.NewSeeker(m.data.Reader())
	if err != nil {
		return
	}
	defer s.Close()
	_, _, found, err := s.NewestOf(m.gid, w, mvcc.MaxTimestamp)
	if !found && err == nil {
		found, err = s.Packed(w)
	}
	invariants.Check(err != nil || !found, "replica: %x of %v is there", w.Key, w.Shard)
}

// lookup finds the newest versions of keys that are locked: in memory, else in the store.
type lookup struct {
	m    *machine
	seek *mvcc.Seeker // nil before it is needed
	key  []byte
	none bool // the last key is known to have no row in a part either
	// shared: others may change the rows meanwhile, and the store has what they commit before memory does.
	shared bool
	// bulk says that the lookups are those of a load, which does not make a shard busy.
	bulk bool
	// inDirectory says whether shard, that of the last key, was in the directory.
	shard       schema.ShardID
	inDirectory bool
}

// newest returns the timestamp of the key that a write goes to, and whether it is a tombstone; ok is
// false when it has no version, and tombstone true.
func (k *lookup) newest(w *mvcc.Write) (ts schema.Timestamp, tombstone, ok bool, err error) {
	k.none = false
	if k.shard != w.Shard {
		k.shard, k.inDirectory = w.Shard, k.m.dir.Has(directory.ID{Group: k.m.gid, Shard: w.Shard})
	}
	if !w.Index && !k.inDirectory {
		k.key = append(keys.AppendRowPrefix(k.key[:0], k.m.gid, w.Shard), w.Key...)
		k.m.mu.Lock()
		var r *newestRow
		free := k.m.ends.free(k.m.shards.inUse[w.Shard], k.key)
		if !free {
			r = k.m.newestOf(w.Shard, k.key)
		}
		if r != nil {
			ts, tombstone = r.ts, len(r.value) == 0
			if invariants.Enabled && !k.shared {
				k.m.checkNewest(r, mvcc.MaxTimestamp)
			}
		}
		if free {
			tombstone = true // as of one that is not there
			if invariants.Enabled && !k.shared {
				k.m.checkFree(w)
			}
		}
		k.m.mu.Unlock()
		if r != nil || free {
			k.none = ts == 0
			return ts, tombstone, !k.none, nil
		}
	}
	if k.seek == nil {
		k.seek = mvcc.NewLiveSeeker(k.m.data, 0)
	}
	ts, tombstone, ok, err = k.seek.Validate(k.m.gid, w)
	// Only primary keys are checked for absence, and their rows are never packed in a shard that
	// starts at 0 (mvcc.Codec.PacksIn). That is so for all shards of regular tables.
	if w.Check == mvcc.Absent && !w.Index && w.Shard.Start == 0 && !w.Shard.Index() && !k.bulk {
		k.seek.Missed(true)
	}
	return ts, tombstone, ok, err
}

// packed reports whether a row for which newest has found no version lies in a part.
func (k *lookup) packed(w *mvcc.Write) (bool, error) {
	if k.none {
		return false, nil
	}
	return k.seek.Packed(w)
}

// close ends the lookup and joins its error with another one.
func (k *lookup) close(err error) error {
	if k.seek == nil {
		return err
	}
	return errors.Join(err, k.seek.Close())
}
