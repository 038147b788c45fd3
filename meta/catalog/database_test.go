package catalog

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/meta/etcd"
	"github.com/dejaq/fasti/meta/schema"
)

func TestPostgresIsOnlyInNewStores(t *testing.T) {
	s := openStore(t, t.TempDir())
	defer func() { require.NoError(t, s.Close()) }()
	c := newCatalog(t, s)
	require.NotNil(t, c.View().DatabaseNamed(PostgresDatabase))
	_, err := c.CreateTable(t.Context(), newTable("a"))
	require.NoError(t, err)
	require.True(t, c.View().In(schema.PostgresDatabase).HoldsTables(Public))

	// Without this key, the store is what an earlier release would have written.
	require.NoError(t, c.write(t.Context(), []etcd.Op{etcd.Delete(postgresKey)}))
	_, err = c.CreateTable(t.Context(), newTable("b"))
	require.NoError(t, err)
	require.Nil(t, c.View().DatabaseNamed(PostgresDatabase))
	require.NotNil(t, c.View().DatabaseNamed(Template1))
}

func TestDropOfLargeDatabase(t *testing.T) {
	s := openStore(t, t.TempDir())
	defer func() { require.NoError(t, s.Close()) }()
	c, ctx := newCatalog(t, s), t.Context()
	kept, err := c.CreateTable(ctx, newTable("t0_0"))
	require.NoError(t, err)
	const batches, batchSize = 3, 1000
	newTables := func(batch, n int) *Tx {
		change := &schema.Change{At: schema.ByVersions}
		for i := range n {
			table := newTable(fmt.Sprintf("t%d_%d", batch, i))
			table.ID = schema.TableID(schema.NewID) + schema.TableID(i)
			change.Tables = append(change.Tables, &table)
		}
		tx := c.BeginIn(schema.PostgresDatabase)
		_, err := tx.Apply(ctx, change)
		require.NoError(t, err)
		return tx
	}
	for batch := range batches {
		_, err := newTables(batch, batchSize).Commit(ctx, Rows{})
		require.NoError(t, err)
	}
	require.Len(t, c.View().Tables(), batches*batchSize+1)
	require.Nil(t, c.View().In(schema.PostgresDatabase).TableByID(kept.ID))

	late := newTables(batches, 1)
	_, err = c.Apply(ctx, &schema.Change{At: schema.ByVersions, Drop: []schema.ObjectID{schema.PostgresDatabase}})
	require.NoError(t, err)
	_, err = late.Commit(ctx, Rows{})
	require.ErrorIs(t, err, ErrChanged)

	// A catalog that is opened now stands for the manager after a crash of the dropping node.
	c, err = Open(ctx, s, Options{})
	require.NoError(t, err)
	defer func() { require.NoError(t, c.Close()) }()
	require.Equal(t, []*schema.Table{kept}, c.View().Tables())
	storages, err := c.PurgeDatabases(ctx)
	require.NoError(t, err)
	require.Len(t, storages, batches*batchSize)
	left, _, err := s.List(ctx, tablePrefix, namePrefix)
	require.NoError(t, err)
	require.Len(t, left, 2)
}
