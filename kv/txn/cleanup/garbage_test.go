package cleanup_test

import (
	"testing"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/kv/txn/txntest"
	"github.com/dejaq/fasti/meta/schema"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// The entries of a dropped index stay until its last reader has ended, however the Collector learns of it.
func TestUnusedIndex(t *testing.T) {
	for name, release := range map[string]func(t *testing.T, n *txntest.Node, before, after *schema.Table){
		"told": func(_ *testing.T, n *txntest.Node, before, _ *schema.Table) {
			n.DB.Garbage.ReleaseDroppedIndexes(before)
		},
		"found": func(t *testing.T, n *txntest.Node, _, after *schema.Table) {
			t.Helper()
			require.NoError(t, n.DB.Garbage.ReleaseOrphanedIndexes(t.Context(), after))
		},
	} {
		t.Run(name, func(t *testing.T) {
			n, ctx := txntest.Start(t, nil), t.Context()
			before := n.Table(func(t *schema.Table) {
				for _, name := range []string{"stays", "goes"} {
					t.Indexes = append(t.Indexes, schema.Index{Name: name, Keys: []schema.IndexKey{{Column: 2}}, State: schema.IndexReady})
				}
			})
			n.Insert(before, 1e6, 2e6)
			reader := n.DB.Begin(txn.RepeatableRead)
			require.NoError(t, reader.Statement(ctx))
			after := before.Clone()
			after.Indexes = after.Indexes[:1]
			require.NoError(t, n.Catalog.UpdateTable(ctx, after))
			after = n.Catalog.Table(after.ID)
			entries := func() int {
				n.Rows(after) // a new snapshot lifts the horizon
				_, err := n.DB.Garbage.Collect(ctx)
				require.NoError(t, err)
				return n.Keys(keys.KindIndex)
			}
			release(t, n, before, after)
			require.Equal(t, 4, entries())
			require.NoError(t, reader.Rollback(ctx))
			require.Equal(t, 2, entries())
		})
	}
}
