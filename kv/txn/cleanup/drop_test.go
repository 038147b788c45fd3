package cleanup_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/txn/txntest"
	"github.com/dejaq/fasti/meta/schema"
)

// DropTable refuses a storage that a table has. Truncate removes the rows and shards, and leaves a table
// that takes rows.
func TestDropAndTruncate(t *testing.T) {
	n := txntest.Start(t, nil)
	table := n.Table(func(*schema.Table) {})
	n.Insert(table, 1e6, 2e6)
	require.ErrorContains(t, n.DB.Shards.DropTable(t.Context(), table.Storage()), "refusing")
	require.Equal(t, 2, n.Rows(table))
	require.NoError(t, n.DB.Shards.Truncate(t.Context(), table))
	require.Empty(t, n.Cluster.View().AllShards(table.Storage()))
	require.Zero(t, n.Keys(keys.KindRow))
	n.Insert(table, 1e6)
	require.Equal(t, 1, n.Rows(table))
}
