package sort_test

import (
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/executor/base/op/optest"
	"github.com/dejaq/fasti/executor/operator/sort"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
)

// The workers of an ASOF or range join search the same values. Each Finder rewrites its
// intervals or numerics for that, and must not use the memory of another.
func TestFindersRunTogether(t *testing.T) {
	const n = 1000
	column := vector.NewBuilder(vector.Word128)
	for i := range n {
		require.NoError(t, column.AppendDatums([]vector.Datum{vector.WordDatum([2]uint64{0, uint64(i)})}))
	}
	v, sel := column.Columns()[0], vector.Rows{N: n}.Selection()
	values := sort.NewValues(types.Of(types.Interval))
	require.NoError(t, values.Append(v, n, sel))
	places, err := values.Sort(optest.Context(t, op.Options{}))
	require.NoError(t, err)
	values.Place(places)

	var workers sync.WaitGroup
	var wrong [4]int
	for w := range wrong {
		workers.Go(func() {
			f := values.Finder()
			for range 500 {
				if f.Take(v, n, sel) != nil {
					wrong[w]++
				}
				for i := range n {
					if places[f.Find(i, 0, n, true)] != uint32(i) {
						wrong[w]++
					}
				}
			}
		})
	}
	workers.Wait()
	require.Zero(t, wrong)
}
