package store

import (
	"math/rand/v2"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"
)

// A table is written in few system calls, and each kind of sync finds all earlier bytes in the file.
// After a failed write, no sync succeeds.
func TestBufferedTable(t *testing.T) {
	var writes int
	var failure error
	fs := guardedFS{FS: Intercept(DiskFS(), func(op DiskOperation, _ string) error {
		if op != DiskWrite {
			return nil
		}
		writes++
		return failure
	})}
	path := filepath.Join(t.TempDir(), "1.sst")
	f, err := fs.Create(path, vfs.WriteCategoryUnspecified)
	require.NoError(t, err)
	syncTo := func() error {
		_, err := f.SyncTo(1)
		return err
	}
	syncs := []func() error{f.Sync, f.SyncData, syncTo}
	random := rand.NewChaCha8([32]byte{})
	var want []byte
	for _, sync := range syncs {
		for _, length := range []int{3 * tableBufferBytes, 1, tableBufferBytes - 1, 5, 3 * tableBufferBytes, 0, 7} {
			block := make([]byte, length)
			_, _ = random.Read(block) // it never fails
			want = append(want, block...)
			n, err := f.Write(block)
			require.NoError(t, err)
			require.Equal(t, length, n)
		}
		require.NoError(t, sync())
		got, err := os.ReadFile(path)
		require.NoError(t, err)
		require.Len(t, got, len(want))
		require.Equal(t, want, got)
	}

	writes = 0
	for range 100 {
		_, err := f.Write(make([]byte, 4<<10))
		require.NoError(t, err)
	}
	require.Equal(t, 3, writes)

	failure = syscall.ENOSPC
	require.ErrorIs(t, f.Sync(), syscall.ENOSPC)
	failure = nil
	for _, sync := range append(syncs, f.Close) {
		require.ErrorIs(t, sync(), syscall.ENOSPC)
	}
}
