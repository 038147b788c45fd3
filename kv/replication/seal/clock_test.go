package seal

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/meta/schema"
)

// The sealer's time stands still with the timestamps of a busy node, but runs on while the node is idle.
func TestTimestampClock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var c timestampClock
		stop := time.Now()
		newest := schema.Timestamp(stop.UnixMilli()) << schema.LogicalBits
		for range 30 {
			newest++
			require.WithinDuration(t, stop, c.now(newest), time.Second)
			time.Sleep(time.Second)
		}
		time.Sleep(lagValidFor)
		require.WithinDuration(t, time.Now(), c.now(newest), 0)
	})
}
