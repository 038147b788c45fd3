package node

import (
	"fmt"
	"slices"
	"time"

	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/placement"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/server/http/metrics"
)

// This file says what is wrong with a node and its cluster, for /healthz and the metrics. It reads
// only memory, because it must also answer when no other node does.

// troubles returns a line for each problem that an operator should look at.
func (n *Node) troubles() []string {
	lines := n.health.troubles()
	if rules := n.access.rules; rules != nil && rules.IsRefused() {
		lines = append(lines, "the --hba-file is invalid: the old rules apply, and this node would not start again; see its log")
	}
	for _, line := range []*string{n.access.serverFiles.trouble.Load(), n.access.authorityFile.trouble.Load()} {
		if line != nil {
			lines = append(lines, *line)
		}
	}
	if !n.started() {
		return append(lines, "this node is starting; in a cluster it waits until a majority of the nodes that store the metadata is running")
	}
	lines = append(lines, n.healer.Warnings()...)
	state := n.clusterState()
	if live, all := n.countVoters(state.Nodes, state.Unreachable); isMinority(live, all) {
		lines = append(lines, fmt.Sprintf("the quorum is lost: this node reaches %d of the %d nodes that store the metadata", live, all))
	}
	lines = append(lines, placement.Warnings(state.Nodes, state.Groups, state.Replicas)...)
	if len(state.CatchingUp) > 0 {
		lines = append(lines, placement.CatchUpWarning(state.CatchingUp))
	}
	if len(n.cluster.View().Rescues()) > 0 {
		lines = append(lines, "the tables of recovered groups are not repaired yet; if fasti node recover was interrupted, run it again")
	}
	if waiting := n.waitingArchives.Load(); waiting > 0 { // anybody can read this, so it names no table
		lines = append(lines, fmt.Sprintf("retention waits for archives that fail or make no progress (tables: %d); see fasti.archives", waiting))
	}
	if paused := n.pausedRetentions.Load(); paused > 0 {
		lines = append(lines, fmt.Sprintf("retention is paused, as after a restore (tables: %d); see retention_paused in fasti.tables", paused))
	}
	if !n.meta.Reachable() {
		lines = append(lines, "the metadata store does not answer: a majority of its members is down or unreachable")
	}
	if lines = append(lines, n.clockTroubles()...); n.peers == nil || n.isAlone() {
		return lines
	}
	if skew := n.clock.Skew(); skew != 0 {
		lines = append(lines, fmt.Sprintf("this node's clock differs from the others by %s", skew.Round(time.Second)))
	}
	// The cluster's own warnings miss broken links, because they only say which nodes the manager reaches.
	if !n.serves() {
		lines = append(lines, "this node cannot reach the manager, so it runs no statements")
	}
	for _, other := range state.Nodes {
		if slices.Contains(state.Unreachable, other.ID) && !other.Down && other.State != cluster.NodeDead {
			lines = append(lines, fmt.Sprintf("this node cannot reach node %d", other.ID))
		}
	}
	return lines
}

// clusterState returns this node's picture of the cluster.
//
// The manager records which nodes are down, but it needs a quorum for that. Without a quorum the
// record is frozen, so the nodes that this node cannot reach count as down too.
func (n *Node) clusterState() metrics.ClusterState {
	view := n.cluster.View()
	state := metrics.ClusterState{
		Nodes: view.Nodes(), Groups: view.Groups(), Moves: view.Moves(), Replicas: view.Replicas(),
		Unreachable: n.unreachable(), IsManager: n.managerTerm.Load() != 0, CatchingUp: placement.CatchingUp(view),
		Level: view.Level(), IsLevelHeld: view.IsLevelHeld(),
	}
	if n.reachesMajority(state.Nodes, state.Unreachable) {
		return state
	}
	state.Nodes = slices.Clone(state.Nodes)
	for i, other := range state.Nodes {
		if slices.Contains(state.Unreachable, other.ID) {
			down := *other // the view's descriptors are shared
			down.Down = true
			state.Nodes[i] = &down
		}
	}
	return state
}

func (n *Node) unreachable() []schema.NodeID {
	if n.peers == nil {
		return nil
	}
	return n.peers.Unreachable()
}

// hasQuorum reports whether this node has started and reaches a majority of the metadata's voters.
func (n *Node) hasQuorum() bool {
	return n.started() && n.reachesMajority(n.cluster.View().Nodes(), n.unreachable())
}

// reachesMajority combines two signs of a lost quorum. Connections fail at once when a process dies,
// whereas the probes of the metadata store notice a frozen process sooner.
func (n *Node) reachesMajority(nodes []*cluster.Node, unreachable []schema.NodeID) bool {
	return n.meta.Reachable() && !isMinority(n.countVoters(nodes, unreachable))
}

// countVoters returns how many of the metadata's voters are alive as far as this node knows.
func (n *Node) countVoters(nodes []*cluster.Node, unreachable []schema.NodeID) (live, all int) {
	for _, other := range nodes {
		if !other.MetaVoter {
			continue
		}
		all++
		if other.ID == n.cluster.Node() || !other.Down && other.State != cluster.NodeDead && !slices.Contains(unreachable, other.ID) {
			live++
		}
	}
	return live, all
}

// isMinority is false without voters, because descriptors of the first version lack MetaVoter.
func isMinority(live, all int) bool { return all > 0 && 2*live <= all }
