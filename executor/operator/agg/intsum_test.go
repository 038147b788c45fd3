package agg

import (
	"math"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/column/vector"
)

func TestSumAndMagnitudeMatchesTwoPasses(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	for range 2000 {
		v := &vector.Vector{Kind: vector.Int64, Len: 12, I64: make([]int64, 12)}
		for i := range v.I64 {
			v.I64[i] = r.Int64() >> r.IntN(64)
		}
		if r.IntN(2) == 0 {
			v.I64[r.IntN(v.Len)] = math.MinInt64 >> r.IntN(64)
		}
		sel := vector.Rows{N: v.Len}.Selection()[r.IntN(v.Len):]
		sum, most := sumAndMagnitude(v, sel)
		require.Equal(t, sumOne(v.I64, sel), sum)
		require.Equal(t, magnitude(v, sel), most)
	}
}
