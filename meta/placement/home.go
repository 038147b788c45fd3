package placement

import (
	"slices"

	"github.com/dejaq/fasti/meta/cluster"
)

// This file keeps the leader of cluster.HomeGroup on the manager. A transaction on small tables then finds
// its rows, timestamps, sequences and advisory locks all on one node.

// findHome sets p.home.
func (p *planner) findHome(stored []*cluster.Group) {
	id := cluster.HomeGroup(stored)
	if i := slices.IndexFunc(p.groups, func(g *group) bool { return g.ID == id && !g.system() }); i >= 0 {
		p.home = p.groups[i]
	}
}

// homeNode returns the node that should lead the home group, or nil if the manager cannot.
func (p *planner) homeNode() *node {
	if p.home == nil || !p.groups[0].system() {
		return nil
	}
	if n := p.groups[0].leader; n != nil && n.serving() && !n.Sick && !n.Full {
		return n
	}
	return nil
}

// isAtHome reports whether g is the home group, and n the node that should lead it.
func (p *planner) isAtHome(g *group, n *node) bool { return g == p.home && n == p.homeNode() }

// copyHome gives the manager a replica of the home group. It replaces that of the node with the most replicas.
func (p *planner) copyHome() {
	to := p.homeNode()
	if to == nil || p.home.on(to.ID) != nil {
		return
	}
	var from *node
	for _, r := range p.home.members() {
		if n := p.node(r); n.serving() && p.canBalance(p.home, n, to) && (from == nil || n.open > from.open) {
			from = n
		}
	}
	if from != nil {
		p.move(p.home, from, to)
	}
}

// leadHome hands the home group to the manager, if that can take it now.
func (p *planner) leadHome(led leaderships) {
	if to := p.homeNode(); to != nil && p.home.ready() && slices.Contains(p.successors(p.home), to) {
		p.handOver(p.home, to, led)
	}
}

// mayRebalance reports whether a group may get another leader just to even out the nodes. A new leader
// would have to start a running snapshot again.
func (p *planner) mayRebalance(g *group) bool { return g.ready() && !p.isAtHome(g, g.leader) }
