package store

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// A store on an overlay has all that is in the files below, takes writes, and leaves the files
// as they are.
func TestOverlay(t *testing.T) {
	fs := NewCrashableMem()
	s, err := Open(Options{Dir: "d", FS: fs})
	require.NoError(t, err)
	set(t, s, 1, 2)
	require.NoError(t, s.Flush())
	set(t, s, 3)
	require.NoError(t, s.Close())
	before, err := fs.List("d")
	require.NoError(t, err)

	for range 2 {
		s, err = Open(Options{Dir: "d", FS: Overlay(fs)})
		require.NoError(t, err)
		require.True(t, has(t, s, 1) && has(t, s, 3))
		require.False(t, has(t, s, 4))
		set(t, s, 4)
		require.NoError(t, s.Flush())
		require.NoError(t, s.Check(t.Context(), func(_, _ uint64) {}, func(err error) { t.Error(err) }))
		require.NoError(t, s.Close())
	}
	after, err := fs.List("d")
	require.NoError(t, err)
	require.ElementsMatch(t, before, after)
}
