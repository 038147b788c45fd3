package cluster

import (
	"context"
	"fmt"
	"math"
	"slices"

	"github.com/dejaq/fasti/meta/etcd"
	"github.com/dejaq/fasti/meta/schema"
)

// A cluster's level says which messages and stored formats its nodes may use. A program supports a
// range of levels, and only runs in a cluster whose level is in that range. The level rises when
// the programs of all nodes support a higher one, so nodes can be upgraded one at a time. Code that
// introduces a new message or format raises MaxLevel, and uses it only once View.Level has got there.
// A node can hold the level (Node.HoldsLevel), so that the previous release can still take over again.
//
// The code has no branches for the levels below MinLevel, which follows the releases. It still reads all that
// they have stored: a lower cluster stops its nodes, and the first to start again calls Cluster.Lift.
const (
	// MinLevel is the lowest level at which this program runs.
	MinLevel = 15
	// MaxLevel is the highest.
	MaxLevel = 17
	// PreviousLevel is the MaxLevel of the previous release. A node that holds the level founds a cluster there.
	PreviousLevel = 16

	// LevelLockPurposes lets a request for row locks carry a purpose and a deadlock timeout. An earlier release would refuse it.
	LevelLockPurposes = 16

	// LevelKeptRollups lets a dropped continuous aggregate keep its definition and its state. An earlier
	// release would bring it back as a broken table.
	LevelKeptRollups = 16
	// LevelRollupChanges lets a continuous aggregate get another query. An earlier release would go on using
	// the stored rows of the old one.
	LevelRollupChanges = 16
	// LevelBundles lets the calls for the groups of one node travel as one request. An earlier release lacks that request.
	LevelBundles = 16
	// LevelLockedRows lets the answer to a request for locks bring the rows, and say which further rows are free.
	LevelLockedRows = 16
	// LevelQuotas lets a table have a max_size. An earlier release would ignore and forget it.
	LevelQuotas = 16
	// LevelArchives lets a table have an archive. An earlier release would drop its slices without one.
	LevelArchives = 16
	// LevelDropRecords stores when slices were dropped. An earlier release would drop slices without that record.
	LevelDropRecords = 16
	// LevelTimeline stores how timestamps relate to dates. An earlier release would not keep that record up to date.
	LevelTimeline = 16
	// LevelBackupMarkers lets a node ask others whether they see a directory for backups. An earlier release lacks the call.
	LevelBackupMarkers = 16

	// LevelFollowerReads lets a follower ask its leader how far it must catch up for a read. An earlier release lacks that request.
	LevelFollowerReads = 17
	// LevelSharedNext lets one request take values of several sequences. An earlier release lacks that request.
	LevelSharedNext = 17
	// LevelClientLoads adds the queues for cores and the nodes of clients to the manager's surveys. An earlier release would refuse them.
	LevelClientLoads = 17
	// LevelConcurrentMoves lets several moves copy at once. An earlier release would end one export when the next begins.
	LevelConcurrentMoves = 17
	// LevelSenderShards lets a node choose the group of an overflow shard. An earlier release would choose another.
	LevelSenderShards = 17
	// LevelRowSizes lets a write state the size of its row. An earlier release would count that row twice.
	LevelRowSizes = 17
	// LevelAnalytics brings median, IGNORE NULLS and the types that are types.ID.IsAnalytic. An earlier release lacks them.
	LevelAnalytics = 17
	// LevelSenderMappings lets a table record how points map to its columns. An earlier release would forget that record.
	LevelSenderMappings = 17
	// LevelTableZones lets a table record the time zone of its local times. An earlier release would forget that zone.
	LevelTableZones = 17
	// LevelPurgeRecords lets a continuous aggregate record the buckets that TRUNCATE may thaw. An earlier release would not update that record.
	LevelPurgeRecords = 17
	// LevelNotifyTurns lets commits with notifications take their turns at the manager. An earlier release lacks those requests.
	LevelNotifyTurns = 17
	// LevelResourceLabels adds the label otel_resource to series. An earlier release would store the same counters in other series.
	LevelResourceLabels = 17
	// LevelMembershipOptions lets a membership have its own INHERIT and SET. An earlier release would grant both.
	LevelMembershipOptions = 17
	// LevelMaintain adds the privilege MAINTAIN and the role pg_maintain. An earlier release could not revoke them.
	LevelMaintain = 17
	// LevelAggregates allows CREATE AGGREGATE. An earlier release would take the aggregate for a function.
	LevelAggregates = 17
	// LevelArchiveHistory lets a table record its archive's folders and conversions, and a view read an archive.
	// An earlier release would forget them, and lacks read_parquet.
	LevelArchiveHistory = 17
	// LevelUnvalidatedNotNull allows NOT NULL … NOT VALID. An earlier release would take it for a CHECK.
	LevelUnvalidatedNotNull = 17
)

// Levels is the range of levels that a program supports.
type Levels struct{ Min, Max uint32 }

// check returns a *RefusedError unless the program can run in a cluster of the level.
func (l Levels) check(level uint32) error {
	switch {
	case level > l.Max:
		return refuse("the cluster is at level %d, and this node's release supports levels up to %d: upgrade the node", level, l.Max)
	case level < l.Min:
		return refuse("the cluster is at level %d, and this node's release needs level %d: upgrade its nodes first", level, l.Min)
	}
	return nil
}

// Level returns the cluster's level.
func (v *View) Level() uint32 { return v.level }

// IsLevelHeld reports whether a node keeps the level from rising. It does so even while it is down.
func (v *View) IsLevelHeld() bool { return slices.ContainsFunc(v.nodes, isHolder) }

func isHolder(n *Node) bool { return n.HoldsLevel && n.State != NodeDead }

// UntilUpgraded is the result of View.UntilLevelRises if no node holds the level.
const UntilUpgraded = "until every node of the cluster has been upgraded"

// UntilLevelRises says what an operator must do to get the features of a higher level. The text
// completes a message such as "this feature is not supported".
func (v *View) UntilLevelRises() string {
	switch {
	case !v.IsLevelHeld():
		return UntilUpgraded
	case slices.ContainsFunc(v.nodes, func(n *Node) bool { return n.Level < MaxLevel && n.State != NodeDead }):
		return UntilUpgraded + ", and none runs with --hold-level"
	}
	return "until every node that runs with --hold-level has been restarted without it"
}

// RaiseLevel raises the cluster's level to the highest that all live nodes support, unless one of
// them holds it. Only the manager may call it.
func (c *Cluster) RaiseLevel(ctx context.Context) error {
	if v := c.View(); commonLevel(v.Nodes()) <= v.level {
		return nil
	}
	_, err := c.update(ctx, func(ctx context.Context, v *View) ([]etcd.Txn, error) {
		// A node may boot with an older release or with a hold meanwhile. Then the conditions fail.
		nodes, unchanged, err := c.readNodes(ctx)
		level := commonLevel(nodes)
		if err != nil || level <= v.level {
			return nil, err
		}
		return []etcd.Txn{{If: unchanged, Then: []etcd.Op{etcd.Put(clusterKey, encodeCluster(v.id, level))}}}, nil
	})
	if err != nil {
		return fmt.Errorf("cluster: raise the level: %w", err)
	}
	return nil
}

// IsOutdated reports whether a node has last run a release below MinLevel. It may still run, if it was
// cut off during Lift, and would misread what the others send.
func (v *View) IsOutdated(id schema.NodeID) bool {
	n := v.Node(id)
	return n != nil && n.Level < MinLevel
}

// Lift takes a cluster below MinLevel there, unless nodes of another release are running. Then it changes
// nothing and returns those. A node that is down does not count, because its release will refuse to start.
func (c *Cluster) Lift(ctx context.Context, isRunning func(schema.NodeID) bool) (others []schema.NodeID, err error) {
	err = c.store.Retry(ctx, func(ctx context.Context) error {
		others = nil
		record, _, _, err := c.store.Get(ctx, clusterKey)
		if err != nil {
			return err
		}
		id, level, err := decodeCluster(record.Value)
		if err != nil {
			return err
		}
		if level >= c.opts.Levels.Min {
			_, err = c.mirror.Wait(ctx, record.ModRev)
			return err
		}
		nodes, unchanged, err := c.readNodes(ctx)
		if err != nil {
			return err
		}
		for _, n := range nodes {
			if n.Level < c.opts.Levels.Max && n.State != NodeDead && isRunning(n.ID) {
				others = append(others, n.ID)
			}
		}
		if len(others) > 0 {
			return nil
		}
		// A node that boots meanwhile, with whatever release, makes the conditions fail.
		res, err := c.store.Txn(ctx, etcd.Txn{
			If:   append(unchanged, etcd.Cond{Key: clusterKey, ModRev: record.ModRev}),
			Then: []etcd.Op{etcd.Put(clusterKey, encodeCluster(id, c.opts.Levels.Min))},
		})
		if err != nil {
			return err
		}
		if !res.OK {
			return etcd.ErrConflict
		}
		_, err = c.mirror.Settle(ctx, res.Rev)
		return err
	})
	return others, err
}

// commonLevel returns the highest level that all live nodes support. It returns 0 if there are none,
// or if one of them holds the level.
func commonLevel(nodes []*Node) uint32 {
	level, found := uint32(math.MaxUint32), false
	for _, n := range nodes {
		if n.State != NodeDead {
			level, found = min(level, n.Level), true
		}
	}
	if !found || slices.ContainsFunc(nodes, isHolder) {
		return 0
	}
	return level
}

// clusterVersion 1 is the cluster's ID as text. Version 2 puts the level before it, as a uvarint.
const clusterVersion = 2

func encodeCluster(id string, level uint32) []byte {
	return schema.AppendRecord(nil, clusterVersion, func(b []byte) []byte { return append(appendUvarints(b, uint64(level)), id...) })
}

func decodeCluster(src []byte) (id string, level uint32, err error) {
	version, b, err := schema.OpenRecord(src, clusterVersion)
	if err != nil || version == 1 {
		return string(b), 1, err
	}
	r := reader{b: b}
	level = uint32(r.uvarint(math.MaxUint32))
	return string(r.b), level, r.err
}
