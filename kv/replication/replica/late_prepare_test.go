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

// With the entry of an earlier release, a participant stores no record, and remembers the commit in memory.
func TestLatePrepareWithoutRecord(t *testing.T) {
	n := openNode(t, store.MemFS(), nodeOptions{groups: 2})
	defer n.close()
	n.openShards(0, 1)
	g, txn, unchecked := n.g(1), n.ids.Next(), blind("a", "1")
	require.NoError(t, n.prepare(txn, 2, []int{1, 2}, 1, unchecked))
	outcome := Outcome{Committed: true, TS: n.oracle.now()}
	_, err := g.Local().submit(ctx, cmdResolve, 32, func(b []byte) []byte { return appendOutcome(b, txn, outcome) })
	require.NoError(t, err)
	require.NoError(t, n.prepare(txn, 2, []int{1, 2}, 1, unchecked))
	require.False(t, g.committer.isPrepared(txn))
	g.m.mu.Lock()
	defer g.m.mu.Unlock()
	require.Empty(t, g.m.two)
}
