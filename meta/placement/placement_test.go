package placement

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/schema"
)

// world is a model of a cluster that carries plans out. It checks the safety rules of every plan.
type world struct {
	t      *testing.T
	rng    *rand.Rand
	policy Policy
	// slow is the probability that a leader does nothing in a round.
	slow   float64
	nodes  []*cluster.Node
	silent map[schema.NodeID]time.Duration
	disk   map[schema.NodeID]int64 // the size of a disk; unlimited if missing
	groups map[schema.GroupID]*modelGroup
	health map[schema.NodeID]Health

	// replicas and repairs are those of State, and seats is the number of the metadata's members.
	replicas, seats int
	repairs         []schema.NodeID

	usedIDs           map[[2]uint64]bool
	copied, handovers int64
}

type modelGroup struct {
	cluster.Group
	Lead   // Raft's state
	leader schema.NodeID
}

// newWorld returns a single node with the groups of a first start.
func newWorld(t *testing.T, seed uint64) *world {
	w := &world{
		t: t, rng: rand.New(rand.NewPCG(seed, 0)), silent: map[schema.NodeID]time.Duration{}, disk: map[schema.NodeID]int64{},
		groups: map[schema.GroupID]*modelGroup{}, usedIDs: map[[2]uint64]bool{}, replicas: Replicas, seats: Replicas,
	}
	w.join("")
	for id := range schema.GroupID(9) {
		w.store(&cluster.Group{ID: id, Generation: 1, Replicas: []cluster.Replica{{ID: 1, Node: 1}}})
	}
	w.groups[0].State = cluster.GroupSystem
	return w
}

func (w *world) join(zones ...string) {
	for _, zone := range zones {
		w.nodes = append(w.nodes, &cluster.Node{ID: schema.NodeID(len(w.nodes) + 1), Epoch: 1, Data: true, Meta: true, Zone: zone})
	}
}

func (w *world) grow(count int) { w.join(make([]string, count)...) }

func (w *world) node(id schema.NodeID) *cluster.Node { return w.nodes[id-1] }

func (w *world) up(id schema.NodeID) bool {
	_, silent := w.silent[id]
	return id != 0 && !silent && w.node(id).State != cluster.NodeDead
}

func (w *world) sorted() (groups []*modelGroup) {
	for _, id := range slices.Sorted(maps.Keys(w.groups)) {
		groups = append(groups, w.groups[id])
	}
	return groups
}

func voters(replicas []cluster.Replica) (ids []uint64) {
	for _, r := range replicas {
		if r.Voter() {
			ids = append(ids, r.ID)
		}
	}
	return ids
}

// quorum returns the live voters if they are a majority.
func (w *world) quorum(voters []uint64) []uint64 {
	live := slices.DeleteFunc(slices.Clone(voters), func(id uint64) bool { return !w.up(schema.ReplicaNode(id)) })
	if 2*len(live) <= len(voters) {
		return nil
	}
	return live
}

// store checks a new descriptor and stores it.
func (w *world) store(next *cluster.Group) {
	g := w.groups[next.ID]
	if g == nil {
		require.False(w.t, w.usedIDs[[2]uint64{uint64(next.ID)}], "the ID of group %d is reused", next.ID)
		w.usedIDs[[2]uint64{uint64(next.ID)}] = true
		g = &modelGroup{Lead: Lead{Group: next.ID, Voters: voters(next.Replicas)}}
		w.groups[next.ID] = g
	}
	require.Equal(w.t, g.Group.Generation+1, next.Generation)
	require.NotEmpty(w.t, voters(next.Replicas))
	nodes := map[schema.NodeID]bool{}
	for _, r := range next.Replicas {
		require.False(w.t, nodes[r.Node], "two replicas on a node: %+v", next)
		nodes[r.Node] = true
		if i := slices.IndexFunc(g.Replicas, func(x cluster.Replica) bool { return x.ID == r.ID }); i < 0 {
			require.False(w.t, w.usedIDs[[2]uint64{uint64(next.ID), r.ID}], "a replica's ID is reused")
			w.usedIDs[[2]uint64{uint64(next.ID), r.ID}] = true
			require.True(w.t, w.up(r.Node) && (r.Learner || next.Generation == 1), "%+v", next)
			w.copied += g.Bytes
		} else if r.Voter() && g.Replicas[i].Learner {
			require.Contains(w.t, g.CaughtUp, r.ID, "a learner votes before it has the data")
		}
	}
	for _, id := range g.Voters {
		require.True(w.t, slices.ContainsFunc(next.Replicas, func(r cluster.Replica) bool { return r.ID == id }), "a voter of Raft is struck")
	}
	g.Group = *next
}

// runRaft does what a group and its leader's node do between two rounds.
func (w *world) runRaft(g *modelGroup) {
	elect := func() {
		live := w.quorum(g.Voters)
		switch {
		case live == nil:
			g.leader = 0
		case !slices.ContainsFunc(live, func(id uint64) bool { return schema.ReplicaNode(id) == g.leader }):
			g.leader, g.HandingTo = schema.ReplicaNode(live[w.rng.IntN(len(live))]), 0
			g.Term++
		}
	}
	elect()
	if g.leader == 0 || w.rng.Float64() < w.slow {
		return
	}
	if w.up(g.HandingTo) {
		g.leader = g.HandingTo
		g.Term++
	}
	g.HandingTo, g.CaughtUp = 0, nil
	if want := voters(g.Replicas); w.quorum(want) != nil {
		g.Voters, g.Lead.Generation = want, g.Group.Generation
		elect()
	}
	for _, r := range g.Replicas {
		if w.up(r.Node) && (!r.Learner || w.rng.Float64() >= w.slow) {
			g.CaughtUp = append(g.CaughtUp, r.ID)
		}
	}
}

func (w *world) state() State {
	s := State{Nodes: w.nodes, Reports: map[schema.NodeID]*Report{}, Silent: w.silent, Replicas: w.replicas, Repairs: w.repairs}
	members := 0
	for _, n := range w.nodes {
		if n.MetaMember = n.MetaMember && !n.Leaving() && members < w.seats; n.MetaMember {
			members++
		}
	}
	bytes := w.totals().bytes
	for _, n := range w.nodes {
		if members < w.seats && n.Meta && !n.MetaMember && !n.Leaving() {
			n.MetaMember = true
			members++
		}
		if w.up(n.ID) {
			s.Reports[n.ID] = &Report{Room: 1 << 50, Health: w.health[n.ID]}
			if size, ok := w.disk[n.ID]; ok {
				s.Reports[n.ID] = &Report{Room: size - bytes[n.ID], Full: size < bytes[n.ID]}
			}
		}
	}
	for _, g := range w.sorted() {
		s.Groups = append(s.Groups, &g.Group)
		if r := s.Reports[g.leader]; r != nil {
			r.Leads = append(r.Leads, g.Lead)
		}
	}
	return s
}

// round runs one round and reports whether the plan was empty.
func (w *world) round() bool {
	for _, g := range w.sorted() {
		w.runRaft(g)
	}
	plan := Next(w.state(), w.policy)
	for _, c := range plan.Nodes {
		n := w.node(c.ID)
		if n.Down, n.Full = c.Down, c.Full; c.Decommissioned {
			n.State = cluster.NodeDead
		}
	}
	for _, g := range plan.Groups {
		w.store(g)
	}
	for _, id := range plan.Remove {
		require.Zero(w.t, w.groups[id].Shards+w.groups[id].Transactions)
		delete(w.groups, id)
	}
	for _, h := range plan.Handovers {
		g := w.groups[h.Group]
		require.Equal(w.t, g.leader, h.From)
		require.True(w.t, slices.ContainsFunc(g.Voters, func(id uint64) bool { return schema.ReplicaNode(id) == h.To }))
		g.HandingTo = h.To
		w.handovers++
	}
	return plan.Empty()
}

// settle runs rounds until the plan stays empty, and returns their number.
func (w *world) settle() (rounds int) {
	w.t.Helper()
	slow := w.slow
	defer func() { w.slow = slow }()
	w.slow = 0
	for empty := 0; empty < 2; {
		if empty++; !w.round() {
			empty = 0
			rounds++
		}
		require.Less(w.t, rounds, 1000, "the plan does not come to rest")
	}
	return rounds
}

type totals struct{ replicas, leaders, bytes, ledBytes map[schema.NodeID]int64 }

func (w *world) totals() totals {
	t := totals{map[schema.NodeID]int64{}, map[schema.NodeID]int64{}, map[schema.NodeID]int64{}, map[schema.NodeID]int64{}}
	for _, g := range w.groups {
		open := int64(0)
		if g.State == cluster.GroupOpen {
			open = 1
		}
		for _, r := range g.Replicas {
			t.replicas[r.Node] += open
			t.bytes[r.Node] += g.Bytes
		}
		t.leaders[g.leader] += open
		t.ledBytes[g.leader] += g.Bytes
	}
	return t
}

// spread returns the least, the mean and the greatest value among the active nodes.
func (w *world) spread(of map[schema.NodeID]int64) (least, mean, most int64) {
	var values []int64
	for _, n := range w.nodes {
		if w.up(n.ID) && n.State == cluster.NodeActive && n.Data {
			values = append(values, of[n.ID])
			mean += of[n.ID]
		}
	}
	return slices.Min(values), mean / int64(len(values)), slices.Max(values)
}

func (w *world) requireEven(of map[schema.NodeID]int64) {
	w.t.Helper()
	least, _, most := w.spread(of)
	require.LessOrEqual(w.t, most-least, int64(1), "%v", of)
}

// requireWhole checks that every group has all its voters on live nodes of the right role.
func (w *world) requireWhole() {
	w.t.Helper()
	for _, g := range w.groups {
		require.Len(w.t, g.Replicas, map[bool]int{true: w.seats, false: w.replicas}[g.ID == 0], "group %d", g.ID)
		for _, r := range g.Replicas {
			n := w.node(r.Node)
			require.True(w.t, r.Voter() && w.up(r.Node) && !n.Leaving(), "%+v", g.Group)
			require.True(w.t, g.ID == 0 && n.MetaMember || g.ID != 0 && n.Data, "%+v", g.Group)
		}
	}
}

func (w *world) requireBalanced() {
	w.t.Helper()
	w.requireWhole()
	w.requireEven(w.totals().replicas)
	w.requireEven(w.totals().leaders)
}

// load gives each open group a size between half and one and a half times the given one.
func (w *world) load(bytes int64) {
	for _, g := range w.sorted() {
		if g.State == cluster.GroupOpen {
			g.Bytes, g.Shards = bytes/2+w.rng.Int64N(bytes), 1
		}
	}
}

func settled(t *testing.T, nodes int) *world {
	w := newWorld(t, 1)
	w.grow(nodes - 1)
	w.settle()
	return w
}

func TestOneTwoThree(t *testing.T) {
	w := newWorld(t, 1)
	require.True(t, w.round())
	w.grow(1)
	w.settle()
	w.silent[2] = time.Hour
	w.settle()
	require.Len(t, w.groups, 9)
	for _, g := range w.groups {
		require.Equal(t, []cluster.Replica{{ID: 1, Node: 1}, {ID: schema.ReplicaID(2, 2), Node: 2, Learner: true}}, g.Replicas)
	}
	delete(w.silent, 2)
	w.grow(1)
	require.LessOrEqual(t, w.settle(), 4)
	w.requireBalanced()
	require.Len(t, w.groups, 13)
}

func TestRepair(t *testing.T) {
	w := settled(t, 6)
	before := w.totals().replicas[4]
	w.silent[4] = 5 * time.Second
	w.handovers = 0
	w.settle()
	require.False(t, w.node(4).Down)
	require.Zero(t, w.handovers, "a node that restarts causes no handovers")
	w.silent[4] = time.Minute
	w.settle()
	require.True(t, w.node(4).Down)
	w.requireEven(w.totals().leaders)
	w.silent[4], w.silent[5] = time.Hour, time.Minute
	w.settle()
	require.Equal(t, before, w.totals().replicas[4], "no repair while a third of the nodes are down")
	delete(w.silent, 5)
	w.settle()
	w.requireBalanced()
	delete(w.silent, 4)
	w.settle()
	require.False(t, w.node(4).Down)
	w.requireBalanced()
}

func TestDrainAndDecommission(t *testing.T) {
	w := settled(t, 4)
	id := w.groups[0].leader
	before := w.totals().replicas[id]
	w.node(id).State = cluster.NodeDraining
	w.settle()
	require.Equal(t, before, w.totals().replicas[id])
	for _, g := range w.groups {
		require.NotEqual(t, id, g.leader)
	}
	w.node(id).State = cluster.NodeDecommissioning
	w.settle()
	require.Equal(t, cluster.NodeDead, w.node(id).State)
	w.requireBalanced()
}

// The data leaves a first node that has only the meta role, and the system group stays on it.
func TestRoles(t *testing.T) {
	w := newWorld(t, 1)
	w.node(1).Data = false
	for range 3 {
		w.grow(1)
		w.nodes[len(w.nodes)-1].Meta = false
		w.settle()
		require.Zero(t, w.totals().replicas[1])
		require.Equal(t, []cluster.Replica{{ID: 1, Node: 1}}, w.groups[0].Replicas)
	}
	w.grow(2)
	w.settle()
	w.requireBalanced()
}

func TestZones(t *testing.T) {
	w := newWorld(t, 1)
	w.node(1).Zone = "a"
	w.join("a", "b")
	w.settle()
	w.join("b", "c")
	w.settle()
	w.requireWhole()
	w.requireEven(w.totals().leaders)
	for _, g := range w.sorted()[1:] {
		zones := map[string]bool{}
		for _, r := range g.Replicas {
			zones[w.node(r.Node).Zone] = true
		}
		require.Len(t, zones, 3, "%+v", g.Group)
	}
}

func TestFullDisk(t *testing.T) {
	w := settled(t, 5)
	w.load(1 << 30)
	w.settle()
	w.disk[2] = w.totals().bytes[2] / 2
	w.round()
	require.True(t, w.node(2).Full)
	w.settle()
	require.False(t, w.node(2).Full)
	w.requireWhole()
}

func TestSeal(t *testing.T) {
	w := settled(t, 3)
	g := w.groups[12]
	g.Bytes, g.Shards = 33<<30, 1
	w.settle()
	require.Equal(t, cluster.GroupSealed, g.State)
	require.Len(t, w.groups, 14)
	g.Bytes, g.Shards, g.Transactions = 0, 0, 1
	w.settle()
	require.Contains(t, w.groups, g.ID)
	g.Transactions = 0
	w.settle()
	require.NotContains(t, w.groups, g.ID)
	w.requireBalanced()
}

// Both new voters are lost between the promotion in the descriptor and that in Raft.
func TestLostPromotion(t *testing.T) {
	w := newWorld(t, 1)
	w.policy.GroupsPerNode = 1 // a new group on the lost nodes would be lost with them
	w.grow(2)
	for len(voters(w.groups[1].Replicas)) == 1 {
		w.round()
	}
	w.node(2).State, w.node(3).State = cluster.NodeDead, cluster.NodeDead
	w.grow(2)
	w.settle()
	w.requireWhole()
}

// A new node takes its share of the bytes and of the scans, and little else is copied.
func TestJoinTakesShare(t *testing.T) {
	for nodes := 3; nodes <= 12; nodes++ {
		w := settled(t, nodes)
		w.load(1 << 30)
		w.settle()
		w.copied = 0
		w.grow(1)
		w.settle()
		w.requireBalanced()
		least, mean, most := w.spread(w.totals().bytes)
		require.LessOrEqual(t, most, mean*5/4)
		require.GreaterOrEqual(t, least, mean*2/3)
		require.LessOrEqual(t, w.copied, mean*3/2)
		least, mean, most = w.spread(w.totals().ledBytes)
		require.GreaterOrEqual(t, least, mean*2/3)
		require.LessOrEqual(t, most, mean*3/2)
	}
}

// Whatever happens in whatever order, and however slow the leaders are, every plan is safe and the
// cluster ends whole and balanced.
func TestRandomHistories(t *testing.T) {
	for seed := range uint64(60) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			w := newWorld(t, seed)
			w.slow = 0.4
			w.grow(2)
			for range 25 {
				n := w.nodes[w.rng.IntN(len(w.nodes))]
				members := len(slices.DeleteFunc(slices.Clone(w.nodes), (*cluster.Node).Leaving))
				switch event := w.rng.IntN(7); {
				case event == 0:
					w.grow(1)
				case event == 1:
					w.load(1 << (20 + w.rng.IntN(16)))
				case event == 2:
					clear(w.silent)
				case n.Leaving():
				case event == 3:
					w.silent[n.ID] = []time.Duration{time.Second, time.Minute, time.Hour}[w.rng.IntN(3)]
				case event == 4:
					n.State = cluster.NodeDraining - n.State
				case event == 5 && members > Replicas:
					n.State = cluster.NodeDecommissioning
				}
				for range w.rng.IntN(6) {
					w.round()
				}
			}
			state := w.state()
			first := Next(state, w.policy)
			require.Equal(t, first, Next(state, w.policy), "Next is deterministic and leaves its input alone")
			w.settle()
			clear(w.silent)
			for _, n := range w.nodes {
				if n.State == cluster.NodeDraining {
					n.State = cluster.NodeActive
				}
			}
			w.settle()
			w.requireBalanced()
		})
	}
}

// The plan comes to rest with 100 nodes in five zones: after growing, loading and losing nodes.
func TestPlan100(t *testing.T) {
	w := newWorld(t, 1)
	w.node(1).Zone = "0"
	grow := func(to int) {
		for len(w.nodes) < to {
			w.join(fmt.Sprint(len(w.nodes) % 5))
		}
		t.Logf("%d nodes: at rest after %d rounds", to, w.settle())
		w.requireBalanced()
	}
	grow(50)
	w.load(8 << 30)
	grow(100)
	require.Len(t, w.groups, 401)
	_, mean, most := w.spread(w.totals().bytes)
	require.LessOrEqual(t, most, mean*5/4)
	for id := schema.NodeID(5); id <= 25; id += 5 {
		w.silent[id] = time.Hour
	}
	grow(100)
}

func TestWarnings(t *testing.T) {
	w := settled(t, 2)
	warnings := func() []string { return Warnings(w.nodes, w.state().Groups[:3], Replicas) }
	require.Empty(t, warnings())
	w.grow(1)
	require.Equal(t, []string{"groups with fewer than three live replicas: 0, 1, 2"}, warnings())
	w.settle()
	require.Empty(t, warnings())
	w.node(2).Down = true
	require.Equal(t, []string{"node 2 is down", "groups with fewer than three live replicas: 0, 1, 2"}, warnings())
	w.node(3).State = cluster.NodeDead
	require.Equal(t, []string{"node 2 is down", "groups that have lost their majority and are unavailable: 0, 1, 2"}, warnings())
}

// Groups grow to five replicas, are repaired after two losses at once, and return to three.
func TestFiveReplicas(t *testing.T) {
	w := settled(t, 7)
	w.load(1 << 20)
	w.replicas, w.seats = 5, 5
	w.settle()
	w.requireBalanced()
	w.node(1).State, w.node(2).State = cluster.NodeDead, cluster.NodeDead
	w.settle()
	w.requireBalanced()
	w.replicas, w.seats = 3, 3
	w.silent[7] = time.Minute
	w.settle()
	w.requireWhole() // the replicas of the silent node have gone first
}

// The loss of one zone of three is repaired only at an operator's request.
func TestRequestedRepair(t *testing.T) {
	w := newWorld(t, 1)
	w.node(1).Zone = "a"
	w.join("a", "b", "b", "c", "c")
	w.settle()
	w.silent[5], w.silent[6] = time.Hour, time.Minute
	before := w.totals().replicas
	w.settle()
	require.Equal(t, before, w.totals().replicas)
	w.repairs = []schema.NodeID{4, 5, 6} // the request for a node that is up means nothing
	w.settle()
	w.requireBalanced()
}
