package metrics

import (
	"context"
	"slices"
	"strconv"

	"github.com/dejaq/fasti/kv/cluster/move"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/etcd"
	"github.com/dejaq/fasti/meta/placement"
	"github.com/dejaq/fasti/meta/schema"
)

// ClusterState is one node's picture of its cluster.
type ClusterState struct {
	Nodes  []*cluster.Node
	Groups []*cluster.Group
	Moves  []*cluster.Move
	// Replicas is how many a data group should have.
	Replicas int
	// CatchingUp lists the groups that have a voter which is behind.
	CatchingUp []schema.GroupID
	// Unreachable lists the nodes to which this node cannot connect.
	Unreachable []schema.NodeID
	// IsManager is true on the node that is the cluster's manager.
	IsManager bool
	// Level is the cluster's level, and IsLevelHeld says that a node keeps it from rising.
	Level       uint32
	IsLevelHeld bool
}

// stateOf returns the state that fasti.nodes shows, or "unreachable" for a node that is not known
// to be down although this node cannot connect to it.
func (c *ClusterState) stateOf(n *cluster.Node) string {
	switch {
	case n.State == cluster.NodeDead:
		return n.State.String()
	case n.Epoch == 0:
		return "joining"
	case n.Down:
		return "down"
	case slices.Contains(c.Unreachable, n.ID):
		return "unreachable"
	}
	return n.State.String()
}

func nodeLabel(id schema.NodeID) string { return strconv.FormatUint(uint64(id), 10) }

func (c *Collector) addCluster(read func() ClusterState) {
	nodes := c.gauge("fasti_cluster_nodes", "Nodes of the cluster by state, as this node sees them.", "state")
	up := c.gauge("fasti_cluster_node_up", "0 if a member of the cluster is down or unreachable from this node, otherwise 1.", "peer")
	groups := c.gauge("fasti_cluster_groups", "Replication groups of the cluster by state, as this node sees them.", "state")
	manager := c.gauge("fasti_manager", "1 on the node that is the cluster's manager.")
	level := c.gauge("fasti_cluster_level", "The cluster's level, which says which formats its nodes may use.")
	held := c.gauge("fasti_cluster_level_held", "1 while a node of the cluster runs with --hold-level.")
	c.addReader(func(s *samples) {
		state := read()
		// Every state has a series from the start, so that a change from zero is visible.
		counts := map[string]int{"active": 0, "draining": 0, "decommissioning": 0, "joining": 0, "unreachable": 0, "down": 0, "dead": 0}
		for _, n := range state.Nodes {
			name := state.stateOf(n)
			counts[name]++
			if name != "dead" && name != "joining" {
				s.add(up, oneIf(name != "down" && name != "unreachable"), nodeLabel(n.ID))
			}
		}
		for name, count := range counts {
			s.add(nodes, float64(count), name)
		}
		short, lost := placement.DegradedGroups(state.Nodes, state.Groups, state.Replicas)
		for _, id := range state.CatchingUp {
			if !slices.Contains(short, id) && !slices.Contains(lost, id) {
				short = append(short, id)
			}
		}
		s.add(groups, float64(len(state.Groups)-len(short)-len(lost)), "healthy")
		s.add(groups, float64(len(short)), "under_replicated")
		s.add(groups, float64(len(lost)), "unavailable")
		s.add(manager, oneIf(state.IsManager))
		s.add(level, float64(state.Level))
		s.add(held, oneIf(state.IsLevelHeld))
	})
}

func (c *Collector) addMoves(read func() ClusterState, counters *move.Counters) {
	open := c.gauge("fasti_cluster_moves", "Unfinished moves of shards by state, as this node sees them.", "state")
	ended := c.counter("fasti_moves_total", "Moves of shards that this node has switched or undone as the manager.", "outcome")
	copied := c.counter("fasti_move_copied_bytes_total", "Bytes that this node has copied between groups as the manager.")
	merged := c.counter("fasti_merged_shards_total", "Old shards that this node has merged into wider ones as the manager.")
	waiting := c.gauge("fasti_waiting_shards", "Shards that wait to be merged, closed or removed, while this node is the manager.")
	c.addReader(func(s *samples) {
		var counts [cluster.MoveUndoing + 1]float64
		for _, m := range read().Moves {
			counts[m.State]++
		}
		for state, count := range counts {
			s.add(open, count, cluster.MoveState(state).String())
		}
		s.add(ended, float64(counters.Switched.Load()), "switched")
		s.add(ended, float64(counters.Undone.Load()), "undone")
		s.add(copied, float64(counters.CopiedBytes.Load()))
		s.add(merged, float64(counters.MergedShards.Load()))
		if read().IsManager {
			s.add(waiting, float64(counters.WaitingShards.Load()))
		}
	})
}

func (c *Collector) addMetadata(store *etcd.Store) {
	size := c.gauge("fasti_metadata_size_bytes", "Size of this node's file of the metadata store.")
	used := c.gauge("fasti_metadata_used_bytes", "Bytes of that file that hold keys and their recent revisions.")
	quota := c.gauge("fasti_metadata_quota_bytes", "Size to which the file of the metadata store may grow.")
	leader := c.gauge("fasti_metadata_leader", "1 on the node that leads the metadata store.")
	c.addProbe("metadata", func(_ context.Context, s *samples) error {
		if member, ok := store.MemberStatus(); ok {
			s.add(size, float64(member.FileBytes))
			s.add(used, float64(member.UsedBytes))
			s.add(quota, float64(member.QuotaBytes))
			s.add(leader, oneIf(member.IsLeader))
		}
		return nil
	})
}

func (c *Collector) addReplicas(host *replica.Host) {
	held := c.gauge("fasti_replica_groups", "Groups of which this node has a replica.")
	led := c.gauge("fasti_replica_groups_led", "Groups that this node leads.")
	leaderless := c.gauge("fasti_replica_groups_leaderless", "Replicas on this node that know no leader of their group.")
	cache := c.gauge("fasti_shard_cache_bytes", "Memory of the rows and index entries of busy shards.")
	appended := c.gauge("fasti_append_only_bytes", "Journals that this node would have to replay to lead their groups.")
	c.addReader(func(s *samples) {
		groups := host.Groups()
		var numLed, numLeaderless float64
		for _, g := range groups {
			numLed += oneIf(g.Serving() != 0)
			numLeaderless += oneIf(g.Leader() == 0)
		}
		s.add(held, float64(len(groups)))
		s.add(led, numLed)
		s.add(leaderless, numLeaderless)
	})

	logBytes := c.gauge("fasti_replica_log_bytes", "Bytes of Raft log held for all groups.")
	prepared := c.gauge("fasti_replica_prepared", "Transactions prepared and not resolved.")
	shards := c.gauge("fasti_replica_shards", "Shards held.")
	unapplied := c.gauge("fasti_replica_unapplied_entries", "Committed log entries that this node has not applied yet.")
	lag := c.gauge("fasti_replica_lag_entries", "Committed log entries that a node lacks in the groups that this node leads.", "peer")
	// Info waits for the group's Raft worker, which a stalled disk can block.
	c.addProbe("replicas", func(_ context.Context, s *samples) error {
		var sum replica.GroupInfo
		lagOf := map[schema.NodeID]uint64{}
		for _, g := range host.Groups() {
			info := g.Info()
			sum.LogBytes += info.LogBytes
			sum.Prepared += info.Prepared
			sum.Shards += info.Shards
			sum.Committed += info.Committed
			sum.Applied += info.Applied
			addLag(lagOf, &info)
		}
		s.add(logBytes, float64(sum.LogBytes))
		s.add(prepared, float64(sum.Prepared))
		s.add(shards, float64(sum.Shards))
		s.add(unapplied, float64(sum.Committed-sum.Applied))
		for node, entries := range lagOf {
			s.add(lag, float64(entries), nodeLabel(node))
		}
		cached, inJournals := host.Rows().Usage()
		s.add(appended, float64(inJournals))
		s.add(cache, float64(cached))
		return nil
	})
}

// addLag adds how far the other voters of a group are behind its leader. Learners are left out,
// because a replica that is being built is expected to be behind.
func addLag(lagOf map[schema.NodeID]uint64, info *replica.GroupInfo) {
	for _, r := range info.Replicas {
		if info.Leading && r.ID != info.Replica && !r.Learner {
			// A follower may have entries that are not committed yet.
			lagOf[schema.ReplicaNode(r.ID)] += info.Committed - min(r.Match, info.Committed)
		}
	}
}
