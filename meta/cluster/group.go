package cluster

import (
	"fmt"

	"github.com/dejaq/fasti/meta/schema"
)

// GroupState says what a group may take.
type GroupState uint8

// An open group takes new shards, a sealed one keeps those it has, and the system
// group never has any.
const (
	GroupOpen GroupState = iota
	GroupSealed
	GroupSystem
)

func (s GroupState) String() string {
	if int(s) >= len(groupStates) {
		return fmt.Sprintf("GroupState(%d)", uint8(s))
	}
	return groupStates[s]
}

var groupStates = [...]string{"open", "sealed", "system"}

// Group is the descriptor of a replication group: what should be. What is, its
// leader says in a GroupStatus.
type Group struct {
	ID    schema.GroupID
	State GroupState
	// Generation grows with every change of the descriptor.
	Generation uint64
	Replicas   []Replica
}

// Replica is one copy of a group.
type Replica struct {
	// ID is made by schema.ReplicaID, and is never reused in the group.
	ID   uint64
	Node schema.NodeID
	// Learner is set while the replica has no vote.
	Learner bool
	// Leaving tells the leader to remove the replica from Raft. Its node keeps it until the
	// descriptor no longer lists it.
	Leaving bool
	// Replaces is the ID of the voter that leaves when this learner gets its vote, 0 for none.
	Replaces uint64
}

// Voter reports whether the replica is meant to vote.
func (r Replica) Voter() bool { return !r.Learner && !r.Leaving }

// ReplicaOn returns the replica of the group on a node.
func (g *Group) ReplicaOn(node schema.NodeID) (Replica, bool) {
	for _, r := range g.Replicas {
		if r.Node == node {
			return r, true
		}
	}
	return Replica{}, false
}

// groupVersion 2 adds Leaving and Replaces to each replica.
const groupVersion = 2

// appendGroup appends the record of g as uvarints: state, generation, number of replicas, and for
// each replica its ID, node, learner (0 or 1), leaving (0 or 1) and the ID that it replaces.
func appendGroup(dst []byte, g *Group) []byte {
	return schema.AppendRecord(dst, groupVersion, func(b []byte) []byte {
		b = appendUvarints(b, uint64(g.State), g.Generation, uint64(len(g.Replicas)))
		for _, r := range g.Replicas {
			b = appendUvarints(b, r.ID, uint64(r.Node), bit(r.Learner), bit(r.Leaving), r.Replaces)
		}
		return b
	})
}

func decodeGroup(id schema.GroupID, src []byte) (*Group, error) {
	version, b, err := schema.OpenRecord(src, groupVersion)
	if err != nil {
		return nil, err
	}
	r := reader{b: b}
	g := &Group{ID: id, State: GroupState(r.uvarint(uint64(GroupSystem))), Generation: r.uvarint(maxUint)}
	for n := r.uvarint(uint64(len(r.b)) / 3); n > 0 && r.err == nil; n-- {
		replica := Replica{ID: r.uvarint(maxUint), Node: schema.NodeID(r.uvarint(maxNode)), Learner: r.uvarint(1) == 1}
		if version > 1 {
			replica.Leaving, replica.Replaces = r.uvarint(1) == 1, r.uvarint(maxUint)
		}
		g.Replicas = append(g.Replicas, replica)
	}
	return g, r.close()
}
