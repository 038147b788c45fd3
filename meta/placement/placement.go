package placement

import (
	"cmp"
	"time"

	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/schema"
)

// Replicas is the least number of replicas that a group has in a cluster of at least as many nodes.
const Replicas = 3

// Policy holds the limits that plans follow. Zero fields get their defaults.
type Policy struct {
	// RepairAfter is how long a node must be silent before its replicas are rebuilt elsewhere.
	// Default 5 minutes.
	RepairAfter time.Duration
	// GroupsPerNode is the number of open groups for each data node, from three data nodes on.
	// More groups spread load more finely, but each costs heartbeats, and a scan has to confirm
	// the leader of each. Default 4.
	GroupsPerNode int
	// SealBytes and SealShards are the sizes at which a group stops taking new shards, so that it
	// stays quick to copy. Defaults 32 GiB and 1,000,000, which is about 10,000 slice groups.
	SealBytes  int64
	SealShards int
}

func (p Policy) withDefaults() Policy {
	p.RepairAfter = cmp.Or(p.RepairAfter, 5*time.Minute)
	p.GroupsPerNode = cmp.Or(p.GroupsPerNode, 4)
	p.SealBytes = cmp.Or(p.SealBytes, 32<<30)
	p.SealShards = cmp.Or(p.SealShards, 1_000_000)
	return p
}

// downAfter is how long a node must be silent to be marked as down, unless RepairAfter is shorter.
const downAfter = 10 * time.Second

// Report is what a node says about itself.
type Report struct {
	// Full is set while the disk is nearly full. Room is how many more bytes fit until then.
	Full bool  `json:"full,omitempty"`
	Room int64 `json:"room"`
	// Leads has an entry for each group that the node leads.
	Leads []Lead `json:"leads,omitempty"`
	Health
}

// Health is what is wrong with a node that still answers.
type Health struct {
	// Sick is set while the node should get no leaders. It gives away those that it has by itself.
	Sick bool `json:"sick,omitempty"`
	// Stalled is set while the node's disk does not answer. The node then counts as silent.
	Stalled bool `json:"stalled,omitempty"`
	// Damaged lists the replicas that have to be rebuilt.
	Damaged []Damage `json:"damaged,omitempty"`
}

// Damage names a replica that has data in a corrupt file.
type Damage struct {
	Group   schema.GroupID `json:"group"`
	Replica uint64         `json:"replica"`
	// SoundCopy is another replica whose files have been read without an error since, 0 for none.
	SoundCopy uint64 `json:"sound_copy,omitempty"`
}

// Lead is what the leader of a group says about it.
type Lead struct {
	Group schema.GroupID `json:"group"`
	Term  uint64         `json:"term"`
	// Generation is the newest generation of the descriptor with which Raft's members agree.
	Generation uint64 `json:"generation"`
	// Voters are Raft's voters. CaughtUp are the replicas that answer and have nearly all of the log.
	Voters   []uint64 `json:"voters"`
	CaughtUp []uint64 `json:"caught_up"`
	// Bytes is the size of the live rows and index entries.
	Bytes  int64 `json:"bytes,omitempty"`
	Shards int   `json:"shards,omitempty"`
	// Transactions counts prepared transactions and the outcomes that others may still ask for.
	Transactions int `json:"transactions,omitempty"`
	// HandingTo is the node to which the leader is about to hand the group, 0 for none.
	HandingTo schema.NodeID `json:"handing_to,omitempty"`
}

// State is the input of a round. Next does not modify it.
type State struct {
	// Nodes and Groups are the stored descriptors, in the order of their IDs.
	Nodes  []*cluster.Node
	Groups []*cluster.Group
	// Reports has the nodes that currently answer. Only these are given anything new.
	Reports map[schema.NodeID]*Report
	// Silent says for how long each of the other nodes has not answered this manager.
	Silent map[schema.NodeID]time.Duration
	// Replicas and Repairs are those of cluster.View. Replicas may be 0 for three.
	Replicas int
	Repairs  []schema.NodeID
	// MovingShards is set while shards move between groups. Their plan relies on the present leaders.
	MovingShards bool
}

// Plan is the result of a round.
type Plan struct {
	// Nodes are the nodes whose descriptors have to change.
	Nodes []NodeChange
	// Groups are new descriptors, each one generation after the stored one. A descriptor of
	// generation 1 creates a group.
	Groups []*cluster.Group
	// Remove are sealed groups that have become empty.
	Remove    []schema.GroupID
	Handovers []Handover
}

// NodeChange has the new flags of a node.
type NodeChange struct {
	ID         schema.NodeID
	Down, Full bool
	// Decommissioned means that the node was being decommissioned and has no replicas left.
	Decommissioned bool
}

// Handover asks the leader of a group to hand it to another node.
type Handover struct {
	Group schema.GroupID `json:"group"`
	From  schema.NodeID  `json:"from"`
	To    schema.NodeID  `json:"to"`
}

// Empty reports whether there is nothing to do at the moment.
func (p *Plan) Empty() bool {
	return len(p.Nodes)+len(p.Groups)+len(p.Remove)+len(p.Handovers) == 0
}

// Next returns the next steps. The same input always gives the same plan.
func Next(s State, policy Policy) Plan {
	p := newPlanner(s, policy.withDefaults())
	for _, g := range p.groups {
		p.advance(g)
	}
	p.rebuildDamaged()
	for _, step := range []func(*group){p.repair, p.fill, p.trim, p.evacuate, p.separateZones} {
		for _, g := range p.groups {
			if g.ready() {
				step(g)
			}
		}
	}
	p.resize()
	p.copyHome()
	p.evenReplicas()
	p.evenBytes()
	p.placeLeaders(!s.MovingShards)
	for _, g := range p.groups {
		if g.changed {
			p.plan.Groups = append(p.plan.Groups, &g.Group)
		}
	}
	return p.plan
}
