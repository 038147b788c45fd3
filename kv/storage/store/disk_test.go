package store

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/require"
)

// badOps are the operations that TestBadDisk lets fail, by name.
var badOps = map[string][]errorfs.OpKind{
	"create": {errorfs.OpCreate, errorfs.OpReuseForWrite},
	"write":  {errorfs.OpFileWrite, errorfs.OpFileWriteAt},
	"sync":   {errorfs.OpFileSync, errorfs.OpFileSyncData, errorfs.OpFileSyncTo},
}

// Whatever write fails on a bad or full disk, of a flush, a compaction or the
// manifest, the process ends at once with the reason, and what it had acknowledged is
// there afterwards (S4).
func TestBadDisk(t *testing.T) {
	if spec := os.Getenv("FASTI_TEST_BAD_DISK"); spec != "" {
		writeToBadDisk(t, spec)
		return
	}
	for _, file := range []string{".sst", "MANIFEST"} {
		for op := range badOps {
			if file == "MANIFEST" && op == "create" {
				continue // manifests are made at Open
			}
			for _, errno := range []syscall.Errno{syscall.ENOSPC, syscall.EIO} {
				t.Run(fmt.Sprintf("%s/%s/%d", file, op, errno), func(t *testing.T) {
					t.Parallel()
					dir := t.TempDir()
					cmd := exec.Command(os.Args[0], "-test.run=^TestBadDisk$")
					cmd.Env = append(os.Environ(), fmt.Sprintf("FASTI_TEST_BAD_DISK=%s %s %d %s", file, op, errno, dir))
					var out, log strings.Builder
					cmd.Stdout, cmd.Stderr = &out, &log
					require.Error(t, cmd.Run())
					require.Contains(t, log.String(), errno.Error())
					lines := strings.Fields(out.String())
					s, err := Open(Options{Dir: dir})
					require.NoError(t, err)
					require.NotEmpty(t, lines)
					require.True(t, has(t, s, 0), "it was flushed")
					require.NoError(t, s.Close())
				})
			}
		}
	}
}

// writeToBadDisk is the process of TestBadDisk: it prints what was acknowledged.
func writeToBadDisk(t *testing.T, spec string) {
	var file, op, dir string
	var errno syscall.Errno
	_, err := fmt.Sscan(spec, &file, &op, &errno, &dir)
	require.NoError(t, err)
	var bad atomic.Bool
	fs := errorfs.Wrap(DiskFS(), errorfs.InjectorFunc(func(o errorfs.Op) error {
		if bad.Load() && slices.Contains(badOps[op], o.Kind) && strings.Contains(filepath.Base(o.Path), file) {
			return errno
		}
		return nil
	}))
	end := func(err error) {
		_, _ = fmt.Fprintln(os.Stderr, err)
		os.Exit(3)
	}
	s, err := Open(Options{Dir: dir, FS: fs, MemTableSize: 64 << 10, OnFatal: end})
	require.NoError(t, err)
	for i := range 100_000 {
		b := s.NewBatch()
		require.NoError(t, b.Set(key(i), make([]byte, 1000), nil))
		if err := s.Apply(b); err != nil {
			end(err)
		}
		if i == 0 {
			require.NoError(t, s.Flush())
			bad.Store(true)
		}
		fmt.Println(i)
	}
	os.Exit(0) // nothing has failed
}

// A disk that does not finish a sync is noticed after 10 s, forgiven when it goes on, and
// ends the store after 30 s.
func TestStalledDisk(t *testing.T) {
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		var stall atomic.Pointer[chan struct{}]
		fs := errorfs.Wrap(DiskFS(), errorfs.InjectorFunc(func(op errorfs.Op) error {
			if c := stall.Load(); c != nil && op.Kind == errorfs.OpFileSyncData {
				<-*c
			}
			return nil
		}))
		fatal := make(chan error, 1)
		s, err := Open(Options{Dir: dir, FS: fs, OnFatal: func(err error) { fatal <- err }})
		require.NoError(t, err)
		for _, fails := range []bool{false, true} {
			c := make(chan struct{})
			stall.Store(&c)
			b := s.NewBatch()
			require.NoError(t, b.Set(key(1), nil, nil))
			done := make(chan error, 1)
			go func() { done <- errors.Join(s.Apply(b), s.Flush()) }()
			time.Sleep(9 * time.Second)
			require.False(t, s.Stalled())
			time.Sleep(6 * time.Second)
			require.True(t, s.Stalled())
			require.Empty(t, fatal)
			if fails {
				time.Sleep(20 * time.Second)
				require.ErrorContains(t, <-fatal, "disk is stalled: syncdata of ")
			}
			stall.Store(nil)
			close(c)
			require.Equal(t, fails, <-done != nil)
			time.Sleep(10 * time.Second)
			require.False(t, s.Stalled())
		}
		_ = s.Close()
	})
}
