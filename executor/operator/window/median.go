package window

import (
	"math/bits"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/executor/operator/agg"
	"github.com/dejaq/fasti/executor/operator/sort"
	"github.com/dejaq/fasti/kv/column/vector"
)

// rankSet is a set of ranks that finds its kth member in O(log n). It is a Fenwick tree of counts, from index 1.
type rankSet struct {
	counts []int32
	size   int32
}

// change adds a rank if by is 1, and removes it if by is -1.
func (s *rankSet) change(rank uint32, by int32) {
	s.size += by
	for i := int(rank) + 1; i < len(s.counts); i += i & -i {
		s.counts[i] += by
	}
}

// member returns the rank that has k others before it.
func (s *rankSet) member(k int32) (rank int) {
	for step := 1 << bits.Len(uint(len(s.counts))); step > 0; step /= 2 {
		if next := rank + step; next < len(s.counts) && s.counts[next] <= k {
			rank, k = next, k-s.counts[next]
		}
	}
	return rank
}

// medians computes median over frames. It ranks all values once, and keeps the ranks of the current frame in a set.
func (c *call) medians(in *input, f *frame) (*result, error) {
	const bytesPerRow = 44 // for the sort, the ranks and the set
	q, n, values := in.k.q, in.k.n, in.args[0]
	account := q.Memory.Child("window functions")
	defer account.Close()
	if err := account.Set(bytesPerRow * int64(n)); err != nil {
		return nil, err
	}
	order, err := sort.Rows(q, []*vector.Vector{values}, n, []sort.Key{{T: c.ts[0]}})
	if err != nil {
		return nil, err
	}
	ranks, set := make([]uint32, n), rankSet{counts: make([]int32, n+1)}
	for rank, row := range order {
		ranks[row] = uint32(rank)
	}
	change := func(from, to uint32, by int32) {
		for r := from; r < to; r++ {
			if in.pass == nil || in.pass[r>>6]>>(r&63)&1 != 0 {
				set.change(ranks[r], by)
			}
		}
	}
	out := c.column(vector.Float64, len(f.lo[0]))
	current := make([][2]uint32, len(f.lo)) // the rows of each stretch that are in the set
	for i := range f.lo[0] {
		if i%op.CheckRows == 0 {
			if err := q.Check(); err != nil {
				return nil, err
			}
		}
		for s, old := range current {
			lo, hi := f.lo[s][i], max(f.lo[s][i], f.hi[s][i])
			change(old[0], min(old[1], lo), -1)
			change(max(old[0], hi), old[1], -1)
			change(lo, min(hi, old[0]), 1)
			change(max(lo, old[1]), hi, 1)
			current[s] = [2]uint32{lo, hi}
		}
		switch value := func(k int32) float64 { return values.Float(int(order[set.member(k)])) }; {
		case set.size == 0:
			out.F64[i] = 0
			vector.SetBits(c.nulls(), i, i+1)
		case set.size%2 == 1:
			out.F64[i] = value(set.size / 2)
		default:
			out.F64[i] = agg.Midpoint(value(set.size/2-1), value(set.size/2))
		}
	}
	return c.give(out, nil), nil
}
