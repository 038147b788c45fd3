package shardcache

import (
	"bytes"
	"encoding/binary"

	"github.com/dejaq/fasti/kv/keys"
	"github.com/dejaq/fasti/meta/schema"
)

// Version is one version of a row or an index entry. The zero value stands for none.
type Version struct {
	// data is the store key without its suffix. The suffix and the value follow within its capacity,
	// so that a version is one object for Go's garbage collector.
	data []byte
	ts   schema.Timestamp
}

func newVersion(key, value []byte) Version {
	n := len(key) - keys.VersionLen
	data := append(append(make([]byte, 0, len(key)+len(value)), key...), value...)
	return Version{data[:n], schema.Timestamp(binary.BigEndian.Uint64(key[n+1:]))}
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

func (v Version) size() int { return itemBytes + cap(v.data) }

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
	if x := t.get(key).at(at); x != nil {
		return x.Version, true
	}
	return Version{}, since >= s.floor
}

// Range is the part of a scan that has not been read: the half-open range [From, To) of store keys,
// which end as bounds do (keys.Bounds).
type Range struct {
	From, To []byte
	// Backward reads from To towards From.
	Backward bool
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
	var last []byte
	steps := 0
	r.Done = t.root.walk(r.From[:len(r.From)-1], to, r.Backward, func(x *item) bool {
		if v := x.at(at); v != nil && !v.Tombstone() {
			dst, n = append(dst, v.Version), n-1
		}
		last, steps = x.data, steps+1
		return n > 0 && steps < lockedSteps
	})
	if !r.Done {
		r.stopAfter(last)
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
