package mvcc

import (
	"bytes"
	"encoding/binary"
	"errors"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/meta/schema"
)

// Recent is Range for a range in which nothing was left to collect at the timestamp after. Only keys with a
// newer version can have garbage then, so it skips the store's blocks that have none. It also returns how
// many keys it has sought, each of which costs far more than one of Range's steps.
func (c *Collector) Recent(b *store.Batch, from, to []byte, after schema.Timestamp, versions int) (next []byte, removed, sought int, err error) {
	it, err := c.reader.NewIter(store.NewerThan(after, from, to))
	if err != nil {
		return nil, 0, 0, err
	}
	defer func() { err = errors.Join(err, it.Close()) }()
	c.last = c.last[:0]
	isDone := false // with the key in last
	for ok := it.First(); ok; ok = it.Next() {
		key := it.Key()
		n := len(key) - keys.VersionLen
		if n <= keys.RowOffset {
			return nil, removed, sought, &CorruptError{0, "row key without version"}
		}
		if !bytes.Equal(c.last, key[:n]) {
			if versions <= 0 {
				return keys.AppendEnd(bytes.Clone(key[:n])), removed, sought, nil
			}
			c.last, isDone = append(c.last[:0], key[:n]...), false
		}
		versions--
		if ts := schema.Timestamp(binary.BigEndian.Uint64(key[n+1:])); isDone || ts <= after || ts > c.at {
			continue
		}
		dead, err := c.Key(b, c.last)
		if err != nil {
			return nil, removed, sought, err
		}
		removed, sought, versions, isDone = removed+dead, sought+1, versions-StepsPerSeek, true
	}
	return nil, removed, sought, it.Error()
}

// StepsPerSeek is how many versions a Collector passes in the time that it takes to seek one key.
const StepsPerSeek = 16
