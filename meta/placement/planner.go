package placement

import (
	"slices"

	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/schema"
)

// planner is the working state of one round. Its counts describe the cluster as it will be when
// all moves, both running and planned, have finished. Otherwise each round would start another
// move for the same reason.
type planner struct {
	policy Policy
	nodes  []*node
	byID   map[schema.NodeID]*node
	groups []*group
	// home is cluster.HomeGroup, or nil.
	home *group
	// outage is set while a third of the data nodes are down. That is more likely a network failure
	// than lost disks, and repairs would overload the remaining nodes.
	outage bool
	// dataCopies and systemCopies are how many replicas the groups should have.
	dataCopies, systemCopies int
	plan                     Plan
}

type node struct {
	cluster.Node // with the flags of this round
	// live means that the node answers, lost that it has been silent for RepairAfter.
	live, lost bool
	// urgent means that it is down, and an operator has asked for its repair.
	urgent bool
	room   int64
	Health

	groups []*group // the data groups with a replica here
	open   int      // how many of them are open
	bytes  int64
	// in and out are the copy slots that snapshots to and from the node occupy.
	in, out int
}

type group struct {
	cluster.Group // a copy, which the round modifies
	// lead is the report of the leader. It is the zero value, and leader is nil, if there is none.
	lead   Lead
	leader *node
	// changed means that the descriptor changes in this round, handing that the leader does.
	changed, handing bool
}

func newPlanner(s State, policy Policy) *planner {
	p := &planner{policy: policy, byID: map[schema.NodeID]*node{}}
	listed := map[schema.NodeID]bool{}
	for _, g := range s.Groups {
		for _, r := range g.Replicas {
			listed[r.Node] = true
		}
	}
	leads := map[schema.GroupID]Lead{}
	leaders := map[schema.GroupID]schema.NodeID{}
	data, down, meta := 0, 0, 0
	for _, stored := range s.Nodes {
		n := p.addNode(stored, s, listed[stored.ID])
		if n.MetaMember && n.member() {
			meta++
		}
		if n.Data && n.member() {
			data++
			if n.Down {
				down++
			}
		}
		if !n.live {
			continue
		}
		for _, l := range s.Reports[n.ID].Leads {
			// A deposed leader may not know it yet.
			if l.Term > leads[l.Group].Term {
				leads[l.Group], leaders[l.Group] = l, n.ID
			}
		}
	}
	p.dataCopies, p.systemCopies = max(Replicas, min(data, s.Replicas)), max(Replicas, min(meta, cluster.MaxCopies))
	p.outage = down > 0 && 3*down >= data
	for _, stored := range s.Groups {
		p.addGroup(stored, leads[stored.ID], leaders[stored.ID])
	}
	p.findHome(s.Groups)
	return p
}

// addNode takes a node in, and plans the change of its flags.
func (p *planner) addNode(stored *cluster.Node, s State, hasReplicas bool) *node {
	n := &node{Node: *stored}
	p.nodes, p.byID[n.ID] = append(p.nodes, n), n
	if n.State == cluster.NodeDead {
		return n
	}
	if r := s.Reports[n.ID]; r != nil {
		n.live, n.room, n.Down, n.Full, n.Health = true, r.Room, false, r.Full, r.Health
	} else if silent := s.Silent[n.ID]; n.Epoch > 0 && silent >= min(downAfter, p.policy.RepairAfter) {
		n.Down, n.Full, n.lost = true, false, silent >= p.policy.RepairAfter
	}
	n.urgent = n.Down && slices.Contains(s.Repairs, n.ID)
	done := n.State == cluster.NodeDecommissioning && !hasReplicas
	if done || n.Down != stored.Down || n.Full != stored.Full {
		p.plan.Nodes = append(p.plan.Nodes, NodeChange{ID: n.ID, Down: n.Down, Full: n.Full, Decommissioned: done})
	}
	return n
}

// addGroup takes a group in, and counts it on its nodes.
func (p *planner) addGroup(stored *cluster.Group, lead Lead, leader schema.NodeID) *group {
	g := &group{Group: *stored, lead: lead, leader: p.byID[leader]}
	g.Replicas = slices.Clone(g.Replicas)
	p.groups = append(p.groups, g)
	for _, r := range g.members() {
		n := p.node(r)
		n.count(g, 1)
		if r.Learner && n.live && g.leader != nil && !g.caughtUp(r) {
			n.in += g.slots()
			n.room -= lead.Bytes
			g.leader.out += g.slots()
		}
	}
	if to := p.byID[lead.HandingTo]; to != nil {
		g.leader, g.handing = to, true
	}
	return g
}

// node returns the node of a replica. One without a descriptor counts as dead.
func (p *planner) node(r cluster.Replica) *node {
	if n := p.byID[r.Node]; n != nil {
		return n
	}
	return &node{Node: cluster.Node{ID: r.Node, State: cluster.NodeDead}}
}

// member reports whether the node has joined the cluster and is not leaving it.
func (n *node) member() bool { return n.Epoch > 0 && !n.Leaving() }

// belongs reports whether the node's role and state let it have a replica of g at all.
func (n *node) belongs(g *group) bool {
	if g.system() {
		return n.member() && n.MetaMember
	}
	return n.member() && n.Data
}

// serving reports whether the node may be given replicas and leaders of data groups.
func (n *node) serving() bool { return n.live && n.Data && n.State == cluster.NodeActive }

// count adds the replica of a group to the node's totals (sign 1) or subtracts it (sign -1).
func (n *node) count(g *group, sign int) {
	if g.system() {
		return
	}
	if g.State == cluster.GroupOpen {
		n.open += sign
	}
	n.bytes += int64(sign) * g.lead.Bytes
	if sign > 0 {
		n.groups = append(n.groups, g)
	} else {
		n.groups = slices.DeleteFunc(slices.Clone(n.groups), func(x *group) bool { return x == g })
	}
}

func (g *group) system() bool { return g.State == cluster.GroupSystem }

// copies returns how many replicas a group should have.
func (p *planner) copies(g *group) int {
	if g.system() {
		return p.systemCopies
	}
	return p.dataCopies
}

// members returns the replicas that the group will have when its moves have finished.
func (g *group) members() []cluster.Replica {
	return slices.DeleteFunc(slices.Clone(g.Replicas), func(r cluster.Replica) bool {
		return r.Leaving || slices.ContainsFunc(g.Replicas, func(x cluster.Replica) bool { return x.Replaces == r.ID })
	})
}

// on returns the replica on a node, or nil.
func (g *group) on(id schema.NodeID) *cluster.Replica {
	for i := range g.Replicas {
		if g.Replicas[i].Node == id {
			return &g.Replicas[i]
		}
	}
	return nil
}

func (g *group) caughtUp(r cluster.Replica) bool { return slices.Contains(g.lead.CaughtUp, r.ID) }

// agreed reports whether Raft's members are those of the descriptor.
func (g *group) agreed() bool {
	return g.leader != nil && !g.changed && g.lead.Generation == g.Generation
}

// ready reports whether the group can begin a move: it has one at a time.
func (g *group) ready() bool {
	return g.agreed() && !slices.ContainsFunc(g.Replicas, func(r cluster.Replica) bool { return r.Leaving || r.Replaces != 0 })
}

// healthy reports whether the group can afford a move that is not needed for its safety.
func (p *planner) healthy(g *group) bool {
	return g.ready() && !g.handing && !g.system() && len(g.Replicas) == p.dataCopies &&
		!slices.ContainsFunc(g.Replicas, func(r cluster.Replica) bool { return r.Learner || !p.node(r).live })
}

// edit starts the next generation of the descriptor, once in a round.
func (g *group) edit() {
	if !g.changed {
		g.changed = true
		g.Generation++
	}
}

// hasLiveMajority reports whether most of the voters among the replicas are on live nodes.
func (p *planner) hasLiveMajority(replicas []cluster.Replica) bool {
	balance := 0
	for _, r := range replicas {
		switch {
		case !r.Voter():
		case p.node(r).live:
			balance++
		default:
			balance--
		}
	}
	return balance > 0
}

// rank is the rendezvous hash of a group and a node. It breaks ties the same way in every round,
// without favouring low IDs.
func rank(g *group, n *node) uint64 {
	x := (uint64(g.ID)<<16 | uint64(n.ID)) * 0x9e3779b97f4a7c15
	x = (x ^ x>>32) * 0xbf58476d1ce4e5b9
	return x ^ x>>29
}
