package embedded_test

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/internal/gotest"
	"github.com/dejaq/fasti/server/embedded"
)

// TestFullDisk lets another file take the disk's last space.
func TestFullDisk(t *testing.T) {
	gotest.Slow(t)
	t.Parallel()
	disk := t.TempDir()
	if err := syscall.Mount("tmpfs", disk, "tmpfs", 0, "size=512m"); err != nil {
		t.Skipf("cannot mount a small disk: %v", err)
	}
	t.Cleanup(func() { _ = syscall.Unmount(disk, syscall.MNT_DETACH) })
	dir := filepath.Join(disk, "data")
	db := open(t, dir, embedded.Options{})
	addRows(t, connect(t, db))

	var space syscall.Statfs_t
	require.NoError(t, syscall.Statfs(disk, &space))
	filler, err := os.Create(filepath.Join(disk, "filler"))
	require.NoError(t, err)
	const left = 24 << 20 // less than the node needs to go on
	require.NoError(t, syscall.Fallocate(int(filler.Fd()), 0, 0, int64(space.Bavail)*space.Bsize-left))
	require.NoError(t, filler.Close())
	awaitDone(t, db)
	require.ErrorContains(t, db.Err(), "is full")
	require.NoError(t, db.Close())

	require.NoError(t, os.Remove(filler.Name()))
	checkRows(t, dir)
}
