package shardcache

import (
	"cmp"
	"encoding/binary"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dejaq/fasti/kv/keys"
	"github.com/dejaq/fasti/kv/store"
	"github.com/dejaq/fasti/meta/schema"
)

// The work of reading the store is counted in steps from one key to the next.
const (
	// SeekWork is the work of finding a key.
	SeekWork = 64
	// rowWork is the work of loading a row with its index entries, and minWork that of any load.
	rowWork, minWork = 2, 16 * SeekWork
)

const (
	// SweepEvery is how often the owner calls Sweep.
	SweepEvery = 10 * time.Second
	// maxIdleSweeps is for how many sweeps a shard stays in the cache without being read.
	maxIdleSweeps = int(10 * time.Minute / SweepEvery)
	// maxShards bounds the cached shards, and maxCandidates the others whose work is counted.
	maxShards, maxCandidates = 1024, 4096
	// rowOverhead is a guess at the memory that a row takes beyond its size in the store.
	rowOverhead = 2 * itemBytes
)

// ID names a shard in its group.
type ID struct {
	Group schema.GroupID
	Shard schema.ShardID
}

// idOf returns the shard of a row key or an index key.
func idOf(key []byte) ID {
	return ID{schema.GroupID(binary.BigEndian.Uint32(key)), keys.Shard(key[keys.RowOffset-keys.ShardLen:])}
}

// Cache holds the cached shards of a node.
type Cache struct {
	limit int64
	share *store.Share
	load  func(ID)
	bytes atomic.Int64 // of all shards
	view  atomic.Pointer[View]

	mu         sync.Mutex
	shards     map[ID]*Shard // those that are being loaded too
	candidates map[ID]*candidate
}

// candidate is a shard that is read from the store.
type candidate struct {
	work int64
	// needed is the work at which the Cache next asks for a load.
	needed int64
	// rowBytes is the memory that a row took when the shard was last cached, 0 if it never was.
	rowBytes int64
}

// New returns an empty cache for a data store. It calls load for a shard that may be worth
// caching. load must not block; it arranges for a call of Begin.
func New(data *store.Store, load func(ID)) *Cache {
	c := &Cache{limit: data.CacheBytes() / 4, load: load, shards: map[ID]*Shard{}, candidates: map[ID]*candidate{}}
	c.share, _ = data.Share()
	c.publish()
	return c
}

// View is the shards that were cached at one moment. A reader that uses the store through a
// snapshot keeps the View of that moment, because a shard that is loaded later may lack an index
// that the snapshot has. A nil View has no shards.
type View struct {
	cache  *Cache
	shards map[ID]*Shard
}

// View returns the shards that are cached now. It costs one atomic load.
func (c *Cache) View() *View { return c.view.Load() }

// Has reports whether a shard is cached. Unlike Shard, it does not count as a use.
func (v *View) Has(id ID) bool { return v.shards[id] != nil }

// Shard returns the cached shard of a row key or an index key, or nil.
func (v *View) Shard(key []byte) *Shard {
	if v == nil || len(v.shards) == 0 {
		return nil
	}
	s := v.shards[idOf(key)]
	if s != nil && !s.used.Load() {
		s.used.Store(true)
	}
	return s
}

// Missed reports work that was done in the store for the shard of a key. The caller must know that
// the shard never has parts.
func (v *View) Missed(key []byte, work int) {
	if v == nil {
		return
	}
	c, id := v.cache, idOf(key)
	if c.addWork(id, int64(work)) {
		c.load(id)
	}
}

// addWork reports whether the shard has become due for a load.
func (c *Cache) addWork(id ID, work int64) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.shards[id] != nil {
		return false
	}
	x := c.candidate(id)
	if x.work += work; x.work < x.needed {
		return false
	}
	x.needed = 2 * x.work // in case the load is refused
	return true
}

// candidate returns the record of a shard, which it creates if necessary. mu is held.
func (c *Cache) candidate(id ID) *candidate {
	x := c.candidates[id]
	if x == nil {
		if len(c.candidates) == maxCandidates {
			clear(c.candidates)
		}
		x = &candidate{needed: minWork}
		c.candidates[id] = x
	}
	return x
}

// Size describes a shard in the store.
type Size struct {
	Rows, Bytes int64
	// Superseded is the newest commit that has replaced or deleted a key.
	Superseded schema.Timestamp
}

// Begin returns an empty Shard, or nil if the shard is not worth loading or does not fit. The
// applier calls it between two entries and takes a snapshot of the store at once. From then on it
// passes the shard's writes to Put. Another goroutine passes the snapshot to Shard.Load.
func (c *Cache) Begin(id ID, size Size) *Shard {
	c.mu.Lock()
	defer c.mu.Unlock()
	x := c.candidates[id]
	if x == nil || c.shards[id] != nil || len(c.shards) == maxShards {
		return nil
	}
	if x.work < rowWork*size.Rows {
		x.needed = rowWork * size.Rows
		return nil
	}
	// The margin keeps a shard that barely fits from being loaded and dropped in turns.
	bytes := max(size.Bytes+size.Rows*rowOverhead, size.Rows*x.rowBytes)
	if !c.makeRoom(bytes + bytes/8) {
		return nil
	}
	s := newShard(c, id, size.Superseded)
	c.shards[id] = s
	delete(c.candidates, id)
	return s
}

// makeRoom drops idle shards if more bytes fit then, and reports whether they fit. mu is held.
func (c *Cache) makeRoom(bytes int64) bool {
	excess := c.bytes.Load() + bytes - c.limit
	if excess <= 0 {
		return true
	}
	idle := slices.DeleteFunc(slices.Collect(maps.Values(c.shards)), func(s *Shard) bool { return s.idleSweeps == 0 || s.used.Load() })
	slices.SortFunc(idle, func(a, b *Shard) int {
		return cmp.Or(b.idleSweeps-a.idleSweeps, cmp.Compare(a.id.Group, b.id.Group), a.id.Shard.Compare(b.id.Shard))
	})
	for i, s := range idle {
		if excess -= s.bytes.Load(); excess <= 0 {
			for _, s := range idle[:i+1] {
				c.drop(s)
			}
			return true
		}
	}
	return false
}

// settle enforces the limit after a shard has changed its size.
func (c *Cache) settle(s *Shard) {
	if c.bytes.Load() > c.limit {
		c.mu.Lock()
		if !c.makeRoom(0) {
			c.drop(s)
		}
		c.mu.Unlock()
	}
	c.reserve()
}

// reserve takes the shards' memory from the block cache.
func (c *Cache) reserve() { c.share.Hold(2 * c.bytes.Load()) }

// drop removes a shard from the cache. mu is held.
func (c *Cache) drop(s *Shard) {
	if c.shards[s.id] != s {
		return
	}
	delete(c.shards, s.id)
	c.candidate(s.id).rowBytes = s.clear()
	c.publish()
	c.reserve()
}

// publish makes the loaded shards visible to new readers. mu is held.
func (c *Cache) publish() {
	v := &View{c, maps.Clone(c.shards)}
	maps.DeleteFunc(v.shards, func(_ ID, s *Shard) bool { return !s.loaded.Load() })
	c.view.Store(v)
}

// DropGroup drops all shards of a group.
func (c *Cache) DropGroup(g schema.GroupID) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for id, s := range c.shards {
		if id.Group == g {
			c.drop(s)
		}
	}
}

// TrimGroup calls Trim on the loaded shards of a group.
func (c *Cache) TrimGroup(g schema.GroupID, horizon schema.Timestamp) {
	for id, s := range c.View().shards {
		if id.Group == g {
			s.Trim(horizon)
		}
	}
}

// Sweep notes which shards have been read since the last call, and drops those that have long been idle.
func (c *Cache) Sweep() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, s := range c.shards {
		if s.used.Swap(false) || !s.loaded.Load() {
			s.idleSweeps = 0
		} else if s.idleSweeps++; s.idleSweeps >= maxIdleSweeps {
			c.drop(s)
		}
	}
}

// Usage returns the number of cached shards and their size in bytes.
func (c *Cache) Usage() (shards int, bytes int64) { return len(c.View().shards), c.bytes.Load() }
