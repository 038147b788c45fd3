package replica

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// A leader with followers gets its ticks only at the host's heartbeats, and loses none when it is deposed.
func TestLeadersTickTogether(t *testing.T) {
	g := &Group{}
	g.in.queued = true // so that it needs no worker
	g.followed.Store(true)
	after := func(isHeartbeat bool) int {
		g.tick(isHeartbeat)
		return g.in.ticks
	}
	require.Equal(t, 1, after(false), "a follower")
	g.serving.Store(1)
	require.Equal(t, []int{2, 2, 4, 4}, []int{after(true), after(false), after(true), after(false)})
	g.serving.Store(0)
	require.Equal(t, 6, after(false))
}
