package replica

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/storage/store"
)

// A transaction is prepared with an anchor that cannot be reached. Only readers of its table fail.
func TestTableBarrier(t *testing.T) {
	n := openNode(t, store.MemFS(), nodeOptions{groups: 1, edit: func(o *Options) { o.SweepInterval = time.Hour }})
	defer n.close()
	n.openShards(0, 1)
	written := sh(1, 0).Table
	whole, err := n.g(1).TableBarrier(t.Context(), n.oracle.now(), written+1)
	require.NoError(t, err)
	require.True(t, whole)

	const lostAnchor = 2
	require.NoError(t, n.prepare(n.ids.Next(), lostAnchor, []int{1, lostAnchor}, 1, insert("a", "1")))
	whole, err = n.g(1).TableBarrier(t.Context(), n.oracle.now(), written+1)
	require.NoError(t, err)
	require.False(t, whole)
	_, err = n.g(1).TableBarrier(t.Context(), n.oracle.now(), written)
	require.Error(t, err)
}
