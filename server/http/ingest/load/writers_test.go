package load

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"
)

// Sessions for wide tables share the memory, those for narrow ones need none, and the widest can run alone.
func TestWideWritersShareMemory(t *testing.T) {
	w := NewWriters(1000 * columnBytes)
	admit := func(columns int) (func(), bool) {
		return w.admit(t.Context(), [][]rowRange{{{plan: &plan{written: make([]int32, columns)}}}}, false)
	}
	release, ok := admit(600)
	require.True(t, ok)
	_, ok = admit(600)
	require.False(t, ok)
	_, ok = admit(narrowColumns)
	require.True(t, ok)

	ended, cancel := context.WithCancel(t.Context())
	cancel()
	_, ok = w.admit(ended, [][]rowRange{{{plan: &plan{written: make([]int32, 600)}}}}, true)
	require.False(t, ok)

	release()
	_, ok = admit(1600)
	require.True(t, ok)
}
