package plsyntax

import (
	"slices"
	"sync"

	"github.com/dejaq/fasti/sql/sqlerr"
)

// maxCachedText bounds the bytes of the bodies in a Cache. A Program takes about five times as much as its body.
const maxCachedText = 1 << 20

// Cache spares each session of a node the parsing of the same bodies. The zero value is ready, and it is safe for
// concurrent use.
type Cache struct {
	mu       sync.Mutex
	programs map[cacheKey]cached
	text     int
}

type cacheKey struct{ name, body string }

type cached struct {
	sig     Signature
	program *Program
}

// Parse is ParseChecked. c may be nil, and then keeps nothing.
func (c *Cache) Parse(body string, sig Signature, check func() *sqlerr.Error) (*Program, error) {
	if c == nil || len(body) > maxCachedText/8 {
		return ParseChecked(body, sig, check)
	}
	key := cacheKey{sig.Name, body}
	c.mu.Lock()
	known, ok := c.programs[key]
	c.mu.Unlock()
	if ok && known.sig.equals(sig) {
		return known.program, nil
	}
	program, err := ParseChecked(body, sig, check)
	if err == nil {
		c.add(key, cached{sig, program})
	}
	return program, err
}

// add stores a program, and evicts random others to make room.
func (c *Cache) add(key cacheKey, entry cached) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if _, ok := c.programs[key]; !ok {
		c.text += key.size()
	}
	for other := range c.programs {
		if c.text <= maxCachedText {
			break
		}
		if other != key {
			c.text -= other.size()
			delete(c.programs, other)
		}
	}
	if c.programs == nil {
		c.programs = map[cacheKey]cached{}
	}
	c.programs[key] = entry
}

func (k cacheKey) size() int {
	const least = 256 // for the parameters and the implicit variables
	return least + len(k.body)
}

func (s Signature) equals(o Signature) bool {
	return s.Name == o.Name && slices.Equal(s.Params, o.Params) && s.ReturnsSet == o.ReturnsSet && s.ReturnsVoid == o.ReturnsVoid &&
		s.Procedure == o.Procedure && s.Trigger == o.Trigger
}
