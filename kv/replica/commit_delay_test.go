package replica

import (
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
