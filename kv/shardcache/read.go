package shardcache

import (
	"bytes"
	"slices"

	"github.com/dejaq/fasti/kv/keys"
	"github.com/dejaq/fasti/meta/schema"
)

// Version is one version of a row or an index entry. The zero value stands for none.
type Version struct {
	// data is the store key without its suffix. The suffix and the value follow within its capacity.
	data []byte
	ts   schema.Timestamp
}

// TS returns the commit timestamp, or 0 for no version.
func (v Version) TS() schema.Timestamp { return v.ts }

// Key returns the store key, with its timestamp. The caller must not change it.
func (v Version) Key() []byte {
	n := len(v.data) + keys.VersionLen
	return v.data[:n:n]
}

// Value returns the value. The caller must not change it.
func (v Version) Value() []byte { return v.data[len(v.data)+keys.VersionLen : cap(v.data)] }

// Tombstone reports whether the version deletes its key.
func (v Version) Tombstone() bool { return cap(v.data) == len(v.data)+keys.VersionLen }

// Get returns the newest version of a key at or below at. The key is a store key without a suffix.
// ok is false if only the store can answer.
//
// A tombstone may have been trimmed, so that Get returns no version instead. It does so only if
// that tombstone was at or below since.
func (s *Shard) Get(key []byte, at, since schema.Timestamp) (v Version, ok bool) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	t := s.treeOf(key)
	if t == nil || at < s.floor {
		return Version{}, false
	}
	if x := t.get(key); x != nil {
		v = s.visible(*x, at)
	}
	return v, v.ts != 0 || since >= s.floor
}

// Prefetch makes calls of Get or Put for some keys faster, if they follow soon. In a large shard a
// lookup mostly waits for memory, and here the waits for several keys overlap. The keys are all row
// keys or all index keys, without a suffix.
func (s *Shard) Prefetch(wanted [][]byte) {
	if len(wanted) < 2 {
		return
	}
	s.mu.RLock()
	defer s.mu.RUnlock()
	if t := s.treeOf(wanted[0]); t != nil {
		for some := range slices.Chunk(wanted, fetchAhead) {
			t.fetchAll(some)
		}
	}
}

// Range is the part of a scan that has not been read: the half-open range [From, To) of store keys,
// which end as bounds do (keys.Bounds).
type Range struct {
	From, To []byte
	// Backward reads from To towards From.
	Backward bool
	// Filter, if not nil, may leave entries out. Reset keeps it.
	Filter *TailFilter
	// Done is set when the range is exhausted.
	Done bool

	edge []byte // the memory of the bound that moves
}

// Reset begins a new range, and reports whether it lies within one kind of keys of one shard.
func (r *Range) Reset(from, to []byte, backward bool) bool {
	r.From, r.To, r.Backward, r.Done = from, to, backward, bytes.Compare(from, to) >= 0
	if len(from) <= keys.RowOffset {
		return false
	}
	var end [keys.RowOffset + 1]byte
	return bytes.Compare(to, keys.AppendAfter(end[:0], from[:keys.RowOffset])) <= 0
}

// Read appends to dst the next versions of a range that are visible at a timestamp and are not
// tombstones, at most n, and shortens the range. It may append none although the range is not
// done. ok is false if only the store can answer.
func (s *Shard) Read(dst []Version, r *Range, at schema.Timestamp, n int) (_ []Version, ok bool) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	t := s.treeOf(r.From)
	if t == nil || at < s.floor {
		return dst, false
	}
	if r.Done {
		return dst, true
	}
	var to []byte // nil if the range ends with the shard
	if bytes.HasPrefix(r.To, r.From[:keys.RowOffset]) {
		to = r.To[:len(r.To)-1]
	}
	if r.Filter != nil && !r.Backward && t == s.entries {
		return s.readByTails(dst, t, r, to, at, n), true
	}
	var last ref
	steps := 0
	r.Done = t.walk(t.root, r.From[:len(r.From)-1], to, r.Backward, func(x ref) bool {
		if v := s.visible(x, at); v.ts != 0 && !v.Tombstone() {
			dst, n = append(dst, v), n-1
		}
		last, steps = x, steps+1
		return n > 0 && steps < lockedSteps
	})
	if !r.Done {
		r.stopAfter(s.arena.record(last).key())
	}
	return dst, true
}

// stopAfter removes a key and all that was read before it from the range.
func (r *Range) stopAfter(key []byte) {
	r.edge = keys.AppendEnd(append(r.edge[:0], key...))
	if r.Backward {
		r.To = r.edge
		return
	}
	r.edge = keys.AppendEnd(r.edge) // the key followed by a zero byte is its successor
	r.From = r.edge
}
