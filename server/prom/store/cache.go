package store

import (
	"context"
	"sync"
	"time"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/server/prom/sample"
)

const (
	// entryBytes is the memory of an entry and its slot in the map, without the key.
	entryBytes = 128
	// idlePeriod is how long a series without new samples stays cached at least, if there is room.
	idlePeriod = 30 * time.Minute
)

// facts is what a node knows about a series.
type facts struct {
	// id is valid in generation, which writer.lock computes. It is 0 if it is unknown.
	id         int64
	generation uint64
	// The series has no sample after the time newest, as long as state.writer equals token.
	newest, token int64
}

type entry struct {
	facts
	// key is empty once the entry has been evicted. next followed this series in its last request.
	key  string
	next *entry
	// sender is that of the last point, if it came by OTLP.
	sender *sample.Sender
	// holder is the number of the claim that has the entry, or 0. slot is its place in that claim.
	holder uint64
	slot   int32
	// isIdle says that no request has used the entry since the last evictIdle.
	isIdle bool
}

// cache has the series that the node has written recently. Only the series of running requests can
// make it exceed its limit.
type cache struct {
	mu           sync.Mutex
	series       map[schema.ObjectID]map[string]*entry
	bytes, limit int64
	lastClaim    uint64
	// charged is the part of bytes that was taken from node.
	node    *op.Account
	charged int64
	// released is closed when a claim ends. It is nil while no request waits.
	released  chan struct{}
	evictedAt time.Time
}

// claim is a request's exclusive hold on its series. The request may use their facts without a lock.
type claim struct {
	// entries has each series once, and keys has their keys.
	entries []*entry
	keys    []sample.Key
	// slots has the index into entries for each series of the batch.
	slots []int32
}

// acquire claims the series of a batch. It holds none of them while it waits, so it cannot deadlock.
func (c *cache) acquire(ctx context.Context, db schema.ObjectID, b *sample.Batch, held *claim) error {
	for {
		released := c.tryAcquire(db, b, held)
		if released == nil {
			return nil
		}
		select {
		case <-released:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// tryAcquire returns nil if it succeeds, or else a channel that says when to try again.
func (c *cache) tryAcquire(db schema.ObjectID, b *sample.Batch, held *claim) <-chan struct{} {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.series == nil {
		c.series = map[schema.ObjectID]map[string]*entry{}
	}
	if c.series[db] == nil {
		c.series[db] = map[string]*entry{}
	}
	series := c.series[db]
	c.lastClaim++
	previous := new(entry)
	for i := range b.Series() {
		// Each scrape lists a target's series in the same order, so a guess saves most lookups in the large map.
		key, e := b.Key(i), previous.next
		if e == nil || e.key != string(key) {
			if e = series[string(key)]; e == nil {
				e = &entry{key: string(key)}
				series[e.key] = e
				c.bytes += entryBytes + int64(len(key))
			}
			previous.next = e
		}
		previous = e
		if e.holder == 0 {
			e.holder, e.slot, e.isIdle = c.lastClaim, int32(len(held.entries)), false
			held.entries, held.keys = append(held.entries, e), append(held.keys, key)
		} else if e.holder != c.lastClaim {
			held.drop()
			if c.released == nil {
				c.released = make(chan struct{})
			}
			return c.released
		}
		held.slots = append(held.slots, e.slot)
	}
	return nil
}

func (held *claim) drop() {
	for _, e := range held.entries {
		e.holder = 0
	}
	*held = claim{held.entries[:0], held.keys[:0], held.slots[:0]}
}

func (c *cache) release(held *claim) {
	c.mu.Lock()
	defer c.mu.Unlock()
	held.drop()
	if c.released != nil {
		close(c.released)
		c.released = nil
	}
	if growth := min(c.bytes, c.limit) - c.charged; growth > 0 && c.node.Take(growth) {
		c.charged += growth
	}
	// Scrapes visit all series in turn, so evicting the least recently used would evict the next
	// ones. The order of a map is random.
	c.evict(c.charged, func(*entry) bool { return true })
}

// evictIdle forgets the series that have ended.
func (c *cache) evictIdle(now time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if now.Sub(c.evictedAt) < idlePeriod {
		return
	}
	c.evictedAt = now
	c.evict(0, func(e *entry) (wasIdle bool) {
		wasIdle, e.isIdle = e.isIdle, true
		return wasIdle
	})
	if c.bytes < c.charged {
		c.node.Release(c.charged - c.bytes)
		c.charged = c.bytes
	}
}

// evict removes unclaimed entries that choose accepts, until the cache has at most target bytes.
func (c *cache) evict(target int64, choose func(*entry) bool) {
	for db, series := range c.series {
		for key, e := range series {
			if c.bytes <= target {
				return
			}
			if e.holder == 0 && choose(e) {
				delete(series, key)
				e.key, e.next = "", nil
				c.bytes -= entryBytes + int64(len(key))
			}
		}
		if len(series) == 0 {
			delete(c.series, db)
		}
	}
}
