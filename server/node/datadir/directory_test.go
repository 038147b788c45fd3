package datadir

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

// TestDirectory: a directory is made, locked and recognised; what is not Fasti's,
// is newer or damaged is refused with one sentence.
func TestDirectory(t *testing.T) {
	path := filepath.Join(t.TempDir(), "data")
	d, err := Open(path)
	require.NoError(t, err)
	_, err = Open(path)
	require.EqualError(t, err, "data directory "+path+" is in use by another process")
	require.NoError(t, d.Close())
	d, err = Open(path)
	require.NoError(t, err)
	require.NoError(t, d.Close())

	format := filepath.Join(path, formatFile)
	require.NoError(t, os.WriteFile(format, []byte("fasti 99\n"), 0o600))
	_, err = Open(path)
	require.EqualError(t, err, "data directory "+path+" has format 99, but this version of Fasti reads formats up to 3; use a newer version")
	require.NoError(t, os.WriteFile(format, []byte("xyz"), 0o600))
	_, err = Open(path)
	require.ErrorContains(t, err, "is damaged")

	volume := t.TempDir()
	require.NoError(t, os.Mkdir(filepath.Join(volume, "lost+found"), 0o700))
	d, err = Open(volume)
	require.NoError(t, err)
	require.NoError(t, d.Close())

	foreign := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(foreign, "letter.txt"), nil, 0o600))
	_, err = Open(foreign)
	require.ErrorContains(t, err, "it is not Fasti's")

	t.Setenv("TMPDIR", t.TempDir())
	killed, err := OpenTemporary()
	require.NoError(t, err)
	held, err := OpenTemporary()
	require.NoError(t, err)
	require.NoError(t, killed.lock.Close())
	m, err := OpenTemporary()
	require.NoError(t, err)
	require.NoDirExists(t, killed.path, "left by a process that was killed")
	require.DirExists(t, held.path)
	require.NoError(t, m.Close())
	require.NoDirExists(t, m.path)
	require.NoError(t, held.Close())
}
