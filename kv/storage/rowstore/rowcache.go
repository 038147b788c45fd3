package rowstore

import (
	"bytes"

	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/meta/schema"
)

const (
	// maxCachedValue is the longest value that is kept, and cachedRowBytes about what a row takes beside
	// its key and its value.
	maxCachedValue, cachedRowBytes = 1 << 10, 160
	// smallSet is the longest write set whose rows are kept, because loads are not looked up soon.
	smallSet = 4 << 10
)

// rowCache has the newest versions of rows that small transactions have changed or looked up. Finding one in
// the store costs as much as all else that is done for a row, and the directory has only busy shards. The
// group's mutex guards it. A row that nobody asks for while the young generation fills goes with the old one.
type rowCache struct {
	young, old           map[string]*cachedRow // by store key
	youngBytes, oldBytes int
	share                *store.Share

	// The writer collects the current entry's versions in these.
	written []writtenRow
	buf     []byte
}

type cachedRow struct {
	key   string
	shard *Shard
	epoch uint64           // Shard.rowEpoch
	ts    schema.Timestamp // 0 if the row has no version
	value []byte           // empty for a tombstone
}

func (r *cachedRow) isValidFor(s *Shard) bool {
	return r != nil && r.shard == s && r.epoch == s.rowEpoch
}

// writtenRow is a version whose key ends at value in rowCache.buf, and whose value ends at end.
type writtenRow struct {
	shard      *Shard
	ts         schema.Timestamp
	isInsert   bool
	value, end int
}

func (c *rowCache) note(s *Shard, w *mvcc.Write, ts schema.Timestamp, key []byte) {
	c.buf = append(append(c.buf, key...), w.Value...)
	c.written = append(c.written, writtenRow{s, ts, w.Kind == mvcc.Insert, len(c.buf) - len(w.Value), len(c.buf)})
}

// publish caches the noted versions. The shards must not include the entry yet.
func (c *rowCache) publish() {
	from := 0
	for _, w := range c.written {
		key, value := c.buf[from:w.value], c.buf[w.value:w.end]
		from = w.end
		// A two-phase commit may arrive after a newer version of its key. A new row waits for its first lookup.
		r := c.get(key)
		if isCached := r.isValidFor(w.shard); isCached && w.ts >= r.ts || !isCached && !w.isInsert && w.ts >= w.shard.newest {
			c.put(r, key, w.shard, w.ts, value)
		}
	}
	c.written, c.buf = c.written[:0], c.buf[:0]
}

// get returns the entry of a key, which may be invalid or nil.
func (c *rowCache) get(key []byte) *cachedRow {
	r := c.young[string(key)]
	if r == nil {
		if r = c.old[string(key)]; r != nil {
			c.keep(r)
		}
	}
	return r
}

// put copies a version into the entry that get has returned.
func (c *rowCache) put(r *cachedRow, key []byte, s *Shard, ts schema.Timestamp, value []byte) {
	switch {
	case len(value) > maxCachedValue && r != nil:
		r.shard = nil
	case r != nil:
		c.youngBytes -= cap(r.value)
		*r = cachedRow{r.key, s, s.rowEpoch, ts, append(r.value[:0], value...)}
		c.youngBytes += cap(r.value)
	case len(value) <= maxCachedValue:
		c.keep(&cachedRow{string(key), s, s.rowEpoch, ts, bytes.Clone(value)})
	}
}

// keep brings a row into the young generation.
func (c *rowCache) keep(r *cachedRow) {
	if c.young == nil || int64(c.youngBytes) > c.share.Limit()/2 {
		c.age()
	}
	c.young[r.key] = r
	c.youngBytes += cachedRowBytes + len(r.key) + cap(r.value)
	c.share.Hold(int64(c.youngBytes + c.oldBytes))
}

// age drops the old generation.
func (c *rowCache) age() {
	c.old, c.young, c.oldBytes, c.youngBytes = c.young, map[string]*cachedRow{}, c.youngBytes, 0
	c.share.Hold(int64(c.oldBytes))
}
