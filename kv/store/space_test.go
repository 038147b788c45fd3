package store

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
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

// nearlyFullFS reports little free space, so that Pebble keeps its compactions narrow.
type nearlyFullFS struct{ FS }

func (nearlyFullFS) GetDiskUsage(string) (vfs.DiskUsage, error) {
	return vfs.DiskUsage{AvailBytes: 1 << 20, TotalBytes: 1 << 30, UsedBytes: 1<<30 - 1<<20}, nil
}

func (f nearlyFullFS) Unwrap() FS { return f.FS }

// fullStore is a store on a disk that is too full for any large compaction until hasSpace is set.
// It must be used in a synctest bubble. Its keys are one byte and the suffix that a Data store needs.
type fullStore struct {
	*Store
	t        *testing.T
	random   *rand.ChaCha8
	hasSpace atomic.Bool
	refusals atomic.Int64
}

func openFullStore(t *testing.T, kind Kind) *fullStore {
	s := &fullStore{t: t, random: rand.NewChaCha8([32]byte{})}
	var err error
	s.Store, err = Open(Options{Dir: "store", FS: nearlyFullFS{MemFS()}, Kind: kind, CheckCompactionSpace: func() error {
		if s.hasSpace.Load() {
			return nil
		}
		s.refusals.Add(1)
		return errors.New("full")
	}})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, errors.Join(s.Failed(), s.Close())) })
	return s
}

// flush writes a batch to a file of its own.
func (s *fullStore) flush(write func(*Batch) error) {
	b := s.NewBatch()
	require.NoError(s.t, errors.Join(write(b), s.Apply(b, false), b.Close(), s.Flush()))
	// The waiting compaction is picked again with this file. The newest files would otherwise be
	// merged among themselves.
	time.Sleep(2 * repickEvery)
}

const (
	// A file of fill has fillKeys values of fillValue bytes, which is more than spaceCheckBytes.
	fillKeys, fillValue = 24, 64 << 10
	fillBytes           = fillKeys * fillValue
	// deepStack is enough overlapping files for an automatic compaction in both kinds of store.
	deepStack = l0Compact/2 + 1
)

// fill flushes files that each have the fillKeys keys that begin at first.
func (s *fullStore) fill(first byte, files int) {
	value := make([]byte, fillValue)
	for range files {
		s.flush(func(b *Batch) (err error) {
			for i := range byte(fillKeys) {
				_, _ = s.random.Read(value)
				err = errors.Join(err, b.Set([]byte{first + i, 0}, value, nil))
			}
			return err
		})
	}
}

// deleteAllButFirst deletes the keys of fill except the first. As many files then overlap at the
// first key as under the deletion, and Pebble's automatic compaction takes those at the first key.
func (s *fullStore) deleteAllButFirst(first byte) {
	s.flush(func(b *Batch) error { return b.Set([]byte{first, 0}, []byte("kept"), nil) })
	s.flush(func(b *Batch) error { return b.DeleteRange([]byte{first + 1, 0}, []byte{first + fillKeys, 0}, nil) })
}

func (s *fullStore) tableBytes() int { return int(s.Metrics().Total().TablesSize) }

func countKeys(t *testing.T, r Reader) (n int) {
	it, err := r.NewIter(nil)
	require.NoError(t, err)
	for ok := it.First(); ok; ok = it.Next() {
		n++
	}
	require.NoError(t, it.Close())
	return n
}

// Pebble's own choice of files in level 0 can leave out the newer file that deletes their data.
// The space comes back although that compaction never fits.
func TestDeletionAboveCompactionThatDoesNotFit(t *testing.T) {
	for _, kind := range []Kind{Data, RaftLog} {
		for _, fileBelow := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s,fileBelow=%t", kind, fileBelow), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					s := openFullStore(t, kind)
					if fileBelow {
						s.flush(func(b *Batch) error { return b.Set([]byte{1, 0}, nil, nil) })
						require.NoError(t, s.Compact(t.Context(), []byte{1, 0}, []byte{2, 0}))
					}
					s.fill(1, deepStack)
					s.deleteAllButFirst(1)

					time.Sleep(2 * compactionPause)
					require.Less(t, s.tableBytes(), fillValue)
					require.Equal(t, 1, countKeys(t, s.Reader()))
					got, closer, err := s.Get([]byte{1, 0})
					require.NoError(t, err)
					require.Equal(t, "kept", string(got))
					require.NoError(t, closer.Close())
				})
			})
		}
	}
}

// A snapshot keeps its deleted data on a full disk too. The store retries at a slow pace, and frees
// the space when the snapshot is closed.
func TestDeletionUnderSnapshotOnFullDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := openFullStore(t, Data)
		s.fill(1, deepStack)
		snapshot := s.NewSnapshot()
		s.deleteAllButFirst(1)

		const pauses = 5
		s.refusals.Store(0)
		time.Sleep(pauses * compactionPause)
		refusals, keys := s.refusals.Load(), countKeys(t, snapshot)
		require.NoError(t, snapshot.Close())
		require.Equal(t, fillKeys, keys)
		require.LessOrEqual(t, refusals, int64(3*pauses), "two automatic compactions and a manual one per pause")

		time.Sleep(2 * compactionPause)
		require.Less(t, s.tableBytes(), fillValue)
	})
}

// A newer deletion whose compaction does not fit does not hold up an older one. Automatic
// compactions resume without another write when there is space.
func TestDeletionBesideOneThatDoesNotFit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := openFullStore(t, Data)
		s.fill(100, deepStack)
		s.fill(1, deepStack)
		snapshot := s.NewSnapshot() // keeps the older deletion waiting for the newer one
		s.deleteAllButFirst(1)
		s.flush(func(b *Batch) error { return b.Delete([]byte{100, 0}, nil) })
		s.fill(200, deepStack) // has no deletion, so only an automatic compaction merges it
		require.NoError(t, snapshot.Close())

		time.Sleep(2 * compactionPause)
		require.InDelta(t, 2*deepStack*fillBytes, s.tableBytes(), fillBytes)

		s.hasSpace.Store(true)
		time.Sleep(2 * compactionPause)
		require.InDelta(t, 2*fillBytes, s.tableBytes(), fillBytes/2)
		require.Equal(t, 2*fillKeys, countKeys(t, s.Reader()))
	})
}

// Reclaim frees deleted data in level 0 although too few files overlap for an automatic compaction.
func TestReclaim(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := openFullStore(t, Data)
		s.fill(1, 2)
		s.deleteAllButFirst(1)
		time.Sleep(compactionPause)
		require.Greater(t, s.tableBytes(), 2*fillBytes)

		require.NoError(t, s.Reclaim())
		time.Sleep(compactionPause)
		require.Less(t, s.tableBytes(), fillValue)
		require.Equal(t, 1, countKeys(t, s.Reader()))
	})
}
