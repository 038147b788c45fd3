package quota

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/meta/schema"
)

// A session keeps its guaranteed memory when others have used up the node's budget.
func TestQuotaGuaranteesMemory(t *testing.T) {
	budget := op.NewAccount(nil, 64<<20)
	require.True(t, budget.Child("others").Grow(64<<20))
	q := New(budget)
	require.True(t, q.Grow(guaranteedBytes))
	require.False(t, q.Grow(1))
}

// The cache evicts what exceeds its quota, but nothing for an entry that can never fit.
func TestCacheEvicts(t *testing.T) {
	budget := op.NewAccount(nil, 64<<20)
	m, kept := NewCache(budget), 0
	for i, megabytes := range []int64{10, 10, 10, 10, 10, 40} {
		kept++
		m.Add(Prepared, i, megabytes<<20, func() { kept-- })
	}
	require.Equal(t, 3, kept)
	m.RemoveAll(Prepared)
	require.Zero(t, kept)
	require.Zero(t, budget.Used())
}

// SizeOf counts shared memory once, also in a tree with 2^60 paths, and leaves out descriptors.
func TestSizeOfCountsSharedMemoryOnce(t *testing.T) {
	var tree any = strings.Repeat("x", 1<<20)
	for range 60 {
		tree = []any{tree, tree, &schema.Table{Name: strings.Repeat("t", 10000)}}
	}
	require.InEpsilon(t, 1<<20, SizeOf(tree), 0.05)
}
