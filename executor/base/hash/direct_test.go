package hash

import (
	"math"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/column/vector"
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
		checkNumbers(t, table, numbers, v)
		require.Equal(t, step.direct, table.columns[0].direct.slots != nil, "%+v", step)
	}
}

// Time buckets use the direct table, also when later values make their common step smaller.
func TestEvenlySpacedIntegers(t *testing.T) {
	r := rand.New(rand.NewPCG(5, 6))
	for range 300 {
		table, numbers := New([]types.Type{types.Of(types.Int8)}), map[int64]uint32{}
		origin, unit := r.Int64N(1<<56)-1<<55, 1+r.Int64N(1<<r.IntN(45))
		add := func(from, step, count int64) {
			v := &vector.Vector{Kind: vector.Int64, Len: 100}
			for range v.Len {
				v.I64 = append(v.I64, from+step*r.Int64N(count))
			}
			checkNumbers(t, table, numbers, v)
		}
		for _, units := range []int64{0, 6, -6, 12, -3, 1} {
			add(origin, units*unit, 40)
			require.NotNil(t, table.columns[0].direct.slots)
		}
		add(origin+1, unit, 40)
		add(origin, r.Int64(), 3)
		add(origin, unit, 80)
	}
}

// checkNumbers looks the values up, adds them, and compares both results with a map.
func checkNumbers(t *testing.T, table *Table, numbers map[int64]uint32, v *vector.Vector) {
	found, ids, before := make([]uint32, v.Len), make([]uint32, v.Len), uint32(table.Len())
	require.NoError(t, table.Finder().Find(found, []*vector.Vector{v}, vector.Rows{N: v.Len}))
	require.NoError(t, table.Map(ids, []*vector.Vector{v}, vector.Rows{N: v.Len}))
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
