package placement

import (
	"cmp"
	"slices"

	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/schema"
)

// This file has the steps that keep groups whole: moves, repairs, zones and new groups.

const (
	// A node sends one snapshot and receives one at a time. It may queue up to copySlots small
	// ones, because otherwise a young cluster would need a round for each of its empty groups.
	copySlots = 16
	slotBytes = 4 << 20
	// maxNewGroups limits the groups that one round creates.
	maxNewGroups = 32
)

// slots returns how many of a node's copy slots a snapshot of the group occupies.
func (g *group) slots() int { return int(min(1+g.lead.Bytes/slotBytes, copySlots)) }

// advance continues the changes that a group has begun.
func (p *planner) advance(g *group) {
	switch {
	case g.leader == nil:
	case !g.agreed():
		p.undoPromotion(g)
	case slices.ContainsFunc(g.Replicas, isLeaving):
		g.edit()
		g.Replicas = slices.DeleteFunc(g.Replicas, isLeaving)
	default:
		if p.dropLearners(g); !g.changed {
			p.promote(g)
		}
	}
}

func isLeaving(r cluster.Replica) bool { return r.Leaving }

// undoPromotion returns the descriptor to Raft's voters if most of the listed voters have gone
// down before Raft could change to them. The group still works, but could never be repaired.
func (p *planner) undoPromotion(g *group) {
	if p.hasLiveMajority(g.Replicas) || !slices.ContainsFunc(g.Replicas, func(r cluster.Replica) bool {
		return r.Voter() && !slices.Contains(g.lead.Voters, r.ID) && (p.node(r).Down || p.node(r).State == cluster.NodeDead)
	}) {
		return
	}
	undone := slices.Clone(g.Replicas)
	for i, r := range undone {
		voter := slices.Contains(g.lead.Voters, r.ID)
		undone[i] = cluster.Replica{ID: r.ID, Node: r.Node, Leaving: !voter}
	}
	if p.hasLiveMajority(undone) {
		p.setReplicas(g, undone)
	}
}

// setReplicas changes the replicas of a group and keeps the nodes' totals right.
func (p *planner) setReplicas(g *group, replicas []cluster.Replica) {
	for _, r := range g.members() {
		p.node(r).count(g, -1)
	}
	g.edit()
	g.Replicas = replicas
	for _, r := range g.members() {
		p.node(r).count(g, 1)
	}
}

// without returns the replicas of a group with one of them marked as leaving.
func (g *group) without(r cluster.Replica) []cluster.Replica {
	replicas := slices.Clone(g.Replicas)
	replicas[slices.Index(replicas, r)] = cluster.Replica{ID: r.ID, Node: r.Node, Learner: r.Learner, Leaving: true}
	return replicas
}

// dropLearners gives up the learners that cannot become voters. One that is merely down stays if
// nothing could take its place, as in a cluster of two nodes.
func (p *planner) dropLearners(g *group) {
	for _, r := range g.Replicas {
		n := p.node(r)
		stuck := n.Down || n.Full && !g.caughtUp(r)
		if r.Learner && (!n.belongs(g) || stuck && (r.Replaces != 0 || p.destination(g, n) != nil)) {
			p.setReplicas(g, g.without(r))
		}
	}
}

// promote gives votes to the learners that have caught up. Those that replace no voter get their
// votes together, and only when that makes three.
func (p *planner) promote(g *group) {
	caughtUp := func(r cluster.Replica) bool { return g.caughtUp(r) && p.node(r).live }
	members := g.members()
	complete := len(members) >= Replicas && !slices.ContainsFunc(members, func(r cluster.Replica) bool { return r.Learner && !caughtUp(r) })
	for i, r := range g.Replicas {
		if !r.Learner || !caughtUp(r) || r.Replaces == 0 && !complete {
			continue
		}
		g.edit()
		g.Replicas[i] = cluster.Replica{ID: r.ID, Node: r.Node}
		if old := g.on(schema.ReplicaNode(r.Replaces)); old != nil {
			old.Leaving = true
		}
	}
}

// repair replaces a voter whose node is dead or lost.
func (p *planner) repair(g *group) {
	p.replaceVoter(g, func(n *node) bool { return !n.live && (!n.belongs(g) || n.urgent || n.lost && !p.outage) })
}

// evacuate replaces a voter whose node works but has to give it up.
func (p *planner) evacuate(g *group) {
	p.replaceVoter(g, func(n *node) bool { return !n.belongs(g) || n.Full && !g.system() })
}

// replaceVoter moves one voter away from a node for which unfit returns true.
func (p *planner) replaceVoter(g *group, unfit func(*node) bool) {
	for _, r := range g.Replicas {
		from := p.node(r)
		if !r.Voter() || !unfit(from) {
			continue
		}
		switch to := p.destination(g, from); {
		case to != nil && p.canCopy(g, to):
			p.addLearner(g, to, r.ID)
		case to == nil && !from.belongs(g) && p.homes(g) < len(g.Replicas):
			p.shrink(g, r)
		}
		if g.changed {
			return
		}
	}
}

// homes counts the nodes that could have a replica of a group, now or when they are back.
func (p *planner) homes(g *group) (count int) {
	for _, n := range p.nodes {
		// Another meta node is about to become a member of the metadata store if one leaves.
		if n.belongs(g) || g.system() && n.member() && n.Meta {
			count++
		}
	}
	return count
}

// shrink removes a voter for which the cluster has no other node.
func (p *planner) shrink(g *group, r cluster.Replica) {
	if rest := g.without(r); p.hasLiveMajority(rest) {
		p.setReplicas(g, rest)
	} else if i := slices.IndexFunc(g.Replicas, func(x cluster.Replica) bool { return x.Learner && p.node(x).live }); i >= 0 {
		replicas := slices.Clone(g.Replicas)
		replicas[i].Replaces = r.ID
		p.setReplicas(g, replicas)
	}
}

// fill adds learners to a group with too few replicas.
func (p *planner) fill(g *group) {
	for len(g.Replicas) < p.copies(g) {
		to := p.destination(g, nil)
		if to == nil || !p.canCopy(g, to) {
			return
		}
		p.addLearner(g, to, 0)
	}
}

// trim removes the least useful replica of a group that has too many.
func (p *planner) trim(g *group) {
	if len(g.Replicas) <= p.copies(g) {
		return
	}
	flag := map[bool]int{true: 1}
	rank := func(r cluster.Replica) []int {
		n := p.node(r)
		isUnfit := !n.live || n.Full || n.hasDamaged(g) || !g.caughtUp(r)
		return []int{flag[!n.belongs(g)], flag[r.Learner], flag[isUnfit], p.zoneMates(g, n, n), n.open, flag[n != g.leader]}
	}
	r := slices.MaxFunc(g.Replicas, func(a, b cluster.Replica) int { return slices.Compare(rank(a), rank(b)) })
	// A voter waits for the learners' votes, so that the group does not pass through too few voters.
	if r.Learner || p.canSpare(g, r) && !slices.ContainsFunc(g.Replicas, func(x cluster.Replica) bool { return x.Learner }) {
		p.setReplicas(g, g.without(r))
	}
}

// separateZones moves a replica that shares its zone to a zone that the group does not use yet.
func (p *planner) separateZones(g *group) {
	if !p.healthy(g) {
		return
	}
	var from, to *node
	for _, r := range g.Replicas {
		n := p.node(r)
		shared := p.zoneMates(g, n, n)
		if shared == 0 || from != nil && n.open <= from.open {
			continue
		}
		if x := p.destination(g, n); x != nil && p.zoneMates(g, n, x) < shared && p.canCopy(g, x) {
			from, to = n, x
		}
	}
	if from != nil {
		p.move(g, from, to)
	}
}

// zoneMates counts the replicas of g in the zone of a node, except the one on from. Nodes without
// a zone share it with nobody.
func (p *planner) zoneMates(g *group, from, n *node) (count int) {
	if n.Zone == "" {
		return 0
	}
	for _, r := range g.members() {
		if x := p.node(r); x.Zone == n.Zone && (from == nil || x.ID != from.ID) {
			count++
		}
	}
	return count
}

// accepts reports whether a node can be given a replica of g now.
func (n *node) accepts(g *group) bool {
	if len(n.Damaged) > 0 {
		return false // the new replica might have to go with the damaged file
	}
	if g.system() {
		return n.live && n.belongs(g) && g.on(n.ID) == nil
	}
	return n.serving() && n.member() && !n.Full && n.room > g.lead.Bytes && g.on(n.ID) == nil
}

// destination returns the best node for a new replica of g that replaces the one on from, or for
// an additional one if from is nil. It returns nil if no node accepts one.
func (p *planner) destination(g *group, from *node) (best *node) {
	busy := func(n *node) int {
		if p.canCopy(g, n) {
			return 0
		}
		return 1
	}
	for _, n := range p.nodes {
		if n.accepts(g) && (best == nil || cmp.Or(
			cmp.Compare(p.zoneMates(g, from, n), p.zoneMates(g, from, best)), cmp.Compare(busy(n), busy(best)),
			cmp.Compare(n.open, best.open), cmp.Compare(n.bytes, best.bytes), cmp.Compare(rank(g, n), rank(g, best)),
		) < 0) {
			best = n
		}
	}
	return best
}

// canCopy reports whether the leader and a node have free slots for a snapshot of g.
func (p *planner) canCopy(g *group, to *node) bool {
	return g.leader == nil || max(g.leader.out, to.in)+g.slots() <= copySlots
}

// addLearner begins a new replica, which replaces a voter unless replaces is 0.
func (p *planner) addLearner(g *group, to *node, replaces uint64) {
	g.edit()
	learner := cluster.Replica{ID: schema.ReplicaID(g.Generation, to.ID), Node: to.ID, Learner: true, Replaces: replaces}
	p.setReplicas(g, append(slices.Clone(g.Replicas), learner))
	to.in += g.slots()
	to.room -= g.lead.Bytes
	g.leader.out += g.slots()
}

func (p *planner) move(g *group, from, to *node) { p.addLearner(g, to, g.on(from.ID).ID) }

// resize seals, removes and creates groups. A cluster of fewer than three data nodes keeps the
// groups that it was created with.
func (p *planner) resize() {
	nodes := 0
	for _, n := range p.nodes {
		if n.serving() && !n.Full && n.room > 0 && len(n.Damaged) == 0 {
			nodes++
		}
	}
	if nodes < Replicas || len(p.groups) == 0 {
		return
	}
	open, last := 0, p.groups[len(p.groups)-1].ID
	for _, g := range p.groups {
		switch l := &g.lead; {
		case g.State == cluster.GroupOpen && g.ready() && (l.Bytes > p.policy.SealBytes || l.Shards > p.policy.SealShards):
			for _, r := range g.members() {
				p.node(r).open--
			}
			g.edit()
			g.State = cluster.GroupSealed
		case g.State == cluster.GroupOpen:
			open++
		case g.State == cluster.GroupSealed && g.ready() && l.Shards == 0 && l.Transactions == 0 && g.ID != last:
			// The last group stays, because its ID keeps the IDs of new groups from being reused.
			p.plan.Remove = append(p.plan.Remove, g.ID)
			g.leader = nil // so that the later steps leave it alone
		}
	}
	for range min(nodes*p.policy.GroupsPerNode-open, maxNewGroups) {
		last++
		p.create(last, min(nodes, p.dataCopies))
	}
}

// create adds an open group. It is empty, so it begins with all its voters and needs no snapshot.
func (p *planner) create(id schema.GroupID, voters int) {
	g := p.addGroup(&cluster.Group{ID: id}, Lead{}, 0)
	g.edit()
	for range voters {
		to := p.destination(g, nil)
		p.setReplicas(g, append(slices.Clone(g.Replicas), cluster.Replica{ID: schema.ReplicaID(g.Generation, to.ID), Node: to.ID}))
	}
}
