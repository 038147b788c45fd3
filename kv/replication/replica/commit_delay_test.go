package replica

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/base/admission"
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

// A sole voter's entry waits only while statements queue for a core, and not while a lock is contended.
func TestCommitDelayBehindBacklog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cores, admitted := admission.New(1), make(chan *admission.Task, 100)
		// queue starts statements until n of them wait.
		queue := func(n int) {
			for cores.SlotStats().Waiting < n {
				go func() {
					if task := cores.NewTask(); task.Admit(t.Context(), admission.Ticket{}) == nil {
						admitted <- task
					}
				}()
				synctest.Wait()
			}
		}
		var d commitDelay
		var wakes atomic.Int32
		waiting := 0
		isDelayed := func(size int, lockWaits int64) bool {
			d.noteEntry(size)
			d.beginBehindBacklog(waiting, cores, lockWaits, func() { wakes.Add(1) })
			return d.holds(1)
		}
		require.False(t, isDelayed(3, 0), "the cores are free")

		queue(2)
		require.True(t, isDelayed(3, 0))
		require.False(t, d.holds(commitsPerEntry))
		for range 2 {
			require.True(t, d.holds(1))
			require.Zero(t, wakes.Load())
			(<-admitted).StepAside()
			queue(2)
		}
		require.False(t, d.holds(1), "later statements do not count")
		require.EqualValues(t, 1, wakes.Load())

		require.True(t, isDelayed(3, 0))
		began := time.Now()
		time.Sleep(maxCommitDelay / 2)
		require.Equal(t, maxCommitDelay/2, d.heldBehindBacklog(began.Add(-time.Second)))
		time.Sleep(maxCommitDelay)
		synctest.Wait()
		require.False(t, d.holds(1))
		require.Equal(t, maxCommitDelay/4, d.heldBehindBacklog(began.Add(maxCommitDelay*3/4)))
		require.EqualValues(t, 2, wakes.Load())

		queue(2)
		for range contendedEntries {
			require.False(t, isDelayed(3, 1))
		}
		for range 2 * maxMisses {
			require.True(t, isDelayed(2, 1))
		}
		// A few writers among readers gain nothing if they all wait already.
		waiting = 2
		for range maxMisses {
			require.True(t, isDelayed(2, 1))
		}
		require.False(t, isDelayed(2, 1))
		require.Zero(t, d.heldBehindBacklog(began))
		time.Sleep(time.Minute) // all slots expire
	})
}
