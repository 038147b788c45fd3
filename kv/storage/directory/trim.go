package directory

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/dejaq/fasti/kv/base/invariants"
	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/meta/schema"
)

// This file removes superseded versions and tombstones from memory.

const (
	// One step of maintenance visits at most stepKeys keys, and ends when it has written stepBytes.
	// The group's commits wait meanwhile.
	stepKeys, stepBytes = 256, 512 << 10
)

// trimming says what happens to the versions that leave memory.
type trimming int

const (
	// collecting deletes them from the store too, because nobody can read them.
	collecting trimming = iota
	// deferring is collecting, but leaves the deletion of stored rows to the next sweep (deferred.go).
	deferring
	// deferringAll is deferring for index entries too. A start uses it, so that it need not search the store.
	deferringAll
	// replaying leaves the store alone, because they have been collected before.
	replaying
	// storingHistory stores them, because an old snapshot may read them.
	storingHistory
)

// Garbage is a shard with versions that wait for Trim.
type Garbage struct {
	Shard schema.ShardID
	// Oldest is the lowest horizon at which Trim has something to do.
	Oldest schema.Timestamp
}

// Garbage lists the shards with versions that wait for Trim. It takes the lock itself.
func (j *Journal) Garbage() (all []Garbage) {
	j.Lock()
	defer j.Unlock()
	j.expireKeptFilters() // the replica asks regularly, even if the directory is empty
	for id, s := range j.shards {
		if oldest := s.oldestUntrimmed(); oldest != 0 {
			all = append(all, Garbage{id, oldest})
		}
	}
	slices.SortFunc(all, func(a, b Garbage) int { return a.Shard.Compare(b.Shard) })
	return all
}

// oldestUntrimmed returns Garbage.Oldest, or 0 if nothing waits for Trim.
func (s *Shard) oldestUntrimmed() schema.Timestamp {
	if s.appendOnly != nil {
		return s.appendOnly.uncollected
	}
	if s.sortUntrimmed(); len(s.untrimmed) == 0 {
		return 0
	}
	return s.untrimmed[0].ts
}

func (s *Shard) sortUntrimmed() {
	if s.unsorted {
		slices.SortStableFunc(s.untrimmed, func(a, b untrimmed) int { return cmp.Compare(a.ts, b.ts) })
		s.unsorted = false
	}
}

// Trim removes the versions of a shard that no read at or above a horizon sees, and returns their
// number. All commits up to the horizon must have been applied. clean is as in Collected. Trim takes
// the lock itself.
//
// The replica trims a shard before it collects the shard's stored versions at the same horizon.
// Otherwise it could delete a stored tombstone while a sweep stores an older version of that key.
func (j *Journal) Trim(id schema.ShardID, horizon, clean schema.Timestamp) (removed int, err error) {
	for more := true; more && err == nil; {
		j.Lock()
		s, n := j.shards[id], 0
		if more = s != nil && !j.closed; more && s.appendOnly != nil {
			more, s.appendOnly.horizon = false, max(s.appendOnly.horizon, horizon)
		} else if more {
			s.clean = clean
			s.sortUntrimmed()
			n, more, err = s.trimSome(horizon, s.usualTrimming())
			if !more {
				s.trimmedTS = horizon
			}
			more = more || s.compactSome()
			removed, err = removed+n, s.survive(err)
			if s.plan(); !more && err == nil {
				err = s.leaveIfDrained()
			}
		}
		j.Unlock()
	}
	return removed, err
}

// trimAll calls trimSome until nothing is left.
func (s *Shard) trimAll(horizon schema.Timestamp, how trimming) (err error) {
	for more := true; more && err == nil; {
		_, more, err = s.trimSome(horizon, how)
	}
	return err
}

// trimSome trims below the first listed versions that are at or below a horizon.
func (s *Shard) trimSome(horizon schema.Timestamp, how trimming) (removed int, more bool, err error) {
	n := 0
	for n < min(len(s.untrimmed), stepKeys) && s.untrimmed[n].ts <= horizon {
		n++
	}
	if n == 0 {
		return 0, false, nil
	}
	s.fetchUntrimmed(s.untrimmed[:n])
	j, a := s.j, s.arena
	j.refs = j.refs[:0]
	for i := 0; i < n && how != replaying && err == nil; i++ {
		switch x := s.untrimmed[i].ref; {
		case j.batch != nil && j.batch.Len() > stepBytes:
			n = i
		case a.record(x).state() == dead:
		case how == storingHistory:
			j.refs, err = append(j.refs, x), s.storeChain(x, true)
		case s.canDefer(x, how):
		case s.chainHas(x, stored|coversStored):
			j.refs = append(j.refs, x)
		}
	}
	collects := how == collecting || how == deferring || how == deferringAll
	if err == nil && collects {
		removed, err = s.deleteAllStored(j.refs)
	}
	if err != nil {
		if j.discard(); collects && store.Damage(err) != nil {
			// The versions must leave memory although a block of the store is corrupt.
			return s.trimSome(horizon, storingHistory)
		}
		return 0, false, err
	}
	changed := j.batch != nil
	if err := j.apply(); err != nil {
		return 0, false, err
	}
	s.mu.Lock()
	if changed && how == storingHistory {
		s.versionsStored(j.refs)
	} else if changed {
		s.storeChanged()
	}
	for _, u := range s.untrimmed[:n] {
		removed += s.trimBelow(u, how)
		a.unpin(u.ref)
	}
	if s.untrimmed = s.untrimmed[n:]; a.live == 0 {
		a.closeStreams() // an empty queue takes no memory
	}
	s.mu.Unlock()
	if len(s.untrimmed) == 0 {
		s.untrimmed = nil
	}
	s.account()
	return removed, len(s.untrimmed) > 0 && s.untrimmed[0].ts <= horizon, nil
}

// fetchUntrimmed brings what trimming will need into the processor's cache; see tree.fetch.
//
//go:noinline
func (s *Shard) fetchUntrimmed(due []untrimmed) (sum uint64) {
	for _, u := range due {
		sum += uint64(s.arena.record(u.ref).fetch())
	}
	for _, u := range due {
		r := s.arena.record(u.ref)
		if r.state() != dead && r.older() != 0 {
			sum += uint64(s.arena.record(r.older()).fetch())
		}
		if r.valueLen() == 0 {
			sum += u.leaf.fetchHeads() + uint64(u.leaf.refs[8]+u.leaf.refs[16]+u.leaf.refs[24]+u.leaf.refs[32])
		}
	}
	return sum
}

// deleteAllStored is deleteStored for several records. It reorders the list.
func (s *Shard) deleteAllStored(tops []ref) (deleted int, err error) {
	j, a := s.j, s.arena
	// In key order, a seek mostly stays in the files and blocks of the previous one.
	slices.SortFunc(tops, func(x, y ref) int {
		return cmp.Or(bytes.Compare(a.record(x).key(), a.record(y).key()), cmp.Compare(a.record(y).ts(), a.record(x).ts()))
	})
	// The newest version of a key covers the garbage of its older ones.
	for _, x := range slices.CompactFunc(tops, func(x, y ref) bool { return bytes.Equal(a.record(x).key(), a.record(y).key()) }) {
		n, err := s.deleteStored(x)
		if deleted += n; err == nil && j.batch != nil && j.batch.Len() > stepBytes { // a key can have a long history
			err = j.d.data.Apply(j.batch)
			j.batch.Reset()
		}
		if err != nil {
			return 0, err
		}
	}
	return deleted, nil
}

// chainHas reports whether a record, or one that it has superseded, has one of some flags.
func (s *Shard) chainHas(x ref, f flags) bool {
	for ; x != 0; x = s.arena.record(x).older() {
		if s.arena.record(x).is(f) {
			return true
		}
	}
	return false
}

// deleteStored adds to the batch the deletion of the stored versions that a record makes garbage (J4).
// It returns the number of those that are not in memory.
func (s *Shard) deleteStored(top ref) (deleted int, err error) {
	j, a := s.j, s.arena
	newest := a.record(top)
	stays := newest.is(stored) && newest.valueLen() > 0
	covers, storedSince, oldest := false, false, newest
	for x := top; x != 0; x = oldest.older() {
		oldest = a.record(x)
		storedSince = storedSince || covers || oldest.is(stored)
		covers = covers || oldest.is(coversStored)
	}
	if !covers {
		// Memory knows all the stored versions, which saves a seek.
		for x := top; x != 0 && err == nil; x = a.record(x).older() {
			if r := a.record(x); r.is(stored) && (x != top || !stays) {
				err = j.pending().Delete(r.storeKey(), nil)
			}
		}
		return 0, err
	}
	// Below a version at or before s.clean, the older ones have been collected.
	if ts, ok := oldest.storedBelow(); ok && !storedSince && ts <= s.clean && ts < oldest.ts() {
		if invariants.Enabled {
			s.checkOnlyStored(newest, ts)
		}
		j.key = keys.AppendVersion(append(j.key[:0], newest.key()...), ts)
		return 1, j.pending().Delete(j.key, nil)
	}
	if !s.storedKeysOf(newest.key()).filter.mayHave(newest.key()) {
		return 0, nil
	}
	s.Missed(SeekWork) // a follower may have no readers that would make it load the shard
	it, err := j.iter()
	if err != nil {
		return 0, err
	}
	ok := it.SeekPrefixGE(newest.storeKey())
	// Rows of a bulk write cause such searches only until they are evicted, so a filter would not pay off.
	if !ok && oldest.ts() > s.maybeStoredTS {
		s.searchedInVain(newest.key())
	}
	for ; ok; ok = it.Next() {
		ts := timestampOf(it.Key())
		if stays && ts == newest.ts() {
			continue
		}
		if err := j.pending().Delete(it.Key(), nil); err != nil {
			return 0, err
		}
		if ts < oldest.ts() {
			deleted++
		}
	}
	return deleted, it.Error()
}

// storeChain adds to the batch a version and those that it has superseded, unless they are stored
// already. leaving says that they are about to leave memory, so that the replica must collect them.
func (s *Shard) storeChain(x ref, leaving bool) error {
	for j := s.j; x != 0; x = s.arena.record(x).older() {
		r := s.arena.record(x)
		if j.replica.Storing(r.storeKey(), leaving && r.is(listed|defersDeletion)); r.is(stored) {
			continue
		}
		value, err := s.wholeValue(r)
		if err != nil {
			return err
		}
		if err := j.pending().Set(r.storeKey(), value, nil); err != nil {
			return err
		}
	}
	return nil
}

// wholeValue returns the value of a record with its body. It is valid until the next call.
func (s *Shard) wholeValue(r record) ([]byte, error) {
	if !r.is(hasBody) {
		return r.value(), nil
	}
	it, err := s.j.iter()
	if err != nil {
		return nil, err
	}
	return s.j.bodies.wholeValue(it, s.id, r.value())
}

// trimBelow removes the versions that a record has superseded, and the record too if it is the
// newest and a tombstone. It returns their number. mu is held.
func (s *Shard) trimBelow(u untrimmed, how trimming) (removed int) {
	a := s.arena
	r := a.record(u.ref)
	if r.state() == dead {
		return 0
	}
	if s.canDefer(u.ref, how) {
		return s.deferBelow(u)
	}
	f := r.flags() &^ (listed | defersDeletion)
	switch how {
	case collecting, deferring, deferringAll:
		f &^= coversStored
	case replaying:
		if !s.complete {
			f |= coversStored // the store may have a copy of this version
		}
	case storingHistory:
		f |= stored | coversStored
		s.floor, s.newestStored = max(s.floor, u.ts), max(s.newestStored, u.ts)
	}
	r.setFlags(f)
	removed = a.freeChain(r.older())
	if r.setOlder(0); r.state() == newest && r.valueLen() == 0 {
		s.noteDeleted(r.key())
		s.treeOf(r.key()).remove(r.key(), u.leaf)
		removed += a.freeChain(u.ref)
	}
	return removed
}

// compactSome empties a chunk that holds few live records, and reports whether there was one.
func (s *Shard) compactSome() bool {
	if s.sweep != nil && s.sweep.mode == evicting {
		return false // those records are about to go
	}
	waste := usualWaste
	if d := s.j.d; d.bytes.Load() > d.loadLimit() {
		waste = tightWaste // copying costs far less than evicting
	}
	id := s.arena.sparseChunk(waste)
	if id == 0 {
		return false
	}
	s.mu.Lock()
	s.arena.evacuate(id, func(key []byte, to ref) { *s.treeOf(key).get(key) = to })
	s.mu.Unlock()
	s.account()
	return true
}

// write returns the record as a page has it.
func (r record) write() Write {
	key := r.key()
	return Write{Key: key[keys.RowOffset:], Value: r.value(), TS: r.ts(), Index: keys.Kind(key[kindOffset]) == keys.KindIndex, hasBody: r.is(hasBody)}
}
