package fastitest

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// A third test starts only when the machine has spare time or another test has ended. The test scripts
// the measurements, and counts how many each entry needs.
func TestGate(t *testing.T) {
	var measurements []func() bool
	g := newGate(func() bool {
		require.NotEmpty(t, measurements, "the test should have started")
		next := measurements[0]
		measurements = measurements[1:]
		return next()
	})
	enter := func(name string, script ...func() bool) {
		measurements = script
		g.enter(name)
		require.Empty(t, measurements, "%s has started too early", name)
	}
	busy := func() bool { return false }
	enter("TestA")
	enter("TestB")
	enter("TestC", busy, busy, func() bool { return true })
	g.leave("TestC")
	enter("TestD", busy, func() bool {
		g.leave("TestB")
		return false
	})
	g.dismissParents("TestA/sub")
	enter("TestA/sub")
	enter("TestA/other", func() bool { return true })
}
