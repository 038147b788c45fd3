package txn_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/kv/txn/tablelock"
	"github.com/dejaq/fasti/kv/txn/txntest"
	"github.com/dejaq/fasti/meta/schema"
)

// topics creates regular tables of one definition.
func topics(n *txntest.Node, count int, maxRows int64) (tables []*schema.Table) {
	for i := range count {
		tables = append(tables, n.Table(func(t *schema.Table) {
			t.Name, t.Time, t.Width, t.Origin = fmt.Sprint("topic", i), -1, 0, 0
			t.Key, t.Partitions, t.MaxRows = []int{0}, 8, maxRows
		}))
	}
	return tables
}

func TestFirstShardsOfManyTablesAreCreatedTogether(t *testing.T) {
	n := txntest.Start(t, nil)
	tables, creations := topics(n, 100, 0), 0
	for _, table := range tables {
		// A shard that was created ahead is open as well, so its first writer needs no entry in the log.
		if len(n.Group.Shards(table.ID)) == 0 {
			creations++
		}
		require.Zero(t, n.Rows(table))
		n.Insert(table, 7)
	}
	require.Equal(t, 11, creations)
	for _, table := range tables {
		require.Equal(t, 1, n.Rows(table))
		require.Equal(t, 1, n.Cluster.View().ShardCount(table.ID), "only the partition of the key")
	}
}

func TestFewUnwrittenTablesGetShardsAhead(t *testing.T) {
	n := txntest.Start(t, nil)
	tables := topics(n, 200, 0)
	for i := 0; i < len(tables); i += 20 {
		n.Insert(tables[i], 7)
	}
	require.Len(t, n.Cluster.View().Tables(), 10+32)
}

func TestLockedTablesGetNoShardsAhead(t *testing.T) {
	n := txntest.Start(t, nil)
	tables := topics(n, 7, 0)
	ddl := n.DB.Begin(txn.ReadCommitted)
	require.NoError(t, ddl.LockTable(t.Context(), tables[5].ID, tablelock.AccessExclusive, true))
	for _, table := range tables[:4] {
		n.Insert(table, 7)
	}
	require.Zero(t, n.Cluster.View().ShardCount(tables[5].ID))
	for _, table := range []*schema.Table{tables[4], tables[6]} {
		require.Equal(t, 1, n.Cluster.View().ShardCount(table.ID))
		require.NoError(t, ddl.LockTable(t.Context(), table.ID, tablelock.AccessExclusive, false), "the writer has let go of it")
	}
	require.NoError(t, ddl.Rollback(t.Context()))
}

func TestOverflowShardsAreNotCreatedAhead(t *testing.T) {
	n := txntest.Start(t, nil)
	tables := topics(n, 6, 1)
	for _, table := range tables[:4] {
		n.Insert(table, 7)
	}
	n.Insert(tables[3], 10, 11, 12, 13, 14, 15, 16, 17, 18, 19)
	require.Equal(t, 11, n.Rows(tables[3]))
	require.NotEmpty(t, n.Group.Shards(tables[5].ID))
	for _, s := range n.Group.Shards(tables[5].ID) {
		require.Zero(t, s.ID.Sequence)
		require.EqualValues(t, 1, s.MaxRows)
	}
}
