package node

import (
	"slices"
	"sync/atomic"

	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/placement"
	"github.com/dejaq/fasti/meta/schema"
)

// newCatchUpProbe returns the test of /caughtupz: the node takes clients, and its replicas have caught
// up since it started. A later lag does not count, because a burst of writes would otherwise take
// working nodes away from their clients.
func (n *Node) newCatchUpProbe() func() bool {
	var hasCaughtUp atomic.Bool
	return func() bool {
		if !n.takesClients() {
			return false
		}
		view := n.cluster.View()
		if !hasCaughtUp.Load() && !slices.ContainsFunc(view.Groups(), func(g *cluster.Group) bool { return n.isAwaitedBy(view, g) }) {
			hasCaughtUp.Store(true)
		}
		return hasCaughtUp.Load()
	}
}

// isAwaitedBy reports whether a group lacks a current copy that this node is about to provide.
func (n *Node) isAwaitedBy(view *cluster.View, g *cluster.Group) bool {
	if own, ok := g.ReplicaOn(n.self.Node); !ok || !own.Voter() {
		// A node that replaces a dead one has no votes at first.
		voters := 0
		for _, r := range g.Replicas {
			if other := view.Node(r.Node); r.Voter() && other != nil && other.State != cluster.NodeDead {
				voters++
			}
		}
		return voters == placement.Replicas-1 && view.Node(n.self.Node).Data
	}
	local, status := n.host.Group(g.ID), view.GroupStatus(g.ID)
	return local == nil || status != nil && local.Applied() < status.Applied ||
		slices.ContainsFunc(view.Laggards(g.ID), func(r cluster.ReplicaStatus) bool { return r.Node == n.self.Node })
}

// laggards implements replica.Options.Laggards.
func (n *Node) laggards(id schema.GroupID) (matches []uint64) {
	for _, r := range n.cluster.View().Laggards(id) {
		matches = append(matches, r.Match)
	}
	return matches
}
