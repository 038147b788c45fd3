package mvcc

import (
	"bytes"
	"encoding/binary"
	"errors"
	"slices"
	"sync"

	"github.com/dejaq/fasti/kv/base/invariants"
	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/storage/directory"
	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/meta/schema"
)

// Scanner reads the rows of key ranges at one timestamp. It finds them in the store and in the
// directory. Unless it reads a snapshot, the caller keeps the versions at that timestamp from being collected.
type Scanner struct {
	codec *Codec
	at    schema.Timestamp
	keys  bool
	it    cursor
	valid bool // it stands on a version not yet looked at

	stored *store.Iterator // for the shards outside the directory; nil until it is needed
	dir    directory.Reader
	query  directory.Query
	merged mergedCursor
	heads  headReader
	// missedShard is the key prefix of the last shard that was not in the directory. reportedSteps
	// counts the steps in the store that the directory has been told of.
	missedShard   []byte
	reportedSteps int

	// last is the row whose version was decided last, without its version.
	last []byte
	// Of the header that the last value had: most rows have the same.
	header uint16
	lay    layout

	overlay *Overlay
	next    int    // entry of overlay
	found   []byte // the value that NextEntry or PrevEntry has returned
	held    bool   // last and found are a row that PrevEntry has not returned

	gaps, deleted knownGaps
	to            []byte // the end of the range
	edge          []byte
	run           tombstoneRun

	packed *packed // nil unless rows of the range may lie in parts
	parts  *packed // its memory
	reader *View
	failed error // of Seek or SeekKey, for the next call
	stubs  bool  // Fill has passed some

	// singleLookups is how many more calls of FillNeighbours do nothing.
	singleLookups int
	isBorrowed    bool
}

// NewScanner returns a Scanner over r at a timestamp; keys says whether morsels need
// the row keys, for locators and for columns of which Codec.NeedsKey holds. The
// caller closes it before r.
func NewScanner(r *View, c *Codec, at schema.Timestamp, keys bool) (*Scanner, error) {
	return new(Scanner).init(r, c, at, keys)
}

// scanners holds closed Scanners. A Scanner is the largest thing that a scan of a few rows allocates.
var scanners = sync.Pool{New: func() any { return new(Scanner) }}

// BorrowScanner is NewScanner for a caller that closes the Scanner only once, and does not use it afterwards.
func BorrowScanner(r *View, c *Codec, at schema.Timestamp, keys bool) (*Scanner, error) {
	s := scanners.Get().(*Scanner) //nolint:errcheck // the pool holds only this type
	s.isBorrowed = true
	return s.init(r, c, at, keys)
}

func (s *Scanner) init(r *View, c *Codec, at schema.Timestamp, keys bool) (*Scanner, error) {
	s.codec, s.at, s.keys, s.header, s.reader, s.query = c, at, keys, noHeader, r, directory.Query{At: at, Since: at}
	s.merged.scanner, s.it = s, &s.merged
	if c == nil || !c.RowID() { // tables without a primary key are never in the directory
		s.dir = r.directory()
	}
	// A snapshot is the same whenever it is opened, and a scan of segments and heads never needs it.
	if s.dir.Directory() == nil && r.pin == nil {
		return s, s.openStore()
	}
	return s, nil
}

// NewKeyScanner returns a Scanner for SeekVersions and NextKey, which works for any table. It may
// leave out the keys that were deleted at or below since.
func NewKeyScanner(r *View, at, since schema.Timestamp) (*Scanner, error) {
	s, err := NewScanner(r, nil, at, true)
	if err == nil {
		s.query.Since, s.merged.rest.Tombstones = since, true
	}
	return s, err
}

// NextKey returns the visible version of the next key, which may be a tombstone or a stub. The key
// has no suffix. Key and value are valid until the next call; ok is false at the end.
func (s *Scanner) NextKey() (key, value []byte, ts schema.Timestamp, ok bool, err error) {
	if ok, err = s.nextRow(); !ok {
		return nil, nil, 0, false, err
	}
	key = s.it.Key()
	s.last = append(s.last[:0], key[:len(key)-keys.VersionLen]...) // nextRow passes it the next time
	value, err = s.it.ValueAndErr()
	return s.last, value, schema.Timestamp(binary.BigEndian.Uint64(key[len(s.last)+1:])), err == nil, err
}

// ExpectDeletions says that the ranges may begin with many deleted keys, as a queue's do. The scanner of a
// snapshot then steps over them, at a small cost for each row.
func (s *Scanner) ExpectDeletions() { s.gaps, s.deleted = s.reader.empty, s.reader.deleted }

// Close releases the Scanner.
func (s *Scanner) Close() error {
	err := errors.Join(s.dir.Close(), s.closeStore())
	if s.isBorrowed {
		const maxKeptVersions = 64
		batch := s.merged.batch
		if *s = (Scanner{}); cap(batch) <= maxKeptVersions {
			clear(batch[:cap(batch)]) // they refer to the directory's memory
			s.merged.batch = batch[:0]
		}
		scanners.Put(s)
	}
	return err
}

func (s *Scanner) closeStore() error {
	if s.stored == nil {
		return nil
	}
	s.reportSteps()
	err := errors.Join(s.closeParts(), s.stored.Close())
	s.stored, s.reportedSteps = nil, 0
	return err
}

// Seek begins the half-open range [from, to) of store keys, which end as bounds do
// (keys.Bounds). The entries of an overlay, which may be nil, lie inside it; they
// hide what the store has for their keys.
func (s *Scanner) Seek(from, to []byte, o *Overlay) {
	s.packed, s.failed, s.stubs = nil, nil, false
	if s.codec.Packs() && from[kindOffset] == byte(keys.KindRow) && !s.insideDirectory(from, to) && s.seekParts(from, to, o) {
		return
	}
	s.seek(from, to, o)
}

// Stubs reports whether Fill has passed stubs since Seek.
func (s *Scanner) Stubs() bool { return s.stubs }

// SeekVersions is Seek for rows that have versions; those that lie in parts alone are left out.
func (s *Scanner) SeekVersions(from, to []byte) { s.SeekVersionsUnder(from, to, nil) }

// SeekVersionsUnder is SeekVersions with an overlay, as for Seek.
func (s *Scanner) SeekVersionsUnder(from, to []byte, o *Overlay) {
	s.packed, s.failed = nil, nil
	s.seek(from, to, o)
}

func (s *Scanner) seek(from, to []byte, o *Overlay) {
	s.to, s.last, s.run.count = to, s.last[:0], 0
	s.overlay, s.next = o, 0
	if s.seekMerged(from, to, false) || !s.useStore() {
		return
	}
	from = s.gaps.after(from, s.at)
	if bytes.Compare(from, to) > 0 {
		from = to
	}
	s.stored.SetBounds(from, to)
	s.forward(from, s.stored.First)
}

// forward moves the iterator on from a bound, and has a look taken where it passes many
// removed keys.
func (s *Scanner) forward(from []byte, move func() bool) {
	if s.gaps.set == nil {
		s.valid = move()
		return
	}
	before := s.stored.Stats().ForwardStepCount[store.InternalIterCall]
	if s.valid = move(); !worthGap(s.stored.Stats().ForwardStepCount[store.InternalIterCall] - before) {
		return
	}
	to := s.to
	if s.valid {
		key := s.it.Key()
		to = keys.AppendEnd(key[: len(key)-keys.VersionLen : len(key)-keys.VersionLen])
	}
	s.gaps.set.suspect(from, to)
}

// pass moves the iterator on from the row in last, whose version was decided.
func (s *Scanner) pass() {
	if s.gaps.set == nil || s.it != s.stored {
		s.valid = s.it.NextPrefix()
		return
	}
	s.edge = keys.AppendAfter(s.edge[:0], s.last)
	if to := s.gaps.after(s.edge, s.at); !bytes.Equal(to, s.edge) {
		s.valid = s.stored.SeekGE(to)
		return
	}
	s.forward(s.edge, s.stored.NextPrefix)
}

// SeekKey begins the range of one row: of the locator key. Bloom filters make it
// cheap to find that there is none.
func (s *Scanner) SeekKey(key []byte, o *Overlay) {
	s.packed = nil
	inDirectory := s.seekDirectoryKey(key)
	if !inDirectory && s.useStore() {
		s.stored.SetBounds(nil, nil)
		s.last = keys.AppendVersion(append(s.last[:0], key...), max(s.at, 1))
		s.valid = (s.parts == nil || !s.parts.parts.unchanged(s.stored, key)) && s.stored.SeekPrefixGE(s.last)
	}
	s.last = s.last[:0]
	s.overlay, s.next, s.packed, s.failed = o, 0, nil, nil
	if o == nil && !inDirectory && s.codec.Packs() {
		s.seekPacked(key)
	}
}

// Fill appends rows to m until it is full or the range ends; more is false when it
// has ended.
func (s *Scanner) Fill(m *Morsel) (more bool, err error) { return s.fillParts(m, false) }

// FillPart is Fill, but ends behind the rows of a part too.
func (s *Scanner) FillPart(m *Morsel) (more bool, err error) { return s.fillParts(m, true) }

func (s *Scanner) fillParts(m *Morsel, one bool) (more bool, err error) {
	m.scan(s.codec, s.keys)
	for s.failed == nil {
		if more, err = s.fill(m); more || err != nil || s.packed == nil {
			return more, err
		}
		if one && m.rows > 0 && !s.packed.done {
			return true, nil
		}
		if more, err = s.stretch(); !more {
			return false, err
		}
	}
	return false, s.failed
}

// fill is Fill of a range without parts, or of a stretch of one.
func (s *Scanner) fill(m *Morsel) (more bool, err error) {
	if s.overlay != nil && s.next < len(s.overlay.entries) {
		return s.fillMerged(m)
	}
	at := uint64(s.at)
	for s.valid {
		if m.Full() {
			return true, nil
		}
		key := s.it.Key()
		n := len(key) - keys.VersionLen
		if n <= keys.RowOffset {
			return false, &CorruptError{0, "row key without version"}
		}
		if binary.BigEndian.Uint64(key[n+1:]) > at {
			s.valid = s.it.Next()
			continue
		}
		// The newest version at or below the timestamp decides. The others are not stepped
		// through: a row that many transactions change has thousands.
		v, err := s.it.ValueAndErr()
		if err != nil {
			return false, err
		}
		if err := s.add(m, key[:n], v); err != nil {
			return false, err
		}
		s.valid = s.it.NextPrefix()
	}
	return false, s.it.Error()
}

// fillMerged is Fill with an overlay that has entries left.
func (s *Scanner) fillMerged(m *Morsel) (more bool, err error) {
	for {
		if m.Full() {
			return true, nil
		}
		ok, err := s.nextRow()
		if err != nil {
			return false, err
		}
		if s.next == len(s.overlay.entries) {
			// nextRow has passed nothing that fill would not pass again.
			return s.fill(m)
		}
		e := &s.overlay.entries[s.next]
		cmp := -1
		var key []byte
		if ok {
			key = s.it.Key()
			key = key[:len(key)-keys.VersionLen]
			cmp = bytes.Compare(e.Key, key)
		}
		if cmp <= 0 {
			s.next++
			if err := s.add(m, e.Key, e.Value); err != nil {
				return false, err
			}
			if cmp < 0 {
				continue
			}
		} else {
			v, err := s.it.ValueAndErr()
			if err != nil {
				return false, err
			}
			if err := s.add(m, key, v); err != nil {
				return false, err
			}
		}
		s.valid = s.it.NextPrefix()
	}
}

// NextEntry returns the next entry of an index in the range, which is of keys of
// keys.KindIndex: its store key without the version and its value, both valid until
// the next call. ok is false at the end.
func (s *Scanner) NextEntry() (key, value []byte, ok bool, err error) {
	// The directory returns only the deciding versions, and they need no copy because they never change.
	for s.onlyInMemory() {
		v := &s.merged.batch[s.merged.next]
		head, whole := v.Head()
		if !whole {
			break
		}
		key = v.Key()
		if s.valid = s.merged.Next(); len(head) > 0 {
			return key[:len(key)-keys.VersionLen], head, true, nil
		}
	}
	for {
		stored, err := s.nextRow()
		if err != nil {
			return nil, nil, false, err
		}
		cmp := 1
		var e *OverlayEntry
		if s.overlay != nil && s.next < len(s.overlay.entries) {
			e = &s.overlay.entries[s.next]
			cmp = -1
		}
		if stored {
			key = s.it.Key()
			key = key[:len(key)-keys.VersionLen]
			if e != nil {
				cmp = bytes.Compare(e.Key, key)
			}
		} else if e == nil {
			return nil, nil, false, nil
		}
		if cmp <= 0 {
			s.next++
			key, value = e.Key, e.Value
		} else if value, err = s.it.ValueAndErr(); err != nil {
			return nil, nil, false, err
		}
		if stored && cmp >= 0 {
			s.last = append(s.last[:0], key...)
			key = s.last
			s.found = append(s.found[:0], value...)
			if value = s.found; cmp > 0 && len(value) == 0 {
				s.passTombstone()
			} else {
				s.endRun()
				s.pass()
			}
		}
		if len(value) > 0 {
			return key, value, true, nil
		}
	}
}

// NextVersion returns the next row of a range that was begun without an overlay: its store
// key without the version, its value, and the commit that wrote it. Key and value are
// valid until the next call; ok is false at the end. Rows that lie in parts at or below known
// have no value, but a byte that is none.
func (s *Scanner) NextVersion(known schema.Timestamp) (key, value []byte, ts schema.Timestamp, ok bool, err error) {
	if s.packed != nil {
		s.packed.known = known
	}
	for s.failed == nil {
		stored, err := s.nextRow()
		if err != nil {
			return nil, nil, 0, false, err
		}
		if stored {
			key = s.it.Key()
			key = key[:len(key)-keys.VersionLen]
		}
		if s.overlay != nil && s.next < len(s.overlay.entries) {
			if e := &s.overlay.entries[s.next]; !stored || bytes.Compare(e.Key, key) < 0 {
				s.next++
				return e.Key, e.Value, s.packed.written, true, nil
			}
		}
		if !stored {
			if s.packed == nil {
				return nil, nil, 0, false, nil
			}
			if more, err := s.stretch(); !more {
				return nil, nil, 0, false, err
			}
			continue
		}
		ts = schema.Timestamp(binary.BigEndian.Uint64(s.it.Key()[len(key)+1:]))
		s.last = append(s.last[:0], key...) // nextRow passes it the next time
		if value, err = s.it.ValueAndErr(); err != nil {
			return nil, nil, 0, false, err
		}
		if len(value) > 0 && !IsStub(value) {
			return s.last, value, ts, true, nil
		}
	}
	return nil, nil, 0, false, s.failed
}

// nextRow moves the iterator to the deciding version of the next row, which is none of the
// row in last; ok is false when there is none.
func (s *Scanner) nextRow() (ok bool, err error) {
	for s.valid {
		key := s.it.Key()
		n := len(key) - keys.VersionLen
		switch {
		case n <= keys.RowOffset:
			return false, &CorruptError{0, "row key without version"}
		case len(s.last) == n && bytes.Equal(s.last, key[:n]):
			s.valid = s.it.NextPrefix()
		case binary.BigEndian.Uint64(key[n+1:]) > uint64(s.at):
			s.valid = s.it.Next()
		default:
			return true, nil
		}
	}
	return false, s.it.Error()
}

// add appends a row to m, unless it is a tombstone or a stub.
func (s *Scanner) add(m *Morsel, key, v []byte) error {
	if len(v) < headerLen {
		if len(v) == 0 {
			return nil
		}
		return &CorruptError{0, "short row value"}
	}
	h := binary.LittleEndian.Uint16(v)
	if h != s.header {
		if h&flagStub != 0 {
			s.stubs = true
			return nil
		}
		lay, err := s.codec.parse(v)
		if err != nil {
			return err
		}
		s.header, s.lay = h, lay
	} else if !s.lay.fits(v) {
		_, err := s.codec.parse(v)
		return err
	}
	i := m.rows
	switch {
	case i == 0:
		m.header, m.lay = h, s.lay
	case h != m.header:
		m.mixed = true
	}
	m.values = append(m.values, v...)
	m.valueEnd[i+1] = uint32(len(m.values))
	if m.hasKeys {
		m.keys = append(m.keys, key...)
		m.keyEnd[i+1] = uint32(len(m.keys))
	}
	m.rows++
	return nil
}

// fits checks the lengths in a value that has this layout's header, as parse does.
func (l *layout) fits(v []byte) bool {
	if len(v) < l.data {
		return false
	}
	last := 0
	if l.width == 1 {
		for _, e := range v[l.ends:l.data] {
			if int(e) < last {
				return false
			}
			last = int(e)
		}
	} else {
		for i := range l.vars {
			e := readEnd(v[l.ends:], i, l.width)
			if e < last {
				return false
			}
			last = e
		}
	}
	return last == len(v)-l.data
}

// Overlay is what a transaction wrote itself in a key range: the newest write of
// each key, sorted.
type Overlay struct{ entries []OverlayEntry }

// OverlayEntry is one row: its locator and its value, empty for a tombstone.
type OverlayEntry struct{ Key, Value []byte }

// NewOverlay returns the overlay of entries that are sorted by key, each key once. It
// keeps them.
func NewOverlay(entries []OverlayEntry) *Overlay {
	if invariants.Enabled {
		for i := 1; i < len(entries); i++ {
			invariants.Check(bytes.Compare(entries[i-1].Key, entries[i].Key) < 0, "mvcc: overlay is not sorted at %d", i)
		}
	}
	return &Overlay{entries}
}

// Entries returns those of an overlay, which may be nil. The caller must not change them.
func (o *Overlay) Entries() []OverlayEntry {
	if o == nil {
		return nil
	}
	return o.entries
}

// Within returns the part of the overlay, which may be nil, in [from, to), bounds of
// store keys; nil when there is none.
func (o *Overlay) Within(from, to []byte) *Overlay {
	if o == nil {
		return nil
	}
	at := func(bound []byte) int {
		i, _ := slices.BinarySearchFunc(o.entries, bound[:len(bound)-1], func(e OverlayEntry, key []byte) int { return bytes.Compare(e.Key, key) })
		return i
	}
	if i, j := at(from), at(to); i < j {
		return &Overlay{o.entries[i:j]}
	}
	return nil
}

// Get returns the value written to a key, empty for a tombstone; ok is false when the
// overlay, which may be nil, has no write of it.
func (o *Overlay) Get(key []byte) (value []byte, ok bool) {
	if o == nil {
		return nil, false
	}
	i, ok := slices.BinarySearchFunc(o.entries, key, func(e OverlayEntry, key []byte) int { return bytes.Compare(e.Key, key) })
	if !ok {
		return nil, false
	}
	return o.entries[i].Value, true
}
