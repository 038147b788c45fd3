package cluster

import (
	"fmt"
	"math"
	"strings"

	"github.com/dejaq/fasti/meta/schema"
)

const (
	maxUint = math.MaxUint64
	maxNode = math.MaxUint16
)

// NodeState is the stage of a node's life. An operator sets it, except for NodeDead.
type NodeState uint8

// The states of a node. Their numbers are stored.
const (
	// NodeActive is a node that takes replicas, leaders and clients.
	NodeActive NodeState = iota
	// NodeDraining is a node that keeps its replicas, but gives its leaders away and refuses new
	// clients, so that it can be restarted unnoticed.
	NodeDraining
	// NodeDead is a node that has left the cluster for good. No state follows it.
	NodeDead
	// NodeDecommissioning is a draining node that gives its replicas away too. The manager marks
	// it dead when it has none left.
	NodeDecommissioning
)

func (s NodeState) String() string {
	if int(s) >= len(nodeStates) {
		return fmt.Sprintf("NodeState(%d)", uint8(s))
	}
	return nodeStates[s]
}

var nodeStates = [...]string{"active", "draining", "dead", "decommissioning"}

// Node is the descriptor of a node.
type Node struct {
	ID schema.NodeID

	// The node writes the following fields each time it starts.

	Name string
	// Epoch counts the boots of the node, from 1; below 2⁴⁸. It is 0 until the first boot.
	Epoch uint64
	// StartedUs is when it booted, in µs since 2000-01-01 UTC by its clock.
	StartedUs int64
	// Zone is its failure domain. The replicas of a group avoid sharing one.
	Zone string
	// Version is the version of its program.
	Version string
	// Level is the highest cluster level that its program supports.
	Level uint32
	// HoldsLevel keeps the cluster's level from rising.
	HoldsLevel bool
	// SQL and RPC are its addresses, as HOST:PORT; "" when unknown.
	SQL, RPC string
	// Data and Meta are its roles. A data node holds replicas of the data groups. A meta node may
	// be chosen as a MetaMember. A node with neither role is a gateway.
	Data, Meta bool
	// Ephemeral marks a gateway that has no data directory, and so joins anew at each start. It is the only
	// kind of node whose ID can pass to another process; see Cluster.AddNode.
	Ephemeral bool

	// The following fields are written by others, and survive a restart of the node.

	State NodeState
	// StateSinceUs is when an operator last changed State, in µs since 2000-01-01 UTC.
	StateSinceUs int64
	// StateWork is how many leaders (when draining) or replicas (when decommissioning) the node had
	// at StateSinceUs. Progress is reported against it.
	StateWork uint32
	// Down is set by the manager while it does not hear from the node.
	Down bool
	// Full is set by the manager while the node's disk is nearly full.
	Full bool
	// MetaMember is set while the node runs, or is about to run, a member of the metadata store.
	// The system group belongs on the same nodes.
	MetaMember bool
	// MetaVoter is set while that member votes. It only reports what the metadata store says.
	MetaVoter bool
}

// Leaving reports whether the node is being decommissioned or is dead already.
func (n *Node) Leaving() bool { return n.State == NodeDecommissioning || n.State == NodeDead }

// nodeVersion 2 appends Level, StateSinceUs, StateWork, Down, Full, MetaMember and MetaVoter to
// version 1. Version 3 has the same fields, and is used only for an Ephemeral node.
const nodeVersion, ephemeralNodeVersion = 2, 3

// holdSuffix follows the Version of a node that holds the level. The hold cannot have a field of its own,
// because the previous release must read the record, and keep the hold when it changes other fields.
const holdSuffix = "+hold-level"

// appendNode appends the record of n. Numbers are uvarints; a string is its length and its bytes.
func appendNode(dst []byte, n *Node) []byte {
	version := byte(nodeVersion)
	if n.Ephemeral {
		version = ephemeralNodeVersion
	}
	program := n.Version
	if n.HoldsLevel {
		program += holdSuffix
	}
	return schema.AppendRecord(dst, version, func(b []byte) []byte {
		b = appendUvarints(b, uint64(n.State), n.Epoch, uint64(n.StartedUs), bit(n.Data), bit(n.Meta))
		for _, s := range []string{n.Name, n.Zone, program, n.SQL, n.RPC} {
			b = append(appendUvarints(b, uint64(len(s))), s...)
		}
		b = appendUvarints(b, uint64(n.Level), uint64(n.StateSinceUs), uint64(n.StateWork))
		return appendUvarints(b, bit(n.Down), bit(n.Full), bit(n.MetaMember), bit(n.MetaVoter))
	})
}

func decodeNode(id schema.NodeID, src []byte) (*Node, error) {
	version, b, err := schema.OpenRecord(src, ephemeralNodeVersion)
	if err != nil {
		return nil, err
	}
	r := reader{b: b}
	n := &Node{ID: id, State: NodeState(r.uvarint(uint64(len(nodeStates) - 1))), Epoch: r.uvarint(maxEpoch)}
	n.StartedUs = int64(r.uvarint(maxUint))
	n.Data, n.Meta = r.uvarint(1) == 1, r.uvarint(1) == 1
	for _, s := range []*string{&n.Name, &n.Zone, &n.Version, &n.SQL, &n.RPC} {
		*s = r.string()
	}
	n.Version, n.HoldsLevel = strings.CutSuffix(n.Version, holdSuffix)
	if version == 1 {
		// In version 1 every node of the cluster ran a member of the metadata store.
		n.Level, n.MetaMember = 1, n.State != NodeDead
		return n, r.close()
	}
	n.Ephemeral = version == ephemeralNodeVersion
	n.Level = uint32(r.uvarint(math.MaxUint32))
	n.StateSinceUs, n.StateWork = int64(r.uvarint(maxUint)), uint32(r.uvarint(math.MaxUint32))
	for _, flag := range []*bool{&n.Down, &n.Full, &n.MetaMember, &n.MetaVoter} {
		*flag = r.uvarint(1) == 1
	}
	return n, r.close()
}
