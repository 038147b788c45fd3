package mvcc

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"

	"github.com/dejaq/fasti/kv/directory"
	"github.com/dejaq/fasti/kv/keys"
	"github.com/dejaq/fasti/kv/store"
	"github.com/dejaq/fasti/meta/schema"
)

// MaxTimestamp is above every commit timestamp.
const MaxTimestamp schema.Timestamp = 1<<64 - 1

// AppendVersionKey appends the store key of a row's version.
func AppendVersionKey(dst []byte, g schema.GroupID, s schema.ShardID, rowKey []byte, ts schema.Timestamp) []byte {
	return keys.AppendVersion(append(keys.AppendRowPrefix(dst, g, s), rowKey...), ts)
}

// Seeker looks single rows up. It keeps one iterator, so that many look-ups near
// each other are cheap, and uses bloom filters, so that a missing key costs about a
// microsecond. It sees at least the commits that were applied when it was made.
type Seeker struct {
	it     *store.Iterator // nil until it is needed
	key    []byte
	reader store.Reader
	parts  *Parts // nil before one was looked for

	dir         directory.Reader
	since       schema.Timestamp // see NewLiveSeeker
	inDirectory bool             // the last key's shard is
}

// filtered has the filters tell that a key is missing wherever it would be.
var filtered = store.IterOptions{UseL6Filters: true}

// NewSeeker returns a Seeker over r. The caller closes it.
func NewSeeker(r store.Reader) (*Seeker, error) {
	dir, err := directory.NewReader(r)
	if err != nil {
		return nil, err
	}
	it, err := r.NewIter(&filtered)
	if err != nil {
		return nil, err
	}
	return &Seeker{it: it, reader: r, dir: dir}, nil
}

// NewLiveSeeker is NewSeeker for the live store, which it opens only when it needs it. It may report
// no version for a key that was deleted at or before since.
func NewLiveSeeker(data *store.Store, since schema.Timestamp) *Seeker {
	s := new(Seeker)
	s.OpenLive(data, since)
	return s
}

// OpenLive is NewLiveSeeker in the memory of a Seeker that is new or has been closed.
func (s *Seeker) OpenLive(data *store.Store, since schema.Timestamp) {
	dir, _ := directory.NewReader(data.Reader()) // only a snapshot can be refused
	*s = Seeker{key: s.key[:0], reader: data.Reader(), dir: dir, since: since}
}

// InDirectory reports whether the shard of the last lookup is in the directory.
func (s *Seeker) InDirectory() bool { return s.inDirectory }

// Missed counts the last lookup towards adding its shard to the directory. written says that it was for a write.
func (s *Seeker) Missed(written bool) {
	if d := s.dir.Directory(); d != nil && !s.inDirectory {
		d.Missed(s.key, directory.SeekWork, written)
	}
}

// Close releases the Seeker.
func (s *Seeker) Close() error { return errors.Join(s.dir.Close(), s.closeStore()) }

func (s *Seeker) closeStore() (err error) {
	if s.parts != nil {
		err = s.parts.Close()
	}
	if s.it != nil {
		err = errors.Join(err, s.it.Close())
	}
	s.it, s.parts = nil, nil
	return err
}

// Newest returns the newest version of a row at or below at: its timestamp and its
// value, empty for a tombstone, valid until the next call. ok is false when there
// is none. Of a row that lies in a part the value is a byte that is none.
func (s *Seeker) Newest(g schema.GroupID, shard schema.ShardID, rowKey []byte, at schema.Timestamp) (ts schema.Timestamp, value []byte, ok bool, err error) {
	s.key = AppendVersionKey(s.key[:0], g, shard, rowKey, at)
	return s.seekRow(at)
}

// NewestAt is Newest for a locator, or the store key of an entry: without version.
func (s *Seeker) NewestAt(locator []byte, at schema.Timestamp) (ts schema.Timestamp, value []byte, ok bool, err error) {
	s.key = keys.AppendVersion(append(s.key[:0], locator...), at)
	return s.seekRow(at)
}

// seekRow is seek, but finds rows that lie in parts too.
func (s *Seeker) seekRow(at schema.Timestamp) (ts schema.Timestamp, value []byte, ok bool, err error) {
	if ts, value, ok, err = s.seek(&directory.Query{At: at, Since: s.since}); ok || err != nil || s.inDirectory || s.key[kindOffset] != byte(keys.KindRow) {
		return ts, value, ok, err
	}
	part, err := s.part(at)
	if part == nil || err != nil {
		return 0, nil, false, err
	}
	return part.TS, noValue, true, nil
}

// part returns the part that has the row of key, which is made of columns.
func (s *Seeker) part(at schema.Timestamp) (*Part, error) {
	if keys.Shard(s.key[keys.RowOffset-keys.ShardLen:]).Start == 0 { // see Codec.PacksIn
		return nil, nil
	}
	if s.parts == nil {
		var err error
		if s.parts, err = partsBeside(s.reader, at); err != nil {
			return nil, err
		}
	}
	s.parts.at = at
	part, _, err := s.parts.Find(s.key[:len(s.key)-keys.VersionLen])
	return part, err
}

// Packed reports whether the row that a write goes to, for which NewestOf has just found no
// version, lies in a part.
func (s *Seeker) Packed(w *Write) (bool, error) {
	if w.Index || s.inDirectory {
		return false, nil
	}
	part, err := s.part(MaxTimestamp)
	return part != nil, err
}

// NewestOf is Newest for the key that a write goes to, but finds no rows that lie in parts.
func (s *Seeker) NewestOf(g schema.GroupID, w *Write, at schema.Timestamp) (ts schema.Timestamp, value []byte, ok bool, err error) {
	s.key = w.AppendKey(s.key[:0], g, at)
	return s.seek(&directory.Query{At: at})
}

// Validate is NewestOf for checking a write. If the write has a check timestamp, Validate may report
// no version for a key that has not changed since. Otherwise it may do so for a deleted key.
func (s *Seeker) Validate(g schema.GroupID, w *Write) (ts schema.Timestamp, tombstone, ok bool, err error) {
	s.key = w.AppendKey(s.key[:0], g, MaxTimestamp)
	q := directory.Query{At: MaxTimestamp, Since: cmp.Or(w.CheckTS, MaxTimestamp), ChangesOnly: w.CheckTS != 0, HeadsOnly: true}
	ts, value, ok, err := s.seek(&q)
	return ts, len(value) == 0, ok, err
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

// Newest returns the newest committed version of a row: its timestamp, and whether
// it is a tombstone; ok is false when the row has none. Who asks for many rows
// keeps a Seeker.
func Newest(r store.Reader, g schema.GroupID, shard schema.ShardID, rowKey []byte) (ts schema.Timestamp, tombstone, ok bool, err error) {
	s, err := NewSeeker(r)
	if err != nil {
		return 0, false, false, err
	}
	defer s.Close()
	ts, value, ok, err := s.Newest(g, shard, rowKey, MaxTimestamp)
	return ts, ok && len(value) == 0, ok, err
}
