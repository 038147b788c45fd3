package directory

import (
	"sync/atomic"
	"unsafe"

	"github.com/dejaq/fasti/meta/schema"
)

// A scan that filters index entries by their last value, such as a due time, would have to read the
// record of every entry, and wait for memory each time. So the first such scan copies those values,
// called tails, into an array beside each leaf. Later scans read only the records that match.

// leavesPerRead bounds the leaves that a read with a TailFilter visits while the shard is locked once.
const leavesPerRead = 32

// TailFilter lets a forward read leave out entries whose tails are outside [Lo, Hi].
type TailFilter struct {
	Lo, Hi uint64
	// TailOf returns the tail of an entry, or 0 if it has none. The result is remembered, so it must
	// be the same for all filters, and for all versions of a key.
	TailOf func(key, value []byte) uint64
}

// tails are the tails of a leaf's entries, with 0 for those that are not known. Readers fill them in
// under the shard's read lock, and therefore access them atomically.
type tails [fanout]uint64

const tailsBytes = int(unsafe.Sizeof(tails{}))

// copyTails is the part of copyKeys that keeps the tails in step.
func copyTails(dst *node, to int, src *node, from, count int) {
	switch known := dst.tails.Load(); {
	case known == nil:
	case dst == src:
		copy(known[to:], known[from:from+count])
	default:
		clear(known[to : to+count])
	}
}

// forgetTail is called for a position that gets a new key.
func (n *node) forgetTail(i int) {
	if known := n.tails.Load(); known != nil {
		known[i] = 0
	}
}

// readByTails is Read with a TailFilter. to is the upper bound as walk takes it. mu is held.
func (s *Shard) readByTails(dst []Version, t *tree, r *Range, to []byte, at schema.Timestamp, n int) []Version {
	t.hasTails.Store(true)
	f, leaves, deleted := r.Filter, 0, 0
	var last ref
	r.Done = t.walkLeaves(t.root, r.From[:len(r.From)-1], to, func(leaf *node, first, end int) bool {
		if leaf.tails.Load() == nil {
			leaf.tails.CompareAndSwap(nil, new(tails))
			t.fetch(leaf, first, end)
		}
		known := leaf.tails.Load()
		leaves++
		for i := first; i < end; i++ {
			// The final entry of a long read is returned in any case. It shows the caller how far the
			// scan has come, so that the caller can seek ahead or give up.
			final := leaves >= leavesPerRead && i == end-1
			tail := atomic.LoadUint64(&known[i])
			if f.excludes(tail) && !final {
				continue
			}
			last = leaf.refs[i]
			if v := s.visible(last, at); v.Tombstone() {
				deleted++
			} else if v.ts != 0 {
				if tail == 0 {
					tail = f.TailOf(v.data, v.value())
					atomic.StoreUint64(&known[i], tail)
				}
				if !f.excludes(tail) || final {
					dst, n = append(dst, v), n-1
				}
			}
			if n == 0 || final {
				return false
			}
		}
		return true
	})
	if s.noteSkipped(deleted); !r.Done {
		r.stopAfter(s.arena.record(last).key())
	}
	return dst
}

func (f *TailFilter) excludes(tail uint64) bool { return tail != 0 && (tail < f.Lo || tail > f.Hi) }

// walkLeaves is a forward walk that calls visit once for each leaf, with the positions [first, end).
func (t *tree) walkLeaves(n *node, from, to []byte, visit func(leaf *node, first, end int) bool) bool {
	first, end := 0, n.count
	if to != nil {
		end, _ = t.search(n, to)
	}
	if n.branches == nil {
		if from != nil {
			first, _ = t.search(n, from)
		}
		return first >= end || visit(n, first, end)
	}
	if from != nil {
		first = max(t.route(n, from), 0)
	}
	for i := first; i < end; i, from = i+1, nil {
		var upper []byte
		if i == end-1 {
			upper = to
		}
		if !t.walkLeaves(n.branches.children[i], from, upper, visit) {
			return false
		}
	}
	return true
}
