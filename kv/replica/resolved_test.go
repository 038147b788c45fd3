package replica

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// A participant ignores a prepare request that arrives again after the commit, even if its writes have no check.
func TestLatePrepareOfUncheckedWrites(t *testing.T) {
	m := newTestMove(t)
	txn, unchecked := m.ids.Next(), blind("a", "1")
	require.NoError(t, m.prepare(txn, 2, []int{1, 2}, 1, unchecked))
	require.NoError(t, m.g(1).Resolve(ctx, txn, Outcome{Committed: true, TS: m.oracle.now()}))
	require.NoError(t, m.prepare(txn, 2, []int{1, 2}, 1, unchecked))
	require.False(t, m.g(1).isPrepared(txn))
}
