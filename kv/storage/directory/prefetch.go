package directory

import "slices"

// In a large shard a lookup mostly waits for memory. This file searches for several keys in lockstep,
// so that their waits overlap.

// PrefetchKeys is the number of keys that Prefetch searches for at a time.
const PrefetchKeys = fetchAhead

// isLarge reports whether prefetching pays. A tree with fewer levels fits the processor's cache.
func (t *tree) isLarge() bool { return t.height >= 2 }

// Prefetch makes lookups of some keys faster, if they follow soon. The keys have no suffix.
func (d *Directory) Prefetch(wanted [][]byte) {
	v := d.view.Load()
	if len(wanted) < 2 || len(v.shards) == 0 {
		return
	}
	for some := range slices.Chunk(wanted, fetchAhead) {
		locked, probes := make([]*Shard, 0, fetchAhead), make([]probe, 0, fetchAhead)
		for _, key := range some {
			s := v.shard(key)
			if !slices.Contains(locked, s) {
				// Waiting for one shard while holding another could deadlock with their writers.
				if s == nil || !s.mu.TryRLock() {
					continue
				}
				locked = append(locked, s)
			}
			if t := s.treeOf(key); t.isLarge() {
				probes = append(probes, probe{tree: t, key: key})
			}
		}
		fetchAll(probes)
		for _, s := range locked {
			s.mu.RUnlock()
		}
	}
}

// IsEvicted reports whether the shard of a key is in the directory, but only the store can have the key.
func (d *Directory) IsEvicted(key []byte) bool {
	s := d.view.Load().shard(key)
	if s == nil {
		return false
	}
	s.mu.RLock()
	defer s.mu.RUnlock()
	return !s.complete && s.treeOf(key).get(key) == nil
}

// probe is the search for one key.
type probe struct {
	tree *tree
	key  []byte
	// node is how far the search has come. In the end it is the leaf that probably has the key.
	node *node

	position int
	record   ref
}

// fetchAll finds the leaves of some keys, and brings them and the keys' records into the processor's cache.
// The loops that wait for memory do little else, so that the processor runs ahead through all keys.
//
//go:noinline
func fetchAll(probes []probe) (sum uint64) { //nolint:unparam // See tree.fetch.
	for i := range probes {
		probes[i].node = probes[i].tree.root
	}
	for more := true; more; more = descendAll(probes) {
		for i := range probes {
			sum += probes[i].node.fetchHeads()
		}
	}
	for i := range probes {
		p := &probes[i]
		if p.position = 0; p.node.comparePrefix(p.key) == 0 {
			p.position = min(p.node.firstHead(p.node.head(p.key)), max(p.node.count-1, 0))
		}
	}
	for i := range probes {
		if p := &probes[i]; p.node.count > 0 { // the tree may be empty
			p.record = p.node.refs[p.position]
		}
	}
	for i := range probes {
		if p := &probes[i]; p.record != 0 {
			sum += uint64(p.tree.arena.record(p.record).fetch())
		}
	}
	return sum
}

// descendAll takes each probe that is at an inner node one level down, and reports whether there was one.
func descendAll(probes []probe) (moved bool) {
	for i := range probes {
		if p := &probes[i]; p.node.branches != nil {
			p.position = max(p.tree.route(p.node, p.key), 0)
		}
	}
	for i := range probes {
		if p := &probes[i]; p.node.branches != nil {
			p.node, moved = p.node.branches.children[p.position], true
		}
	}
	return moved
}

// fetchHeads reads from the cache lines that a search of a typical node needs.
func (n *node) fetchHeads() uint64 {
	return uint64(n.count) + n.heads[0] + n.heads[8] + n.heads[16] + n.heads[24] + n.heads[32] + n.heads[40]
}
