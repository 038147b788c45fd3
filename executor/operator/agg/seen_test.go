package agg

import (
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
)

// TestSeen compares which pairs of a group and a value are new with a map, over few and
// many of both, so that bits are widened, and given up in the last case.
func TestSeen(t *testing.T) {
	for _, c := range []struct {
		groups, values int
		pairs          bool
	}{{1, 10, false}, {3, 5000, false}, {5000, 3, false}, {5000, 5000, true}} {
		r := rand.New(rand.NewPCG(1, uint64(c.groups)))
		s := newSeen([]types.Type{types.Of(types.Int4)})
		known := map[[2]uint32]bool{}
		for batch := range 50 {
			v := vector.Vector{Kind: vector.Int32, Len: 1000, I32: make([]int32, 1000)}
			gids := make([]uint32, 1000)
			var sel, want []uint16
			for i := range v.Len {
				// Groups and values become more from batch to batch.
				v.I32[i], gids[i] = int32(r.IntN(c.values*(batch+1)/50+1)), r.Uint32N(uint32(c.groups*(batch+1)/50+1))
				if r.IntN(4) == 0 {
					continue
				}
				sel = append(sel, uint16(i))
				if pair := [2]uint32{gids[i], uint32(v.I32[i])}; !known[pair] {
					known[pair] = true
					want = append(want, uint16(i))
				}
			}
			args := []*vector.Vector{&v}
			fresh, err := s.sieve(gids, args, args, vector.Rows{N: v.Len, Sel: sel})
			require.NoError(t, err)
			require.Equal(t, want, append([]uint16(nil), fresh...))
		}
		require.Equal(t, c.pairs, s.pairs != nil)
	}
}
