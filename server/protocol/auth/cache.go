package auth

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"sync"
)

// maxCached bounds the entries of a Cache. A full cache is emptied.
const maxCached = 1024

// Cache remembers passwords that have matched, for protocols that send the password with every
// request. Hashing it each time would cost more than a small request. The cache holds only keyed
// hashes. The zero value is ready for use, also concurrently.
type Cache struct {
	mu      sync.Mutex
	key     []byte
	matched map[[sha256.Size]byte]bool
}

// Matches is v.Matches(password). A changed password has a new verifier, which no entry matches.
func (c *Cache) Matches(v *Verifier, password string) bool {
	c.mu.Lock()
	if c.key == nil {
		c.key, c.matched = []byte(rand.Text()), map[[sha256.Size]byte]bool{}
	}
	mac := hmac.New(sha256.New, c.key)
	mac.Write([]byte(v.String() + "\x00" + password))
	entry := [sha256.Size]byte(mac.Sum(nil))
	known := c.matched[entry]
	c.mu.Unlock()
	if known || !v.Matches(password) {
		return known
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.matched) >= maxCached {
		clear(c.matched)
	}
	c.matched[entry] = true
	return true
}
