package agg

import (
	"container/heap"

	"github.com/dejaq/fasti/executor/eval/builtin/compare"
	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/column/vector"
)

// medians is the state of median with DISTINCT, or over a window's growing frame. Other calls become
// percentile_cont, or slide over their frames in package window.
type medians struct {
	groups []halves
	count  int64
}

// halves has the values of a group in two heaps, whose tops are the middle values. low has the one more.
type halves struct{ low, high floatHeap }

// floatHeap has the least value at its top, or with isReversed the greatest.
type floatHeap struct {
	values     []float64
	isReversed bool
}

func (h *floatHeap) Len() int           { return len(h.values) }
func (h *floatHeap) Swap(i, j int)      { h.values[i], h.values[j] = h.values[j], h.values[i] }
func (h *floatHeap) Less(i, j int) bool { return h.precedes(h.values[i], h.values[j]) }

// Push and Pop are not used, because they would allocate each value.
func (*floatHeap) Push(any) {}
func (*floatHeap) Pop() any { return nil }

func (h *floatHeap) precedes(a, b float64) bool {
	if h.isReversed {
		a, b = b, a
	}
	return compare.FloatOrder(a, b) < 0
}

// exchange returns the first of x and the heap's values, and keeps the others.
func (h *floatHeap) exchange(x float64) float64 {
	if len(h.values) > 0 && h.precedes(h.values[0], x) {
		x, h.values[0] = h.values[0], x
		heap.Fix(h, 0)
	}
	return x
}

func (s *medians) add(g uint32, x float64) {
	to, other := &s.groups[g].low, &s.groups[g].high
	if to.isReversed = true; to.Len() > other.Len() {
		to, other = other, to
	}
	to.values = append(to.values, other.exchange(x))
	heap.Fix(to, to.Len()-1)
	s.count++
}

func (s *medians) resize(groups int) { s.groups = grow(s.groups, groups) }

func (s *medians) update(gids []uint32, args []*vector.Vector, sel []uint16) error {
	for _, r := range sel {
		s.add(group(gids, r), args[0].F64[r])
	}
	return nil
}

func (*medians) partials() []vector.Kind { return []vector.Kind{vector.Bytes} }

func (s *medians) partial(from, to int, out []column) {
	for i, g := range s.groups[from:to] {
		arena := out[0].arena()
		for _, half := range [...][]float64{g.low.values, g.high.values} {
			for _, x := range half {
				arena = keys.AppendFloat64(arena, x)
			}
		}
		out[0].setText(i, arena)
	}
}

func (s *medians) merge(gids []uint32, in []*vector.Vector, sel []uint16) error {
	for _, r := range sel {
		for b := in[0].Bytes(int(r)); len(b) >= 8; b = b[8:] {
			s.add(group(gids, r), keys.Float64(b))
		}
	}
	return nil
}

func (s *medians) final(from, to int, out *column) error {
	for i, g := range s.groups[from:to] {
		switch {
		case g.low.Len() == 0:
			out.setNull(i)
		case g.low.Len() > g.high.Len():
			out.v.F64[i] = g.low.values[0]
		default:
			out.v.F64[i] = Midpoint(g.low.values[0], g.high.values[0])
		}
	}
	return nil
}

func (s *medians) bytes() int64 { return size(s.groups, 64) + 16*s.count }

// Midpoint returns the median of two values, in the arithmetic of percentile_cont.
func Midpoint(low, high float64) float64 { return low + float64((high-low)*0.5) }
