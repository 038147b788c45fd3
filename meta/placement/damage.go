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
		if r == nil || !g.ready() || g.leader == n || !p.hasSoundCopy(g, d) {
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

// nextToRebuild returns the node whose rebuild has begun, or else one that has found sound copies of
// all its damaged replicas, or nil.
func (p *planner) nextToRebuild() (next *node) {
	for _, n := range p.nodes {
		ready := len(n.Damaged) > 0
		for _, d := range n.Damaged {
			if _, r := p.replicaOf(d); r == nil || r.Leaving {
				return n
			}
			ready = ready && d.SoundCopy != 0
		}
		if ready && next == nil {
			next = n
		}
	}
	return next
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
		return r.ID == d.SoundCopy && r.Voter() && n.live && !slices.ContainsFunc(n.Damaged, func(x Damage) bool { return x.Group == g.ID })
	})
}

// canSpare reports whether a group has two working voters besides the given one.
func (p *planner) canSpare(g *group, spared cluster.Replica) bool {
	others := 0
	for _, r := range g.Replicas {
		if r != spared && r.Voter() && p.node(r).live && g.caughtUp(r) {
			others++
		}
	}
	return others >= Replicas-1
}
