package placement

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/meta/cluster"
)

// The manager leads the home group after growth, a drain and its own loss, and the nodes stay even.
func TestHomeFollowsManager(t *testing.T) {
	for _, nodes := range []int{3, 5, 9} {
		w := settled(t, nodes)
		requireHome := func() {
			t.Helper()
			w.settle()
			require.Equal(t, w.groups[0].leader, w.groups[cluster.HomeGroup(w.state().Groups)].leader, "%d nodes", nodes)
			w.requireEven(w.totals().leaders)
		}
		w.load(1 << 30)
		requireHome()
		for range 3 {
			manager := w.node(w.groups[0].leader)
			manager.State = cluster.NodeDraining
			requireHome()
			manager.State = cluster.NodeActive
			requireHome()
			w.requireBalanced()
		}
		if nodes == 3 { // in a larger cluster the group stays put until the lost replica is replaced
			w.silent[w.groups[0].leader] = time.Minute
			requireHome()
		}
	}
}
