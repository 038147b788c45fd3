package rowsort

import (
	"cmp"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/dejaq/fasti/kv/column/vector"
)

// Random rows of two integers come out as from a stable sort of the standard library.
func TestSort(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		hosts := rapid.SliceOfN(rapid.Int64Range(-3, 3), 1, 300).Draw(t, "hosts")
		times := rapid.SliceOfN(rapid.Int64(), len(hosts), len(hosts)).Draw(t, "times")
		if rapid.Bool().Draw(t, "in the order of time") {
			slices.Sort(times)
		}
		rows := make([]uint16, len(hosts))
		for i := range rows {
			rows[i] = uint16(i)
		}
		want := slices.SortedStableFunc(slices.Values(rows), func(a, b uint16) int {
			return cmp.Or(cmp.Compare(hosts[a], hosts[b]), cmp.Compare(times[a], times[b]))
		})
		columns := []*vector.Vector{{Kind: vector.Int64, Len: len(rows), I64: times}, {Kind: vector.Int64, Len: len(rows), I64: hosts}}
		Sort(new(Sorter), columns, []int{1, 0}, rows)
		require.Equal(t, want, rows)
	})
}
