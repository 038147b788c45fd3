package quota

import "github.com/dejaq/fasti/executor/base/op"

// Kind groups the entries of a Cache that become useless together.
type Kind uint8

// The kinds of entries.
const (
	// NotCached is for statements that are not kept after they have run.
	NotCached Kind = iota
	Prepared       // plans of prepared statements
	Internal       // plans of the server's own statements
	Template       // plans that are reused with other literals
	Repeated       // trees and plans of texts that come again
	Program        // compiled functions
	// The remaining kinds are for the statements of functions, of DO, and of PL/pgSQL's EXECUTE.
	Function
	Block
	Dynamic
	cacheKinds
)

// Cache bounds what a session keeps only to save time: plans, and the programs and syntax trees
// of functions. It never fails a statement. Instead it makes the owners of entries forget them.
type Cache struct {
	quota   Quota
	entries [cacheKinds]map[any]cacheEntry
	bytes   [cacheKinds]int64
}

// NewCache returns an empty cache with a Quota of budget.
func NewCache(budget *op.Account) Cache { return Cache{quota: New(budget)} }

// Close returns the cache's memory to the node's budget.
func (m *Cache) Close() { m.quota.Close() }

type cacheEntry struct {
	bytes  int64
	forget func()
}

// Add charges an entry in place of any other with the same key. It calls forget when the entry is
// removed, which is at once if it cannot fit.
func (m *Cache) Add(kind Kind, key any, bytes int64, forget func()) {
	const entryBytes = 512 // the entry, and the struct that owns it
	bytes += entryBytes
	m.Remove(kind, key)
	for !m.quota.Grow(bytes) {
		if bytes > m.quota.limit || !m.evict() {
			forget()
			return
		}
	}
	if m.entries[kind] == nil {
		m.entries[kind] = map[any]cacheEntry{}
	}
	m.entries[kind][key] = cacheEntry{bytes, forget}
	m.bytes[kind] += bytes
}

// evict removes a random entry of the kind that has the most bytes, and reports whether there was
// one. A random choice needs no bookkeeping when a plan is used.
func (m *Cache) evict() bool {
	largest := NotCached
	for kind := range cacheKinds {
		if m.bytes[kind] > m.bytes[largest] {
			largest = kind
		}
	}
	for key := range m.entries[largest] {
		m.Remove(largest, key)
		return true
	}
	return false
}

// Remove makes the owner forget an entry, if there is one.
func (m *Cache) Remove(kind Kind, key any) {
	if e, ok := m.entries[kind][key]; ok {
		delete(m.entries[kind], key)
		m.bytes[kind] -= e.bytes
		m.quota.Grow(-e.bytes)
		e.forget()
	}
}

// RemoveAll removes all entries of some kinds.
func (m *Cache) RemoveAll(kinds ...Kind) {
	for _, kind := range kinds {
		for key := range m.entries[kind] {
			m.Remove(kind, key)
		}
	}
}
