package localscan

import (
	"bytes"
	"errors"
	"sync"

	"github.com/dejaq/fasti/kv/internal/writebuf"
	"github.com/dejaq/fasti/kv/keys"
	"github.com/dejaq/fasti/kv/mvcc"
	"github.com/dejaq/fasti/kv/replica"
	"github.com/dejaq/fasti/kv/vector"
	"github.com/dejaq/fasti/meta/schema"
)

// LocatorOf returns the locator that the row of a whole primary key has in a shard.
func LocatorOf(c *mvcc.Codec, sh *schema.Shard, key []vector.Datum) []byte {
	at := make([]byte, 0, keys.RowOffset+32) // enough for the keys of most tables
	return c.AppendKeyPrefix(keys.AppendRowPrefix(at, sh.Group, sh.ID), key)
}

// KindOffset is where a store key has its keys.Kind, after the group.
const KindOffset = 4

// IsRowKey reports whether a store key is that of a row, and not of an index entry.
func IsRowKey(key []byte) bool { return keys.Kind(key[KindOffset]) == keys.KindRow }

// ShardOfKey returns the shard in the store key of a row or an index entry.
func ShardOfKey(key []byte) schema.ShardID { return keys.Shard(key[keys.RowOffset-keys.ShardLen:]) }

// RegularWithKey reports whether reads alone can bring a table's shards into the directory.
func RegularWithKey(t *schema.Table) bool { return len(t.Key) > 0 && !t.Sliced() }

// Version is the newest committed version of a key at some timestamp.
type Version struct {
	// TS is 0 if it is not known, which is so only for a version that the statement sees.
	TS schema.Timestamp
	// Value is empty for a tombstone. For a row in a part it is a placeholder; see mvcc.InPart.
	Value []byte
	Found bool
}

// KeyReader looks up single store keys of one group, without a snapshot of the store. It asks the
// group's row cache, then the directory, and then the store. The caller passes the barrier first.
type KeyReader struct {
	env    *Env
	group  *replica.Group
	at     schema.Timestamp
	seeker *mvcc.Seeker // nil while the row cache has had all answers
}

// seekers holds closed Seekers.
var seekers = sync.Pool{New: func() any { return new(mvcc.Seeker) }}

// NewKeyReader returns a KeyReader, which the caller closes. at may be mvcc.MaxTimestamp.
func (e *Env) NewKeyReader(g *replica.Group, at schema.Timestamp) KeyReader {
	return KeyReader{env: e, group: g, at: at}
}

// Newest returns a copy of the newest version of a key. Unless whole is set, a row is cut to one
// byte, which only says that it exists.
func (k *KeyReader) Newest(key []byte, whole bool) (v Version, err error) {
	shard, isRow := ShardOfKey(key), IsRowKey(key)
	wanted := func(value []byte) []byte {
		if whole || len(value) == 0 || !isRow || mvcc.IsStub(value) {
			return value
		}
		return value[:1]
	}
	if isRow && k.at != mvcc.MaxTimestamp {
		if value, ok := k.group.Newest(shard, key, k.at, nil); ok {
			return Version{Value: wanted(value), Found: true}, nil
		}
	}
	if k.seeker == nil {
		// A check of uniqueness needs the tombstones above a read timestamp that is not known here.
		since := k.at
		if since == mvcc.MaxTimestamp {
			since = 0
		}
		k.seeker = seekers.Get().(*mvcc.Seeker) //nolint:errcheck // the pool holds only *mvcc.Seeker
		k.seeker.OpenLive(k.env.Data, since)
	}
	if v.TS, v.Value, v.Found, err = k.seeker.NewestAt(key, k.at); err != nil {
		return Version{}, err
	}
	v.Value = bytes.Clone(wanted(v.Value))
	if !k.seeker.InDirectory() { // enough misses bring the shard into the directory
		if tbl := k.env.Table(shard.Table); tbl != nil && RegularWithKey(tbl) {
			k.seeker.Missed(false)
		}
	}
	return v, nil
}

// Remember offers the whole result of the reader's only lookup to the row cache, because a single
// row is likely to be wanted again, if only by the commit. barrier is the timestamp of the barrier.
func (k *KeyReader) Remember(key []byte, v Version, barrier schema.Timestamp) {
	if k.seeker == nil || k.seeker.InDirectory() || !IsRowKey(key) {
		return
	}
	if !v.Found || k.at != mvcc.MaxTimestamp && !mvcc.InPart(v.Value) {
		k.group.Found(ShardOfKey(key), key, v.TS, v.Value, min(k.at, barrier))
	}
}

// Close releases the reader.
func (k *KeyReader) Close() error {
	if k.seeker == nil {
		return nil
	}
	err := k.seeker.Close()
	seekers.Put(k.seeker)
	k.seeker = nil
	return err
}

// valueOf returns what the statement sees under a locator: a row, a forwarding entry, or nothing. The
// caller has passed the key's barrier.
func (sn *Snapshot) valueOf(locator []byte, own writebuf.Views, sh *schema.Shard) ([]byte, error) {
	if value, ok, err := own[sh.Group].Value(locator, sh.ID); ok || err != nil {
		return value, err
	}
	g, err := sn.Env.Group(sh.Group)
	if err != nil {
		return nil, err
	}
	k := sn.Env.NewKeyReader(g, sn.At)
	v, err := k.Newest(locator, true)
	if err == nil {
		k.Remember(locator, v, sn.Present)
	}
	return v.Value, errors.Join(err, k.Close())
}
