package txn

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/tablelock"
)

// Upkeep asks for no lock beside one long writer, because new writers would queue behind it. It asks
// once for each writer of an unbroken series, and at once when the table is free.
func TestUpkeepWaitsForQuiet(t *testing.T) {
	e := newEnv(t, nil)
	tbl := e.table(nil)
	const limit = 2 * briefLock
	requests := func() (waits []time.Duration) {
		_ = e.db.lockWhenQuiet(bg, tbl.Storage(), tablelock.Exclusive, limit, func(wait lockWait) error {
			waits = append(waits, wait.limit)
			return ErrBusy
		})
		return waits
	}
	for i := range seriesLength + 1 {
		writer := e.begin(ReadCommitted)
		require.NoError(t, writer.LockTable(bg, tbl.Storage(), tablelock.RowExclusive, true))
		time.Sleep(briefLock)
		if i+1 >= seriesLength {
			require.Equal(t, []time.Duration{limit}, requests())
		}
		require.Empty(t, requests())
		require.Empty(t, requests())
		require.NoError(t, writer.Rollback(bg))
	}
	require.Equal(t, briefLock, requests()[0])
}
