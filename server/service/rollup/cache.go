package rollup

import "sync"

// A cache holds at most maxCached values, which take at most maxCachedBytes.
const maxCached, maxCachedBytes = 256, 32 << 20

// cache keeps the values that were used last. The zero value is empty. It is safe for concurrent use.
type cache[K comparable, V any] struct {
	mu      sync.Mutex
	entries map[K]*cached[V]
	bytes   int
	clock   uint64
}

type cached[V any] struct {
	value *V
	bytes int
	used  uint64
}

// get returns nil if the key has no value.
func (c *cache[K, V]) get(key K) *V {
	c.mu.Lock()
	defer c.mu.Unlock()
	e := c.entries[key]
	if e == nil {
		return nil
	}
	c.clock++
	e.used = c.clock
	return e.value
}

func (c *cache[K, V]) put(key K, value *V, bytes int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.entries == nil {
		c.entries = map[K]*cached[V]{}
	}
	c.remove(key)
	c.clock++
	c.entries[key], c.bytes = &cached[V]{value, bytes, c.clock}, c.bytes+bytes
	for len(c.entries) > maxCached || c.bytes > maxCachedBytes {
		oldest := key
		for k, e := range c.entries {
			if e.used < c.entries[oldest].used {
				oldest = k
			}
		}
		c.remove(oldest)
	}
}

func (c *cache[K, V]) remove(key K) {
	if e := c.entries[key]; e != nil {
		c.bytes -= e.bytes
		delete(c.entries, key)
	}
}
