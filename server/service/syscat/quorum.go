package syscat

import (
	"slices"

	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/placement"
	"github.com/dejaq/fasti/meta/schema"
)

// This file judges from the leaders' answers whether the cluster can do without a node.

// votersCatchingUp counts a group's voters that run, but are behind.
func votersCatchingUp(view *cluster.View, g *replica.GroupInfo) (count int) {
	for _, r := range g.Replicas {
		if !r.Learner && r.Active && view.Up(schema.ReplicaNode(r.ID)) && r.IsBehind {
			count++
		}
	}
	return count
}

// need says whether a majority depends on a node.
type need struct {
	// forNow means that other voters are down or behind. always means that there are too few of them.
	forNow, always bool
}

// add takes account of a set of voters, of which others are current and on other nodes.
func (n *need) add(voters, others int) {
	if voters < placement.Replicas {
		n.always = true
	} else if 2*others <= voters {
		n.forNow = true
	}
}

// needFor returns whether a group or the metadata store would stall if a node stopped now.
func needFor(node *cluster.Node, view *cluster.View, groups []replica.GroupInfo) (n need) {
	for _, info := range groups {
		g := view.Group(info.ID)
		if g == nil {
			continue
		}
		if own, ok := g.ReplicaOn(node.ID); !ok || !own.Voter() {
			continue
		}
		voters := slices.DeleteFunc(slices.Clone(g.Replicas), func(r cluster.Replica) bool { return !r.Voter() })
		others := slices.DeleteFunc(slices.Clone(info.Replicas), func(r replica.ReplicaInfo) bool {
			return schema.ReplicaNode(r.ID) == node.ID || r.Learner || !r.Active || r.IsBehind
		})
		n.add(len(voters), len(others))
	}
	if node.MetaVoter {
		voters := slices.DeleteFunc(slices.Clone(view.Nodes()), func(o *cluster.Node) bool { return !o.MetaVoter })
		others := slices.DeleteFunc(slices.Clone(voters), func(o *cluster.Node) bool { return o.ID == node.ID || !view.Up(o.ID) })
		n.add(len(voters), len(others))
	}
	return n
}
