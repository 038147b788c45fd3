package agg

import (
	"math"
	"slices"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/planner/physical"
)

// denseSeen recognizes repeated integers without hashing. It has a bit for each value of one range, which it
// takes from the first batch, and for each of the first groups. A seen takes care of all other rows.
type denseSeen struct {
	maxBytes  int64
	isDecided bool

	least     int64
	words     int // of each group's bitmap
	maxGroups int // 0 if the values are too far apart
	bits      []uint64

	fresh, others []uint16
}

// newDenseSeen returns nil unless g is a DISTINCT over integers or times whose order does not matter.
func newDenseSeen(g physical.Agg) *denseSeen {
	if !g.Distinct || !g.CollectsValues() {
		return nil
	}
	if kind := vector.KindOf(g.Args[0].Type()); kind != vector.Int32 && kind != vector.Int64 {
		return nil
	}
	return new(denseSeen)
}

// decide chooses the range. It must never change, because the seen would not know the values that left it.
func (d *denseSeen) decide(gids []uint32, v *vector.Vector, sel []uint16) {
	const leastRows = 256 // fewer say little about the range, and may be all rows
	if d.isDecided = true; len(sel) < leastRows {
		return
	}
	lo, hi, groups := int64(math.MaxInt64), int64(math.MinInt64), int64(0)
	for _, r := range sel {
		lo, hi, groups = min(lo, v.Int(int(r))), max(hi, v.Int(int(r))), max(groups, int64(group(gids, r))+1)
	}
	// The groups so far may take an eighth of the memory.
	if spread := uint64(hi - lo); spread < uint64(d.maxBytes/groups) {
		margin := int64(spread/16 + 64)
		d.least, d.words = lo-margin, int(int64(spread)+2*margin)/64+1
		d.maxGroups = int(d.maxBytes) / (8 * d.words)
	}
}

// sieve returns the rows whose values are new to their groups, and those that it cannot judge.
func (d *denseSeen) sieve(gids []uint32, v *vector.Vector, sel []uint16) (fresh, others []uint16) {
	if !d.isDecided {
		d.decide(gids, v, sel)
	}
	switch {
	case d.maxGroups == 0:
		return nil, sel
	case v.Kind == vector.Int32:
		sieveDense(d, gids, v.I32, sel)
	default:
		sieveDense(d, gids, v.I64, sel)
	}
	return d.fresh, d.others
}

func sieveDense[T int32 | int64](d *denseSeen, gids []uint32, values []T, sel []uint16) {
	fresh, n := slices.Grow(d.fresh[:0], len(sel))[:len(sel)], 0
	d.others = d.others[:0]
	for _, r := range sel {
		g, bit := int(group(gids, r)), uint64(int64(values[r])-d.least)
		if g >= d.maxGroups || bit>>6 >= uint64(d.words) {
			d.others = append(d.others, r)
			continue
		}
		at := g*d.words + int(bit>>6)
		if at >= len(d.bits) {
			d.bits = grow(d.bits, (g+1)*d.words)
		}
		// Every row is written, because a processor cannot predict which are new.
		fresh[n] = r
		n += int(^d.bits[at] >> (bit & 63) & 1)
		d.bits[at] |= 1 << (bit & 63)
	}
	d.fresh = fresh[:n]
}
