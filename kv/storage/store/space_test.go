package store

import (
	"errors"
	"math/rand/v2"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/internal/gotest"
)

// overlappingFiles is a few more files than make Pebble compact level 0.
const overlappingFiles = l0Compact/2 + 4

// tableKey returns a key of one table, so that flushes do not divide the keys among several files.
func tableKey(row ...byte) []byte { return append(append(make([]byte, tablePrefixLen), row...), 0) }

// A compaction that does not fit is abandoned without harm to the store, leaves no files behind, is
// not retried at once, and succeeds when there is space.
func TestCompactionThatDoesNotFit(t *testing.T) {
	gotest.Slow(t)
	synctest.Test(t, func(t *testing.T) {
		errFull, fs := errors.New("full"), MemFS()
		var full atomic.Bool
		var refusals atomic.Int64
		s, err := Open(Options{Dir: "data", FS: fs, CheckCompactionSpace: func() error {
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
				require.NoError(t, b.Set(tableKey(i, file), value, nil))
			}
			require.NoError(t, errors.Join(s.Apply(b), b.Close(), s.Flush()))
			synctest.Wait()
		}
		compact := func() error { return s.Compact(t.Context(), tableKey(0), tableKey(0xff)) }

		full.Store(true)
		for file := range byte(overlappingFiles) {
			flushOverlappingFile(file)
		}
		require.InDelta(t, 1.5, refusals.Load(), 0.5, "one for each compaction that may run at a time")
		require.ErrorIs(t, compact(), errFull)
		require.NoError(t, s.Failed())

		full.Store(false)
		time.Sleep(2 * compactionPause)
		require.NoError(t, compact())
		require.Zero(t, s.Metrics().Levels[0].TablesCount)
		got, closer, err := s.Get(tableKey(31, overlappingFiles-1))
		require.NoError(t, err)
		require.Equal(t, value, got)
		require.NoError(t, closer.Close())

		// Deleted data is dropped even during a pause, and the abandoned output is gone too.
		full.Store(true)
		for file := range byte(overlappingFiles) {
			flushOverlappingFile(file)
		}
		b := s.NewBatch()
		require.NoError(t, errors.Join(b.DeleteRange(tableKey(0), tableKey(0xff), nil), s.Apply(b), b.Close(), s.Flush()))
		time.Sleep(compactionPause / 2)
		names, err := fs.List("data")
		require.NoError(t, err)
		for _, name := range names {
			require.NotContains(t, name, ".sst")
		}
	})
}

// nearlyFullFS reports little free space, so that Pebble keeps its compactions narrow.
type nearlyFullFS struct{ FS }

func (nearlyFullFS) GetDiskUsage(string) (vfs.DiskUsage, error) {
	return vfs.DiskUsage{AvailBytes: 1 << 20, TotalBytes: 1 << 30, UsedBytes: 1<<30 - 1<<20}, nil
}

func (f nearlyFullFS) Unwrap() FS { return f.FS }

// Pebble's own choice of files in level 0 can leave out the newer file that deletes their data.
// The space comes back although that compaction never fits.
func TestDeletionAboveCompactionThatDoesNotFit(t *testing.T) {
	gotest.Slow(t)
	t.Parallel()
	s, err := Open(Options{Dir: "data", FS: nearlyFullFS{MemFS()}, CheckCompactionSpace: func() error { return errors.New("full") }})
	require.NoError(t, err)
	defer func() { require.NoError(t, s.Close()) }()
	flush := func(write func(*Batch)) {
		b := s.NewBatch()
		write(b)
		require.NoError(t, errors.Join(s.Apply(b), b.Close(), s.Flush()))
		// The waiting compaction is picked again with this file. The newest files would
		// otherwise be merged among themselves.
		time.Sleep(2 * repickEvery)
	}
	// applyDeletions needs a file in the level below.
	flush(func(b *Batch) { require.NoError(t, b.Set(tableKey(0), nil, nil)) })
	require.NoError(t, s.Compact(t.Context(), tableKey(0), tableKey(1)))
	value, random := make([]byte, 64<<10), rand.NewChaCha8([32]byte{})
	for range overlappingFiles {
		flush(func(b *Batch) {
			for i := range byte(32) {
				_, _ = random.Read(value)
				require.NoError(t, b.Set(tableKey(i), value, nil))
			}
		})
	}
	// As many files overlap at key 0 as under the deletion. Pebble takes those at the first key.
	flush(func(b *Batch) { require.NoError(t, b.Set(tableKey(0), []byte("kept"), nil)) })
	flush(func(b *Batch) { require.NoError(t, b.DeleteRange(tableKey(1), tableKey(32), nil)) })

	require.Eventually(t, func() bool { return s.Metrics().Total().TablesSize < 1<<20 }, 9*compactionPause, 100*time.Millisecond)
	require.NoError(t, s.Failed())
	got, closer, err := s.Get(tableKey(0))
	require.NoError(t, err)
	require.Equal(t, "kept", string(got))
	require.NoError(t, closer.Close())
}
