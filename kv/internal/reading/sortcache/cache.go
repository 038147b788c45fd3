package sortcache

import (
	"bytes"
	"slices"
	"sync"
	"time"

	"github.com/dejaq/fasti/kv/internal/storage/copies"
	"github.com/dejaq/fasti/kv/store"
	"github.com/dejaq/fasti/meta/schema"
)

const (
	// maxShards bounds the shards that have runs or have been asked for.
	maxShards = 4096
	// A shard that no scan has read for keepFor is forgotten. After yieldAfter, it makes room for others.
	keepFor, yieldAfter = 15 * time.Minute, time.Minute
	// brokenPatience is how many times as long a shard waits after it has lost runs.
	brokenPatience = 10
	// SmallPartRows is the size below which opening a part costs a scan more than sorting its rows does.
	SmallPartRows = 512
	// urgentParts is how many small parts of a shard scans open, all together, before the shard is urgent.
	// That takes about as long as adding a small run.
	urgentParts = 256
	// Once scans have opened impatientParts small parts of a new shard, it is sorted without waiting for
	// Options.Patience. A fast load fills a shard within seconds, so the wait would cover much of that time.
	impatientParts = 16 * urgentParts
	// urgentPause is the least time before a shard is urgent again, and maxUrgent bounds the waiting ones.
	urgentPause, maxUrgent = 50 * time.Millisecond, 16
)

// Key names a group's copy of a shard.
type Key struct {
	Group schema.GroupID
	Shard schema.ShardID
}

// Options configures a Cache.
type Options struct {
	// MinParts is how many parts of a shard without runs a scan opens before it calls Want.
	MinParts int
	// Patience is for how long scans must have asked for a shard before it is sorted. A single query, or a
	// load that soon moves on to another shard, would not repay the work. See impatientParts for the exception.
	Patience time.Duration
}

// Cache has the runs of a node. It is safe for concurrent use.
type Cache struct {
	Options
	store  *store.Store
	share  *store.Share
	urgent chan Key

	mu     sync.Mutex
	shards map[Key]*entry
	// tables counts the entries of each table.
	tables map[schema.TableID]int
}

// entry is the state of one shard. Its slices are replaced, and never changed.
type entry struct {
	// from is the bound of row keys at which the first run begins. Each further run follows without a gap.
	from    []byte
	columns []schema.ColumnID
	runs    []*Run
	// isDue says that a scan has asked for the shard at or after dueAt.
	isDue         bool
	dueAt, usedAt time.Time
	// hasLostRuns says that sorting the shard has been in vain before.
	hasLostRuns bool
	// smallParts counts the small parts that scans have opened since urgentAt, when the shard was last urgent.
	smallParts int
	urgentAt   time.Time
}

// New returns an empty cache that takes its memory from a store's. The caller closes it.
func New(s *store.Store, o Options) *Cache {
	c := &Cache{Options: o, store: s, urgent: make(chan Key, maxUrgent), shards: map[Key]*entry{}, tables: map[schema.TableID]int{}}
	c.share = s.Cache().Share(store.SortedRows, &c.mu, func() { c.makeRoom(0, 0) })
	return c
}

// Close gives all memory back.
func (c *Cache) Close() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for key := range c.shards {
		c.remove(key)
	}
	c.share.Close()
}

// Has reports whether a shard of a table may have runs.
func (c *Cache) Has(table schema.TableID) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.tables[table] > 0
}

// Runs returns the runs that a scan at a timestamp may read instead of the shard's rows from the key
// from up to the End of the last run. The scan must have passed its read barrier.
func (c *Cache) Runs(key Key, from []byte, columns []schema.ColumnID, at schema.Timestamp) (runs []*Run) {
	c.mu.Lock()
	if e := c.shards[key]; e != nil && e.serves(from, columns) {
		runs, e.usedAt = e.runs, time.Now()
	}
	c.mu.Unlock()
	return current(runs, copies.SeenAt(0, at))
}

// current returns the runs up to the last one that is current. Its watch covers the earlier ones too.
func current(runs []*Run, shard copies.Shard) []*Run {
	for len(runs) > 0 && shard.Watched(runs[len(runs)-1].watch, runs[len(runs)-1].AsOf) != copies.Current {
		runs = runs[:len(runs)-1]
	}
	return runs
}

func (e *entry) serves(from []byte, columns []schema.ColumnID) bool {
	return bytes.Equal(e.from, from) && !slices.ContainsFunc(columns, func(id schema.ColumnID) bool { return !slices.Contains(e.columns, id) })
}

// Want asks for runs with some columns of a shard's rows, from a bound of row keys on.
func (c *Cache) Want(key Key, from []byte, columns []schema.ColumnID) {
	c.mu.Lock()
	defer c.mu.Unlock()
	now, e := time.Now(), c.shards[key]
	if e == nil && len(c.shards) == maxShards {
		return
	}
	if e == nil || !e.serves(from, columns) {
		// The columns of earlier scans stay, so that two queries do not replace each other's runs.
		next := &entry{from: bytes.Clone(from), columns: slices.Clone(columns), dueAt: now.Add(c.Patience)}
		if e != nil {
			next.columns, next.dueAt, next.hasLostRuns = append(next.columns, e.columns...), e.dueAt, e.hasLostRuns
			c.remove(key)
		}
		slices.Sort(next.columns)
		next.columns = slices.Compact(next.columns)
		e, c.shards[key] = next, next
		c.tables[key.Shard.Table]++
	}
	e.usedAt, e.isDue = now, e.isDue || !now.Before(e.dueAt)
}

// NoteSmallParts reports that a scan has opened so many small parts of a shard for which it has called Want.
func (c *Cache) NoteSmallParts(key Key, parts int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	e, now := c.shards[key], time.Now()
	if e == nil {
		return
	}
	if e.smallParts += parts; e.smallParts >= impatientParts && !e.hasLostRuns {
		e.dueAt = now
	}
	if e.smallParts < urgentParts || now.Before(e.dueAt) || now.Sub(e.urgentAt) < urgentPause {
		return
	}
	select {
	case c.urgent <- key:
		e.smallParts, e.urgentAt = 0, now
	default: // the sealer is behind, and Due will return the shard
	}
}

// Urgent delivers the shards that should be sorted without waiting for the next call of Due. Small inserts
// leave a thousand parts within a second. It returns nil for a nil Cache.
func (c *Cache) Urgent() <-chan Key {
	if c == nil {
		return nil
	}
	return c.urgent
}

// backOff delays the next sorting of a shard that has lost runs.
func (c *Cache) backOff(e *entry) {
	e.isDue, e.hasLostRuns, e.dueAt = false, true, time.Now().Add(brokenPatience*c.Patience)
}

// Forget drops the runs of a shard.
func (c *Cache) Forget(key Key) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.shards[key] != nil {
		c.remove(key)
	}
}

// Due returns the shards that scans have asked for since the last call. It also drops the runs that
// have become useless.
func (c *Cache) Due() (due []Key) {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := time.Now()
	for key, e := range c.shards {
		if now.Sub(e.usedAt) > keepFor {
			c.remove(key)
			continue
		}
		if n := len(current(e.runs, copies.Latest(0))); n < len(e.runs) {
			c.truncate(e, n)
			c.backOff(e)
		}
		if e.isDue {
			due, e.isDue = append(due, key), false
		}
	}
	return due
}

// remove drops an entry; mu is held.
func (c *Cache) remove(key Key) {
	c.truncate(c.shards[key], 0)
	delete(c.shards, key)
	if c.tables[key.Shard.Table]--; c.tables[key.Shard.Table] == 0 {
		delete(c.tables, key.Shard.Table)
	}
}

// truncate keeps the first n runs of an entry; mu is held.
func (c *Cache) truncate(e *entry, n int) {
	for _, r := range e.runs[n:] {
		r.watch.Close()
		c.share.Add(-r.bytes)
	}
	e.runs = slices.Clone(e.runs[:n])
}

// makeRoom removes runs of the least recently used shards, of those that have been unused for at least idle,
// until so many more bytes fit. It reports whether they do; mu is held.
func (c *Cache) makeRoom(more int64, idle time.Duration) bool {
	for c.share.Bytes()+more > c.share.Limit() {
		var oldest *entry
		var oldestKey Key
		for key, e := range c.shards {
			if len(e.runs) > 0 && (oldest == nil || e.usedAt.Before(oldest.usedAt)) {
				oldest, oldestKey = e, key
			}
		}
		if oldest == nil || time.Since(oldest.usedAt) < idle {
			return false
		}
		if time.Since(oldest.usedAt) >= yieldAfter {
			c.remove(oldestKey)
			continue
		}
		// Queries still read this shard. If it lost all its runs, it would be sorted from the start again and again.
		c.truncate(oldest, len(oldest.runs)-1)
		c.backOff(oldest)
	}
	return true
}
