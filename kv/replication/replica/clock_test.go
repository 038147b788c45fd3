package replica

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// A leader with followers gets its ticks only at the host's heartbeats, and loses none when it is deposed.
func TestLeadersTickTogether(t *testing.T) {
	g := &Group{}
	g.driver.init(g)
	g.driver.in.queued = true // so that it needs no worker
	g.followed.Store(true)
	after := func(isHeartbeat bool) int {
		g.driver.tick(isHeartbeat)
		return g.driver.in.ticks
	}
	require.Equal(t, 1, after(false), "a follower")
	g.serving.Store(1)
	require.Equal(t, []int{2, 2, 4, 4}, []int{after(true), after(false), after(true), after(false)})
	g.serving.Store(0)
	require.Equal(t, 6, after(false))
}
