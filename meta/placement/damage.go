package placement

import (
	"slices"

	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/schema"
)

// rebuildDamaged replaces the damaged replicas of one node. A node deletes a corrupt file only when all
// groups in it have dropped their replicas, so two nodes that were rebuilt at once could wait for each other.
func (p *planner) rebuildDamaged() {
	n := p.nextToRebuild()
	if n == nil {
		return
	}
	for _, d := range n.Damaged {
		g, r := p.replicaOf(d)
		if r == nil || !g.ready() || g.leader == n {
			continue
		}
		switch to := p.destination(g, n); {
		case r.Voter() && to != nil:
			if p.canCopy(g, to) {
				p.addLearner(g, to, r.ID)
			}
		case r.Learner || p.canSpare(g, *r):
			// A node has one replica of a group at most, so the old one goes first. fill adds the new one.
			p.setReplicas(g, g.without(*r))
		}
	}
}

// nextToRebuild returns a live node whose damaged replicas can all be replaced, or nil. Dropping only
// some of them would cost their groups a copy and leave the file in place. A node whose rebuild has
// begun comes first.
func (p *planner) nextToRebuild() (next *node) {
	for _, n := range p.nodes {
		ready, begun := n.live && len(n.Damaged) > 0, false
		for _, d := range n.Damaged {
			if g, r := p.replicaOf(d); r == nil || g.isDropping(*r) {
				begun = true
			} else {
				ready = ready && p.canReplace(g, *r, d)
			}
		}
		if ready && begun {
			return n
		}
		if ready && next == nil {
			next = n
		}
	}
	return next
}

// isDropping reports whether the group's leader is removing a replica or filling its replacement.
func (g *group) isDropping(r cluster.Replica) bool {
	return g.leader != nil && (r.Leaving || slices.ContainsFunc(g.Replicas, func(x cluster.Replica) bool { return x.Replaces == r.ID }))
}

// canReplace reports whether a damaged replica can be moved to another node or dropped.
func (p *planner) canReplace(g *group, r cluster.Replica, d Damage) bool {
	if g.leader == nil || !p.hasSoundCopy(g, d) {
		return false
	}
	return r.Learner || p.canSpare(g, r) || p.destination(g, p.node(r)) != nil
}

// hasDamaged reports whether the node's replica of a group is damaged.
func (n *node) hasDamaged(g *group) bool {
	return slices.ContainsFunc(n.Damaged, func(d Damage) bool { return d.Group == g.ID })
}

// replicaOf returns a damaged replica and its group, or nil if no descriptor lists it any more.
func (p *planner) replicaOf(d Damage) (*group, *cluster.Replica) {
	if i := slices.IndexFunc(p.groups, func(g *group) bool { return g.ID == d.Group }); i >= 0 {
		if r := p.groups[i].on(schema.ReplicaNode(d.Replica)); r != nil && r.ID == d.Replica {
			return p.groups[i], r
		}
	}
	return nil, nil
}

// hasSoundCopy reports whether the copy that was verified is still a live voter and undamaged. Without
// one, the damaged replica may have the only readable copy of some rows.
func (p *planner) hasSoundCopy(g *group, d Damage) bool {
	return slices.ContainsFunc(g.Replicas, func(r cluster.Replica) bool {
		n := p.node(r)
		return r.ID == d.SoundCopy && r.Voter() && n.live && !n.hasDamaged(g)
	})
}

// canSpare reports whether a group has a working majority, of at least two, besides a voter. A damaged
// voter does not count: it may stop at any time, and the group would then lose its majority for good.
func (p *planner) canSpare(g *group, spared cluster.Replica) bool {
	voters, others := 0, 0
	for _, r := range g.Replicas {
		if r == spared || !r.Voter() {
			continue
		}
		voters++
		if n := p.node(r); n.live && !n.hasDamaged(g) && g.caughtUp(r) {
			others++
		}
	}
	return others >= Replicas-1 && 2*others > voters
}
