package store

import (
	"crypto/rand"
	"errors"
	"os"
	"path/filepath"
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
