package heal

import (
	"slices"

	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/schema"
)

// fault is what is wrong with a replica. A leader hands its group to a replica with a lesser fault.
type fault int

const (
	healthy fault = iota
	full
	slow
	damaged
	stalled
	unreachable
)

// condition is what a node tells its peers about itself.
type condition struct {
	Syncs syncTimes `json:"syncs"`
	Full  bool      `json:"full"`
	// Damaged has the IDs of the damaged replicas.
	Damaged map[schema.GroupID]uint64 `json:"damaged"`
}

// suspect reports whether the node may have a fault, depending on how its peers are.
func (c condition) suspect() bool {
	return c.Full || len(c.Damaged) > 0 || c.Syncs.comparedTo(syncTimes{}) != healthy
}

// diagnosis has the conditions of this node and of the peers that have answered.
type diagnosis map[schema.NodeID]condition

// disk returns the fault that a node's disk has in comparison with at least half of the others.
func (d diagnosis) disk(node schema.NodeID) fault {
	var verdicts []fault
	for id, peer := range d {
		if id != node {
			verdicts = append(verdicts, d[node].Syncs.comparedTo(peer.Syncs))
		}
	}
	if len(verdicts) == 0 {
		return healthy
	}
	slices.Sort(verdicts)
	return verdicts[len(verdicts)/2]
}

// fault returns the worst fault of a group's replica on a node.
func (d diagnosis) fault(node schema.NodeID, group schema.GroupID) fault {
	switch c, answered := d[node]; {
	case !answered:
		return unreachable
	case c.Damaged[group] != 0:
		return max(damaged, d.disk(node))
	case c.Full && group != schema.SystemGroup: // that group does not grow
		return max(full, d.disk(node))
	}
	return d.disk(node)
}

// canSpare reports whether a group has a majority that can take writes without a node. That must hold
// for Raft's voters as well as the descriptor's, because a change from the former to the latter needs both.
func (d diagnosis) canSpare(node schema.NodeID, g *cluster.Group, raftVoters []uint64) bool {
	fit := func(id schema.NodeID) bool {
		return id != node && d.fault(id, g.ID) < damaged && (!d[id].Full || g.ID == schema.SystemGroup)
	}
	votes := 0
	for _, voter := range raftVoters {
		if fit(schema.ReplicaNode(voter)) {
			votes++
		}
	}
	return 2*votes > len(raftVoters) && g.HasMajority(fit)
}
