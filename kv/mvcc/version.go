package mvcc

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"

	"github.com/dejaq/fasti/kv/keys"
	"github.com/dejaq/fasti/kv/shardcache"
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
// microsecond. It sees the state of the store when it was made.
type Seeker struct {
	it     *store.Iterator // nil until it is needed, if there is a view
	key    []byte
	reader store.Reader
	parts  *Parts // nil before one was looked for

	view   *shardcache.View
	since  schema.Timestamp // see NewCachedSeeker
	cached bool             // the last answer came from the view
}

// filtered has the filters tell that a key is missing wherever it would be.
var filtered = store.IterOptions{UseL6Filters: true}

// NewSeeker returns a Seeker over r. The caller closes it.
func NewSeeker(r store.Reader) (*Seeker, error) {
	it, err := r.NewIter(&filtered)
	if err != nil {
		return nil, err
	}
	return &Seeker{it: it, reader: r}, nil
}

// Close releases the Seeker.
func (s *Seeker) Close() error {
	if s.it == nil {
		return nil
	}
	if s.parts != nil {
		return errors.Join(s.parts.Close(), s.it.Close())
	}
	return s.it.Close()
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
	if ts, value, ok, err = s.seek(at, s.since); ok || err != nil || s.cached || s.key[kindOffset] != byte(keys.KindRow) {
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
	if w.Index || s.cached {
		return false, nil
	}
	part, err := s.part(MaxTimestamp)
	return part != nil, err
}

// NewestOf is Newest for the key that a write goes to, but finds no rows that lie in parts. With a
// view it may report no version for a key that was deleted at or before the write's check timestamp.
func (s *Seeker) NewestOf(g schema.GroupID, w *Write, at schema.Timestamp) (ts schema.Timestamp, value []byte, ok bool, err error) {
	s.key = w.AppendKey(s.key[:0], g, at)
	return s.seek(at, cmp.Or(w.CheckTS, MaxTimestamp))
}

func (s *Seeker) seek(at, since schema.Timestamp) (ts schema.Timestamp, value []byte, ok bool, err error) {
	switch v := s.seekCached(at, since); {
	case s.cached && v.TS() == 0:
		return 0, nil, false, nil
	case s.cached:
		return v.TS(), v.Value(), true, nil
	case s.it == nil:
		if s.it, err = s.reader.NewIter(&filtered); err != nil {
			return 0, nil, false, err
		}
	}
	prefix := s.key[:len(s.key)-keys.VersionLen]
	if s.parts != nil && s.parts.unchanged(s.it, prefix) {
		return 0, nil, false, nil
	}
	if !s.it.SeekPrefixGE(s.key) {
		return 0, nil, false, s.it.Error()
	}
	k := s.it.Key()
	if len(k) != len(s.key) || !bytes.Equal(k[:len(prefix)], prefix) {
		return 0, nil, false, nil
	}
	ts = schema.Timestamp(binary.BigEndian.Uint64(k[len(k)-keys.VersionLen+1:]))
	value, err = s.it.ValueAndErr()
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
