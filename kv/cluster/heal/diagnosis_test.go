package heal

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/meta/cluster"
)

// Node 1 is judged against two peers. A fault counts only where they are better off, and a replica is
// spared only if they form a majority that works.
func TestDiagnosis(t *testing.T) {
	syncs := func(fastest, median, waiting time.Duration) condition {
		return condition{Syncs: syncTimes{fastest * time.Millisecond, median * time.Millisecond, waiting * time.Millisecond}}
	}
	fast, sluggish, hung, filled := syncs(1, 2, 0), syncs(200, 300, 0), syncs(1, 2, 2000), condition{Full: true}
	g := &cluster.Group{ID: 1, Replicas: []cluster.Replica{{ID: 1, Node: 1}, {ID: 2, Node: 2}, {ID: 3, Node: 3}}}
	for name, c := range map[string]struct {
		nodes  diagnosis
		want   fault
		spared bool
	}{
		"one slow disk":            {diagnosis{1: sluggish, 2: fast, 3: fast}, slow, true},
		"all disks are slow":       {diagnosis{1: sluggish, 2: sluggish, 3: sluggish}, healthy, true},
		"some slow syncs":          {diagnosis{1: syncs(1, 300, 900), 2: fast, 3: fast}, healthy, true},
		"one stall":                {diagnosis{1: hung, 2: fast, 3: fast}, stalled, true},
		"all disks stall":          {diagnosis{1: hung, 2: syncs(1, 2, 1400), 3: hung}, healthy, true},
		"two stalls":               {diagnosis{1: hung, 2: hung, 3: fast}, stalled, false},
		"one full disk":            {diagnosis{1: filled, 2: fast, 3: fast}, full, true},
		"two full disks":           {diagnosis{1: filled, 2: filled, 3: fast}, full, false},
		"full, and a peer is down": {diagnosis{1: filled, 2: fast}, full, false},
	} {
		require.Equal(t, c.want, c.nodes.fault(1, g.ID), name)
		require.Equal(t, c.spared, c.nodes.canSpare(1, g, []uint64{1, 2, 3}), name)
		require.False(t, c.nodes.canSpare(1, g, []uint64{1, 2, 4}), "node 3 has yet to replace node 4, which is down")
	}
}
