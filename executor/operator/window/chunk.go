package window

import (
	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/executor/operator/sort"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
)

// chunk is whole partitions. One chunk after the other uses the same memory.
type chunk struct {
	q       *op.Context
	n       int              // rows
	in      []types.Type     // of cols
	cols    []*vector.Vector // Flat or Dict; they may be longer than n
	parts   []uint32         // starts of the partitions, then n
	longest int              // rows of a partition
	order   []orderKey

	tied   bool     // ties is computed
	ties   []uint32 // see tiedRows
	peers  []uint32 // starts of the groups of peers, then n; empty until peerGroups
	edges  []bool
	frames []*frame // those computed so far
}

// reset makes k the first n rows of cols, with partitions from starts.
func (k *chunk) reset(cols []*vector.Vector, starts []uint32, n int) {
	k.n, k.cols = n, cols
	k.parts = append(append(k.parts[:0], starts...), uint32(n))
	k.longest = 0
	for i, p := range starts {
		k.longest = max(k.longest, int(k.parts[i+1]-p))
	}
	k.tied, k.peers, k.frames = false, k.peers[:0], k.frames[:0]
}

// bytes returns the memory that k holds beside its columns.
func (k *chunk) bytes() int64 {
	n := int64(cap(k.parts)+cap(k.ties)+cap(k.peers))*4 + int64(cap(k.edges))
	for _, f := range k.frames {
		n += f.bytes()
	}
	return n
}

// tiedRows returns the rows that are peers of the row before them: equal in partition
// and ORDER BY.
func (k *chunk) tiedRows() []uint32 {
	if k.tied {
		return k.ties
	}
	k.tied, k.ties = true, k.ties[:0]
	if !k.someTies() {
		return k.ties
	}
	k.edges = dirty(k.edges, k.n)
	clear(k.edges)
	for _, p := range k.parts[:len(k.parts)-1] {
		k.edges[p] = true
	}
	for _, o := range k.order {
		sort.Changes(k.edges, k.cols[o.column], o.t, 0)
	}
	for i, e := range k.edges {
		if !e {
			k.ties = append(k.ties, uint32(i))
		}
	}
	return k.ties
}

// someTies reports whether there may be tied rows: the times of most windows differ
// from row to row, which a look at them tells.
func (k *chunk) someTies() bool {
	for _, o := range k.order {
		v := k.cols[o.column]
		if v.Form != vector.Flat || v.Nulls != nil {
			continue
		}
		switch v.Kind {
		case vector.Int32:
			if !repeats(v.I32[:k.n], k.parts) {
				return false
			}
		case vector.Int64:
			if !repeats(v.I64[:k.n], k.parts) {
				return false
			}
		}
	}
	return true
}

// repeats reports whether a value is that of the row before, in its partition.
func repeats[T int32 | int64](vals []T, parts []uint32) bool {
	for p := range len(parts) - 1 {
		part := vals[parts[p]:parts[p+1]]
		for i, x := range part[1:] {
			if x == part[i] {
				return true
			}
		}
	}
	return false
}

// peerGroups returns the starts of the groups of peers, then n.
func (k *chunk) peerGroups() []uint32 {
	if len(k.peers) > 0 {
		return k.peers
	}
	ties := k.tiedRows()
	at := uint32(0)
	for _, t := range append(ties, uint32(k.n)) {
		for ; at < t; at++ {
			k.peers = append(k.peers, at)
		}
		at = t + 1
	}
	k.peers = append(k.peers, uint32(k.n))
	return k.peers
}

// partitions calls f with the bounds of each partition.
func (k *chunk) partitions(f func(from, to int)) {
	for i := range len(k.parts) - 1 {
		f(int(k.parts[i]), int(k.parts[i+1]))
	}
}

// dirty returns s with n elements of any value.
func dirty[T any](s []T, n int) []T {
	if cap(s) < n {
		return make([]T, n, max(n, min(2*cap(s), 2*n)))
	}
	return s[:n]
}
