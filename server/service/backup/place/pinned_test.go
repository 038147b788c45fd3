package place

import (
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

// An open place fails while an empty mount point, or nothing, stands where its storage was. It writes
// nothing there, does not take its files for missing, and works again when the storage is back.
func TestUnmountedDirectory(t *testing.T) {
	ctx, root, away := t.Context(), filepath.Join(t.TempDir(), "place"), filepath.Join(t.TempDir(), "away")
	p, err := Open(ctx, root, S3Options{})
	require.NoError(t, err)
	require.NoError(t, p.Put(ctx, "data/a", nil))
	require.NoError(t, os.Rename(root, away))
	for range 2 {
		_, getErr := p.Get(ctx, "data/a", 1)
		_, listErr := p.List(ctx, "data")
		for _, err := range []error{getErr, listErr, p.Put(ctx, "data/b", nil), p.Delete(ctx, "data/a")} {
			require.ErrorContains(t, err, "unmounted")
			require.NotErrorIs(t, err, fs.ErrNotExist)
		}
		require.NoError(t, os.MkdirAll(root, 0o700))
	}
	require.NoError(t, os.Remove(root))
	require.NoError(t, os.Rename(away, root))
	require.NoError(t, p.Put(ctx, "data/b", nil))
}
