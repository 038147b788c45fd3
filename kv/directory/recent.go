package directory

import (
	"sync/atomic"
	"unsafe"

	"github.com/cespare/xxhash/v2"

	"github.com/dejaq/fasti/kv/keys"
)

// recentLeaves remembers the leaves in which keys were last looked for. A message is looked up about
// ten times between its lease and its deletion, and only the first lookup has to descend the tree.
//
// A remembered leaf is only a hint, which searchLeaf checks. Readers fill the table under the shard's
// read lock, and therefore access it atomically.
type recentLeaves [2048]struct {
	hash atomic.Uint64
	leaf atomic.Pointer[node]
}

const (
	recentBytes = int(unsafe.Sizeof(recentLeaves{}))
	// recentHeight is the height from which a tree remembers leaves. Smaller trees fit the processor's cache.
	recentHeight = 2
)

func hashKey(key []byte) uint64 { return xxhash.Sum64(key[keys.RowOffset:]) }

func (r *recentLeaves) get(hash uint64) *node {
	if slot := &r[hash%uint64(len(r))]; slot.hash.Load() == hash {
		return slot.leaf.Load()
	}
	return nil
}

// fetch reads from the cache line that get needs.
func (r *recentLeaves) fetch(hash uint64) uint64 { return r[hash%uint64(len(r))].hash.Load() }

func (r *recentLeaves) put(hash uint64, leaf *node) {
	slot := &r[hash%uint64(len(r))]
	slot.leaf.Store(leaf)
	slot.hash.Store(hash)
}

// searchLeaf is search in a leaf that may be nil, or the wrong one. It is the right one if it has the
// key, or keys on both sides of it. A leaf that has left the tree has no keys.
func (t *tree) searchLeaf(leaf *node, key []byte) (i int, found, right bool) {
	if leaf == nil {
		return 0, false, false
	}
	i, found = t.search(leaf, key)
	return i, found, found || i > 0 && i < leaf.count
}
