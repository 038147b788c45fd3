package session

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/executor/op"
	"github.com/dejaq/fasti/meta/schema"
)

// A session keeps its guaranteed memory when others have used up the node's budget.
func TestQuotaGuaranteesMemory(t *testing.T) {
	budget := op.NewAccount(nil, 64<<20)
	require.True(t, budget.Child("others").Grow(64<<20))
	q := newQuota(budget)
	require.True(t, q.grow(guaranteedBytes))
	require.False(t, q.grow(1))
}

// The cache evicts what exceeds its quota, but nothing for an entry that can never fit.
func TestPlanMemoryEvicts(t *testing.T) {
	budget := op.NewAccount(nil, 64<<20)
	m, kept := planMemory{quota: newQuota(budget)}, 0
	for i, megabytes := range []int64{10, 10, 10, 10, 10, 40} {
		kept++
		m.add(cachedPrepared, i, megabytes<<20, func() { kept-- })
	}
	require.Equal(t, 3, kept)
	m.removeAll(cachedPrepared)
	require.Zero(t, kept)
	require.Zero(t, budget.Used())
}

// sizeOf counts shared memory once, also in a tree with 2^60 paths, and leaves out descriptors.
func TestSizeOfCountsSharedMemoryOnce(t *testing.T) {
	var tree any = strings.Repeat("x", 1<<20)
	for range 60 {
		tree = []any{tree, tree, &schema.Table{Name: strings.Repeat("t", 10000)}}
	}
	require.InEpsilon(t, 1<<20, sizeOf(tree), 0.05)
}
