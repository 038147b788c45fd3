package indexbuild_test

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/kv/txn/txntest"
	"github.com/dejaq/fasti/meta/schema"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// A build writes one entry for each committed row and each row of its own transaction, sorted or not.
// It shows its progress only while it runs.
func TestBuild(t *testing.T) {
	for _, isUnique := range []bool{false, true} {
		n, ctx := txntest.Start(t, nil), t.Context()
		table := n.Table(func(t *schema.Table) { t.Time = -1 })
		n.Insert(table, 1, 2, 3)
		own := vector.NewBuilder(vector.Int64, vector.Int64, vector.Int64)
		require.NoError(t, own.AppendDatums([]vector.Datum{vector.IntDatum(4), vector.IntDatum(4), vector.IntDatum(4)}))
		tx := n.DB.Begin(txn.ReadCommitted)
		require.NoError(t, errors.Join(tx.ChangeTable(ctx, table.Storage()), tx.Insert(ctx, table, own.Batch()), tx.Statement(ctx)))

		index := schema.Index{ID: 1000, Name: "x", Unique: isUnique, Keys: []schema.IndexKey{{Column: 0}}}
		_, err := tx.BuildIndex(ctx, table, index, func(b *vector.Batch) (*vector.Batch, error) {
			require.True(t, n.DB.Builds.Has(table.Storage()))
			rows, isValidating := n.DB.Builds.List()[0].Progress()
			require.Positive(t, rows)
			require.False(t, isValidating)
			return b, nil
		})
		require.NoError(t, err)
		require.Empty(t, n.DB.Builds.List())
		require.Equal(t, 3, n.Keys(keys.KindIndex), "the entry of its own row is not committed yet")
		require.NoError(t, errors.Join(tx.Commit(ctx), n.DB.Leaders.CatchUp(ctx)))
		require.Equal(t, 4, n.Keys(keys.KindIndex))
	}
}
