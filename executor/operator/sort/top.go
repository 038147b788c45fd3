package sort

import (
	"math"
	"slices"
	"sort"

	"github.com/dejaq/fasti/executor/base/hash"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
)

// top is the threshold of a top-n: the first key of the last row that is in.
type top struct {
	some  bool // there is a threshold
	exact bool // it was a row's once, not only the best guess of a batch
	null  bool // it is NULL
	word  uint64
	ties  bool // rows with the threshold's word may be in: another word or key decides
	words []uint64
	sel   []uint16
	rows  []uint16
	least []uint64
	flat  vector.Scratch
}

// set makes the last row of v the threshold.
func (t *top) set(k *key, v *vector.Vector, only bool) {
	last := v.Len - 1
	t.some, t.exact, t.null = true, true, v.IsNull(last)
	if t.null {
		t.ties = !only
		return
	}
	var word [1]uint64
	fill(k, word[:], []uint32{uint32(last)}, v, 0)
	t.word = word[0]
	t.ties = !only || k.more(t.word, 0, 0)
}

// first returns those of the rows that may be among the first limit by their first key v; below 0, all are.
func (t *top) first(k *key, v *vector.Vector, rows vector.Rows, limit int64) vector.Rows {
	if limit <= 0 {
		return rows
	}
	if rows = t.pass(k, v, rows); limit <= bestMax && int64(rows.Count()) > 2*limit {
		rows = t.best(k, v, rows, int(limit))
	}
	return rows
}

// pass returns the rows that may be in by their first key v.
func (t *top) pass(k *key, v *vector.Vector, rows vector.Rows) vector.Rows {
	if !t.some {
		return rows
	}
	sel := rows.Selection()
	if v.Nulls == nil && !t.null {
		if out, ok := t.compare(k, v, sel); ok {
			return vector.Rows{N: rows.N, Sel: out}
		}
	}
	flat := t.flatten(v, rows)
	t.words = slices.Grow(t.words[:0], len(sel))
	t.sel = slices.Grow(t.sel[:0], len(sel))
	words, out := t.words[:len(sel)], t.sel[:len(sel)]
	t.fill(k, flat, sel, words)
	limit := t.word
	if t.ties && limit < ^uint64(0) {
		limit++
	}
	all := t.ties && t.word == ^uint64(0) // no word is above
	n := 0
	for i, r := range sel {
		in := words[i] < limit || all
		if flat.Nulls != nil && flat.IsNull(int(r)) {
			in = k.nullsFirst && !t.null || t.null && t.ties
		} else if t.null {
			in = !k.nullsFirst
		}
		out[n] = r
		if in {
			n++
		}
	}
	return vector.Rows{N: rows.N, Sel: out[:n]}
}

// flatten returns v Flat, or Scaled, whose words fill knows too.
func (t *top) flatten(v *vector.Vector, rows vector.Rows) *vector.Vector {
	if v.Form == vector.Scaled {
		return v
	}
	return t.flat.Flatten(v, rows)
}

// compare is pass by loops that compare values as they lie there with that of the
// threshold's word; ok is false when there is none for v.
func (t *top) compare(k *key, v *vector.Vector, sel []uint16) (out []uint16, ok bool) {
	out = slices.Grow(t.sel[:0], len(sel)) // not nil: that would be all rows
	most := t.word                         // the greatest word that is in
	if !t.ties {
		if most == 0 {
			return out, true
		}
		most--
	}
	if k.desc {
		most = ^most // the least one, of the values' own words
	}
	switch {
	case v.Form == vector.Dict && v.Dict.Sorted && k.class == texts && !k.normalizes():
		d := v.Dict.Values
		n := sort.Search(d.Len, func(i int) bool {
			w := textWord(d.Arena, d.Spans[i], 0)
			return w > most || w == most && k.desc
		})
		switch {
		case k.desc:
			out = atLeast(out, v.Codes[:v.Len], sel, uint32(n))
		case n > 0:
			out = atMost(out, v.Codes[:v.Len], sel, uint32(n-1))
		}
	case v.Form != vector.Flat:
		return out, false
	case v.Kind == vector.Int64 && k.desc:
		out = atLeast(out, v.I64[:v.Len], sel, int64(most^1<<63))
	case v.Kind == vector.Int64:
		out = atMost(out, v.I64[:v.Len], sel, int64(most^1<<63))
	case v.Kind == vector.Int32 && k.class == signed && k.desc:
		if most <= math.MaxUint32 { // else nothing is above the greatest
			out = atLeast(out, v.I32[:v.Len], sel, int32(uint32(most)^1<<31))
		}
	case v.Kind == vector.Int32 && k.class == signed:
		out = atMost(out, v.I32[:v.Len], sel, int32(uint32(most)^1<<31))
	case v.Kind == vector.Float64:
		f := floatOf(most)
		switch {
		case f != f:
			return nil, false
		case k.desc:
			out = atLeast(out, v.F64[:v.Len], sel, f)
		case f == 0 && !t.ties: // the word below that of 0 is -0's, which is equal to it
			out = atMost(out, v.F64[:v.Len], sel, -math.SmallestNonzeroFloat64)
		default:
			out = atMost(out, v.F64[:v.Len], sel, f)
		}
	case k.class == texts && !k.normalizes():
		if k.desc {
			out = textsFrom(out, v.Arena, v.Spans, sel, most, math.MaxUint64)
		} else {
			out = textsFrom(out, v.Arena, v.Spans, sel, 0, most)
		}
	default:
		return nil, false
	}
	t.sel = out
	return out, true
}

// atMost appends the rows of sel whose values are not greater than bound.
func atMost[T int32 | int64 | uint32 | float64](dst []uint16, vals []T, sel []uint16, bound T) []uint16 {
	if len(sel) == len(vals) {
		for i, x := range vals {
			if x <= bound {
				dst = append(dst, uint16(i))
			}
		}
		return dst
	}
	for _, r := range sel {
		if vals[r] <= bound {
			dst = append(dst, r)
		}
	}
	return dst
}

// atLeast appends the rows of sel whose values are not less than bound, NaN among
// them.
func atLeast[T int32 | int64 | uint32 | float64](dst []uint16, vals []T, sel []uint16, bound T) []uint16 {
	if len(sel) == len(vals) {
		for i, x := range vals {
			if !(x < bound) {
				dst = append(dst, uint16(i))
			}
		}
		return dst
	}
	for _, r := range sel {
		if !(vals[r] < bound) {
			dst = append(dst, r)
		}
	}
	return dst
}

// textsFrom appends the rows of sel whose texts have a first word of [least, most].
func textsFrom(dst []uint16, arena []byte, spans []vector.Span, sel []uint16, least, most uint64) []uint16 {
	most -= least
	for _, r := range sel {
		s := spans[r]
		if headWord(arena, s.Off, s.Len)-least <= most {
			dst = append(dst, r)
		}
	}
	return dst
}

// bestMax is up to how many rows wanted the best of a batch are looked for.
const bestMax = 1024

// best returns those of the rows, more than limit by their first key v, that may be
// among the first limit, and lowers the threshold to the last of them.
func (t *top) best(k *key, v *vector.Vector, rows vector.Rows, limit int) vector.Rows {
	t.rows = append(t.rows[:0], rows.Selection()...)
	sel, some := t.rows, t.rows
	flat := t.flatten(v, rows)
	if flat.Nulls != nil {
		n := 0
		for _, r := range sel {
			sel[n] = r
			if !flat.IsNull(int(r)) {
				n++
			}
		}
		if some = sel[:n]; n < limit || n < len(sel) && k.nullsFirst {
			return rows
		}
	}
	t.words = slices.Grow(t.words[:0], len(some))
	words := t.words[:len(some)]
	t.fill(k, flat, some, words)
	// A heap of the least words, the greatest of them first.
	t.least = slices.Grow(t.least[:0], limit)
	least := t.least[:limit]
	// Times mostly ascend. Beginning at the worse end would send every word through the heap.
	at, step := 0, 1
	if last := len(words) - 1; words[last] < words[0] {
		at, step = last, -1
	}
	for i := range least {
		least[i], at = words[at], at+step
	}
	for i := limit/2 - 1; i >= 0; i-- {
		sink(least, i)
	}
	for ; uint(at) < uint(len(words)); at += step {
		if w := words[at]; w < least[0] {
			least[0] = w
			sink(least, 0)
		}
	}
	n := 0
	for i, r := range some {
		some[n] = r
		if words[i] <= least[0] {
			n++
		}
	}
	if !t.some || t.null || least[0] < t.word {
		t.some, t.null, t.word, t.ties = true, false, least[0], true
	}
	return vector.Rows{N: rows.N, Sel: some[:n]}
}

// sink restores a heap, the greatest first, from position i downwards.
func sink(heap []uint64, i int) {
	for {
		c := 2*i + 1
		if c >= len(heap) {
			return
		}
		if c+1 < len(heap) && heap[c+1] > heap[c] {
			c++
		}
		if heap[i] >= heap[c] {
			return
		}
		heap[i], heap[c] = heap[c], heap[i]
		i = c
	}
}

// fill sets the first words of the rows in sel; those of NULLs to anything.
func (t *top) fill(k *key, v *vector.Vector, sel []uint16, words []uint64) {
	if !k.normalizes() {
		fill(k, words, sel, v, 0)
		return
	}
	flip := k.flip()
	for i, r := range sel {
		if k.t == types.Interval {
			words[i] = hash.IntervalKey(v.W128[r])[0] ^ 1<<63 ^ flip
			continue
		}
		text := k.normal(v, int(r))
		words[i] = textWord(text, vector.Span{Len: uint32(len(text))}, 0) ^ flip
	}
}
