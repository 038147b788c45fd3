package store

import (
	"github.com/cockroachdb/pebble/v2"
)

// openFiles bounds the table readers kept open by the stores of one cache.
const openFiles = 4096

// A cache below minCacheForBookkeeping sets nothing aside, because too little would be left for blocks and busy shards.
const minCacheForBookkeeping = 64 << 20

// Cache is what the stores of a node may keep in memory: their memtables, the Shares of
// others, and decoded blocks in the rest. It holds their open files too.
type Cache struct {
	bytes  int64
	blocks *pebble.Cache
	files  *pebble.FileCache
	ledger
}

// NewCache returns a cache of so many bytes. It is closed after the stores that use it.
func NewCache(bytes int64) *Cache { return NewCacheWithFiles(bytes, openFiles) }

// NewCacheWithFiles is NewCache with another bound on the files that stay open.
func NewCacheWithFiles(bytes int64, files int) *Cache {
	c := &Cache{bytes: bytes, blocks: pebble.NewCache(bytes), files: pebble.NewFileCache(4, files), ledger: ledger{release: func() {}}}
	if bytes >= minCacheForBookkeeping {
		c.Share(Bookkeeping, nil, nil).Hold(c.Limit(Bookkeeping))
	}
	return c
}

// Close releases the cache; a nil one has nothing to release.
func (c *Cache) Close() {
	if c == nil {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.release()
	c.release = nil
	c.files.Unref()
	c.blocks.Unref()
}

// Lookups returns how many blocks were found in the cache, and how many had to be read from a file.
// Unlike Store.Metrics, it does not wait for a stalled disk.
func (c *Cache) Lookups() (hits, misses int64) {
	m := c.blocks.Metrics()
	return m.Hits, m.Misses
}

// memTables returns the most bytes of one memtable, and how many memtables there may be. Together they
// take a quarter of the cache, or up to half of a small one.
func (c *Cache) memTables() (size uint64, count int) {
	total := min(max(c.bytes/4, min(c.bytes/2, memTableSmall), memTables*memTableLeast), memTables*memTableMost)
	// Each flush writes about ten files however small it is, and adds a run that searches must visit and
	// compactions must merge. So a small total is divided among fewer memtables.
	count = int(min(max(total/memTableUsual, 2), memTables))
	return uint64(total) / uint64(count), count
}

// Cache returns the cache of the store.
func (s *Store) Cache() *Cache { return s.opts.Cache }

// CacheBytes returns the size of the store's cache.
func (s *Store) CacheBytes() int64 { return s.opts.Cache.bytes }

// SetAsideBytes returns how much of the cache is set aside for the store's memtables and for Bookkeeping.
func (s *Store) SetAsideBytes() int64 {
	return int64(s.opts.MemTableSize)*int64(s.opts.memTables) + s.opts.Cache.Held(Bookkeeping)
}
