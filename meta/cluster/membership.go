package cluster

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/dejaq/fasti/meta/etcd"
	"github.com/dejaq/fasti/meta/schema"
)

// A group, like the metadata store, has Copies voters to survive one failure, or MaxCopies to survive two.
const (
	Copies    = 3
	MaxCopies = 5
)

// RefusedError says, in words for an operator, why a change of the membership is not allowed.
type RefusedError struct{ Reason string }

func (e *RefusedError) Error() string { return e.Reason }

func refuse(format string, args ...any) error { return &RefusedError{fmt.Sprintf(format, args...)} }

// Applicant describes a node that wants to join.
type Applicant struct {
	// RPC is the address at which the other nodes reach it.
	RPC string
	// Data and Meta are its roles.
	Data, Meta bool
	// Levels are those that its program supports.
	Levels Levels
	// HoldsLevel is Node.HoldsLevel. It counts before the first boot, because the applicant may replace
	// the only other node that kept the level from rising.
	HoldsLevel bool
	// Replace is a node that is lost for good and is to be marked dead, or 0. The caller has
	// checked that this node does not run.
	Replace schema.NodeID
	// Unattended says that no operator has chosen Replace. No group may then lose its majority by it.
	Unattended bool
	// Ephemeral is Node.Ephemeral. The caller has checked that no other process runs at the address.
	Ephemeral bool
	// IsBanned, which an Ephemeral applicant needs, reports whether an ID must never be used again.
	IsBanned func(schema.NodeID) bool
}

// AddNode registers a node that is about to join, unless the cluster would then have more than
// maxNodes nodes. It returns an ID that no other node has ever had. If the applicant repeats its
// request before it has booted, it gets the same ID. Any node may call AddNode.
//
// An ephemeral applicant gets the ID of an earlier ephemeral node if it can, because its restarts would
// otherwise use up the IDs. Such a node has stored nothing, so this is no different from its restart.
func (c *Cluster) AddNode(ctx context.Context, a Applicant, maxNodes int) (id schema.NodeID, err error) {
	if err := a.Levels.check(c.View().Level()); err != nil {
		return 0, err
	}
	err = c.editNodes(ctx, func(nodes []*Node) (changed []*Node, err error) {
		if a.Replace != 0 {
			lost, err := markReplaced(nodes, a)
			if err != nil {
				return nil, err
			}
			if a.Unattended {
				if err := checkMajorities(nodes, c.View().groups, lost.ID); err != nil {
					return nil, err
				}
			}
			changed = append(changed, lost)
		}
		live := slices.DeleteFunc(slices.Clone(nodes), func(n *Node) bool { return n.State == NodeDead })
		if heir := inherit(nodes, a); heir != nil && len(live) < maxNodes {
			id = heir.ID
			return append(slices.DeleteFunc(changed, func(n *Node) bool { return n.ID == id }), heir), nil
		}
		if i := slices.IndexFunc(live, func(n *Node) bool { return n.RPC == a.RPC }); i >= 0 {
			if id = live[i].ID; live[i].Epoch > 0 {
				return nil, refuse("node %d has the address %s; if its data directory is lost, add --replace %d", id, a.RPC, id)
			}
			return changed, nil
		}
		last := nodes[len(nodes)-1].ID
		switch {
		case len(live) >= maxNodes:
			return nil, refuse("it has %d nodes already, and more are not supported; --replace takes the place of one that is lost", len(live))
		case last == maxNode:
			return nil, refuse("all %d node IDs have been used", maxNode)
		}
		id = last + 1
		return append(changed, &Node{ID: id, RPC: a.RPC, Data: a.Data, Meta: a.Meta, Ephemeral: a.Ephemeral, Level: a.Levels.Max, HoldsLevel: a.HoldsLevel}), nil
	})
	return id, err
}

// inherit returns the descriptor with which an ephemeral applicant takes over the ID of an earlier one,
// or nil. That is the node which had its address, or else one that has left.
func inherit(nodes []*Node, a Applicant) *Node {
	if !a.Ephemeral {
		return nil
	}
	i := slices.IndexFunc(nodes, func(n *Node) bool { return n.RPC == a.RPC && n.State != NodeDead })
	if i < 0 {
		i = slices.IndexFunc(nodes, func(n *Node) bool { return n.Ephemeral && n.State == NodeDead && !a.IsBanned(n.ID) })
	}
	if i < 0 || !nodes[i].Ephemeral {
		return nil
	}
	return &Node{ID: nodes[i].ID, Name: nodes[i].Name, Epoch: nodes[i].Epoch, RPC: a.RPC, Ephemeral: true, Level: a.Levels.Max, HoldsLevel: a.HoldsLevel}
}

// Retire marks an ephemeral node dead, because its process has ended. It does nothing if the descriptor
// has passed to another process since the caller read it. Any node may call it.
func (c *Cluster) Retire(ctx context.Context, seen *Node) error {
	return c.editNodes(ctx, func(nodes []*Node) ([]*Node, error) {
		n := findNode(nodes, seen.ID)
		if n == nil || !n.Ephemeral || n.State == NodeDead || n.Epoch != seen.Epoch || n.RPC != seen.RPC || n.Down != seen.Down {
			return nil, nil
		}
		n.markLost()
		return []*Node{n}, nil
	})
}

// markReplaced marks the node dead whose place the applicant takes, and returns it.
func markReplaced(nodes []*Node, a Applicant) (*Node, error) {
	lost := findNode(nodes, a.Replace)
	switch {
	case lost == nil:
		return nil, refuse("there is no node %d to be replaced", a.Replace)
	case lost.State == NodeDead:
	case lost.MetaVoter && !a.Meta && countStaying(nodes, lost, hasMetaRole) < Copies:
		return nil, refuse("node %d stores the metadata, so its replacement needs the role meta", lost.ID)
	case lost.Data && !a.Data && countStaying(nodes, lost, hasDataRole) < Copies:
		return nil, refuse("node %d stores data, so its replacement needs the role data", lost.ID)
	}
	lost.markLost()
	return lost, nil
}

func (n *Node) markLost() {
	if !n.Leaving() {
		n.StateSinceUs, n.StateWork = 0, 0 // they would suggest a decommission
	}
	n.State = NodeDead
}

// checkMajorities returns an error if a group of a lost node has no majority without the dead nodes.
// That is no refusal, because the applicant should wait for the repairs or for an operator.
func checkMajorities(nodes []*Node, groups []*Group, lost schema.NodeID) error {
	isAlive := func(id schema.NodeID) bool {
		n := findNode(nodes, id)
		return n != nil && n.State != NodeDead
	}
	for _, g := range groups {
		if _, has := g.ReplicaOn(lost); has && !g.HasMajority(isAlive) {
			return fmt.Errorf("group %d has no majority without node %d; bring its data directory back, or run fasti node recover %[2]d", g.ID, lost)
		}
	}
	return nil
}

// RequestNodeState carries out an operator's wish to drain a node, to decommission it, or to make
// it active again. The manager then moves leaders and replicas accordingly. It returns ErrNoNode or
// a *RefusedError. Any node may call it.
func (c *Cluster) RequestNodeState(ctx context.Context, id schema.NodeID, state NodeState) error {
	return c.editNodes(ctx, func(nodes []*Node) ([]*Node, error) {
		n := findNode(nodes, id)
		if n == nil {
			return nil, ErrNoNode
		}
		if n.State == state || n.State == NodeDead && state == NodeDecommissioning {
			return nil, nil
		}
		if err := checkTransition(nodes, n, state); err != nil {
			return nil, err
		}
		if state == NodeDecommissioning && n.Data && n.Epoch > 0 && c.View().fiveReplicas && countStaying(nodes, n, hasDataRole) < MaxCopies {
			return nil, refuse("five replicas need five data nodes; add a node, or run SELECT fasti.group_replicas(3)")
		}
		n.State, n.StateSinceUs = state, c.opts.Now().UnixMicro()-postgresEpochUs
		n.StateWork = uint32(c.View().WorkLeft(n))
		return []*Node{n}, nil
	})
}

// checkTransition returns why an operator may not give n the state, or nil.
func checkTransition(nodes []*Node, n *Node, state NodeState) error {
	takesClients := func(n *Node) bool { return n.State == NodeActive && !n.Down }
	data, meta := countStaying(nodes, n, hasDataRole), countStaying(nodes, n, hasMetaRole)
	switch {
	case n.State == NodeDead:
		return refuse("node %d has left the cluster for good", n.ID)
	case state == NodeDead:
		return refuse("node %d must be decommissioned or replaced to become dead", n.ID)
	case state == NodeActive:
	case state == NodeDraining && n.State == NodeDecommissioning:
		return refuse("node %d is being decommissioned", n.ID)
	case countStaying(nodes, n, takesClients) == 0:
		return refuse("node %d is the last node that takes clients", n.ID)
	case state == NodeDraining || n.Epoch == 0:
	case n.Data && data < Copies:
		return refuse("decommissioning node %d would leave %d data nodes, and %d are needed", n.ID, data, Copies)
	case n.MetaMember && meta < Copies:
		return refuse("decommissioning node %d would leave %d nodes with the role meta, and %d are needed", n.ID, meta, Copies)
	}
	return nil
}

// WorkLeft returns how many groups keep a node from completing its state: those that it leads if it
// is draining, and those of which it has a replica if it is being decommissioned.
func (v *View) WorkLeft(n *Node) (groups int) {
	for _, g := range v.Groups() {
		switch s := v.GroupStatus(g.ID); {
		case n.State == NodeDraining && s != nil && s.Leader == n.ID,
			n.State == NodeDecommissioning && slices.ContainsFunc(g.Replicas, func(r Replica) bool { return r.Node == n.ID }):
			groups++
		}
	}
	return groups
}

func hasDataRole(n *Node) bool { return n.Data }
func hasMetaRole(n *Node) bool { return n.Meta }

// countStaying counts the nodes other than except that have booted, are not leaving, and match.
func countStaying(nodes []*Node, except *Node, match func(*Node) bool) (count int) {
	for _, n := range nodes {
		if n != except && n.Epoch > 0 && !n.Leaving() && match(n) {
			count++
		}
	}
	return count
}

func findNode(nodes []*Node, id schema.NodeID) *Node {
	if i := slices.IndexFunc(nodes, func(n *Node) bool { return n.ID == id }); i >= 0 {
		return nodes[i]
	}
	return nil
}

// editNodes passes all descriptors to edit and stores those that it returns. The write needs no
// fence, because it is conditioned on every descriptor that was read: two operators cannot both
// take away the last spare node. After a conflict or an unknown outcome edit is called again.
func (c *Cluster) editNodes(ctx context.Context, edit func(nodes []*Node) ([]*Node, error)) error {
	return c.store.Retry(ctx, func(ctx context.Context) error {
		nodes, unchanged, err := c.readNodes(ctx)
		if err != nil {
			return err
		}
		changed, err := edit(nodes)
		if err != nil {
			return err
		}
		txn := etcd.Txn{If: unchanged}
		for _, n := range changed {
			txn.Then = append(txn.Then, etcd.Put(nodeKey(n.ID), appendNode(nil, n)))
		}
		res, err := c.store.Txn(ctx, txn)
		if err != nil {
			return err
		}
		if !res.OK {
			return etcd.ErrConflict
		}
		_, err = c.mirror.Settle(ctx, res.Rev)
		return err
	})
}

// readNodes returns the newest descriptors in the order of their IDs, and conditions that hold
// until a node is added or the descriptor of a live node changes.
func (c *Cluster) readNodes(ctx context.Context) (nodes []*Node, unchanged []etcd.Cond, err error) {
	kvs, _, err := c.store.List(ctx, nodePrefix)
	if err != nil {
		return nil, nil, err
	}
	var last schema.NodeID
	for _, kv := range kvs {
		id, err := strconv.ParseUint(strings.TrimPrefix(kv.Key, nodePrefix), 10, 16)
		if err != nil {
			return nil, nil, fmt.Errorf("%w: key %q", schema.ErrCorrupt, kv.Key)
		}
		n, err := decodeNode(schema.NodeID(id), kv.Value)
		if err != nil {
			return nil, nil, err
		}
		nodes, last = append(nodes, n), max(last, n.ID)
		if n.State != NodeDead {
			unchanged = append(unchanged, etcd.Cond{Key: kv.Key, ModRev: kv.ModRev})
		}
	}
	slices.SortFunc(nodes, func(a, b *Node) int { return int(a.ID) - int(b.ID) })
	return nodes, append(unchanged, etcd.Cond{Key: nodeKey(last + 1)}), nil
}
