package mvcc

import (
	"bytes"
	"encoding/binary"
	"errors"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/storage/directory"
	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/meta/schema"
)

// MaxTimestamp is above every commit timestamp.
const MaxTimestamp schema.Timestamp = 1<<64 - 1

// Seeker looks single rows up. It keeps one iterator, so that many look-ups near
// each other are cheap, and uses bloom filters, so that a missing key costs about a
// microsecond. It sees at least the commits that were applied when it was made.
type Seeker struct {
	it     *store.Iterator // nil until it is needed
	key    []byte
	reader *View
	parts  *Parts // nil before one was looked for
	spare  *Parts // closed; it takes kilobytes

	dir         directory.Reader
	inDirectory bool // the last key's shard is
}

// filtered has the filters tell that a key is missing wherever it would be.
var filtered = store.IterOptions{UseL6Filters: true}

// NewSeeker returns a Seeker over r. The caller closes it.
func NewSeeker(r *View) *Seeker { return new(Seeker).Open(r) }

// Open is NewSeeker in the memory of a Seeker that is new or has been closed.
func (s *Seeker) Open(r *View) *Seeker {
	*s = Seeker{key: s.key[:0], spare: s.spare, reader: r, dir: r.directory()}
	return s
}

// InDirectory reports whether the shard of the last lookup is in the directory.
func (s *Seeker) InDirectory() bool { return s.inDirectory }

// Close releases the Seeker.
func (s *Seeker) Close() error { return errors.Join(s.dir.Close(), s.closeStore()) }

func (s *Seeker) closeStore() (err error) {
	if s.parts != nil {
		s.spare, err = s.parts, s.parts.Close()
	}
	if s.it != nil {
		err = errors.Join(err, s.it.Close())
	}
	s.it, s.parts = nil, nil
	return err
}

// Need says how much a lookup has to find out.
type Need uint8

const (
	// NeedValue asks for the whole version.
	NeedValue Need = iota
	// NeedExistence allows a placeholder for a value.
	NeedExistence
	// NeedInsert also allows no version for a key that has not changed after Query.Since.
	NeedInsert
	// NeedChange is NeedInsert for a row that existed at Query.Since, so parts are not searched.
	NeedChange
)

// Query asks for the newest version of a key at or below At. A key that was deleted at or below Since may be
// reported as having none.
type Query struct {
	At, Since schema.Timestamp
	Need      Need
}

// Version is the answer to a Query. Value is empty for a tombstone, and a placeholder for a row in a part (InPart).
type Version struct {
	TS    schema.Timestamp
	Value []byte
	Found bool
}

// Get looks up the store key of a row or an index entry, without its suffix. The value is valid until the next call.
func (s *Seeker) Get(key []byte, q Query) (v Version, err error) {
	s.key = keys.AppendVersion(append(s.key[:0], key...), q.At)
	v.TS, v.Value, v.Found, err = s.seek(&directory.Query{At: q.At, Since: q.Since, HeadsOnly: q.Need != NeedValue, ChangesOnly: q.Need >= NeedInsert})
	mayBePacked := !s.inDirectory && key[kindOffset] == byte(keys.KindRow) && keys.Shard(key[kindOffset+1:]).Start != 0 // see Codec.PacksIn
	if v.Found || err != nil || !mayBePacked || q.Need == NeedChange {
		return v, err
	}
	if s.parts == nil {
		if s.spare == nil {
			s.spare = new(Parts)
		}
		if err := s.spare.open(s.reader, q.At); err != nil {
			return v, err
		}
		s.parts, s.spare = s.spare, nil
	}
	s.parts.at = q.At
	part, _, err := s.parts.Find(s.key[:len(key)])
	if part == nil || err != nil {
		return v, err
	}
	return Version{part.TS, noValue, true}, nil
}

func (s *Seeker) seek(q *directory.Query) (ts schema.Timestamp, value []byte, ok bool, err error) {
	prefix := s.key[:len(s.key)-keys.VersionLen]
	a, err := s.dir.Get(prefix, q)
	switch s.inDirectory = a.InDirectory; {
	case err != nil:
		return 0, nil, false, err
	case a.Stored != nil:
		return s.versionAt(a.Stored, s.dir.SeekStored(prefix, q.At))
	case a.Version.TS() != 0 && q.HeadsOnly && !a.Version.Tombstone():
		return a.Version.TS(), noValue, true, nil
	case a.Version.TS() != 0:
		value, err = s.dir.Value(&a.Version)
		return a.Version.TS(), value, err == nil, err
	case a.InDirectory:
		return 0, nil, false, nil
	case s.dir.Changed():
		_ = s.closeStore() // its errors have been returned by the lookups that met them
	}
	if s.it == nil {
		if s.it, err = s.reader.NewIter(&filtered); err != nil {
			return 0, nil, false, err
		}
	}
	if s.parts != nil && s.parts.unchanged(s.it, prefix) {
		return 0, nil, false, nil
	}
	return s.versionAt(s.it, s.it.SeekPrefixGE(s.key))
}

// versionAt returns the version that a seek has found.
func (s *Seeker) versionAt(it *store.Iterator, valid bool) (ts schema.Timestamp, value []byte, ok bool, err error) {
	if !valid {
		return 0, nil, false, it.Error()
	}
	k, prefix := it.Key(), s.key[:len(s.key)-keys.VersionLen]
	if len(k) != len(s.key) || !bytes.Equal(k[:len(prefix)], prefix) {
		return 0, nil, false, nil
	}
	ts = schema.Timestamp(binary.BigEndian.Uint64(k[len(k)-keys.VersionLen+1:]))
	value, err = it.ValueAndErr()
	return ts, value, err == nil, err
}
