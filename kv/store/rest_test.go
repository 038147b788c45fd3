package store

import (
	"errors"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// On a fake clock, each check of the free space stands for the work of a compaction.
func TestCompactionsGiveWayToCommits(t *testing.T) {
	const work = 10 * time.Millisecond
	timeToCompact := func(isContended bool) (elapsed time.Duration) {
		synctest.Test(t, func(t *testing.T) {
			s, err := Open(Options{
				Dir: "data", FS: MemFS(), IsContended: func() bool { return isContended },
				CheckCompactionSpace: func() error { time.Sleep(work); return nil },
			})
			require.NoError(t, err)
			defer func() { require.NoError(t, s.Close()) }()
			value, random, began := make([]byte, 64<<10), rand.NewChaCha8([32]byte{}), time.Now()
			for file := range byte(overlappingFiles) {
				b := s.NewBatch()
				for i := range byte(32) {
					_, _ = random.Read(value)
					require.NoError(t, b.Set(tableKey(i, file), value, nil))
				}
				require.NoError(t, errors.Join(s.Apply(b), b.Close(), s.Flush()))
			}
			for s.Metrics().Compact.Count == 0 {
				time.Sleep(work)
			}
			elapsed = time.Since(began)
		})
		return elapsed
	}
	require.Greater(t, timeToCompact(true), 2*timeToCompact(false))

	require.Equal(t, 7*time.Millisecond, compactionRest(time.Millisecond, 0))
	require.Equal(t, 7*time.Millisecond, compactionRest(2*time.Millisecond, urgentRuns-hurryRuns/2))
	require.Zero(t, compactionRest(work, urgentRuns))
}
