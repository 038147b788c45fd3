package writebuf

import (
	"bytes"
	"maps"
	"slices"
	"sync"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/kv/storage/writeindex"
	"github.com/dejaq/fasti/meta/schema"
)

// A loop that takes the first row of a queue and deletes it would pass over all its earlier deletions in each round.
// So a scan notes how far it had to go, and the next one begins there.

// maxClearedBytes bounds the notes of one index. They are all dropped when there are more.
const maxClearedBytes = 1 << 20

// Range is a range [From, To) of store keys in one shard, which a scan reads forward or backward.
type Range struct {
	From, To []byte
	Desc     bool
}

// IsEmpty reports whether the range has no room for a key.
func (r Range) IsEmpty() bool { return bytes.Compare(r.From, r.To) >= 0 }

// Start returns the bound at which the scan begins.
func (r Range) Start() []byte {
	if r.Desc {
		return r.To
	}
	return r.From
}

// Split returns the parts of the range that are read before and after a bound. Either may be empty.
func (r Range) Split(bound []byte) (before, after Range) {
	low, high := r, r
	if bytes.Compare(bound, r.To) < 0 {
		low.To = bound
	}
	if bytes.Compare(bound, r.From) > 0 {
		high.From = bound
	}
	if r.Desc {
		return high, low
	}
	return low, high
}

// BoundBefore returns the last bound that the scan passes before it comes to a key. For a nil key, that is its end.
func (r Range) BoundBefore(key []byte) []byte {
	switch {
	case key == nil && r.Desc:
		return r.From
	case key == nil:
		return r.To
	case r.Desc:
		return keys.AppendAfter(nil, key)
	}
	return keys.AppendEnd(slices.Clip(key))
}

// FirstValue returns the first key of the range that an overlay gives a value, or nil. o may be nil.
func (r Range) FirstValue(o *mvcc.Overlay) (key []byte) {
	for _, e := range o.Within(r.From, r.To).Entries() {
		if len(e.Value) > 0 && (key == nil || r.Desc) {
			key = e.Key
		}
	}
	return key
}

// Cleared says that the indexed writes leave no key between the start of a range and Bound, if they are laid over
// the shard as of Commit. Commit is 0 if that is not known.
type Cleared struct {
	Bound  []byte
	Commit schema.Timestamp
	// Watch, unless nil, knows the keys that other transactions have written since. It serves only readers at or
	// above At, because an earlier one sees rows that were deleted meanwhile.
	Watch *replica.KeyWatch
	At    schema.Timestamp
	// upTo is the position of the last of those writes.
	upTo writeindex.Position
}

type rangeStart struct {
	bound string
	desc  bool
}

// clearedRanges has the notes of one index. It is safe for concurrent use.
type clearedRanges struct {
	mu      sync.Mutex
	byStart map[rangeStart]Cleared
	bytes   int
	upTo    writeindex.Position // no note has a later one
}

// truncate drops the notes that rely on the writes after a position.
func (c *clearedRanges) truncate(at writeindex.Position) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.upTo > at {
		maps.DeleteFunc(c.byStart, func(_ rangeStart, note Cleared) bool { return note.upTo > at })
		c.upTo = at
	}
}

// BeginsWithDeletion reports whether the first indexed write in a range deletes its key. v may be nil.
func (v *View) BeginsWithDeletion(r Range) (isDeletion bool, err error) {
	if v == nil || v.older.Runs() == 0 {
		return false, nil
	}
	err = v.older.Scan(r.From[:len(r.From)-1], r.To[:len(r.To)-1], r.Desc, func(_, value []byte) bool {
		isDeletion = len(value) == 0
		return false
	})
	return isDeletion, err
}

// Cleared returns what is known about the start of a range, given the writes that have been indexed since it was noted.
func (v *View) Cleared(r Range) (Cleared, error) {
	v.cleared.mu.Lock()
	note, ok := v.cleared.byStart[rangeStart{string(r.Start()), r.Desc}]
	v.cleared.mu.Unlock()
	// An inner statement may have seen writes that this one does not.
	if !ok || note.upTo > v.older.End() {
		return Cleared{Bound: r.Start()}, nil
	}
	empty, _ := r.Split(note.Bound)
	err := v.older.Since(note.upTo).Scan(empty.From[:len(empty.From)-1], empty.To[:len(empty.To)-1], r.Desc, func(key, value []byte) bool {
		if len(value) > 0 {
			note.Bound = r.BoundBefore(key)
		}
		return len(value) == 0
	})
	return note, err
}

// NoteCleared records a note about the start of a range for later statements.
func (v *View) NoteCleared(r Range, note Cleared) {
	const noteBytes = 96
	c, start := v.cleared, rangeStart{string(r.Start()), r.Desc}
	note.Bound, note.upTo = bytes.Clone(note.Bound), v.older.End()
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.byStart == nil || c.bytes > maxClearedBytes {
		c.byStart, c.bytes = map[rangeStart]Cleared{}, 0
	}
	if old, ok := c.byStart[start]; ok {
		c.bytes -= noteBytes + len(start.bound) + len(old.Bound)
	}
	c.byStart[start], c.upTo = note, max(c.upTo, note.upTo)
	c.bytes += noteBytes + len(start.bound) + len(note.Bound)
}
