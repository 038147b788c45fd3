package agg

import (
	"math"

	"github.com/dejaq/fasti/executor/eval/builtin/numeric"
	"github.com/dejaq/fasti/kv/column/nested"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// bucketsMax bounds the buckets of one histogram: so much, and no more, may the
// groups of a batch take before memory is counted.
const bucketsMax = 10_000

// histogram is TimescaleDB's histogram(value, min, max, nbuckets): how many
// values fall below min, into each of nbuckets equal parts from min to max, and
// at max or above, as an array of nbuckets+2 integers.
type histogram struct {
	groups  [][]int32 // nil for no values
	buckets int64     // of all groups
	to      nested.Builder
}

func (h *histogram) resize(groups int) { h.groups = grow(h.groups, groups) }

func (h *histogram) update(gids []uint32, args []*vector.Vector, sel []uint16) error {
	for _, r := range sel {
		lo, hi, n := args[1].F64[r], args[2].F64[r], args[3].I32[r]
		switch {
		case lo > hi:
			return sqlerr.New(sqlerr.InvalidParameterValue, "lower bound cannot exceed upper bound")
		case n > bucketsMax:
			return sqlerr.New(sqlerr.ProgramLimitExceeded, "a histogram can have at most %d buckets", bucketsMax)
		}
		b, err := numeric.WidthBucket(args[0].F64[r], lo, hi, n)
		if err != nil {
			return err
		}
		if err := h.add(group(gids, r), int(n)+2, int(b), 1); err != nil {
			return err
		}
	}
	return nil
}

// add counts values of a bucket of a group whose histogram has so many buckets,
// those at the ends among them.
func (h *histogram) add(g uint32, buckets, b int, values int32) error {
	if h.groups[g] == nil {
		h.groups[g] = make([]int32, buckets)
		h.buckets += int64(buckets)
	}
	counts := h.groups[g]
	switch {
	case len(counts) != buckets:
		return sqlerr.New(sqlerr.InvalidParameterValue, "number of buckets must not change between calls")
	case counts[b] > math.MaxInt32-values:
		return sqlerr.New(sqlerr.NumericValueOutOfRange, "overflow in histogram")
	}
	counts[b] += values
	return nil
}

func (h *histogram) partials() []vector.Kind { return []vector.Kind{vector.Bytes} }

func (h *histogram) partial(from, to int, out []column) { h.write(from, to, &out[0]) }

func (h *histogram) write(from, to int, out *column) {
	for g := from; g < to; g++ {
		if h.groups[g] == nil {
			out.setNull(g - from)
			continue
		}
		h.to.Reset(vector.Int32)
		for _, n := range h.groups[g] {
			h.to.Append(vector.IntDatum(int64(n)))
		}
		out.setText(g-from, h.to.AppendTo(out.arena()))
	}
}

func (h *histogram) merge(gids []uint32, in []*vector.Vector, sel []uint16) error {
	for _, r := range sel {
		if in[0].IsNull(int(r)) {
			continue
		}
		counts, err := nested.OpenArray(in[0].Bytes(int(r)))
		if err != nil {
			return err
		}
		for b := range counts.Len() {
			if err := h.add(group(gids, r), counts.Len(), b, int32(counts.Peek(b).I)); err != nil {
				return err
			}
		}
	}
	return nil
}

func (h *histogram) final(from, to int, out *column) error {
	h.write(from, to, out)
	return nil
}

func (h *histogram) bytes() int64 { return size(h.groups, 24) + 4*h.buckets }
