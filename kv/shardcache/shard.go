package shardcache

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/dejaq/fasti/kv/keys"
	"github.com/dejaq/fasti/kv/store"
	"github.com/dejaq/fasti/meta/schema"
)

const (
	// itemBytes is the memory of a version besides its key and value, in half-full tree nodes.
	itemBytes = headerBytes + 2*nodeBytes/fanout
	// lockedSteps bounds the keys that are visited while the shard is locked once.
	lockedSteps = 1024
	// trimSteps is the same for trimming, which keeps readers out.
	trimSteps = 256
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
	// rows and entries have the newest version of each key. They and arena are nil once the shard is dropped.
	rows, entries *tree
	arena         *arena
	floor         schema.Timestamp
	// untrimmed lists the versions that have superseded another or are tombstones, oldest first. They are pinned.
	untrimmed []untrimmed
}

type untrimmed struct {
	ref ref
	ts  schema.Timestamp
}

// visible returns the version that a read at ts sees, among a record and those that it has superseded.
func (s *Shard) visible(x ref, ts schema.Timestamp) (v Version) {
	for x != 0 {
		r := s.arena.record(x)
		if r.ts() <= ts {
			return r.version()
		}
		x = r.older()
	}
	return Version{}
}

func newShard(c *Cache, id ID, floor schema.Timestamp) *Shard {
	a := newArena()
	return &Shard{cache: c, id: id, rows: newTree(a), entries: newTree(a), arena: a, floor: floor}
}

// treeOf returns the tree for a key, or nil if the shard has been dropped. mu is held.
func (s *Shard) treeOf(key []byte) *tree {
	if keys.Kind(key[keys.RowOffset-keys.ShardLen-1]) == keys.KindIndex {
		return s.entries
	}
	return s.rows
}

// account publishes the shard's size. mu is held.
func (s *Shard) account() {
	var bytes int64
	if s.arena != nil {
		bytes = int64(s.arena.bytes + nodeBytes*(s.rows.leaves+s.entries.leaves-2)) // the roots always exist
		if s.entries.hasTails.Load() {
			bytes += int64(tailsBytes * (s.entries.leaves - 1))
		}
	}
	if old := s.bytes.Load(); old != bytes {
		s.bytes.Store(bytes)
		s.cache.bytes.Add(bytes - old)
	}
}

// Put adds a version. key is its store key, and an empty value is a tombstone. Put returns the
// timestamp of the version that it has superseded, or 0 if the key was absent. known is false if
// the shard cannot tell. After a run of calls, the caller calls Trim.
func (s *Shard) Put(key, value []byte) (older schema.Timestamp, known bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	t, a, ts := s.treeOf(key), s.arena, timestampOf(key)
	if t == nil {
		return 0, false
	}
	defer s.account()
	top := t.insert(key[:len(key)-keys.VersionLen], func() ref {
		if len(value) > 0 {
			return a.add(firstVersions, key, value, 0)
		}
		x := a.add(laterVersions, key, nil, 0)
		s.trimLater(x)
		return x
	})
	if top == nil {
		return 0, s.loaded.Load()
	}
	if old := a.record(*top); old.ts() < ts {
		old.setState(superseded)
		*top = a.add(laterVersions, key, value, *top)
		s.trimLater(*top)
		return old.ts(), s.loaded.Load()
	}
	// The version is not the newest. It comes from Load, or from a two-phase commit that was
	// resolved late, or its transaction has written the key before.
	s.insertOlder(top, key, value)
	s.trimLater(*top)
	return 0, false
}

func (s *Shard) trimLater(x ref) {
	s.arena.pin(x)
	s.untrimmed = append(s.untrimmed, untrimmed{x, s.arena.record(x).ts()})
}

// insertOlder puts a version into the chain that begins at top, in place of one with the same timestamp.
func (s *Shard) insertOlder(top *ref, key, value []byte) {
	a, ts := s.arena, timestampOf(key)
	var newer record
	next := *top
	for next != 0 && a.record(next).ts() > ts {
		newer = a.record(next)
		next = newer.older()
	}
	if replaced := next; replaced != 0 && a.record(replaced).ts() == ts {
		next = a.record(replaced).older()
		a.free(replaced)
	}
	x := a.add(laterVersions, key, value, next)
	if newer == nil {
		*top = x
		return
	}
	a.record(x).setState(superseded)
	newer.setOlder(x)
}

// Trim removes the versions that no read at or above horizon sees, and enforces the cache's limit.
func (s *Shard) Trim(horizon schema.Timestamp) {
	// While the shard is being loaded, a tombstone may hide a version that has not arrived yet.
	for s.loaded.Load() && (s.trimSome(horizon) || s.compactSome()) {
	}
	s.cache.settle(s)
}

// trimSome reports whether there may be more to trim.
func (s *Shard) trimSome(horizon schema.Timestamp) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	n := 0
	for n < min(len(s.untrimmed), trimSteps) && s.untrimmed[n].ts <= horizon {
		n++
	}
	for due := range slices.Chunk(s.untrimmed[:n], fetchAhead) {
		s.fetchUntrimmed(due)
		for _, u := range due {
			s.floor = max(s.floor, u.ts)
			s.trimBelow(u.ref)
			s.arena.unpin(u.ref)
		}
	}
	if s.untrimmed = s.untrimmed[n:]; n > 0 && s.arena.live == 0 {
		s.arena.closeStreams() // an empty queue takes no memory
	}
	s.account()
	return n == trimSteps
}

// fetchUntrimmed brings what trimBelow will need into the processor's cache; see tree.fetch.
//
//go:noinline
func (s *Shard) fetchUntrimmed(due []untrimmed) (sum byte) {
	var buffer [fetchAhead][]byte
	deleted := buffer[:0]
	for _, u := range due {
		sum += s.arena.record(u.ref).fetch()
	}
	for _, u := range due {
		if r := s.arena.record(u.ref); r.state() != dead && r.older() != 0 {
			sum += s.arena.record(r.older()).fetch()
		}
	}
	for _, u := range due {
		if r := s.arena.record(u.ref); r.valueLen() == 0 && s.treeOf(r.key()) == s.rows {
			deleted = append(deleted, r.key())
		}
	}
	s.rows.fetchAll(deleted)
	return sum
}

// trimBelow removes the versions that a record has superseded, and the record too if it is the
// newest and a tombstone.
func (s *Shard) trimBelow(x ref) {
	a := s.arena
	r := a.record(x)
	if r.state() == dead {
		return
	}
	for older := r.older(); older != 0; {
		next := a.record(older).older()
		a.free(older)
		older = next
	}
	if r.setOlder(0); r.state() == newest && r.valueLen() == 0 {
		s.treeOf(r.key()).remove(r.key())
		a.free(x)
	}
}

// compactSome empties a chunk that holds few live records, and reports whether there was one.
func (s *Shard) compactSome() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.arena == nil {
		return false
	}
	id := s.arena.sparseChunk()
	if id != 0 {
		s.arena.evacuate(id, func(key []byte, to ref) { *s.treeOf(key).get(key) = to })
		s.account()
	}
	return id != 0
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
	rowBytes = s.bytes.Load() / int64(max(s.rows.count, 1))
	s.rows, s.entries, s.arena, s.untrimmed = nil, nil, nil, nil
	s.account()
	return rowBytes
}
