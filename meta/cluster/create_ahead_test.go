package cluster

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/etcd"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
)

func (w *world) regularTables(t *testing.T, n int) (tables []*schema.Table) {
	for i := range n {
		table, err := w.catalog.CreateTable(t.Context(), schema.Table{
			Name: fmt.Sprint("t", i), Columns: []schema.Column{{Name: "id", Type: types.Of(types.Int8), NotNull: true}},
			Key: []int{0}, Time: -1, Partitions: 8,
		})
		require.NoError(t, err)
		tables = append(tables, table)
	}
	return tables
}

func TestCreateShardsAhead(t *testing.T) {
	w := newWorld(t)
	tables := w.regularTables(t, 3)
	before, err := w.CreateShards(t.Context(), tables[1], []schema.ShardID{{Table: tables[1].ID, Partition: 5}}, 0)
	require.NoError(t, err)

	rev, err := w.CreateShardsAhead(t.Context(), tables, []schema.ShardID{{Partition: 5}, {Partition: 2}}, w.catalog.View().Rev())
	require.NoError(t, err)
	require.Equal(t, before+1, rev, "one transaction")
	home := w.View().AllShards(tables[1].ID)[0].Group
	for _, table := range tables {
		require.Equal(t, []schema.Shard{
			{ID: schema.ShardID{Table: table.ID, Partition: 2}, Group: home}, {ID: schema.ShardID{Table: table.ID, Partition: 5}, Group: home},
		}, w.View().AllShards(table.ID))
	}

	_, err = w.CreateShardsAhead(t.Context(), tables, []schema.ShardID{{Partition: 8}}, rev)
	require.ErrorIs(t, err, ErrInvalidShard)
	_, err = w.CreateShardsAhead(t.Context(), []*schema.Table{w.sliced(t, "sliced", 1)}, []schema.ShardID{{}}, rev+1)
	require.ErrorIs(t, err, ErrInvalidShard)
}

// No shard may be created by a descriptor that has been changed or removed meanwhile (I2).
func TestCreateShardsAheadOfDDL(t *testing.T) {
	for name, ddl := range map[string]func(*schema.Table) etcd.Op{
		"drop": func(table *schema.Table) etcd.Op { return etcd.Delete(catalog.Key(table.ID)) },
		"alter": func(table *schema.Table) etcd.Op {
			altered := table.Clone()
			altered.Partitions = 2
			return etcd.Put(catalog.Key(table.ID), schema.AppendTable(nil, altered))
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			tables := w.regularTables(t, 2)
			seen := w.catalog.View().Rev()
			_, err := w.store.Txn(t.Context(), etcd.Txn{Then: []etcd.Op{ddl(tables[1])}})
			require.NoError(t, err)
			_, err = w.CreateShardsAhead(t.Context(), tables, []schema.ShardID{{Partition: 5}}, seen)
			require.NoError(t, err)
			require.Empty(t, w.View().Tables())
		})
	}
}
