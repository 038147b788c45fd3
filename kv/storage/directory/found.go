package directory

import (
	"math"
	"sync"
	"sync/atomic"
	"unsafe"

	"github.com/dejaq/fasti/internal/optimization"
	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/meta/schema"
)

// A stored row is usually read just before it is changed. Trimming then has to delete the stored version,
// but needs its timestamp for that. A second seek would take a fifth of the time of a queue that has
// outgrown memory. So readers remember what they have found, and the new version takes over the timestamp.

const (
	// foundVersions takes 1/foundShare of Options.Limit, but has at most maxFoundSets sets. One lease notes
	// about a thousand keys, and they must stay until it commits. So a small directory needs a large share.
	foundShare, maxFoundSets = 16, 1 << 13
	// foundWays is the number of versions in a set. With only one, a sixth of a lease's notes would be
	// overwritten too early.
	foundWays = 4
)

// foundVersions is a hash table of stored versions.
type foundVersions struct {
	mu   sync.Mutex
	sets []foundSet // nil until it is needed
	// createdAt stands for the storedAt of the time without sets.
	createdAt uint64
	bytes     atomic.Int64 // of sets
}

// foundSet has the last versions that were found for the keys with one hash.
type foundSet struct {
	// storedAt is the Directory's clock after one of those keys was last stored. An iterator from
	// before that may lack the key's newest version.
	storedAt uint64
	oldest   int // the position that the next new key takes
	versions [foundWays]foundVersion
}

// foundVersion is the newest stored version of a key.
type foundVersion struct {
	key    fingerprint
	ts     schema.Timestamp
	seenAt uint64 // the Directory's clock when the iterator that found the version was opened
}

// find returns the set of a key, and the key's version in it or nil. mu is held.
func (f *foundVersions) find(key []byte) (*foundSet, *foundVersion) {
	// Fingerprints differ between processes. If they chose the set, a simulation would not repeat itself.
	set, sum := &f.sets[hashKey(key)%uint64(len(f.sets))], fingerprintOf(key)
	for i := range set.versions {
		if set.versions[i].key == sum {
			return set, &set.versions[i]
		}
	}
	return set, nil
}

func (d *Directory) noteFound(storeKey []byte, seenAt uint64) {
	if !d.data.Cache().Allows(optimization.FoundVersions) {
		return
	}
	f, key := &d.found, storeKey[:len(storeKey)-keys.VersionLen]
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.sets == nil {
		const setBytes = int64(unsafe.Sizeof(foundSet{}))
		count := min(1+d.opts.Limit/foundShare/setBytes, maxFoundSets)
		f.sets, f.createdAt = make([]foundSet, count), d.clock.Load()
		f.bytes.Store(count * setBytes)
	}
	set, v := f.find(key)
	if seenAt < max(set.storedAt, f.createdAt) {
		return
	}
	if v == nil {
		v, set.oldest = &set.versions[set.oldest], (set.oldest+1)%foundWays
	}
	*v = foundVersion{fingerprintOf(key), timestampOf(storeKey), seenAt}
}

// forgetFound is called after the keys of some records have gained stored versions. Other keys keep
// their notes, because a queue that has outgrown memory stores rows all the time. The shard's lock is held.
func (s *Shard) forgetFound(records []ref) {
	f := &s.j.d.found
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.sets == nil {
		return
	}
	for _, x := range records {
		set, v := f.find(s.arena.record(x).key())
		if set.storedAt = max(set.storedAt, s.changedAt); v != nil {
			*v = foundVersion{}
		}
	}
}

// newestStoredVersion returns the timestamp of a key's newest stored version, if that is known. The Journal is locked.
func (s *Shard) newestStoredVersion(key []byte) (ts schema.Timestamp, ok bool) {
	f := &s.j.d.found
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.sets == nil {
		return 0, false
	}
	if _, v := f.find(key); v != nil && v.seenAt >= s.addedAt {
		optimization.FoundVersions.Count()
		return v.ts, true
	}
	return 0, false
}

// NoteScanned reports the visible version of a key in the iterator of the last Read.
func (r *Reader) NoteScanned(storeKey []byte) {
	if r.scansNewest {
		r.d.noteFound(storeKey, r.versions.openedAt)
	}
}

// SeekStored moves the iterator of the last Answer to the newest version of its key at or below a
// timestamp, and reports whether there is one. The iterator must have no bounds.
func (r *Reader) SeekStored(key []byte, at schema.Timestamp) bool {
	t := &r.versions
	r.seekKey = keys.AppendVersion(append(r.seekKey[:0], key...), math.MaxUint64)
	if !t.it.SeekPrefixGE(r.seekKey) {
		r.lookedIn.searchedInVain(key)
		return false
	}
	if timestampOf(t.it.Key()) > at {
		return t.it.SeekPrefixGE(keys.AppendVersion(r.seekKey[:len(key)], max(at, 1)))
	}
	if t.of == nil { // otherwise the iterator may read an old snapshot
		r.d.noteFound(t.it.Key(), t.openedAt)
	}
	return true
}
