package op

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// Statements and other work share one limit. Neither large operators nor the other work take the last
// part of it, which short statements need.
func TestNodeAccounts(t *testing.T) {
	const mb = 1 << 20
	statements, others := NewNodeAccounts(144*mb, 64*mb)
	sort := statements.Child("sort")
	require.False(t, sort.crowdsNode(20*mb))
	require.True(t, others.Take(100*mb))
	require.True(t, sort.crowdsNode(20*mb))
	require.ErrorContains(t, sort.Set(45*mb), "out of memory")
	require.NoError(t, sort.Set(20*mb))

	require.False(t, NewAccount(others, 64*mb).Child("session").Grow(9*mb))
	require.True(t, others.Take(8*mb))
	require.False(t, others.Take(1))
	require.NoError(t, sort.Set(36*mb))

	others.Release(108 * mb)
	require.NoError(t, sort.Set(64*mb))
	require.Error(t, sort.Set(65*mb))
}
