package writebuf

import (
	"sync"

	"github.com/dejaq/fasti/kv/storage/store"
)

// cacheBytes bounds one ChunkCache.
const cacheBytes = 32 << 20

// ChunkCache keeps the first staged chunks that a scan reads back from the store. The scan's
// Readers share it. A nil cache keeps nothing.
type ChunkCache struct {
	mu   sync.Mutex
	m    map[*chunk][]byte
	size int64
	env  *Env // that is charged for size; nil while the cache is empty
}

// bytes returns the seen bytes of an extent.
func (c *ChunkCache) bytes(buf *Buffer, p *extent, r store.Reader) ([]byte, error) {
	if p.ws != nil {
		return p.ws, nil
	}
	ws := c.get(p.chunk)
	if ws == nil {
		var err error
		if ws, err = buf.bytes(p.chunk, p.number, r); err != nil {
			return nil, err
		}
		c.keep(buf.set.env, p.chunk, ws)
	}
	if p.end > 0 {
		ws = ws[:p.end]
	}
	return ws, nil
}

func (c *ChunkCache) get(p *chunk) []byte {
	if c == nil {
		return nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.m[p]
}

func (c *ChunkCache) keep(env *Env, p *chunk, ws []byte) {
	if c == nil {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	size := int64(len(ws))
	if c.m[p] != nil || c.size+size > cacheBytes {
		return
	}
	if !env.Cached.Add(size) {
		env.Cached.Add(-size)
		return
	}
	if c.m == nil {
		c.m, c.env = make(map[*chunk][]byte), env
	}
	c.m[p] = ws
	c.size += size
}

// Close returns the memory to the node's budget. It must be called once.
func (c *ChunkCache) Close() {
	if c.env != nil {
		c.env.Cached.Add(-c.size)
	}
}
