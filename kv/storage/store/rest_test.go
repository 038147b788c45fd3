package store

import (
	"errors"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/base/admission"
)

// On a fake clock, each check of the free space stands for the work of a compaction.
func TestCompactionsGiveWayToCommits(t *testing.T) {
	const work = 10 * time.Millisecond
	timeToCompact := func(pressure admission.Pressure) (elapsed time.Duration) {
		synctest.Test(t, func(t *testing.T) {
			turns := admission.New(2)
			s, err := Open(Options{
				Dir: "data", FS: MemFS(), Admission: turns,
				CheckCompactionSpace: func() error { time.Sleep(work); return nil },
			})
			require.NoError(t, err)
			defer func() { require.NoError(t, s.Close()) }()
			wait := func() {
				turns.NotePressure(pressure)
				time.Sleep(work)
			}
			for range 200 { // the share needs some time to follow, and a new task runs freely
				s.CompactionTask().Pace(t.Context())
				wait()
			}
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
				wait()
			}
			elapsed = time.Since(began)
		})
		return elapsed
	}
	idle := timeToCompact(admission.Idle)
	require.Greater(t, timeToCompact(admission.Stalled), 2*idle)
	require.Less(t, timeToCompact(admission.Busy), idle*3/2)
}
