package cluster

import (
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/dejaq/fasti/meta/etcd"
	"github.com/dejaq/fasti/meta/schema"
)

// metaWorld is a model of the nodes and the metadata store, on which NextMetaStep's steps are taken.
type metaWorld struct {
	t       require.TestingT
	nodes   []*Node
	members []etcd.Member
	lost    []schema.NodeID
	lastID  uint64
	// silent is a node that has crashed, although it may not be marked as down.
	silent *Node
}

func newMetaWorld(t require.TestingT) *metaWorld {
	w := &metaWorld{t: t, lastID: 1}
	n := w.add(Node{Data: true, Meta: true, MetaMember: true, MetaVoter: true})
	w.members = []etcd.Member{{ID: 1, Name: n.Name, Address: n.RPC}}
	return w
}

func (w *metaWorld) add(n Node) *Node {
	n.ID, n.Epoch = schema.NodeID(len(w.nodes)+1), 1
	n.Name, n.RPC = fmt.Sprint("node", n.ID), fmt.Sprint("host:", n.ID)
	w.nodes = append(w.nodes, &n)
	return &n
}

func (w *metaWorld) answers(m etcd.Member) bool {
	return slices.ContainsFunc(w.nodes, func(n *Node) bool { return n.Name == m.Name && !n.Down && n != w.silent })
}

// voters returns the nodes that vote, and how many of them are up.
func (w *metaWorld) voters() (ids []schema.NodeID, up int) {
	for _, n := range w.nodes {
		if slices.ContainsFunc(w.members, func(m etcd.Member) bool { return m.Name == n.Name && !m.Learner }) {
			ids, up = append(ids, n.ID), up+int(bit(!n.Down))
		}
	}
	return ids, up
}

// step takes the manager's next step, or else lets one appointed node start its member. It reports
// whether anything happened.
func (w *metaWorld) step() bool {
	_, upBefore := w.voters()
	s := NextMetaStep(MetaState{Nodes: w.nodes, Members: w.members, Lost: w.lost, Answers: w.answers})
	at := slices.Index(w.members, s.Member)
	switch s.Action {
	case MetaAppoint, MetaDismiss:
		s.Node.MetaMember = s.Action == MetaAppoint
	case MetaRecord:
		s.Node.MetaVoter = s.Voter()
	case MetaPromote:
		w.members[at].Learner = false
	case MetaRemove:
		w.members = slices.Delete(w.members, at, at+1)
	case MetaNothing:
		i := slices.IndexFunc(w.nodes, func(n *Node) bool {
			return n.MetaMember && !n.Leaving() && !n.Down && !slices.ContainsFunc(w.members, func(m etcd.Member) bool { return m.Name == n.Name })
		})
		if i < 0 {
			return false
		}
		w.lastID++
		w.members = append(w.members, etcd.Member{ID: w.lastID, Name: w.nodes[i].Name, Address: w.nodes[i].RPC, Learner: true})
	}
	voters, up := w.voters()
	require.GreaterOrEqual(w.t, up, min(upBefore, Copies), "step %+v took a working vote away", s)
	require.Greater(w.t, 2*up, len(voters), "no majority after step %+v", s)
	return true
}

// settle takes steps until there are none, and returns the voters.
func (w *metaWorld) settle() []schema.NodeID {
	for steps := 0; w.step(); steps++ {
		require.Less(w.t, steps, 100, "the plan does not come to rest")
	}
	voters, _ := w.voters()
	return voters
}

func TestMetaMembers(t *testing.T) {
	type ids = []schema.NodeID
	w := newMetaWorld(t)
	w.add(Node{Data: true})
	w.add(Node{})
	w.add(Node{Data: true, Meta: true})
	require.Equal(t, ids{1}, w.settle(), "two meta nodes have one vote")
	require.Len(t, w.members, 2)
	w.add(Node{Data: true, Meta: true})
	require.Equal(t, ids{1, 4, 5}, w.settle())

	w.add(Node{Data: true, Meta: true, Zone: "b"})
	require.Equal(t, ids{1, 4, 5}, w.settle(), "a fourth meta node is a client")
	w.add(Node{Data: true, Meta: true})
	w.nodes[0].State = NodeDecommissioning
	require.Equal(t, ids{4, 5, 6}, w.settle(), "another zone comes first")
	require.False(t, w.nodes[0].MetaMember || w.nodes[0].MetaVoter)
	w.nodes[3].Down = true
	require.Equal(t, ids{4, 5, 6}, w.settle(), "a voter that is down may come back")
	w.nodes[3].State = NodeDead
	w.add(Node{Meta: true})
	require.Equal(t, ids{5, 6, 8}, w.settle(), "a node without data comes next")
	w.nodes[4].Meta = false
	require.Equal(t, ids{6, 7, 8}, w.settle(), "a node that has given up the role is relieved")
	w.nodes[5].Meta = false
	require.Equal(t, ids{6, 7, 8}, w.settle(), "unless there is no other")
	w.nodes[5].Meta = true
	w.nodes[6].Down, w.lost = true, ids{7}
	require.Equal(t, ids{6, 7, 8}, w.settle(), "a lost voter stays while there is no spare")
	w.nodes[4].Meta = true
	require.Equal(t, ids{5, 6, 8}, w.settle())
}

// Whatever an operator does, even while the manager is busy, no step endangers the majority, and the
// store comes to rest with one, three or five voters.
func TestMetaMembersProperties(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w := newMetaWorld(t)
		for range rapid.IntRange(1, 40).Draw(t, "events") {
			n := rapid.SampledFrom(w.nodes).Draw(t, "node")
			switch state := rapid.SampledFrom([]NodeState{NodeActive, NodeDecommissioning, NodeDead}).Draw(t, "state"); {
			case rapid.Bool().Draw(t, "joins"):
				zone := rapid.SampledFrom([]string{"", "a", "b", "c"}).Draw(t, "zone")
				w.add(Node{Zone: zone, Data: true, Meta: rapid.IntRange(0, 3).Draw(t, "meta") > 0})
			case state == NodeDead && n.State == NodeDecommissioning: // it has no replicas left
				n.State = state
			case checkTransition(w.nodes, n, state) == nil:
				n.State = state
			}
			for range rapid.IntRange(0, 8).Draw(t, "steps") {
				w.step()
			}
		}
		voters := w.settle()
		seats := Copies
		if len(voters) > Copies {
			seats = MaxCopies
		}
		require.Contains(t, []int{1, seats}, len(voters))
		if countStaying(w.nodes, nil, hasMetaRole) >= Copies {
			require.Len(t, w.members, seats)
			require.Len(t, voters, seats)
			for _, n := range w.nodes {
				votes := slices.Contains(voters, n.ID)
				require.Equal(t, []bool{votes, votes, false}, []bool{n.MetaMember, n.MetaVoter, votes && n.Leaving()}, "node %d", n.ID)
			}
		}
	})
}

// Nodes join zone by zone, so that the first three voters are in two zones. The votes end up in three.
func TestMetaMembersSpreadOverZones(t *testing.T) {
	w := newMetaWorld(t)
	w.nodes[0].Zone = "a"
	for _, zone := range []string{"a", "b"} {
		w.add(Node{Data: true, Meta: true, Zone: zone})
		w.settle()
	}
	w.add(Node{Data: true, Meta: true, Zone: "c"})
	w.nodes[2].Down = true
	require.Equal(t, []schema.NodeID{1, 2, 3}, w.settle(), "nothing moves while a voter is down")
	w.nodes[2].Down = false
	require.Equal(t, []schema.NodeID{1, 3, 4}, w.settle())
}

// Five nodes all vote, unless that would give one zone a majority. Two lost voters are replaced, or else
// the store returns to three.
func TestFiveMetaMembers(t *testing.T) {
	type ids = []schema.NodeID
	w := newMetaWorld(t)
	w.nodes[0].Zone = "a"
	join := func(zones ...string) ids {
		for _, zone := range zones {
			w.add(Node{Data: true, Meta: true, Zone: zone})
		}
		return w.settle()
	}
	require.Equal(t, ids{1, 4, 5}, join("a", "a", "b", "c"))
	require.Equal(t, ids{1, 2, 4, 5, 6}, join("b"))
	w.nodes[0].Down, w.nodes[3].Down = true, true
	require.Equal(t, ids{1, 2, 4, 5, 6}, join("c"), "they may come back")
	w.lost = ids{1, 4}
	require.Equal(t, ids{2, 3, 5, 6, 7}, w.settle())
	w.nodes[1].Down, w.nodes[4].Down, w.nodes[4].State = true, true, NodeDead
	require.Equal(t, ids{3, 6, 7}, w.settle())
}

// A voter crashes just before five voters shrink to three. The three that work keep their votes.
func TestShrinkKeepsWorkingVoters(t *testing.T) {
	w := newMetaWorld(t)
	for range 4 {
		w.add(Node{Data: true, Meta: true})
	}
	w.settle()
	w.silent, w.nodes[4].State = w.nodes[0], NodeDecommissioning
	require.Len(t, w.settle(), 5)
	w.silent.Down = true
	require.Equal(t, []schema.NodeID{2, 3, 4}, w.settle())
}

// A node replaces its former self only while its groups keep a majority without the dead nodes.
func TestCheckMajorities(t *testing.T) {
	nodes := []*Node{{ID: 1, State: NodeDead}, {ID: 2, Down: true}, {ID: 3}}
	groups := []*Group{{ID: 7, Replicas: []Replica{{Node: 1}, {Node: 2}, {Node: 3}}}}
	require.NoError(t, checkMajorities(nodes, groups, 1))
	nodes[1].State = NodeDead
	require.ErrorContains(t, checkMajorities(nodes, groups, 2), "group 7 has no majority without node 2")
}
