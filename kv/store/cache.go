package store

import (
	"sync"

	"github.com/cockroachdb/pebble/v2"
)

// openFiles bounds the table readers kept open by the stores of one cache.
const openFiles = 4096

// Cache is what the stores of a node may keep in memory: their memtables, the Shares of
// others, and decoded blocks in the rest. It holds their open files too.
type Cache struct {
	bytes  int64
	blocks *pebble.Cache
	files  *pebble.FileCache
}

// NewCache returns a cache of so many bytes. It is closed after the stores that use it.
func NewCache(bytes int64) *Cache { return NewCacheWithFiles(bytes, openFiles) }

// NewCacheWithFiles is NewCache with another bound on the files that stay open.
func NewCacheWithFiles(bytes int64, files int) *Cache {
	return &Cache{bytes: bytes, blocks: pebble.NewCache(bytes), files: pebble.NewFileCache(4, files)}
}

// Close releases the cache; a nil one has nothing to release.
func (c *Cache) Close() {
	if c == nil {
		return
	}
	c.files.Unref()
	c.blocks.Unref()
}

// memTables returns the most bytes of one memtable, and how many memtables there may be. Together they
// take a quarter of the cache, or up to half of a small one.
func (c *Cache) memTables() (size uint64, count int) {
	total := min(max(c.bytes/4, min(c.bytes/2, memTableSmall), memTables*memTableLeast), memTables*memTableMost)
	// Each flush writes about ten files however small it is, and adds a run that searches must visit and
	// compactions must merge. So a small total is divided among fewer memtables.
	count = int(min(max(total/memTableSmall, 2), memTables))
	return uint64(total) / uint64(count), count
}

// shareStep is by how much a Share has to change before blocks make way or come back.
const shareStep = 1 << 20

// Share is memory that somebody else keeps out of a Cache's bytes. The caller lets it go
// with Hold(0) before the cache is closed.
type Share struct {
	cache   *Cache
	mu      sync.Mutex
	bytes   int64
	release func()
}

// Share returns a share of the store's cache, of no bytes yet, and how many it may have.
func (s *Store) Share() (share *Share, most int64) {
	return &Share{cache: s.opts.Cache}, s.opts.Cache.bytes / 8
}

// CacheBytes returns the size of the store's cache.
func (s *Store) CacheBytes() int64 { return s.opts.Cache.bytes }

// MemTableLimit returns how much of the cache the store's memtables may take.
func (s *Store) MemTableLimit() int64 { return int64(s.opts.MemTableSize) * int64(s.opts.memTables) }

// Hold says how many bytes the share has now, to within a MiB.
func (s *Share) Hold(bytes int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if d := bytes - s.bytes; bytes != 0 && -shareStep < d && d < shareStep {
		return
	}
	if s.release != nil {
		s.release()
		s.release = nil
	}
	if s.bytes = bytes; bytes != 0 {
		s.release = s.cache.blocks.Reserve(int(bytes))
	}
}
