package store

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/server/prom/sample"
	"github.com/dejaq/fasti/server/prom/sample/sampletest"
)

func batchOf(t *testing.T, metrics ...string) *sample.Batch {
	var b sample.Batch
	for _, metric := range metrics {
		require.NoError(t, b.DecodeWrite1([]byte(sampletest.Series(1, 1, "job", "a", sample.NameLabel, metric))))
	}
	return &b
}

// TestStoredHash pins the hash of version 1. With another hash, stored series would be created again.
func TestStoredHash(t *testing.T) {
	require.Equal(t, int64(259489302), hashKey(batchOf(t, "up").Key(0)))
}

// TestClaims checks that overlapping requests take turns, and that only unclaimed series are evicted.
func TestClaims(t *testing.T) {
	var c cache
	var first, second, third claim
	require.Nil(t, c.tryAcquire(1, batchOf(t, "a", "b", "a"), &first))
	require.Equal(t, []int32{0, 1, 0}, first.slots)
	released := c.tryAcquire(1, batchOf(t, "c", "b"), &second)
	require.NotNil(t, released)
	require.Nil(t, c.tryAcquire(1, batchOf(t, "c"), &third), "a waiting request holds nothing")
	c.release(&third)
	<-released
	require.Len(t, c.series[1], 2)
	require.Nil(t, c.tryAcquire(2, batchOf(t, "a"), &third), "databases are separate")
	c.release(&third)

	c.limit = 1 << 20
	c.release(&first)
	c.evictIdle(time.Now())
	require.Len(t, c.series[1], 2)
	c.evictIdle(time.Now().Add(idlePeriod))
	require.Zero(t, c.bytes)
}

// TestViewSchedule lets 1,000 metrics arrive two seconds apart. They must share their catalog
// changes, and none may wait much longer than the interval.
func TestViewSchedule(t *testing.T) {
	var v viewState
	now, updates, waiting := time.Unix(0, 0), 0, 0
	for second := range int64(2000) {
		now = now.Add(time.Second)
		_, isDue := v.takePending(now)
		if second%2 == 0 {
			v.markPending(second)
			waiting, isDue = waiting+1, isDue || v.allowPrompt(now)
		}
		if isDue && waiting > 0 {
			v.countUpdate(now)
			updates, waiting = updates+1, 0
		}
		require.LessOrEqual(t, waiting, 16)
	}
	require.Less(t, updates, 80)
}
