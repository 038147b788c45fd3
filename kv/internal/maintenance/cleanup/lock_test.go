package cleanup

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/internal/transaction/txnerr"
	"github.com/dejaq/fasti/kv/replica"
)

// Upkeep asks for no lock beside one long writer, because new writers would queue behind it. It asks
// once for each writer of an unbroken series, and at once when the table is free.
func TestUpkeepWaitsForQuiet(t *testing.T) {
	const limit = 2 * briefLock
	var blockers Blockers
	requests := func(writer byte, age time.Duration) (waits []time.Duration) {
		oldest := func() (replica.TxnID, time.Duration) { return replica.TxnID{writer}, age }
		require.ErrorIs(t, blockers.LockWhenQuiet(t.Context(), 1, limit, oldest, func(wait time.Duration) error {
			waits = append(waits, wait)
			return txnerr.ErrBusy
		}), txnerr.ErrBusy)
		return waits
	}
	for writer := range byte(seriesLength + 1) {
		if writer+1 >= seriesLength {
			require.Equal(t, []time.Duration{limit}, requests(writer, briefLock))
		}
		require.Empty(t, requests(writer, briefLock))
		require.Empty(t, requests(writer, briefLock))
	}
	require.Equal(t, briefLock, requests(0, 0)[0])
}
