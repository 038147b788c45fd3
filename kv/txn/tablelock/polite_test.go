package tablelock

import (
	"context"
	"math"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/replication/replica"
)

// Upkeep asks for no lock beside one long writer, because new writers would queue behind it. It asks
// once for each writer of an unbroken series, and at once when the table is free.
func TestUpkeepWaitsForQuiet(t *testing.T) {
	const limit = 2 * briefLock
	var blockers Blockers
	requests := func(writer byte, age time.Duration) (waits []time.Duration) {
		oldest := func() (replica.TxnID, time.Duration) { return replica.TxnID{writer}, age }
		isLocked, err := blockers.LockPolitely(t.Context(), 1, limit, oldest, func(wait time.Duration) (bool, error) {
			waits = append(waits, wait)
			return false, nil
		})
		require.NoError(t, err)
		require.False(t, isLocked)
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

// A statement asks until its context ends. Its waits grow to a bound, and take a fifth of the time.
func TestStatementYields(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		var last, total time.Duration
		_, err := new(Blockers).LockPolitely(ctx, 1, math.MaxInt64, nil, func(wait time.Duration) (bool, error) {
			time.Sleep(wait)
			last, total = wait, total+wait
			return false, nil
		})
		require.ErrorIs(t, err, context.DeadlineExceeded)
		require.Equal(t, longestWait, last)
		require.InDelta(t, 12, total.Seconds(), 0.5)
	})
}
