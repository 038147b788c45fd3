package agg

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/column/vector"
)

// Any bytes from another node unpack to values that pack to the same bytes, up to an incomplete value.
func FuzzUnpack(f *testing.F) {
	for kind := range 5 {
		f.Add(uint8(kind), []byte("\x02\x00\x00\x00ab\x00\x00\x00\x00\xff\xff\xff\xffcdefghi"))
	}
	f.Fuzz(func(t *testing.T, kind uint8, packed []byte) {
		var c column
		c.reset(vector.Int32+vector.Kind(kind%5), vector.MaxRows)
		c.v.Len, c.v.Arena = 0, packed
		end := unpack(&c.v, 0, len(packed))
		if c.v.Len == 0 {
			require.Zero(t, end)
			return
		}
		var again collected
		again.resize(1)
		require.NoError(t, again.update(nil, []*vector.Vector{&c.v}, vector.Rows{N: c.v.Len}.Selection()))
		require.Equal(t, packed[:end], again.values.of(0))
	})
}

// Selection agrees with sorting, also among many equal words and at the ends of their range.
func TestSelectPositions(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	for range 2000 {
		words := make([]int64, 1+r.IntN(200))
		base, spread := []int64{-2, math.MinInt64, math.MaxInt64}[r.IntN(3)], int64(1)<<r.IntN(9)
		for i := range words {
			words[i] = base + r.Int64N(spread)
		}
		sorted, wanted := slices.Sorted(slices.Values(words)), r.Perm(len(words))[:min(len(words), 1+r.IntN(4))]
		slices.Sort(wanted)
		require.NoError(t, selectPositions(words, 0, len(words), wanted, nil))
		for _, at := range wanted {
			require.Equal(t, sorted[at], words[at])
		}
	}
}
