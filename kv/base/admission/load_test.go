package admission

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// With a fake processor time, the cores are saturated when half of them work or statements queue, but not by long work.
func TestSaturation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, used := New(4), time.Duration(0)
		c.load.processorTime = func() time.Duration { return used }
		isSaturatedAfter := func(busyCores time.Duration) bool {
			time.Sleep(loadPeriod)
			used += busyCores * loadPeriod
			_, isSaturated := c.Saturation()
			return isSaturated
		}
		require.False(t, isSaturatedAfter(1))
		require.True(t, isSaturatedAfter(2))
		require.False(t, isSaturatedAfter(0))

		long := c.NewTask()
		long.runUntil.Store(int64(c.now() + 3*loadPeriod/2))
		c.running = append(c.running, long)
		require.False(t, isSaturatedAfter(4))
		require.True(t, isSaturatedAfter(4), "its turn has ended")
		require.False(t, isSaturatedAfter(0))

		for c.SlotStats().Waiting < minQueued {
			go func() { _ = c.NewTask().Admit(t.Context(), Ticket{}) }()
			synctest.Wait()
		}
		queued, isSaturated := c.Saturation()
		require.Equal(t, minQueued, queued)
		require.True(t, isSaturated)
		time.Sleep(time.Minute) // all slots expire
	})
	_, isSaturated := (*Controller)(nil).Saturation()
	require.False(t, isSaturated)
}
