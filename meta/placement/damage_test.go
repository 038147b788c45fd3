package placement

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/meta/schema"
)

// A sick node that has given its leaders away gets none back until it is well.
func TestSickNodeGetsNoLeaders(t *testing.T) {
	w := settled(t, 3)
	w.health = map[schema.NodeID]Health{2: {Sick: true}}
	for _, g := range w.groups {
		g.leader = 1
	}
	w.settle()
	require.Zero(t, w.totals().leaders[2])
	require.Equal(t, w.totals().leaders[1], w.totals().leaders[3])
	w.health = nil
	w.settle()
	w.requireBalanced()
}

// A damaged replica is dropped only when a sound copy is known and the group can do without it. It
// comes back under a new ID when its node has deleted it.
func TestRebuildDamaged(t *testing.T) {
	w := settled(t, 3)
	g := w.groups[1]
	g.leader = 1
	on := func(node schema.NodeID) uint64 { r, _ := g.ReplicaOn(node); return r.ID }
	damaged := func(node, sound schema.NodeID) Health {
		return Health{Sick: true, Damaged: []Damage{{Group: 1, Replica: on(node), SoundCopy: on(sound)}}}
	}
	old := on(2)
	for why, health := range map[string]map[schema.NodeID]Health{
		"no copy has been read":   {2: damaged(2, 0)},
		"the copy is damaged too": {2: damaged(2, 3), 3: damaged(3, 0)},
	} {
		w.health = health
		w.settle()
		require.Equal(t, old, on(2), why)
	}
	w.health, w.silent[3], g.leader = map[schema.NodeID]Health{2: damaged(2, 1)}, time.Second, 1
	w.settle()
	require.Contains(t, voters(g.Replicas), old, "the group needs its vote")
	delete(w.silent, 3)
	w.settle()
	require.Zero(t, on(2))
	w.health = nil
	w.settle()
	require.Greater(t, on(2), old)
	w.requireBalanced()
}

// Two damaged voters of a group both stay, as do the other damaged replicas of their nodes. A node whose
// rebuild is blocked halfway does not hold up the next one.
func TestBlockedRebuild(t *testing.T) {
	w := settled(t, 3)
	on := func(g schema.GroupID, node schema.NodeID) uint64 { r, _ := w.groups[g].ReplicaOn(node); return r.ID }
	damage := func(g schema.GroupID, node schema.NodeID) Damage {
		w.groups[g].leader = 3
		return Damage{Group: g, Replica: on(g, node), SoundCopy: on(g, 3)}
	}
	sick := func(d ...Damage) Health { return Health{Sick: true, Damaged: d} }
	w.health = map[schema.NodeID]Health{1: sick(damage(1, 1), damage(2, 1)), 2: sick(damage(2, 2))}
	w.settle()
	require.Len(t, voters(w.groups[2].Replicas), 3, "the group would depend on a damaged voter")
	require.Len(t, voters(w.groups[1].Replicas), 3, "the rebuild could not finish")

	dropped := damage(1, 1)
	w.health = map[schema.NodeID]Health{1: sick(dropped)}
	w.settle()
	require.Zero(t, on(1, 1))
	w.health = map[schema.NodeID]Health{1: sick(dropped, Damage{Group: 2, Replica: on(2, 1)}), 2: sick(damage(3, 2))}
	w.settle()
	require.NotZero(t, on(2, 1))
	require.Zero(t, on(3, 2))
}
