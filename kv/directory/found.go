package directory

import (
	"bytes"
	"math"
	"sync"
	"unsafe"

	"github.com/cespare/xxhash/v2"

	"github.com/dejaq/fasti/kv/keys"
	"github.com/dejaq/fasti/meta/schema"
)

// A stored row is usually read just before it is changed. Trimming then has to delete the stored version,
// but needs its timestamp for that. A second seek would take a fifth of the time of a queue that has
// outgrown memory. So readers remember what they have found, and the new version takes over the timestamp.

const (
	// foundVersions takes 1/foundShare of Options.Limit, but has at most maxFound slots. One lease notes
	// about a thousand keys, and they must stay until it commits. So a small directory needs a large share.
	foundShare, maxFound = 8, 1 << 15
	// maxFoundKey is the length of the longest store key that is remembered.
	maxFoundKey = 87
)

// foundVersions is a hash table of stored versions, in which a new one replaces any other in its slot.
type foundVersions struct {
	mu    sync.Mutex
	slots []foundVersion // nil until it is needed
}

// foundVersion was the newest stored version of its key when the Directory's clock read seenAt.
type foundVersion struct {
	seenAt   uint64
	length   uint8
	storeKey [maxFoundKey]byte
}

func (f *foundVersions) slot(key []byte) *foundVersion {
	return &f.slots[xxhash.Sum64(key)%uint64(len(f.slots))]
}

func (d *Directory) noteFound(storeKey []byte, seenAt uint64) {
	if len(storeKey) > maxFoundKey {
		return
	}
	f := &d.found
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.slots == nil {
		f.slots = make([]foundVersion, min(1+d.opts.Limit/foundShare/int64(unsafe.Sizeof(foundVersion{})), maxFound))
	}
	slot := f.slot(storeKey[:len(storeKey)-keys.VersionLen])
	slot.seenAt, slot.length = seenAt, uint8(copy(slot.storeKey[:], storeKey))
}

// newestStoredVersion returns the timestamp of a key's newest stored version, if that is known. The Journal is locked.
func (s *Shard) newestStoredVersion(key []byte) (ts schema.Timestamp, ok bool) {
	f := &s.j.d.found
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.slots == nil {
		return 0, false
	}
	slot := f.slot(key)
	storeKey := slot.storeKey[:slot.length]
	if len(storeKey) != len(key)+keys.VersionLen || !bytes.HasPrefix(storeKey, key) {
		return 0, false
	}
	return timestampOf(storeKey), slot.seenAt >= s.storedAt // otherwise a newer one may have been stored since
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
