package leadertask_test

import (
	"testing"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/txn/txntest"
	"github.com/dejaq/fasti/meta/schema"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// Seal leaves a few rows alone, and Pack writes their segment.
func TestPackTakesFewRows(t *testing.T) {
	n := txntest.Start(t, nil)
	table := n.Table(func(*schema.Table) {})
	n.Insert(table, 1e6, 2e6)
	require.NoError(t, n.DB.Leaders.Seal(t.Context(), table.Storage()))
	require.Zero(t, n.Keys(keys.KindSegment))
	require.NoError(t, n.DB.Leaders.Pack(t.Context(), table.Storage()))
	require.Positive(t, n.Keys(keys.KindSegment))
	require.Equal(t, 2, n.Rows(table))
}

// An order to drop a shard that arrives late spares a newer shard of the same name, however far
// the sender's metadata has advanced meanwhile.
func TestLateDropSparesNewerShard(t *testing.T) {
	n := txntest.Start(t, nil)
	table := n.Table(func(*schema.Table) {})
	before := n.Cluster.View().Rev()
	n.Insert(table, 1e6)
	require.Greater(t, n.DB.Leaders.NeededRev(), before)
	shards := []schema.ShardID{n.Cluster.View().AllShards(table.Storage())[0].ID}
	require.NoError(t, n.DB.Leaders.DropShards(t.Context(), n.Group.ID(), shards, before))
	require.Equal(t, 1, n.Keys(keys.KindRow))
	require.NoError(t, n.DB.Leaders.DropShards(t.Context(), n.Group.ID(), shards, n.Cluster.View().Rev()))
	require.Zero(t, n.Keys(keys.KindRow))
}
