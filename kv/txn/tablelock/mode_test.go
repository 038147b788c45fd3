package tablelock

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// Conflicts are mutual. Each mode that allows a change keeps all others of that kind away, and no other mode covers one.
func TestModesOfChanges(t *testing.T) {
	for m := range numModes {
		for o := range numModes {
			require.Equal(t, m.conflicts(o), o.conflicts(m), "%d, %d", m, o)
			require.True(t, !m.AllowsChange() || !o.AllowsChange() || m.conflicts(o), "%d, %d", m, o)
			require.True(t, m.AllowsChange() || !o.AllowsChange() || !m.covers(o), "%d, %d", m, o)
		}
		require.Equal(t, m.AllowsChange(), m.covers(RedefineParent) || m == Remap, "%d", m)
	}
}
