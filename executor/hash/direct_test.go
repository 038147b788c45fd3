package hash

import (
	"math"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/vector"
	"github.com/dejaq/fasti/meta/types"
)

// Integers keep their numbers while they move between the direct table and the hash table.
func TestIntegersChangeTables(t *testing.T) {
	r := rand.New(rand.NewPCG(3, 4))
	table, numbers := New([]types.Type{types.Of(types.Int8)}), map[int64]uint32{}
	for _, step := range []struct {
		from, width int64
		rows        int
		direct      bool
	}{
		{100, 50, 100, true},
		{-200, 400, 100, true},
		{0, 900, 100, true},
		{20000, 10, 10, false},
		{-200, 20000, 3000, false},
		{-200, 21000, 3000, true},
		{math.MinInt64, 1, 1, false},
		{math.MaxInt64, 1, 1, false},
		{-200, 21000, 3000, false},
	} {
		v := &vector.Vector{Kind: vector.Int64, Len: step.rows}
		for range step.rows {
			v.I64 = append(v.I64, step.from+r.Int64N(step.width))
		}
		found, ids, before := make([]uint32, v.Len), make([]uint32, v.Len), uint32(table.Len())
		require.NoError(t, table.Finder().Find(found, []*vector.Vector{v}, vector.Rows{N: v.Len}))
		require.NoError(t, table.Map(ids, []*vector.Vector{v}, vector.Rows{N: v.Len}))
		require.Equal(t, step.direct, table.columns[0].direct.slots != nil, "%+v", step)
		for i, x := range v.I64 {
			want, known := numbers[x]
			if !known {
				want = uint32(len(numbers))
				numbers[x] = want
			}
			require.Equal(t, want, ids[i])
			if want >= before {
				want = None
			}
			require.Equal(t, want, found[i])
		}
	}
}
