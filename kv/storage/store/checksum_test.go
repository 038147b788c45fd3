package store

import (
	"crypto/rand"
	"errors"
	"math"
	"os"
	"path/filepath"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

// The store notices a corrupt block itself, before Pebble's slow search for a flipped bit, and still
// learns which file it is in.
func TestChecksumFailsFirst(t *testing.T) {
	dir, key, value := t.TempDir(), []byte("some key\x00"), make([]byte, 1000)
	_, _ = rand.Read(value)
	s, err := Open(Options{Dir: dir})
	require.NoError(t, err)
	defer func() { require.NoError(t, s.Close()) }()
	b := s.NewBatch()
	require.NoError(t, errors.Join(b.Set(key, value, nil), s.Apply(b), b.Close(), s.Flush()))
	paths, err := filepath.Glob(filepath.Join(dir, "*.sst"))
	require.NoError(t, err)
	f, err := os.OpenFile(paths[0], os.O_WRONLY, 0)
	require.NoError(t, err)
	_, err = f.WriteAt([]byte("garbage!"), 500)
	require.NoError(t, errors.Join(err, f.Close()))

	_, _, err = s.Get(key)
	require.ErrorAs(t, err, new(corruptValueError))
	require.Equal(t, paths[0], Damage(err).Path)
	require.Len(t, s.Damaged(), 1)
}

// A file that the disk cannot open or read is damaged, whether a read or the background check meets it.
// Other failures, such as a lack of file descriptors, say nothing about the file.
func TestUnreadableFileIsDamaged(t *testing.T) {
	key := []byte("some key\x00")
	for name, meet := range map[string]func(*Store) error{
		"read":   func(s *Store) error { _, _, err := s.Get(key); return err },
		"verify": func(s *Store) error { return s.Verify(t.Context(), GroupRange{Last: math.MaxUint32}) },
	} {
		for errno, damaged := range map[syscall.Errno]int{syscall.EIO: 1, syscall.EMFILE: 0} {
			var isFailing atomic.Bool
			s, err := Open(Options{Dir: t.TempDir(), FS: Intercept(DiskFS(), func(op DiskOperation, path string) error {
				if isFailing.Load() && op == DiskRead && filepath.Ext(path) == ".sst" {
					return errno
				}
				return nil
			}), OnFatal: func(error) {}})
			require.NoError(t, err)
			b := s.NewBatch()
			require.NoError(t, errors.Join(b.Set(key, key, nil), s.Apply(b), b.Close(), s.Flush()))
			isFailing.Store(true)
			err = meet(s)
			require.Len(t, s.Damaged(), damaged, "%s with %v: %v", name, errno, err)
			isFailing.Store(false)
			_ = s.Close() // a background read may have met the failure too
		}
	}
}

// A scrub that resumes after some file reads the later files first, and then the others.
func TestScrubResumes(t *testing.T) {
	s, err := Open(Options{Dir: "data", FS: MemFS()})
	require.NoError(t, err)
	defer func() { require.NoError(t, s.Close()) }()
	for _, key := range []string{"a\x00", "b\x00", "c\x00"} {
		b := s.NewBatch()
		require.NoError(t, errors.Join(b.Set([]byte(key), nil, nil), s.Apply(b), b.Close(), s.Flush()))
	}
	scrub := func(after uint64) (numbers []uint64) {
		require.NoError(t, s.Scrub(t.Context(), after, func(number, _ uint64) { numbers = append(numbers, number) }))
		return numbers
	}
	all := scrub(0)
	require.Len(t, all, 3)
	require.Equal(t, []uint64{all[2], all[0], all[1]}, scrub(all[1]))
}
