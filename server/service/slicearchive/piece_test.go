package slicearchive

import (
	"context"
	"errors"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/meta/schema"
)

// TestWorkersShareAPiece archives a large slice and many small ones, which are enough rows for several workers.
func TestWorkersShareAPiece(t *testing.T) {
	e := newEnv(t)
	e.service.Memory = op.NewAccount(nil, 1<<30)
	table := e.archivedTable()
	var times []int64
	for i := range int64(2 * rowsPerWorker) {
		times = append(times, 7e6+i)
	}
	for i := range int64(20_000) {
		times = append(times, 8e6+i*1000)
	}
	for batch := range slices.Chunk(times, 4096) {
		e.Insert(table, batch...)
	}
	e.requireArchivedOnce(table, 6+len(times))
	require.Zero(t, e.service.Memory.Used())
}

// TestSliceThatIsAlwaysWritten commits a row between each Prepare and the table's lock. The slice goes
// nevertheless after a few runs, with all those rows in the files.
func TestSliceThatIsAlwaysWritten(t *testing.T) {
	e := newEnv(t)
	table := e.archivedTable()
	rows := 6
	e.DB.Retention.OnDrop(func(_ context.Context, _ *schema.Table, _ []schema.ShardID, locked bool) error {
		if !locked {
			rows++
			e.Insert(table, 2e6+int64(rows))
		}
		return nil
	})
	for range catchUpAfter {
		require.ErrorIs(t, e.expire(table), txn.ErrBusy)
	}
	// On a slow machine, catchUp may run out of time.
	err := e.expire(table)
	for tries := 0; errors.Is(err, txn.ErrBusy) && tries < 20; tries++ {
		err = e.expire(table)
	}
	require.NoError(t, err)
	require.Zero(t, e.Rows(table))
	require.Equal(t, rows, e.rowsInFiles(table))
}
