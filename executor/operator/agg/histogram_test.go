package agg_test

import (
	"testing"

	"github.com/dejaq/fasti/executor/operator/agg"
	"github.com/dejaq/fasti/kv/column/nested"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/stretchr/testify/require"
)

// Goal: histograms of parts add up, and those of different sizes do not. Method:
// partial states of two parts merged into a third.
func TestHistogramsMerge(t *testing.T) {
	args := []types.Type{types.Of(types.Float8), types.Of(types.Float8), types.Of(types.Float8), types.Of(types.Int4)}
	states := func(n int32, values ...float64) *agg.States {
		s, err := agg.NewStates("histogram(float8,float8,float8,int4)", args, types.Of(types.Int4.Array()))
		require.NoError(t, err)
		s.Resize(1)
		for _, v := range values {
			f := func(x float64) *vector.Vector {
				return &vector.Vector{Kind: vector.Float64, Len: 1, F64: []float64{x}}
			}
			row := []*vector.Vector{f(v), f(0), f(10), {Kind: vector.Int32, Len: 1, I32: []int32{n}}}
			require.NoError(t, s.Update([]uint32{0}, row, []uint16{0}))
		}
		return s
	}
	sum := states(2, 4)
	for _, part := range []*agg.States{states(2, -1, 1, 6), states(2), states(2, 12, 10, 9)} {
		require.NoError(t, sum.Merge([]uint32{0}, part.Partial(0, 1), []uint16{0}))
	}
	out, err := sum.Final(0, 1)
	require.NoError(t, err)
	counts, err := nested.OpenArray(out.Bytes(0))
	require.NoError(t, err)
	for i, want := range []int64{1, 2, 2, 2} {
		require.Equal(t, want, counts.Peek(i).I, "bucket %d", i)
	}
	require.ErrorContains(t, sum.Merge([]uint32{0}, states(3, 1).Partial(0, 1), []uint16{0}), "must not change")
}
