package catalog

import (
	"maps"
	"math/rand/v2"
	"runtime"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/meta/types"
)

// A list agrees with a map through random changes, which leave its earlier versions alone.
func TestSortedList(t *testing.T) {
	random, model := rand.New(rand.NewPCG(1, 1)), map[int]bool{}
	var list sortedList[int]
	for step := range 6000 {
		before, had := list, slices.Sorted(maps.Keys(model))
		x := 1 + random.IntN(5*maxChunk)
		if step < 3000 && random.IntN(4) > 0 {
			list, model[x] = list.with(x, seekValue(x)), true
		} else {
			list = list.without(seekValue(x))
			delete(model, x)
		}
		require.Equal(t, model[x], list.find(seekValue(x)) == x)
		require.Len(t, model, list.length)
		require.True(t, slices.Equal(had, slices.Collect(before.all)))
		i, _ := slices.BinarySearch(had, x)
		require.True(t, slices.Equal(had[i:], slices.Collect(before.from(seekValue(x)))))
	}
}

// A view with one more table takes about as much memory beside 500 tables as beside 5,000.
func TestNewTableCopiesLittle(t *testing.T) {
	v := &View{}
	allocated := func(tables int) uint64 {
		for n := v.byID.length; n < tables; n++ {
			v = withTable(t, v, n, types.Of(types.Int4))
		}
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		for n := range maxChunk {
			v = withTable(t, v, tables+n, types.Of(types.Int4))
		}
		runtime.ReadMemStats(&after)
		return after.TotalAlloc - before.TotalAlloc
	}
	few := allocated(500)
	require.Less(t, allocated(5000), 3*few)
}
