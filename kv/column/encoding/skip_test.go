package encoding

import (
	"math"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/dejaq/fasti/kv/column/vector"
)

func openIntegers(t require.TestingT, values []int64) *Chunk {
	c := new(Chunk)
	require.NoError(t, c.Open(Append(nil, &vector.Vector{Kind: vector.Int64, Len: len(values), I64: values}), true))
	return c
}

// Skip never passes over a value outside its bounds, whatever the size and the step of the values.
func TestSkipLosesNoRow(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		least := rapid.SampledFrom([]int64{0, -1000, math.MinInt64, math.MaxInt64 - 5000}).Draw(t, "least")
		step := rapid.SampledFrom([]int64{1, 7, 1 << 54}).Draw(t, "step")
		var values []int64
		for _, x := range rapid.SliceOfN(rapid.Int64Range(0, 700), 1, 8).Draw(t, "runs") {
			for i := range int64(50) {
				values = append(values, least+step*(x+i/8))
			}
		}
		c := openIntegers(t, values)
		if rapid.Bool().Draw(t, "summarized") {
			c.Summarize()
		}
		near := rapid.Custom(func(t *rapid.T) int64 {
			return rapid.SampledFrom(values).Draw(t, "value") + rapid.Int64Range(-2, 2).Draw(t, "offset")
		})
		end := rapid.OneOf(near, rapid.SampledFrom([]int64{math.MinInt64, math.MaxInt64}))
		lo, hi, from := end.Draw(t, "lo"), end.Draw(t, "hi"), rapid.IntRange(0, len(values)).Draw(t, "from")
		for _, x := range values[from:c.Skip(from, len(values), lo, hi)] {
			require.True(t, lo <= x && x <= hi, "%d is outside [%d, %d]", x, lo, hi)
		}
	})
}

// Skip stops at the first block that has another value.
func TestSkipPassesBlocks(t *testing.T) {
	values := make([]int64, 5*BlockRows)
	for i := range values {
		values[i] = int64(i / 16 * 3)
	}
	c := openIntegers(t, values)
	require.Equal(t, 3*BlockRows, c.Skip(5, len(values), 0, values[3*BlockRows+20]))
	require.Equal(t, 5, c.Skip(5, len(values), 1, math.MaxInt64))
	c.Summarize()
	require.Equal(t, len(values), c.Skip(5, len(values), 0, 1000))
}
