package store

import (
	"errors"
	"math/rand/v2"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// A compaction that does not fit is abandoned without harm to the store, leaves no files behind, is
// not retried at once, and succeeds when there is space.
func TestCompactionThatDoesNotFit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		errFull, fs := errors.New("full"), MemFS()
		var full atomic.Bool
		var refusals atomic.Int64
		s, err := Open(Options{Dir: "log", FS: fs, Kind: RaftLog, CheckCompactionSpace: func() error {
			if !full.Load() {
				return nil
			}
			refusals.Add(1)
			return errFull
		}})
		require.NoError(t, err)
		defer func() { require.NoError(t, s.Close()) }()
		value, random := make([]byte, 64<<10), rand.NewChaCha8([32]byte{})
		flushOverlappingFile := func(file byte) {
			b := s.NewBatch()
			for i := range byte(32) {
				_, _ = random.Read(value)
				require.NoError(t, b.Set([]byte{i, file}, value, nil))
			}
			require.NoError(t, errors.Join(s.Apply(b, false), b.Close(), s.Flush()))
			synctest.Wait()
		}
		compact := func() error { return s.Compact(t.Context(), []byte{0}, []byte{0xff}) }

		full.Store(true)
		for file := range byte(6) {
			flushOverlappingFile(file)
		}
		require.InDelta(t, 1.5, refusals.Load(), 0.5, "one for each compaction that may run at a time")
		require.ErrorIs(t, compact(), errFull)
		require.NoError(t, s.Failed())

		full.Store(false)
		time.Sleep(2 * compactionPause)
		require.NoError(t, compact())
		require.Zero(t, s.Metrics().Levels[0].TablesCount)
		got, closer, err := s.Get([]byte{31, 5})
		require.NoError(t, err)
		require.Equal(t, value, got)
		require.NoError(t, closer.Close())

		// Deleted data is dropped even during a pause, and the abandoned output is gone too.
		full.Store(true)
		for file := range byte(6) {
			flushOverlappingFile(file)
		}
		b := s.NewBatch()
		require.NoError(t, errors.Join(b.DeleteRange([]byte{0}, []byte{0xff}, nil), s.Apply(b, false), b.Close(), s.Flush()))
		time.Sleep(compactionPause / 2)
		names, err := fs.List("log")
		require.NoError(t, err)
		for _, name := range names {
			require.NotContains(t, name, ".sst")
		}
	})
}
