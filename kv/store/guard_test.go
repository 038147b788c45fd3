package store

import (
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/require"
)

// TestFailedLogDoesNotPanic breaks the write-ahead log on a real disk and then makes Pebble switch to
// the next log file, where it panics if it learns of an error.
func TestFailedLogDoesNotPanic(t *testing.T) {
	for _, writeFirst := range []bool{true, false} {
		var broken atomic.Bool
		var reports atomic.Int32
		fs := errorfs.Wrap(vfs.Default, errorfs.InjectorFunc(func(op errorfs.Op) error {
			if broken.Load() && strings.HasSuffix(op.Path, ".log") {
				return syscall.ENOSPC
			}
			return nil
		}))
		o := Options{Dir: t.TempDir(), FS: fs, Kind: RaftLog, OnFatal: func(error) { reports.Add(1) }}
		s, err := Open(o)
		require.NoError(t, err)
		write := func(key string) error {
			b := s.NewBatch()
			defer func() { require.NoError(t, b.Close()) }()
			require.NoError(t, b.Set([]byte(key), nil, nil))
			return s.Apply(b, true)
		}
		require.NoError(t, write("acknowledged"))

		broken.Store(true)
		if writeFirst {
			require.ErrorIs(t, write("lost"), syscall.ENOSPC)
		}
		require.ErrorIs(t, s.Flush(), syscall.ENOSPC)
		require.ErrorIs(t, write("refused"), syscall.ENOSPC)
		require.NoError(t, s.Close())
		require.EqualValues(t, 1, reports.Load())

		broken.Store(false)
		s, err = Open(o)
		require.NoError(t, err)
		_, closer, err := s.Get([]byte("acknowledged"))
		require.NoError(t, err)
		require.NoError(t, closer.Close())
		require.NoError(t, s.Close())
	}
}
