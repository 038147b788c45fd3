package directory

import (
	"encoding/binary"
	"errors"
	"maps"
	"slices"
	"sort"

	"github.com/dejaq/fasti/kv/base/invariants"
	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/meta/schema"
)

// Deleting a stored version needs its timestamp. The leader knows that, because it has read the row before
// changing it (found.go). A follower would have to search the store, which in a large queue costs a random read
// for each message. So before each trimming, the leader names the predecessors of the new versions in the log.
// A follower that lacks a name, or cannot use it, searches as usual.
//
// A list of predecessors is a sequence of shards, each followed by a page with its length before it, as a
// uvarint. The value of each version in that page is the timestamp of its predecessor, u64 LE.

// maxNamedBytes is the size at which a page or a list is full. Commits wait while one is made or applied.
const maxNamedBytes = 128 << 10

var errPredecessors = errors.New("directory: invalid list of predecessors")

// NamePredecessors calls send with lists of the stored versions that the next Trim will delete, until send returns
// false. All commits up to the horizons must have been applied. It takes the lock itself, but not around send.
func (j *Journal) NamePredecessors(horizonOf func(schema.TableID) schema.Timestamp, send func(list []byte) bool) {
	j.Lock()
	ids := slices.SortedFunc(maps.Keys(j.shards), schema.ShardID.Compare)
	j.Unlock()
	var list []byte
	for len(ids) > 0 {
		page := j.nameSome(ids[0], horizonOf(ids[0].Table))
		if len(page) > 0 {
			list = append(binary.AppendUvarint(keys.AppendShard(list, ids[0]), uint64(len(page))), page...)
		}
		if len(page) < maxNamedBytes {
			ids = ids[1:]
		}
		if len(list) >= maxNamedBytes || len(ids) == 0 && len(list) > 0 {
			if !send(list) {
				return
			}
			list = nil
		}
	}
}

// nameSome returns a page with the next names of a shard. If the page fills up in the middle of a commit,
// the rest of that commit gets no names.
func (j *Journal) nameSome(id schema.ShardID, horizon schema.Timestamp) []byte {
	j.Lock()
	defer j.Unlock()
	s := j.shards[id]
	if s == nil || j.closed || s.complete { // what fits into the leader's memory mostly fits into a follower's
		return nil
	}
	s.sortUntrimmed()
	// Trimming has removed the predecessors of the versions up to trimmedTS, so memory no longer tells them.
	after := max(s.namedTS, s.trimmedTS)
	var page pageWriter
	var value [8]byte
	for _, u := range s.untrimmed[sort.Search(len(s.untrimmed), func(i int) bool { return s.untrimmed[i].ts > after }):] {
		if u.ts > horizon || len(page.data) >= maxNamedBytes {
			break
		}
		s.namedTS = u.ts
		r := s.arena.record(u.ref)
		if ts, ok := s.storedPredecessor(r); ok {
			w := r.write()
			w.Value, w.hasBody = binary.LittleEndian.AppendUint64(value[:0], uint64(ts)), false
			page.add(&w)
		}
	}
	return page.data
}

// storedPredecessor returns the timestamp of the version that a record has replaced, if that is known
// and followers may have stored it.
func (s *Shard) storedPredecessor(r record) (ts schema.Timestamp, ok bool) {
	switch {
	case r.state() == dead || r.is(defersDeletion):
		return 0, false
	case r.older() != 0:
		older := s.arena.record(r.older())
		// A follower may have evicted an old version that the leader has not.
		return older.ts(), older.is(stored) || older.ts() <= s.clean
	}
	ts, ok = r.storedBelow()
	return ts, ok && ts < r.ts()
}

// ApplyPredecessors notes the names of a list from NamePredecessors. It changes only memory.
func (j *Journal) ApplyPredecessors(list []byte) error {
	for len(list) > 0 {
		rest := list[min(keys.ShardLen, len(list)):]
		size, n := binary.Uvarint(rest)
		if n <= 0 || size > uint64(len(rest)-n) {
			return errPredecessors
		}
		if s := j.shards[keys.Shard(list)]; s != nil {
			if err := s.notePredecessors(rest[n:][:size]); err != nil {
				return err
			}
		}
		list = rest[n:][size:]
	}
	return nil
}

func (s *Shard) notePredecessors(page []byte) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	var w Write
	names := readPage(page)
	for names.next(&w) {
		if len(w.Value) != 8 || binary.LittleEndian.Uint64(w.Value) == 0 {
			return errPredecessors
		}
		if w.TS <= max(s.newestStored, s.maybeStoredTS) {
			continue // the store may have a copy of this version too, which only a search would find (J12)
		}
		// A record with a deferred deletion stands for its trimmed predecessors too, so the name does not fit it.
		if r := s.oldestInMemory(&w); r != nil && r.ts() == w.TS && r.is(coversStored) && !r.is(defersDeletion) {
			r.setStoredBelow(schema.Timestamp(binary.LittleEndian.Uint64(w.Value)))
		}
	}
	if names.err != nil {
		return errPredecessors
	}
	return nil
}

// oldestInMemory returns the oldest version of a write's key that memory has, or nil.
func (s *Shard) oldestInMemory(w *Write) (r record) {
	j := s.j
	j.key = s.appendKey(j.key[:0], w)
	if top := s.treeOf(j.key).get(j.key); top != nil {
		for x := *top; x != 0; x = r.older() {
			r = s.arena.record(x)
		}
	}
	return r
}

// checkOnlyStored is an invariant check. It searches the store for the versions at or below a record, and panics
// if deleting only the one at ts would uncover another. A tombstone is allowed, because the replica collects it
// together with the versions below it.
func (s *Shard) checkOnlyStored(r record, ts schema.Timestamp) {
	it, err := s.j.iter()
	if err != nil {
		return
	}
	for ok := it.SeekPrefixGE(r.storeKey()); ok; ok = it.Next() {
		if found := timestampOf(it.Key()); found != ts {
			value := it.LazyValue()
			invariants.Check(value.Len() == 0, "directory: %x has a stored version of %d besides that of %d", r.key(), found, ts)
			return
		}
	}
}
