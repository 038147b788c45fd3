package store

import (
	"encoding/binary"
	"errors"
	"math/rand/v2"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

const wideRows = 2000

func wideKey(group, kind byte, n int) []byte {
	return append(binary.BigEndian.AppendUint32([]byte{0, 0, 0, group, kind, 0, 0, 0, 1}, uint32(n)), 0)
}

func wideValue(n int) []byte {
	value := make([]byte, 4000)
	_, _ = rand.NewChaCha8([32]byte{byte(n), byte(n >> 8)}).Read(value) // it never fails
	return value
}

// changeWideRows sets or deletes the values of one kind of keys, except each spared one, and flushes them.
func changeWideRows(t *testing.T, s *Store, group, kind byte, isDelete bool, sparedEvery int) {
	t.Helper()
	for n := range wideRows {
		b := s.NewBatch()
		if !isDelete {
			require.NoError(t, b.Set(wideKey(group, kind, n), wideValue(n), nil))
		} else if n%sparedEvery != 0 {
			require.NoError(t, b.Delete(wideKey(group, kind, n), nil))
		}
		require.NoError(t, s.Apply(b))
		require.NoError(t, b.Close())
	}
	require.NoError(t, s.Flush())
}

func blobPaths(t *testing.T, dir string) []string {
	t.Helper()
	paths, err := filepath.Glob(filepath.Join(dir, "*"+blobExtension))
	require.NoError(t, err)
	return paths
}

// Only wide rows are separated, and only once that is allowed. They stay so after a restart, and their
// space comes back when most of them are deleted.
func TestWideRowsAreSeparated(t *testing.T) {
	const kindPart = 0x20
	o := Options{Dir: t.TempDir(), MemTableSize: 4 << 20}
	s, err := Open(o)
	require.NoError(t, err)
	changeWideRows(t, s, 1, kindRow, false, 0)
	s.AllowBlobFiles()
	changeWideRows(t, s, 2, kindPart, false, 0)
	require.Empty(t, blobPaths(t, o.Dir))
	changeWideRows(t, s, 3, kindRow, false, 0)
	require.NoError(t, s.Close())

	s, err = Open(o)
	require.NoError(t, err)
	defer func() { require.NoError(t, s.Close()) }()
	separated := s.Metrics().BlobFiles.LiveSize
	require.Greater(t, separated, uint64(wideRows*4000*3/4))
	changeWideRows(t, s, 3, kindRow, true, 10)
	require.NoError(t, s.Compact(t.Context(), wideKey(3, kindRow, 0), wideKey(3, kindRow, wideRows)))
	require.Less(t, s.Metrics().BlobFiles.LiveSize, separated/4)
	require.NotZero(t, s.Metrics().BlobFiles.LiveSize)
	for n := 0; n < wideRows; n += 10 {
		value, closer, err := s.Get(wideKey(3, kindRow, n))
		require.NoError(t, err)
		require.Equal(t, wideValue(n), value)
		require.NoError(t, closer.Close())
	}
}

// A compaction that is abandoned for lack of space leaves no blob file behind.
func TestAbandonedBlobFileIsRemoved(t *testing.T) {
	var isFull atomic.Bool
	o := Options{Dir: t.TempDir(), MemTableSize: 4 << 20, CheckCompactionSpace: func() error {
		if isFull.Load() {
			return errors.New("full")
		}
		return nil
	}}
	s, err := Open(o)
	require.NoError(t, err)
	defer func() { require.NoError(t, s.Close()) }()
	s.AllowBlobFiles()
	changeWideRows(t, s, 3, kindRow, false, 0)
	isFull.Store(true)
	require.Error(t, s.rewriteValues(t.Context(), fileRange{wideKey(3, kindRow, 0), wideKey(3, kindRow, wideRows)}))
	require.Eventually(t, func() bool { return uint64(len(blobPaths(t, o.Dir))) == s.Metrics().BlobFiles.LiveCount }, 30*time.Second, 10*time.Millisecond)
}

// A flipped bit in a blob file fails the reads that need it, is found by Check and Verify, and goes with its group.
func TestCorruptBlobFile(t *testing.T) {
	t.Run("block", func(t *testing.T) {
		require.InDelta(t, 2, failedReadsAfterFlip(t, func(size int) int { return size / 2 }), 1)
	})
	t.Run("footer", func(t *testing.T) {
		require.Greater(t, failedReadsAfterFlip(t, func(size int) int { return size - 20 }), 100)
	})
}

func failedReadsAfterFlip(t *testing.T, offset func(size int) int) (failed int) {
	t.Helper()
	o := Options{Dir: t.TempDir(), MemTableSize: 4 << 20}
	s, err := Open(o)
	require.NoError(t, err)
	s.AllowBlobFiles()
	changeWideRows(t, s, 3, kindRow, false, 0)
	require.NoError(t, s.Close())
	path := blobPaths(t, o.Dir)[0]
	content, err := os.ReadFile(path)
	require.NoError(t, err)
	content[offset(len(content))] ^= 1
	require.NoError(t, os.WriteFile(path, content, 0o600))

	s, err = Open(o)
	require.NoError(t, err)
	defer func() { require.NoError(t, s.Close()) }()
	var reported []error
	require.NoError(t, s.Check(t.Context(), func(_, _ uint64) {}, func(err error) { reported = append(reported, err) }))
	require.Len(t, reported, 1)
	require.ErrorContains(t, reported[0], path)
	require.NoError(t, s.Verify(t.Context(), GroupRange{3, 3}))
	require.Equal(t, []GroupRange{{3, 3}}, s.DamagedGroups())

	for n := range wideRows {
		it, err := s.NewIter(nil)
		require.NoError(t, err)
		require.True(t, it.SeekGE(wideKey(3, kindRow, n)))
		if value, err := it.ValueAndErr(); err != nil {
			require.Equal(t, path, Damage(err).Path)
			failed++
		} else {
			require.Equal(t, wideValue(n), value)
		}
		_ = it.Close() // it repeats the error
	}
	require.NotNil(t, Damage(s.rewriteValues(t.Context(), fileRange{wideKey(3, kindRow, 0), wideKey(3, kindRow, wideRows)})))
	require.NoError(t, s.Failed(), "a compaction that meets the corruption does not stop the store")
	require.NoError(t, s.ClearGroups(GroupRange{3, 3}))
	require.Empty(t, s.DamagedGroups())
	return failed
}
