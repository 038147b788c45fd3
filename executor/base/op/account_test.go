package op

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/executor/base/spool"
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
	require.EqualValues(t, 24<<20, sort.Used(), "twice as much is three quarters")

	short := NewContext(t.Context(), Options{Memory: node, Spool: new(spool.Space)})
	spill, err := short.Keep(short.Memory.Child("sort"), 100<<10)
	require.NoError(t, err)
	require.False(t, spill)
}

// Operators that double their memory, and keep it when they are told to spill, stay within the node's
// budget together.
func TestDoublingOperatorsFitTheBudget(t *testing.T) {
	node := NewAccount(nil, 128<<20)
	q := NewContext(t.Context(), Options{Memory: node, Spool: new(spool.Space)})
	held := int64(0)
	for range 4 {
		account, size := q.Memory.Child("aggregate"), int64(5<<16)
		for spill := false; !spill; {
			size *= 2
			var err error
			spill, err = q.Keep(account, size)
			require.NoError(t, err)
		}
		account.Overshoot(size)
		held += size
	}
	require.LessOrEqual(t, held, node.Limit())
}
