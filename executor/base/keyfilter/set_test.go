package keyfilter_test

import (
	"math"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/executor/base/keyfilter"
	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/executor/base/op/optest"
	"github.com/dejaq/fasti/kv/column/vector"
)

func column(values ...int64) *vector.Vector {
	return &vector.Vector{Kind: vector.Int64, Len: len(values), I64: values}
}

func TestSetKeepsItsValuesAndFewOthers(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	q := optest.Context(t, op.Options{})
	for _, width := range []uint64{5000, 1 << 22, 1 << 40, math.MaxUint64} {
		for _, base := range []int64{math.MinInt64, -100, math.MaxInt64 - 5000} {
			members := map[int64]bool{}
			values := make([]int64, 2000)
			for i := range values {
				if values[i] = base + int64(r.Uint64N(width)); i < 500 {
					members[values[i]] = true
				}
			}
			set := keyfilter.OfIntegers(q, column(values[:500]...))
			var probe keyfilter.Probe
			kept, err := probe.Keep(set, column(values...))
			require.NoError(t, err)
			require.EqualValues(t, 499, kept[499], "a member was dropped")
			strangers := 0
			for _, row := range kept {
				x := values[row]
				// A group must not lose some rows by their bounds and keep others.
				require.False(t, set.Excludes(x, x))
				require.False(t, set.Excludes(math.MinInt64, x))
				if !members[x] {
					strangers++
				}
			}
			require.Less(t, strangers, 100)
			set.Close()
		}
	}
}

func TestSetExcludesGaps(t *testing.T) {
	set := keyfilter.OfIntegers(optest.Context(t, op.Options{}), column(10, 5000))
	defer set.Close()
	require.True(t, set.Excludes(-5, 9))
	require.True(t, set.Excludes(200, 4000))
	require.False(t, set.Excludes(200, 5000))
}

func TestSetWithoutMemoryKeepsAll(t *testing.T) {
	set := keyfilter.OfIntegers(optest.Context(t, op.Options{MemoryLimit: 128 << 10}), column(0, 8_000_000))
	defer set.Close()
	var probe keyfilter.Probe
	kept, err := probe.Keep(set, column(1, 2, 0))
	require.NoError(t, err)
	require.Len(t, kept, 3)
	require.False(t, set.Excludes(1, 2))
}
