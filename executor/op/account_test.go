package op

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/executor/spool"
)

// An operator that grows until it has to spill leaves memory for the short statements of other sessions.
func TestSpillLeavesMemoryForOthers(t *testing.T) {
	node := NewAccount(nil, 64<<20)
	heavy := NewContext(t.Context(), Options{Memory: node, Spool: new(spool.Space)})
	sort := heavy.Memory.Child("sort")
	for spill := false; !spill; {
		var err error
		spill, err = heavy.Keep(sort, sort.Used()+1<<20)
		require.NoError(t, err)
	}
	require.EqualValues(t, 48<<20, sort.Used())

	short := NewContext(t.Context(), Options{Memory: node, Spool: new(spool.Space)})
	spill, err := short.Keep(short.Memory.Child("sort"), 100<<10)
	require.NoError(t, err)
	require.False(t, spill)
}
