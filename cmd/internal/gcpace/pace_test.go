package gcpace

import (
	"runtime"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// The pace is Go's own until the heap would exceed 7/4 of the cache, and never approaches zero.
func TestPercent(t *testing.T) {
	const mib = 1 << 20
	for _, c := range []struct {
		live, cache int64
		want        int
	}{
		{0, 2048, 100},
		{1792, 2048, 100},
		{2048, 2048, 75},
		{2560, 2048, 40},
		{6144, 2048, 75},
		{200, 128, 100},
		{320, 256, 80},
	} {
		require.Equal(t, c.want, percentFor(c.live*mib, c.cache*mib), "%+v", c)
	}
}

// The runtime's GOGC falls while a large block is live, and returns when the block has been freed.
func TestStart(t *testing.T) {
	const cache = 512 << 20
	awaitPercent := func(from, to uint64) {
		require.Eventually(t, func() bool {
			runtime.GC()
			percent := readMetric("/gc/gogc:percent")
			return from <= percent && percent <= to
		}, time.Minute, time.Millisecond)
	}
	t.Setenv("GOGC", "")
	Start(cache)
	block := make([]byte, cache)
	awaitPercent(60, 75)
	runtime.KeepAlive(block)
	awaitPercent(defaultPercent, defaultPercent)
}
