package replica

import (
	"errors"
	"log/slog"
	"slices"
	"time"

	"github.com/dejaq/fasti/kv/keys"
	"github.com/dejaq/fasti/kv/mvcc"
	"github.com/dejaq/fasti/kv/shardcache"
	"github.com/dejaq/fasti/meta/schema"
)

// This file keeps the shard cache equal to the data store.

// cachedHistory is for how long a cached shard keeps superseded versions while an old snapshot holds
// the horizon back. Statements that began within that time still read from memory.
const cachedHistory = schema.Timestamp(500) << schema.LogicalBits

// ShardCache returns the shards of this node that are kept in memory.
func (h *Host) ShardCache() *shardcache.Cache { return h.cache }

// Cached reports whether a shard is kept in memory.
func (g *Group) Cached(id schema.ShardID) bool {
	return g.h.cache.View().Has(shardcache.ID{Group: g.id, Shard: id})
}

// loadShard starts to cache a shard, if the cache agrees. It begins between two entries, so that
// each write is either in the snapshot or passed to the cached shard.
func (h *Host) loadShard(id shardcache.ID) {
	g := h.Group(id.Group)
	if g == nil {
		return
	}
	g.applyq.ask(func() {
		s := g.m.shards[id.Shard]
		if s == nil {
			return
		}
		cached := h.cache.Begin(id, shardcache.Size{Rows: s.rows, Bytes: s.bytes, Superseded: s.supersededTS})
		if cached == nil {
			return
		}
		s.cached = cached
		snapshot := h.opts.Data.Mark().NewSnapshot(func(x schema.GroupID) bool { return x == id.Group })
		h.wg.Go(func() {
			if err := errors.Join(cached.Load(g.ctx, snapshot), snapshot.Close()); err != nil && g.ctx.Err() == nil {
				h.logger.Warn("failed to load a shard into memory", slog.Any("shard", id.Shard), slog.Any("error", err))
			}
		})
	})
}

// runCacheSweeper is the goroutine that drops idle shards from the cache.
func (h *Host) runCacheSweeper() {
	tick := time.NewTicker(shardcache.SweepEvery)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
			h.cache.Sweep()
		case <-h.ctx.Done():
			return
		}
	}
}

// uncache drops the shard from the cache. The applier calls it before it changes the shard's keys
// other than by adding versions.
func (s *shard) uncache() {
	s.cached.Drop()
	s.cached = nil
}

// cacheVersion passes a version to its cached shard. Unless the caller has done so, it also lists the
// key for garbage collection. The cache knows which version is superseded, which saves the
// collector a seek.
func (m *machine) cacheVersion(s *shard, key, value []byte, ts schema.Timestamp, listed bool) {
	var older schema.Timestamp
	known := false
	if s.cached != nil {
		older, known = s.cached.Put(key, value)
	}
	k := supersededKey{by: ts, older: older, exact: known, tombstone: len(value) == 0}
	if !listed && (!known || older != 0 || k.tombstone) {
		m.supersede(k, key[:len(key)-keys.VersionLen])
	}
}

// lateWrites finds the writes of a commit that arrive after a newer version of their key. Most index
// entries are written without a lock, so an entry's deletion can be applied before the two-phase
// commit that has created the entry is resolved. Such a write would bring the entry back in two
// ways: the cache may have trimmed the tombstone, and the collector may remove the tombstone without
// looking for versions below it.
type lateWrites struct {
	m      *machine
	ts     schema.Timestamp // of the commit
	seeker *mvcc.Seeker     // nil until it is needed
}

// check drops the shard from the cache, and has the collector scan it, if the write is late.
func (l *lateWrites) check(s *shard, w *mvcc.Write) {
	if l.ts >= s.supersededTS || s.cached == nil && l.ts >= s.cachedTS {
		return
	}
	m := l.m
	if l.seeker == nil {
		l.seeker = mvcc.NewCachedSeeker(m.data.Reader(), m.cache.View(), l.ts)
	}
	lookup := *w
	lookup.CheckTS = l.ts // the tombstones above it must be found
	// A key that cannot be read counts as late.
	if newest, _, _, err := l.seeker.NewestOf(m.gid, &lookup, mvcc.MaxTimestamp); err == nil && newest <= l.ts {
		return
	}
	s.uncache()
	m.mu.Lock()
	defer m.mu.Unlock()
	m.collector.miss(l.ts, s.id, s.lastTS)
	m.collector.miss(s.lastTS, s.id, s.lastTS)
}

func (l *lateWrites) close() {
	if l.seeker != nil {
		_ = l.seeker.Close() // check has dealt with its errors
	}
}

// trimCached bounds the memory of the cached shards that the current entry has written.
func (m *machine) trimCached() {
	for _, s := range m.touched {
		if s.cached == nil {
			continue
		}
		if s.cached.Trim(s.addTS - min(s.addTS, cachedHistory)); s.cached.Dropped() {
			s.cached = nil
		}
	}
}

// applyLastBatch applies the batch that completes an entry. If the entry has written rows only to
// cached shards, readers will not need the store, so the batch is deferred.
func (m *machine) applyLastBatch() error {
	deferred := m.deferrable && !slices.ContainsFunc(m.touched, func(s *shard) bool { return s.cached == nil })
	if m.deferrable = false; !deferred {
		return m.applyBatch()
	}
	defer m.batch.Reset()
	return m.data.ApplyDeferred(m.batch)
}
