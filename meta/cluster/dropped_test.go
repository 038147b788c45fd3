package cluster

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/meta/schema"
)

// The record of a storage stays bounded, still covers all its drops, and goes some time after the storage.
func TestRecordDrop(t *testing.T) {
	w := newWorld(t)
	record := func(storage schema.TableID, n int64) {
		_, err := w.RecordDrop(t.Context(), storage, Drop{n, n + 1, schema.Timestamp(n)}, func(schema.TableID) bool { return false })
		require.NoError(t, err)
	}
	for n := range int64(maxDrops + 2) {
		record(1, n)
	}
	require.Len(t, w.View().Drops(1), maxDrops)
	require.Equal(t, []Drop{{0, 3, 2}, {3, 4, 3}}, w.View().Drops(1)[:2])
	record(2, 0)
	require.Empty(t, w.View().Drops(1))
}
