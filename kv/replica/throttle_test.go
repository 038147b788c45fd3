package replica

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"github.com/dejaq/fasti/kv/store"
)

// On a fake clock, concurrent bulk writers share a rate that falls with the backlog, but never to zero.
func TestBulkThrottle(t *testing.T) {
	for runs, want := range map[int32]time.Duration{8: 0, 18: 160 * time.Millisecond, 5000: 800 * time.Millisecond} {
		synctest.Test(t, func(t *testing.T) {
			var throttle bulkThrottle
			var writers errgroup.Group
			throttle.pause.Store(int64(store.BulkPause(runs)))
			began := time.Now()
			for range 4 {
				writers.Go(func() error { return throttle.wait(t.Context(), 1<<20) })
			}
			require.NoError(t, writers.Wait())
			require.Equal(t, want, time.Since(began))
		})
	}
}
