package directory

import (
	"bytes"
	"errors"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/meta/schema"
)

// Version is one version of a row or an index entry in memory. The zero value stands for none.
type Version struct {
	// data is the store key without its suffix. The suffix and the value follow within its capacity.
	data    []byte
	ts      schema.Timestamp
	hasBody bool
}

// TS returns the commit timestamp, or 0 for no version.
func (v *Version) TS() schema.Timestamp { return v.ts }

// Key returns the store key, with its timestamp. The caller must not change it.
func (v *Version) Key() []byte {
	n := len(v.data) + keys.VersionLen
	return v.data[:n:n]
}

func (v *Version) value() []byte { return v.data[len(v.data)+keys.VersionLen : cap(v.data)] }

// Head returns the beginning of the value, which is all of it unless the row is long.
func (v *Version) Head() (head []byte, whole bool) {
	if head = v.value(); v.hasBody {
		head, _ = splitValue(head)
	}
	return head, !v.hasBody
}

// Tombstone reports whether the version deletes its key.
func (v *Version) Tombstone() bool { return cap(v.data) == len(v.data)+keys.VersionLen }

// Reader reads the shards of a directory, and provides the iterators that go with them. It belongs to
// one goroutine. The zero value finds no shards.
type Reader struct {
	d    *Directory
	pin  *Pin // nil if it reads the live store
	view *view
	// changed says that shards have entered or left since the last call of Changed.
	changed bool

	versions, bodies timedIter
	bodyReader       bodyReader
	seekKey          []byte
	// lookedIn is the shard of the last Get, and nil after a Read.
	lookedIn *Shard
	// scansNewest says that the last Read sees the newest stored version of each key.
	scansNewest bool
}

// timedIter is an iterator that knows which changes of the store it sees (J3).
type timedIter struct {
	it       *store.Iterator
	openedAt uint64
	// of is the only shard that it serves, if it was opened after that shard had left the directory.
	of *Shard
}

// NewReader returns a Reader of a snapshot, or of the live store if p is nil. A nil Directory has no shards.
func (d *Directory) NewReader(p *Pin) Reader {
	switch {
	case d == nil:
		return Reader{}
	case p == nil:
		return Reader{d: d, view: d.view.Load()}
	}
	return Reader{d: d, pin: p, view: p.view}
}

// Close releases the Reader's iterators.
func (r *Reader) Close() error { return errors.Join(r.versions.close(), r.bodies.close()) }

func (t *timedIter) close() (err error) {
	if t.it != nil {
		err, t.it = t.it.Close(), nil
	}
	return err
}

// Directory returns the store's directory, or nil if it has none.
func (r *Reader) Directory() *Directory { return r.d }

func (r *Reader) shards() *view {
	switch {
	case r.d == nil:
		return noShards
	case r.pin == nil:
		if now := r.d.view.Load(); now != r.view {
			r.view, r.changed = now, true
		}
	}
	return r.view
}

// Changed reports, once, that the caller must replace its own iterators over the live store. A shard
// may have left the directory since they were opened, and they would lack its rows.
func (r *Reader) Changed() (changed bool) {
	changed, r.changed = r.changed, false
	return changed
}

// refresh makes an iterator fit the shard's present state. The shard's lock is held.
func (r *Reader) refresh(t *timedIter, s *Shard) (err error) {
	var of *Shard
	if s.removed {
		of = s
	}
	if t.it != nil && t.of == of && t.openedAt >= s.changedAt {
		return nil
	}
	if err := t.close(); err != nil {
		return err
	}
	// A key that has passed the shard's own filter is nearly always in the store. The filters of Pebble's last
	// level, which are by far the largest, would then only crowd other blocks out of the cache.
	options := &store.IterOptions{UseL6Filters: len(s.stored[0].filter) == 0}
	if t.openedAt, t.of = r.d.clock.Load(), of; r.pin != nil {
		t.it, err = r.pin.newIter(s, options)
	} else {
		t.it, err = r.d.data.NewIter(options)
	}
	return err
}

// Value returns the whole value of a version that the last Get or Read has returned. It is valid until the next call.
func (r *Reader) Value(v *Version) ([]byte, error) {
	if !v.hasBody {
		return v.value(), nil
	}
	return r.bodyReader.wholeValue(r.bodies.it, idOf(v.data), v.value())
}

// Query says which versions a reader wants.
type Query struct {
	// At is the read timestamp.
	At schema.Timestamp
	// A key that was deleted at or below Since may be reported as having no version.
	Since schema.Timestamp
	// ChangesOnly allows that for any key whose newest version is at or below Since.
	ChangesOnly bool
	// HeadsOnly says that the caller does not call Reader.Value.
	HeadsOnly bool
}

// needsStore reports whether a key without a visible version in memory must be looked up in the store.
func (s *Shard) needsStore(q *Query) bool {
	return (!s.complete || min(q.At, q.Since) < s.floor) && (!q.ChangesOnly || s.newestStored > q.Since)
}

func (s *Shard) markUsed() {
	if !s.used.Load() {
		s.used.Store(true)
	}
}

// Answer is the result of a lookup.
type Answer struct {
	// InDirectory says that the key's shard is in the directory. Otherwise the other fields are zero.
	InDirectory bool
	// Version is the visible version if memory has it.
	Version Version
	// Stored is the iterator in which the caller has to look, or nil. It is valid until the next Get or Read.
	Stored *store.Iterator
}

// Get looks up a store key without a suffix.
func (r *Reader) Get(key []byte, q *Query) (a Answer, err error) {
	s := r.shards().shard(key)
	if r.lookedIn, r.scansNewest = s, false; s == nil {
		return a, nil
	}
	if s.markUsed(); s.lookups.Load() < manyLookups {
		s.lookups.Add(1)
	}
	if err := s.lockForReading(); err != nil {
		return a, err
	}
	if s.removed && r.pin == nil {
		s.mu.RUnlock()
		return r.Get(key, q)
	}
	defer s.mu.RUnlock()
	if a.InDirectory = true; s.damage != nil {
		return a, s.damage
	}
	if x := s.treeOf(key).get(key); x != nil {
		a.Version = s.visible(*x, q.At)
	}
	switch {
	case a.Version.hasBody && !q.HeadsOnly:
		err = r.refresh(&r.bodies, s)
	case a.Version.ts == 0 && s.needsStore(q) && s.storedKeysOf(key).filter.mayHave(key):
		s.Missed(SeekWork)
		err = r.refresh(&r.versions, s)
		a.Stored = r.versions.it
	}
	return a, err
}

// Overlap returns the first or last shard of the directory that has keys in [from, to), and its part of
// that range. It returns nil if there is none.
func (r *Reader) Overlap(from, to []byte, last bool) (s *Shard, start, end []byte) {
	x := r.shards().overlap(from, to, last)
	if x == nil {
		return nil, nil, nil
	}
	if bytes.Compare(x.from, from) > 0 {
		from = x.from
	}
	if bytes.Compare(x.to, to) < 0 {
		to = x.to
	}
	return x.shard, from, to
}

// Range is the part of a scan in one shard that has not been read: the half-open range [From, To) of
// store keys, which end as bounds do (keys.Bounds).
type Range struct {
	Shard    *Shard
	From, To []byte
	// Backward reads from To towards From.
	Backward bool
	// Tombstones asks for the deleted keys too.
	Tombstones bool
	// Filter, if not nil, may leave entries out.
	Filter *TailFilter
	// Done is set when the range is exhausted.
	Done bool
	// IsResumed is set once the range has been shortened. The caller clears it for a new range.
	IsResumed bool
	// StoredAsOf identifies the iterator that Read has returned. It changes when the iterator is replaced.
	StoredAsOf uint64
	// HasLeft says that the shard has left the directory, so that the iterator shows the store of that moment.
	HasLeft bool

	// edges is the memory of the bound that moves. The previous bound stays valid during one Read.
	edges [2][]byte
}

// Read appends to dst the visible versions of the next keys of a range, at most n, and shortens the
// range. It may append none although the range is not done.
//
// If it returns an iterator, the caller has to read the same keys there too. A version in dst, which
// may then be a tombstone, hides the stored ones. The iterator is valid until the next Get or Read.
func (r *Reader) Read(dst []Version, x *Range, q *Query, n int) (_ []Version, stored *store.Iterator, err error) {
	s := x.Shard
	s.markUsed()
	if err := s.lockForReading(); err != nil {
		return dst, nil, err
	}
	defer s.mu.RUnlock()
	if s.damage != nil {
		return dst, nil, s.damage
	}
	r.lookedIn, r.scansNewest = nil, s.newestStored <= q.At && !s.removed
	t, needsStore := s.treeOf(x.From), s.needsStore(q)
	var to []byte // nil if the range ends with the shard
	if bytes.HasPrefix(x.To, x.From[:keys.RowOffset]) {
		to = x.To[:len(x.To)-1]
	}
	if needsStore && t == s.entries && !x.Backward {
		end := s.loadedUpTo(x, q)
		if needsStore = end == nil; !needsStore && bytes.Compare(end, x.To[:len(x.To)-1]) < 0 {
			to = end
			defer x.resumeAt(end)
		}
	}
	if needsStore {
		if err := r.refresh(&r.versions, s); err != nil {
			return dst, nil, err
		}
		stored, x.StoredAsOf, x.HasLeft = r.versions.it, r.versions.openedAt, s.removed
	}
	if t == s.rows && !s.rowsScanned.Load() {
		s.rowsScanned.Store(true)
	}
	if x.Filter != nil && !x.Backward && t == s.entries && stored == nil {
		return s.readByTails(dst, t, x, to, q.At, n), nil, nil
	}
	var last ref
	steps, deleted, bodies, tombstones := 0, 0, false, x.Tombstones || stored != nil
	x.Done = t.walk(t.root, x.From[:len(x.From)-1], to, x.Backward, func(top ref) bool {
		v := s.visible(top, q.At)
		if v.Tombstone() {
			deleted++
		}
		if v.ts != 0 && (tombstones || !v.Tombstone()) {
			dst, n, bodies = append(dst, v), n-1, bodies || v.hasBody
		}
		last, steps = top, steps+1
		return n > 0 && steps < lockedSteps
	})
	if t == s.rows && deleted > 0 {
		s.skippedRows.Add(int64(deleted))
	}
	if s.noteSkipped(deleted); !x.Done {
		x.stopAfter(s.arena.record(last).key())
	}
	if bodies && !q.HeadsOnly {
		err = r.refresh(&r.bodies, s)
	}
	return dst, stored, err
}

// stopAfter removes a key and all that was read before it from the range.
func (r *Range) stopAfter(key []byte) {
	edge := keys.AppendEnd(append(r.edges[1][:0], key...))
	if r.Backward {
		r.To = edge
	} else {
		edge = keys.AppendEnd(edge) // the key followed by a zero byte is its successor
		r.From = edge
	}
	r.edges[0], r.edges[1], r.IsResumed = edge, r.edges[0], true
}

// resumeAt lets a forward range go on at a key, if the part before that key is exhausted.
func (r *Range) resumeAt(key []byte) {
	if r.Done {
		r.From = keys.AppendEnd(append(r.edges[1][:0], key...))
		r.edges[0], r.edges[1], r.IsResumed, r.Done = r.From, r.edges[0], true, false
	}
}
