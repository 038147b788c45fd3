package sort

import (
	"encoding/binary"
	"math"
	"slices"

	"github.com/dejaq/fasti/executor/base/hash"
	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/physical"
)

// Leading reduces the values of a sort key to one word each. A row with a smaller word comes strictly
// earlier in the order, and equal values have equal words. Different values may have equal words too.
type Leading struct {
	key   key
	flat  vector.Scratch
	words []uint64
}

// NewLeading returns a Leading for one goroutine.
func NewLeading(q *op.Context, k physical.SortKey) *Leading {
	l := &Leading{key: newKey(k.Expr.Type(), k.Desc, k.NullsFirst)}
	l.key.watch(q)
	return l
}

// Words returns a word for each element of sel. They are valid until the next call.
func (l *Leading) Words(v *vector.Vector, sel []uint16) []uint64 {
	k := &l.key
	l.words = slices.Grow(l.words[:0], len(sel))[:len(sel)]
	if !k.normalizes() {
		if fill(k, l.words, sel, l.flat.Flatten(v, vector.Rows{N: v.Len, Sel: sel}), 0); v.Nulls == nil {
			return l.words
		}
	}
	null, normalizes := uint64(math.MaxUint64), k.normalizes()
	if k.nullsFirst {
		null = 0
	}
	if k.t == types.Interval {
		v = l.flat.Flatten(v, vector.Rows{N: v.Len, Sel: sel})
	}
	for i, r := range sel {
		switch {
		case v.IsNull(int(r)):
			l.words[i] = null
		case k.t == types.Interval: // its length in µs has fewer than 74 bits
			length := hash.IntervalKey(v.W128[r])
			l.words[i] = (length[0]<<52 | length[1]>>12) ^ 1<<63 ^ k.flip()
		case normalizes:
			var head [8]byte
			copy(head[:], k.normal(v, int(r)))
			l.words[i] = binary.BigEndian.Uint64(head[:]) ^ k.flip()
		}
	}
	return l.words
}
