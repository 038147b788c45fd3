package piece

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/executor/base/op/optest"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/physical"
)

// Pieces with more edge rows must be larger, so that work_mem suffices for fewer workers, and in the end for too few.
func TestBudget(t *testing.T) {
	q := optest.Context(t, op.Options{Workers: 16, WorkMem: 32 << 20})
	scan := &physical.Scan{Out: []physical.Field{{Type: types.Of(types.Timestamp)}, {Type: types.Of(types.Int4)}}}
	steps := &physical.Filter{Input: &physical.Window{Input: &physical.Sort{Input: scan, Limit: -1}}}
	for edges, workers := range map[int]int{0: 16, 2000: 16, 20000: 4} {
		b := NewBudget(q, &physical.Pieces{Input: steps, Edges: edges})
		require.Equal(t, workers, b.Workers)
		require.Equal(t, q.WorkMem, b.sortMemory*int64(workers))
		require.True(t, physical.PiecesPay(int64(edges), b.Size.Rows))
	}
	require.Equal(t, Budget{Workers: 16}, NewBudget(q, &physical.Pieces{Input: steps, Edges: 40000}))
}
