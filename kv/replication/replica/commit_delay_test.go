package replica

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// On a fake clock, a delay spares few clients, ends with enough commits or in time, and stops when it is futile.
func TestCommitDelay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var d commitDelay
		woken := make(chan time.Time, 1)
		entry := func(size, waiting int, took time.Duration) {
			d.noteEntry(size)
			time.Sleep(took)
			d.begin(waiting, func() { woken <- time.Now() })
		}
		entry(2, 1, time.Millisecond)
		require.False(t, d.holds(1))

		for range 2 * maxMisses {
			entry(15, 1, time.Millisecond/2)
			require.True(t, d.holds(14))
			require.False(t, d.holds(15))
		}
		began := time.Now()
		require.Equal(t, time.Millisecond, (<-woken).Sub(began))
		require.False(t, d.holds(1))

		for range maxMisses - 1 {
			entry(4, 4, time.Second)
			began = time.Now()
			require.Equal(t, maxCommitDelay, (<-woken).Sub(began))
		}
		for range pausedEntries - 1 {
			entry(4, 4, time.Millisecond)
			require.False(t, d.holds(4))
		}
		entry(4, 4, time.Millisecond)
		require.True(t, d.holds(4))
		<-woken
	})
}

// An entry waits for three quarters of the clients that have lately committed together, until they fail to come.
func TestCommitDelayRemembersClients(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var d commitDelay
		wantedAfter := func(size, waiting int) int {
			d.noteEntry(size)
			time.Sleep(time.Millisecond)
			d.begin(waiting, func() {})
			return d.wanted
		}
		require.Equal(t, 15, wantedAfter(4, 12))
		require.Equal(t, 15, wantedAfter(15, 0))
		require.Equal(t, 9, wantedAfter(5, 0))
		for range 5 {
			wantedAfter(2, 0)
		}
		require.Zero(t, wantedAfter(2, 0))
	})
}

// A sole voter's entry waits for half of its clients, but only while the cores are saturated and no lock is contended.
func TestCommitDelayOfSoleVoter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var d commitDelay
		var wakes atomic.Int32
		queued, isSaturated, lockWaits := 0, false, int64(0)
		wantedAfter := func(size, waiting int) int {
			d.noteEntry(size)
			d.beginAsSoleVoter(waiting, queued, isSaturated, lockWaits, func() { wakes.Add(1) })
			return d.wanted
		}
		require.Zero(t, wantedAfter(14, 2), "the cores are free")

		isSaturated = true
		require.Equal(t, 8, wantedAfter(2, 1))
		require.True(t, d.holds(7))
		require.False(t, d.holds(8))
		require.Zero(t, wantedAfter(8, 8), "they are all there")

		queued = 24
		require.Equal(t, 16, wantedAfter(8, 0), "the statements that wait for a core count too")
		began := time.Now()
		time.Sleep(maxCommitDelay / 2)
		require.Equal(t, maxCommitDelay/2, d.held(began.Add(-time.Second)))
		time.Sleep(maxCommitDelay)
		synctest.Wait()
		require.False(t, d.holds(1))
		require.Equal(t, maxCommitDelay/4, d.held(began.Add(maxCommitDelay*3/4)))
		require.EqualValues(t, 1, wakes.Load())

		lockWaits++
		for range contendedEntries {
			require.Zero(t, wantedAfter(3, 0))
		}
		for range 2 * maxMisses {
			require.Positive(t, wantedAfter(2, 0))
		}
		// A few writers among readers gain nothing if they all wait already.
		for range maxMisses {
			require.Positive(t, wantedAfter(2, 2))
		}
		require.Zero(t, wantedAfter(2, 2))
		require.Zero(t, d.held(began))
	})
}
