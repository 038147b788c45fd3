package shardcache

import (
	"bytes"
	"context"
	"errors"
	"sync"
	"sync/atomic"

	"github.com/dejaq/fasti/kv/keys"
	"github.com/dejaq/fasti/kv/store"
	"github.com/dejaq/fasti/meta/schema"
)

const (
	// itemBytes is the memory of a version besides its key and value, in half-full tree nodes.
	itemBytes = 112
	// lockedSteps bounds the keys that are visited while the shard is locked once.
	lockedSteps = 1024
)

// Shard is the cached copy of one shard.
type Shard struct {
	cache      *Cache
	id         ID
	used       atomic.Bool // it has been read since the last sweep
	idleSweeps int         // guarded by the cache's mutex
	loaded     atomic.Bool
	bytes      atomic.Int64

	mu sync.RWMutex
	// rows and entries have the newest version of each key. Both are nil once the shard is dropped.
	rows, entries *tree
	floor         schema.Timestamp
	// untrimmed lists the versions that have superseded another or are tombstones, oldest first.
	untrimmed []Version
}

// item is a version in a tree, with the versions that it has superseded.
type item struct {
	Version
	older *item
}

// at returns the version that a read at ts sees, or nil.
func (x *item) at(ts schema.Timestamp) *item {
	for x != nil && x.ts > ts {
		x = x.older
	}
	return x
}

func newShard(c *Cache, id ID, floor schema.Timestamp) *Shard {
	return &Shard{cache: c, id: id, rows: newTree(), entries: newTree(), floor: floor}
}

// treeOf returns the tree for a key, or nil if the shard has been dropped. mu is held.
func (s *Shard) treeOf(key []byte) *tree {
	if keys.Kind(key[keys.RowOffset-keys.ShardLen-1]) == keys.KindIndex {
		return s.entries
	}
	return s.rows
}

func (s *Shard) grow(bytes int) {
	s.bytes.Add(int64(bytes))
	s.cache.bytes.Add(int64(bytes))
}

// Put adds a version. key is its store key, and an empty value is a tombstone. Put returns the
// timestamp of the version that it has superseded, or 0 if the key was absent. known is false if
// the shard cannot tell. After a run of calls, the caller calls Trim.
func (s *Shard) Put(key, value []byte) (superseded schema.Timestamp, known bool) {
	x := item{Version: newVersion(key, value)}
	s.mu.Lock()
	defer s.mu.Unlock()
	t := s.treeOf(key)
	if t == nil {
		return 0, false
	}
	s.grow(x.size())
	switch newest := t.insert(x); {
	case newest == nil:
		if x.Tombstone() {
			s.untrimmed = append(s.untrimmed, x.Version)
		}
		return 0, s.loaded.Load()
	case newest.ts < x.ts:
		*newest = item{x.Version, new(*newest)}
		s.untrimmed = append(s.untrimmed, x.Version)
		return newest.older.ts, s.loaded.Load()
	default:
		// The version is not the newest. It comes from Load, or from a two-phase commit that was
		// resolved late, or its transaction has written the key before.
		s.insertOlder(newest, x.Version)
		s.untrimmed = append(s.untrimmed, newest.Version)
		return 0, false
	}
}

// insertOlder puts v into a chain of versions, in place of one with the same timestamp.
func (s *Shard) insertOlder(chain *item, v Version) {
	for chain.older != nil && chain.older.ts >= v.ts {
		chain = chain.older
	}
	if chain.ts == v.ts {
		s.grow(-chain.size())
		chain.Version = v
	} else {
		chain.older = &item{v, chain.older}
	}
}

// Trim removes the versions that no read at or above horizon sees, and enforces the cache's limit.
func (s *Shard) Trim(horizon schema.Timestamp) {
	// While the shard is being loaded, a tombstone may hide a version that has not arrived yet.
	for s.loaded.Load() && s.trimSome(horizon) {
	}
	s.cache.settle(s)
}

// trimSome reports whether there may be more to trim.
func (s *Shard) trimSome(horizon schema.Timestamp) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	for range lockedSteps {
		if len(s.untrimmed) == 0 || s.untrimmed[0].ts > horizon {
			return false
		}
		v := s.untrimmed[0]
		s.untrimmed[0], s.untrimmed = Version{}, s.untrimmed[1:]
		s.trimKey(v)
	}
	return true
}

// trimKey removes the versions that v has superseded, and v too if it is the newest and a tombstone.
func (s *Shard) trimKey(v Version) {
	s.floor = max(s.floor, v.ts)
	t := s.treeOf(v.data)
	newest := t.get(v.data)
	kept := newest.at(v.ts)
	if kept == nil {
		return
	}
	freed := 0
	for x := kept.older; x != nil; x = x.older {
		freed += x.size()
	}
	if kept.older = nil; kept == newest && kept.Tombstone() {
		freed += kept.size()
		t.remove(v.data)
	}
	s.grow(-freed)
}

// Load fills a shard that Begin has returned from the snapshot taken then, and offers it to
// readers. It drops the shard if that fails.
func (s *Shard) Load(ctx context.Context, snapshot store.Reader) error {
	err := s.loadKeys(ctx, snapshot, keys.AppendRowPrefix(nil, s.id.Group, s.id.Shard))
	if err == nil {
		err = s.loadKeys(ctx, snapshot, keys.AppendIndexPrefix(nil, s.id.Group, s.id.Shard))
	}
	c := s.cache
	c.settle(s)
	c.mu.Lock()
	defer c.mu.Unlock()
	if err != nil {
		c.drop(s)
		return err
	}
	s.loaded.Store(true)
	c.publish()
	return nil
}

func (s *Shard) loadKeys(ctx context.Context, snapshot store.Reader, prefix []byte) (err error) {
	from, to := keys.Bounds(prefix)
	it, err := snapshot.NewIter(&store.IterOptions{LowerBound: from, UpperBound: to})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, it.Close()) }()
	// Only reads below the floor need the older versions and the tombstones.
	unsettled := 0
	for ok := it.First(); ok; ok = it.NextPrefix() {
		value, err := it.ValueAndErr()
		if err != nil {
			return err
		}
		if len(it.Key()) <= keys.RowOffset+keys.VersionLen {
			return &keys.FormatError{Reason: "row key without version", Bytes: bytes.Clone(it.Key())}
		}
		if len(value) > 0 {
			s.Put(it.Key(), value)
		}
		if unsettled += itemBytes + len(value); unsettled > lockedSteps*itemBytes {
			unsettled = 0
			if s.cache.settle(s); s.Dropped() || ctx.Err() != nil {
				return ctx.Err()
			}
		}
	}
	return it.Error()
}

// Drop removes the shard from the cache. It does nothing to a nil Shard.
func (s *Shard) Drop() {
	if s == nil {
		return
	}
	s.cache.mu.Lock()
	defer s.cache.mu.Unlock()
	s.cache.drop(s)
}

// Dropped reports whether the shard has been removed from the cache.
func (s *Shard) Dropped() bool {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.rows == nil
}

// clear frees the shard's memory, and returns how much of it there was for each row.
func (s *Shard) clear() (rowBytes int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	bytes := s.bytes.Load()
	rowBytes = bytes / int64(max(s.rows.count, 1))
	s.grow(-int(bytes))
	s.rows, s.entries, s.untrimmed = nil, nil, nil
	return rowBytes
}
