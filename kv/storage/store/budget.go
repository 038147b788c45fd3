package store

import (
	"cmp"
	"sync"
	"sync/atomic"

	"github.com/dejaq/fasti/internal/optimization"
)

// User is a kind of memory that is taken out of the cache. Blocks get what the users and the memtables leave.
type User uint8

// The users. Budgets describes them.
const (
	BusyShards User = iota
	ShardStates
	Rows
	GreatestKeys
	WrittenRows
	SegmentColumns
	SegmentChanges
	KeySummaries
	SortedRows
	Sorting
	LargeCommits
	WriteIndexes
	StagedWrites
	LogEntries
	LogPositions
	// Bookkeeping is set aside for memory that is too scattered to count: the buffers that each group reuses
	// for its writes, the records of recent commits, and Pebble's indexes of blocks and files. With full
	// caches, that takes about 9 MiB and 4 % of the cache. Only a small cache notices the fixed part.
	Bookkeeping
	users
)

// Budget says that each Share of a user may have one Part of the cache, and at most MaxMiB unless that is 0.
type Budget struct {
	// Name is the label of the user's metric.
	Name         string
	Part, MaxMiB int64
	// Each says what has a Share of its own, and Release how it gives memory back.
	Each, Release string
}

// Budgets returns the budget of each User. docs/configuration.md has the same table.
func Budgets() [users]Budget {
	return [users]Budget{
		BusyShards:     {"busy_shards", 2, 0, "node", "evicts"},
		ShardStates:    {"shard_states", 16, 0, "node", "compresses"},
		Rows:           {"rows", 256, 0, "group", "evicts"},
		GreatestKeys:   {"greatest_keys", 32, 16, "group", "evicts"},
		WrittenRows:    {"written_rows", 128, 4, "group", "evicts"},
		SegmentColumns: {"segment_columns", 16, 512, "node", "evicts"},
		SegmentChanges: {"segment_changes", 8, 64, "node", "evicts"},
		KeySummaries:   {"key_summaries", 32, 256, "node", "evicts"},
		SortedRows:     {"sorted_rows", 4, 0, "node", "evicts"},
		Sorting:        {"sorting", 8, 0, "job", "flushes"},
		LargeCommits:   {"large_commits", 8, 32, "group", "flushes"},
		WriteIndexes:   {"write_indexes", 16, 0, "node", "spills"},
		StagedWrites:   {"staged_writes", 8, 0, "node", "stops growing"},
		LogEntries:     {"log_entries", 16, 16, "node", "evicts"},
		LogPositions:   {"log_positions", 8, 0, "node", "truncates"},
		Bookkeeping:    {"bookkeeping", 10, 8, "node", "is set aside from 64 MiB on"},
	}
}

const (
	// The limits add up to more than the cache. So the users leave one part in blocksPart to the blocks, except
	// that each can always have one part in assuredPart of its limit.
	blocksPart, assuredPart = 16, 4
	// reserveStep is by how much the shares have to change before blocks make way or come back.
	reserveStep = 1 << 20
)

// ledger counts the memory of a Cache's shares.
type ledger struct {
	held, holders   [users]atomic.Int64
	total, reserved atomic.Int64
	off             optimization.Set
	isOff           [users]bool
	shrinkable      sync.Map // has a *Share as each key
	mu              sync.Mutex
	release         func() // of the reserved blocks; nil once the cache is closed
}

// Share is the memory that one instance of a User has.
type Share struct {
	cache  *Cache
	user   User
	most   int64
	bytes  atomic.Int64
	lock   sync.Locker
	shrink func()
}

// Share returns an empty share. Unless shrink is nil, Rebalance calls it under lock while the share is above its Limit.
func (c *Cache) Share(u User, lock sync.Locker, shrink func()) *Share {
	s := &Share{cache: c, user: u, most: c.Limit(u), lock: lock, shrink: shrink}
	if shrink != nil {
		c.shrinkable.Store(s, nil)
	}
	return s
}

// Limit returns how many bytes a share may have while the cache has room.
func (c *Cache) Limit(u User) int64 {
	if c.isOff[u] {
		return 0
	}
	b := Budgets()[u]
	return min(c.bytes/b.Part, cmp.Or(b.MaxMiB<<20, c.bytes))
}

// TurnOff makes the node do without some caches, and leaves no memory to their users. It must be called before the cache is used.
func (c *Cache) TurnOff(off optimization.Set) {
	c.off = off
	for id, entry := range optimization.All() {
		for u, b := range Budgets() {
			c.isOff[u] = c.isOff[u] || b.Name == entry.Name && !off.Allows(id)
		}
	}
}

// Allows reports whether a cache without a budget of its own is on.
func (c *Cache) Allows(id optimization.ID) bool { return c.off.Allows(id) }

// Held returns the bytes of all shares of a user.
func (c *Cache) Held(u User) int64 { return c.held[u].Load() }

// room returns the bytes that no share has yet. It is negative if some have to give memory back.
func (c *Cache) room() int64 {
	size, count := c.memTables()
	return c.bytes - c.bytes/blocksPart - int64(size)*int64(count) - c.total.Load()
}

// Rebalance takes memory back from idle caches that others have crowded out. A node calls it regularly.
func (c *Cache) Rebalance() {
	c.shrinkable.Range(func(key, _ any) bool {
		if s, ok := key.(*Share); ok && s.Bytes() > s.Limit() {
			s.lock.Lock()
			defer s.lock.Unlock()
			s.shrink()
		}
		return c.room() < 0
	})
}

// Limit returns how many bytes the share may have now.
func (s *Share) Limit() int64 {
	return min(s.most, max(s.Bytes()+s.cache.room(), s.most/assuredPart/max(1, s.cache.holders[s.user].Load())))
}

// Bytes returns how many it has.
func (s *Share) Bytes() int64 { return s.bytes.Load() }

// Hold sets its bytes.
func (s *Share) Hold(bytes int64) { s.count(s.bytes.Swap(bytes), bytes) }

// Add changes its bytes, and reports whether they are within the Limit.
func (s *Share) Add(bytes int64) bool {
	now := s.bytes.Add(bytes)
	s.count(now-bytes, now)
	return now <= s.Limit()
}

// Close gives all of its memory back.
func (s *Share) Close() {
	s.cache.shrinkable.Delete(s)
	s.Hold(0)
}

func (s *Share) count(before, now int64) {
	c := s.cache
	if before == now {
		return
	}
	c.held[s.user].Add(now - before)
	c.holders[s.user].Add(min(now, 1) - min(before, 1))
	if d := c.total.Add(now-before) - c.reserved.Load(); max(d, -d) >= reserveStep {
		c.mu.Lock()
		defer c.mu.Unlock()
		if c.release != nil {
			c.release()
			c.reserved.Store(c.total.Load())
			c.release = c.blocks.Reserve(int(max(0, c.reserved.Load())))
		}
	}
}
