package cleanup_test

import (
	"context"
	"errors"
	"math"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/txn/txntest"
	"github.com/dejaq/fasti/meta/schema"
)

const second = 1_000_000

// start returns a table with one row in each of the seconds 1 to 4.
func start(t *testing.T) (*txntest.Node, *schema.Table) {
	n := txntest.Start(t, nil)
	table := n.Table(func(t *schema.Table) { t.Retention, t.Zone = 10*second, "UTC" })
	n.Insert(table, 1*second, 2*second, 3*second, 4*second)
	return n, table
}

// Expire drops the slices beyond the retention, except those that the filter holds back.
func TestExpiryFilter(t *testing.T) {
	n, table := start(t)
	n.DB.Retention.FilterExpiry(func(_ *schema.Table, _, _ int64, shards []schema.ShardID) []schema.ShardID { return shards[1:] })
	removed, err := n.DB.Retention.Expire(t.Context(), table.ID, n.Catalog.Table, time.UnixMicro(vector.EpochUnixMicro+14*second))
	require.NoError(t, err)
	require.Equal(t, 2, removed)
	left := n.DB.Retention.List(table, math.MinInt64, math.MaxInt64)
	require.Len(t, left, 2)
	require.Equal(t, []int64{1 * second, 4 * second}, []int64{left[0].Start, left[1].Start})
	require.Equal(t, 2, n.Rows(table))
}

// The hook can read the slices, before the lock and under it. Its error keeps them, and releases the lock.
func TestDropHook(t *testing.T) {
	n, table := start(t)
	refusal := errors.New("not now")
	var calls []bool
	n.DB.Retention.OnDrop(func(_ context.Context, _ *schema.Table, shards []schema.ShardID, locked bool) error {
		require.Len(t, shards, 2)
		require.Equal(t, 4, n.Rows(table))
		if calls = append(calls, locked); len(calls) == 2 {
			return refusal
		}
		return nil
	})
	_, err := n.DB.Retention.DropSlices(t.Context(), table.ID, n.Catalog.Table, 0, 3*second)
	require.ErrorIs(t, err, refusal)
	_, err = n.DB.Retention.DropSlices(t.Context(), table.ID, n.Catalog.Table, 0, 3*second)
	require.NoError(t, err)
	require.Equal(t, []bool{false, true, false, true}, calls)
	require.Equal(t, 2, n.Rows(table))
}
