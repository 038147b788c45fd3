package segment

import (
	"bytes"
	"errors"
	"sync"
	"sync/atomic"
	"time"
	"unsafe"

	"github.com/dejaq/fasti/internal/optimization"
	"github.com/dejaq/fasti/kv/column/encoding"
	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/meta/schema"
)

// Cache keeps headers and chunks that were read last, decoded: who looks for single rows would
// open a chunk of thousands for each value. It may be used by any number of goroutines.
type Cache struct {
	store *store.Store
	share *store.Share
	most  int

	mu      sync.Mutex // guards what follows
	headers map[ID]*cachedHeader
	chunks  map[storedChunk]cachedChunk
	size    int
	// refused counts the calls of Admits that have found no room.
	refused int

	// fullSince is when a summary first found no room.
	summaries    map[blockIndex]BlockSummaries
	summaryShare *store.Share
	fullSince    time.Time
}

type cachedChunk struct {
	*Chunk
	size int // in memory, about
	// header is the last one that was found to have this chunk.
	header *Header
}

// storedChunk is the place of a chunk in the store. A segment that grows keeps most of its chunks, but
// a later segment with the same ID can have other chunks in these places.
type storedChunk struct {
	id     ID
	group  RowGroup
	column schema.ColumnID
}

type cachedHeader struct {
	*Header        // nil if the store had no such segment
	raw     []byte // as it was stored
	// version is a store.HeaderVersion at which the store had this header.
	version atomic.Uint64
}

// chunkKey names a chunk by the header that it was read for: a later segment with the same ID may
// count its generations anew.
type chunkKey struct {
	header *Header
	column schema.ColumnID
	group  int
}

// NewCache returns an empty cache for the segments of a store.
func NewCache(s *store.Store) *Cache {
	c := &Cache{store: s, most: int(s.Cache().Limit(store.SegmentColumns))}
	c.share, c.summaryShare = s.Cache().Share(store.SegmentColumns, &c.mu, func() { c.grow(0) }), s.Cache().Share(store.KeySummaries, &c.mu, c.clearSummaries)
	c.clearSummaries()
	c.clear()
	return c
}

func (c *Cache) clear() {
	c.headers, c.chunks, c.size = map[ID]*cachedHeader{}, map[storedChunk]cachedChunk{}, 0
}

// Close gives the share back.
func (c *Cache) Close() {
	c.share.Close()
	c.summaryShare.Close()
}

// Find returns the header of a segment, ErrCorrupt when there is none.
func (c *Cache) Find(r *Reader, id ID) (*Header, error) {
	c.mu.Lock()
	h := c.headers[id]
	c.mu.Unlock()
	if h != nil && r.version != 0 && h.version.Load() == r.version {
		if h.Header == nil {
			return nil, ErrCorrupt
		}
		return h.Header, nil
	}
	v, err := r.header(id)
	if errors.Is(err, ErrCorrupt) && r.version != 0 {
		// Each scan of fresh rows asks for a segment that does not exist yet, in each group.
		c.mu.Lock()
		if h := c.headers[id]; h == nil || h.Header != nil && h.version.Load() < r.version { // its rows may all be gone
			c.grow(absentSize)
			c.headers[id] = new(cachedHeader)
		}
		if h := c.headers[id]; h.Header == nil {
			h.version.Store(max(r.version, h.version.Load()))
		}
		c.mu.Unlock()
	}
	if err != nil {
		return nil, err
	}
	// Another one may have had its place in an older state of the store.
	if h != nil && h.Header != nil && bytes.Equal(h.raw, v) {
		if r.version > h.version.Load() {
			h.version.Store(r.version)
		}
		return h.Header, nil
	}
	n := &cachedHeader{raw: bytes.Clone(v)}
	n.version.Store(r.version)
	if n.Header, err = decodeHeader(n.raw); err != nil {
		return nil, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if old := c.headers[id]; old == nil || old.Header == nil {
		c.grow(headerSize(v))
	}
	c.headers[id] = n
	return n.Header, nil
}

// absentSize is about the memory that remembering a missing segment takes.
const absentSize = 128

// headerSize returns what a header takes in memory, about.
func headerSize(v []byte) int { return 3 * len(v) }

// admitEvery is how many chunks find the cache full for each one that displaces another.
const admitEvery = 16

// Admits reports whether a chunk is worth taking through the cache, because it is there or there is room.
// Caching a chunk costs a copy and a checksum, which is wasted if scans read more than fits. A full cache
// therefore admits only a few, by which it still follows the scans. The caller reads the others in place.
func (c *Cache) Admits(id ID, h *Header, col schema.ColumnID, g int) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if most := min(c.most, int(c.share.Limit())); c.size < most-most/8 || c.chunks[storedChunk{id, h.Groups[g], col}].Chunk != nil {
		return true
	}
	c.refused++
	return c.refused%admitEvery == 0
}

// Chunk makes dst the chunk of a column in row group g of a segment that Find has returned.
func (c *Cache) Chunk(r *Reader, id ID, h *Header, col schema.ColumnID, g int, dst *encoding.Chunk) error {
	key := storedChunk{id, h.Groups[g], col}
	c.mu.Lock()
	have := c.chunks[key]
	c.mu.Unlock()
	if have.header != h {
		stored, err := r.seek(id, h, col, g)
		if err != nil {
			return err
		}
		if have.Chunk == nil || !bytes.Equal(have.bytes, stored) {
			have.Chunk = &Chunk{bytes: bytes.Clone(stored)}
			if err := have.open(have.bytes, h, g, true); err != nil {
				return err
			}
			have.Summarize()
			have.size = len(stored) + have.Memory() + int(unsafe.Sizeof(Chunk{}))
		}
		have.header = h
		c.mu.Lock()
		replaced := c.chunks[key]
		c.chunks[key] = have
		c.grow(have.size - replaced.size)
		c.mu.Unlock()
	} else {
		optimization.SegmentColumns.Count()
	}
	dst.Share(&have.Chunk.Chunk)
	return nil
}

// grow takes so many more bytes, for which others go, whichever; mu is held.
func (c *Cache) grow(by int) {
	c.size += by
	most := min(c.most, int(c.share.Limit()))
	for key, chunk := range c.chunks {
		if c.size <= most {
			break
		}
		c.size -= chunk.size
		delete(c.chunks, key)
	}
	if c.size > most {
		c.clear()
	}
	c.share.Hold(int64(c.size))
}
