package placement

import (
	"cmp"
	"slices"

	"github.com/dejaq/fasti/meta/cluster"
)

// This file has the steps that even out the replicas of healthy groups.

const (
	// minReplicaGain is the least by which a move must lower the bytes of the fuller node.
	minReplicaGain = 32 << 20
	// spareRoom is what a node must have left after a move that only serves balance. It keeps a
	// node that was full a moment ago from getting its replicas back.
	spareRoom = 256 << 20
)

// servingNodes returns the nodes that take part in balancing.
func (p *planner) servingNodes() []*node {
	return slices.DeleteFunc(slices.Clone(p.nodes), func(n *node) bool { return !n.serving() })
}

// canBalance reports whether the replica of g may move between two nodes for the sake of balance.
func (p *planner) canBalance(g *group, from, to *node) bool {
	return !p.isAtHome(g, from) && to.accepts(g) && !to.Sick && to.room > 2*g.lead.Bytes+spareRoom && p.healthy(g) && p.canCopy(g, to) &&
		p.zoneMates(g, from, to) <= p.zoneMates(g, from, from)
}

// evenReplicas moves replicas of open groups to nodes that have at least two fewer.
func (p *planner) evenReplicas() {
	nodes := p.servingNodes()
	for moved := true; moved; {
		// Sort again after each move. Filling one new node before the next would overshoot.
		slices.SortStableFunc(nodes, func(a, b *node) int { return cmp.Or(cmp.Compare(a.open, b.open), cmp.Compare(a.bytes, b.bytes)) })
		moved = slices.ContainsFunc(nodes, func(to *node) bool { return p.pullReplica(to, nodes) })
	}
}

// pullReplica moves one replica to a node from the fullest one that can give it. nodes is sorted
// by the number of replicas.
func (p *planner) pullReplica(to *node, nodes []*node) bool {
	for _, from := range slices.Backward(nodes) {
		if from.open-to.open < 2 || to.in >= copySlots {
			return false
		}
		// Prefer the size that evens out the bytes together with the counts, then a follower,
		// because moving a leader's replica costs a handover.
		ideal := (from.bytes - to.bytes) / int64(from.open-to.open)
		distance := func(g *group) int64 {
			d := max(g.lead.Bytes-ideal, ideal-g.lead.Bytes) / slotBytes * 2
			if g.leader == from {
				d++
			}
			return d
		}
		var best *group
		for _, g := range from.groups {
			if g.State == cluster.GroupOpen && p.canBalance(g, from, to) &&
				(best == nil || cmp.Or(cmp.Compare(distance(g), distance(best)), cmp.Compare(rank(g, to), rank(best, to))) < 0) {
				best = g
			}
		}
		if best != nil {
			p.move(best, from, to)
			return true
		}
	}
	return false
}

// exchange is a way to shift bytes to another node: give goes there, and take, unless it is nil,
// comes back in return.
type exchange struct {
	to         *node
	give, take *group
	// gain is by how much the larger of the two nodes' totals falls.
	gain int64
}

// consider replaces e if the given exchange gains more. gap is the difference between the nodes.
func (e *exchange) consider(to *node, give, take *group, gap int64) {
	shift := give.lead.Bytes
	if take != nil {
		shift -= take.lead.Bytes
	}
	if gain := min(shift, gap-shift); gain > e.gain {
		*e = exchange{to, give, take, gain}
	}
}

// overloaded reports whether a total is more than 20 % above the mean.
func overloaded(total, mean int64) bool { return total > mean+mean/5 }

// evenBytes shifts bytes away from each node that has too many.
func (p *planner) evenBytes() {
	nodes := p.servingNodes()
	if len(nodes) <= p.dataCopies {
		return
	}
	var mean int64
	for _, n := range nodes {
		mean += n.bytes / int64(len(nodes))
	}
	slices.SortStableFunc(nodes, func(a, b *node) int { return cmp.Compare(b.bytes, a.bytes) })
	for _, from := range nodes {
		if !overloaded(from.bytes, mean) {
			continue
		}
		best := exchange{gain: max(minReplicaGain, mean/50)}
		for _, to := range nodes {
			if to.bytes < mean {
				p.findExchange(&best, from, to)
			}
		}
		if best.give != nil {
			p.move(best.give, from, best.to)
		}
		if best.take != nil {
			p.move(best.take, best.to, from)
		}
	}
}

// findExchange considers the exchanges between two nodes that leave their counts as even as they are.
func (p *planner) findExchange(best *exchange, from, to *node) {
	gap := from.bytes - to.bytes
	takes := slices.DeleteFunc(slices.Clone(to.groups), func(g *group) bool {
		return g.State != cluster.GroupOpen || !p.canBalance(g, to, from)
	})
	for _, give := range from.groups {
		if !p.canBalance(give, from, to) {
			continue
		}
		if give.State == cluster.GroupSealed || from.open > to.open {
			best.consider(to, give, nil, gap)
		}
		for _, take := range takes {
			if give.State == cluster.GroupOpen {
				best.consider(to, give, take, gap)
			}
		}
	}
}
