package localscan

import (
	"bytes"
	"errors"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/kv/storage/rowstore"
	"github.com/dejaq/fasti/kv/txn/internal/writebuf"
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

// Get returns a copy of the newest version of one store key at a timestamp. The caller passes the barrier first.
func (e *Env) Get(key []byte, at schema.Timestamp) (mvcc.Version, error) {
	l := e.Host.Rows().NewLookup(rowstore.One)
	v, err := l.Get(key, mvcc.Query{At: at, Since: at})
	v.Value = bytes.Clone(v.Value)
	return v, errors.Join(err, l.Close())
}

// valueOf returns what the statement sees under a locator: a row, a forwarding entry, or nothing. The
// caller has passed the key's barrier.
func (sn *Snapshot) valueOf(locator []byte, own writebuf.Views, sh *schema.Shard) ([]byte, error) {
	if value, ok, err := own[sh.Group].Value(locator, sh.ID); ok || err != nil {
		return value, err
	}
	v, err := sn.Env.Get(locator, sn.At)
	return v.Value, err
}
