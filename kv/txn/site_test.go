package txn

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/meta/schema"
)

// A REPEATABLE READ transaction writes to a shard that another node has created after its snapshot.
// A site must wait until it knows that shard, or it would not find the transaction's rows.
func TestSiteWaitsForShardsWithOwnWrites(t *testing.T) {
	e := newEnv(t, nil)
	tbl := e.table(nil)
	tx := e.begin(RepeatableRead)
	defer func() { require.NoError(t, tx.Rollback(bg)) }()

	ids := []schema.ShardID{{Table: tbl.Storage(), Start: tbl.SliceStart(0)}}
	created, err := e.cluster.CreateShards(bg, tbl, ids, 0)
	require.NoError(t, err)
	shard, _ := e.cluster.View().Shard(ids[0])
	require.NoError(t, e.host.Group(shard.Group).OpenShards(bg, []replica.ShardOpen{{ID: shard.ID}}, created))
	_, err = e.cluster.SetShardState(bg, ids, schema.ShardOpen)
	require.NoError(t, err)

	require.NoError(t, tx.Insert(bg, tbl, batchOf([]row{{ts: 0, id: 1}})))
	require.NoError(t, tx.Statement(bg))
	require.Less(t, e.db.neededRev(), created, "no timestamp has told this node of the shard")
	require.GreaterOrEqual(t, tx.statement().Point(tbl.Storage()).Rev, created)
}
