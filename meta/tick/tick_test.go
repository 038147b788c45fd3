package tick

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// Jobs that start at any moment run on the common grid, and from then on at exactly their intervals,
// although each run takes some time. The clock is synctest's.
func TestJobsWakeTogether(t *testing.T) {
	for _, interval := range []time.Duration{50 * time.Millisecond, 250 * time.Millisecond, time.Second, 3 * time.Second, time.Hour} {
		synctest.Test(t, func(t *testing.T) {
			step := min(interval, time.Second)
			for offset := time.Duration(0); offset < step; offset += 7 * time.Millisecond {
				time.Sleep(offset)
				start := time.Now()
				first := <-After(interval)
				require.Zero(t, first.UnixNano()%int64(step))
				require.LessOrEqual(t, (first.Sub(start) - interval).Abs(), step/2)
				time.Sleep(step / 3)
				require.Equal(t, interval, (<-After(interval)).Sub(first))
			}
		})
	}
	require.Zero(t, Until(0))
}
