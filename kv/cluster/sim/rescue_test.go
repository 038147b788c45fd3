package sim

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/internal/gotest"
	"github.com/dejaq/fasti/kv/cluster/move"
	"github.com/dejaq/fasti/kv/cluster/rescue"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/schema"
)

// outage is a world in which one group is about to lose its majority.
type outage struct {
	*world
	group schema.GroupID
	// victims are a bare majority of the group's nodes, its leader first. home has no replica of it.
	victims, survivors []*node
	home               *node
}

// inOutage runs a scenario in a world whose system group has five voters.
func inOutage(t *testing.T, nodes, replicas int, scenario func(outage)) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		defer w.stop()
		for len(w.nodes) < nodes {
			w.groups++
			w.nodes = append(w.nodes, &node{w: w, id: schema.NodeID(len(w.nodes) + 1), disk: store.NewCrashableMem()})
		}
		w.meta.outsider.Store(0)
		w.startWithRows()
		require.NoError(t, w.manager().up().roles.cluster.SetReplicas(t.Context(), replicas))
		time.Sleep(4 * time.Second) // until the balancer rests
		w.settle()
		for _, u := range w.units() {
			members, _ := w.members(u.Group)
			slices.SortFunc(members[1:], func(a, b led) int { return int(b.id) - int(a.id) })
			if nodes > cluster.MaxCopies && members[1].id <= cluster.MaxCopies {
				continue // three victims would take the system group's majority too
			}
			var all []*node
			for _, m := range members {
				all = append(all, w.node(m.id))
			}
			home := w.nodes[slices.IndexFunc(w.nodes, func(n *node) bool { return !slices.Contains(all, n) })]
			scenario(outage{w, u.Group, all[:replicas/2+1], all[replicas/2+1:], home})
			return
		}
		t.Fatal("no group suits the scenario")
	})
}

func (o outage) roles() *roles { return o.home.up().roles }

// starve drops the group's messages to a node if they say that more than so many further entries are committed.
func (o outage) starve(n *node, entries uint64) {
	limit := n.up().host.Group(o.group).Info().Last + entries
	o.net.drops.Store(new(func(g schema.GroupID, m *replica.Message) bool {
		return g == o.group && schema.ReplicaNode(m.GetTo()) == n.id && m.GetCommit() > limit
	}))
}

// abandon waits until some nodes are down, and marks them dead.
func (o outage) abandon(nodes ...*node) {
	for _, n := range nodes {
		n.lost = true
		require.Eventually(o.t, func() bool { return o.roles().cluster.AbandonNodes(o.t.Context(), n.id) == nil }, time.Minute, pollEvery)
	}
	time.Sleep(2 * time.Second) // until the other groups have leaders
}

func (o outage) destroy(nodes ...*node) {
	for _, n := range nodes {
		o.crash(n)
	}
	o.net.drops.Store(nil)
	o.abandon(nodes...)
}

func (o outage) survey() *rescue.Survey {
	s, err := o.roles().rescues.Survey(o.t.Context())
	require.NoError(o.t, err)
	return s
}

func (o outage) beginRescue(s *rescue.Survey) error { return o.roles().rescues.Begin(o.t.Context(), s) }

// requireWhole waits until all groups have their replicas, and checks that they have the right shards (G6).
func (o outage) requireWhole() {
	require.NoError(o.t, o.roles().rescues.Await(o.t.Context(), o.roles().cluster.View().Rescues()))
	o.settle()
	for _, s := range o.roles().cluster.View().AllShards(o.meta.table.Storage()) {
		for id := schema.GroupID(1); id <= o.groups; id++ {
			members, _ := o.members(id)
			_, has := members[0].Shard(s.ID)
			require.Equal(o.t, id == s.Group, has, "shard %v in group %d (G6)", s, id)
		}
	}
	o.writeAll()
	o.settle()
}

// unitOf returns a unit inside the group, or one outside.
func (o outage) unitOf(inside bool) cluster.Unit {
	return o.units()[slices.IndexFunc(o.units(), func(u cluster.Unit) bool { return u.Group == o.group == inside })]
}

// TestRescueKeepsLastWrite loses two disks just after a commit of which the survivor has only the entries.
// The survivor crashes again and again during its rescue. No acknowledged write is lost (G3, G4, G5).
func TestRescueKeepsLastWrite(t *testing.T) {
	gotest.Slow(t)
	inOutage(t, 5, 3, func(o outage) {
		t, survivor := o.t, o.survivors[0]
		require.Error(t, o.roles().cluster.AbandonNodes(t.Context(), survivor.id), "it is up")
		known := survivor.up().host.Group(o.group).Info().Committed
		o.net.drops.Store(new(func(g schema.GroupID, m *replica.Message) bool {
			if g == o.group && schema.ReplicaNode(m.GetTo()) == survivor.id {
				m.Commit = &known
			}
			return false
		}))
		o.writeAll()
		o.destroy(o.victims...)

		o.crash(survivor)
		s, err := o.roles().rescues.Preview(t.Context())
		require.NoError(t, err)
		require.ErrorContains(t, o.beginRescue(s), "failed to describe it", "G3")
		o.restart(survivor)
		time.Sleep(3 * time.Second)

		s = o.survey()
		require.NoError(t, o.beginRescue(s))
		require.Error(t, o.roles().cluster.BeginRescue(t.Context(), s.View, cluster.Rescue{Group: o.group, Replica: schema.ReplicaID(99, o.home.id)}), "G5")
		for i := range time.Duration(6) {
			o.crash(survivor)
			o.restart(survivor)
			time.Sleep(i * i * 3 * time.Millisecond)
		}
		o.requireWhole()
		require.Empty(t, o.survey().Losses)
		o.settle() // the survey has taken time, and check compares replicas that must be at the same entry
		o.check()
	})
}

// TestRescueOfFive loses two of five replicas, which needs no rescue even while there is no leader (G3).
// It then loses a third, and one of the two survivors is behind (G4).
func TestRescueOfFive(t *testing.T) {
	gotest.Slow(t)
	inOutage(t, 7, 5, func(o outage) {
		o.starve(o.survivors[0], 0)
		o.writeAll()
		o.writeAll()
		o.net.lostGroups.Store(o.group, true)
		o.destroy(o.victims[:2]...)
		require.Empty(o.t, o.survey().Losses, "G3")
		o.destroy(o.victims[2])
		o.net.lostGroups.Clear()
		require.NoError(o.t, o.beginRescue(o.survey()))
		o.requireWhole()
		o.check()
	})
}

// TestRescueBesideOldMajority gives up two nodes that were only cut off. They come back, and elect a
// leader of the old group, which nobody follows or uses (G1, G2).
func TestRescueBesideOldMajority(t *testing.T) {
	gotest.Slow(t)
	inOutage(t, 5, 3, func(o outage) {
		t, ctx := o.t, o.t.Context()
		for _, n := range o.victims {
			o.net.cut(n.id, true, true)
			o.net.stall(n.id, time.Hour)
		}
		o.abandon(o.victims...)
		s := o.survey()
		o.net.heal()
		time.Sleep(4 * time.Second)
		require.Zero(t, o.survivors[0].up().host.Group(o.group).Leader(), "the survivor has a leader (G2)")
		require.NotNil(t, o.leaderOf(o.group).up().leads(o.group))
		group := o.roles().router.Group(o.group)
		group.Refresh(ctx)
		_, err := group.Leader(ctx)
		require.Error(t, err, "requests go to a banned node (G2)")

		require.NoError(t, o.beginRescue(s))
		o.requireWhole()
		for _, n := range o.victims {
			o.net.stall(n.id, 0)
			time.Sleep(3 * time.Second)
			_, registered := o.meta.registry.View().Coordinator(n.id)
			require.False(t, registered, "a banned node has a coordinator (G1)")
			require.ErrorContains(t, n.up().roles.judge.Check(ctx, 0, replica.TxnID{}, nil, nil), "given up", "G1")
		}
		o.settle()
		o.check()
	})
}

// TestRescueOfStaleReplica restarts a group from a replica that has missed a move out of it and a move into it (G6).
func TestRescueOfStaleReplica(t *testing.T) {
	gotest.Slow(t)
	inOutage(t, 5, 3, func(o outage) {
		o.starve(o.survivors[0], 1)
		leaving, coming := o.unitOf(true), o.unitOf(false)
		require.NoError(o.t, o.move(leaving, coming.Group))
		require.NoError(o.t, o.move(coming, o.group))
		require.Eventually(o.t, func() bool { return len(o.roles().cluster.View().Moves()) == 0 }, time.Minute, pollEvery)
		o.destroy(o.victims...)
		require.NoError(o.t, o.beginRescue(o.survey()))
		o.requireWhole()
	})
}

// TestRescueDuringMove loses the target of a move just after the switch. The move ends by itself if the
// survivor has the shards. Otherwise the rescue is refused, and the source keeps its copy (G7).
func TestRescueDuringMove(t *testing.T) {
	gotest.Slow(t)
	for _, isBehind := range []bool{false, true} {
		inOutage(t, 5, 3, func(o outage) {
			if isBehind {
				o.starve(o.survivors[0], 0)
			}
			o.onceAt(move.Announced, func() { o.net.lostGroups.Store(o.group, true) })
			_ = o.move(o.unitOf(false), o.group) // it cannot activate the shards
			o.destroy(o.victims...)
			o.net.lostGroups.Clear()
			err := o.beginRescue(o.survey())
			if isBehind {
				require.ErrorContains(o.t, err, "has missed a move", "G7")
				return
			}
			require.NoError(o.t, err)
			o.requireWhole()
			o.check()
		})
	}
}

// TestRescueWithoutSurvivor loses all replicas of a group, which starts again with empty shards.
func TestRescueWithoutSurvivor(t *testing.T) {
	gotest.Slow(t)
	inOutage(t, 6, 3, func(o outage) {
		o.destroy(slices.Concat(o.victims, o.survivors)...)
		require.NoError(o.t, o.beginRescue(o.survey()))
		o.requireWhole()
	})
}
