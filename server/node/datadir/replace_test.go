package datadir

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

// A replacement can be completed wherever a crash has interrupted it.
func TestFinishReplacement(t *testing.T) {
	files := []string{"etcd/f", "raft/f", "data/f", identityFile}
	fill := func(d *Dir, content string) {
		for _, name := range files {
			require.NoError(t, os.MkdirAll(filepath.Dir(d.Sub(name)), 0o700))
			require.NoError(t, os.WriteFile(d.Sub(name), []byte(content), 0o600))
		}
	}
	for moved := range len(files) + 1 {
		d, err := Open(t.TempDir())
		require.NoError(t, err)
		fill(d, "old")
		require.NoError(t, os.WriteFile(d.Sub("data/obsolete"), nil, 0o600))
		staged, err := d.Stage()
		require.NoError(t, err)
		fill(staged, "new")
		require.NoError(t, staged.Close())
		require.False(t, d.IsBeingReplaced())

		require.NoError(t, os.Rename(staged.Path(), d.Sub(committedFolder)))
		for _, name := range []string{"etcd", "raft", "data", identityFile}[:moved] {
			require.NoError(t, os.RemoveAll(d.Sub(name)))
			require.NoError(t, os.Rename(filepath.Join(d.Sub(committedFolder), name), d.Sub(name)))
		}
		require.True(t, d.IsBeingReplaced())

		require.NoError(t, d.FinishReplacement())
		require.False(t, d.IsBeingReplaced())
		for _, name := range files {
			content, err := os.ReadFile(d.Sub(name))
			require.NoError(t, err)
			require.Equal(t, "new", string(content))
		}
		require.NoFileExists(t, d.Sub("data/obsolete"))
		require.NoError(t, d.Close())
	}
}
