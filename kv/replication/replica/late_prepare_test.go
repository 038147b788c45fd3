package replica

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/storage/store"
)

// A participant ignores a prepare request that arrives again after the commit, even if its writes have
// no check, and even after a restart.
func TestLatePrepareOfUncheckedWrites(t *testing.T) {
	fs := store.MemFS()
	n := openNode(t, fs, nodeOptions{groups: 2})
	n.openShards(0, 1)
	txn, unchecked := n.ids.Next(), blind("a", "1")
	require.NoError(t, n.prepare(txn, 2, []int{1, 2}, 1, unchecked))
	require.NoError(t, n.g(1).Committer().Resolve(ctx, txn, Outcome{Committed: true, TS: n.oracle.now()}))
	require.NoError(t, n.prepare(txn, 2, []int{1, 2}, 1, unchecked))
	require.False(t, n.g(1).committer.isPrepared(txn))

	n.close()
	n = openNode(t, fs, nodeOptions{groups: 2, epoch: 2, oracle: n.oracle})
	defer n.close()
	require.NoError(t, n.prepare(txn, 2, []int{1, 2}, 1, unchecked))
	require.False(t, n.g(1).committer.isPrepared(txn))
}
