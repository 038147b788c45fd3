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
// Level 1 stands for the releases before levels existed, which cannot run beside later ones. Every
// later release supports MinLevel, so the first node that boots takes a lower cluster there at once.
const (
	// MinLevel is the lowest level that this program supports.
	MinLevel = 5
	// MaxLevel is the highest.
	MaxLevel = 16
	// PreviousLevel is the MaxLevel of the previous release. A node that holds the level founds a cluster there.
	PreviousLevel = 15

	// LevelLagMarks lets a node ask the oracle for the timestamp of a time. An earlier release lacks the call.
	LevelLagMarks = 15

	// LevelScheduledCommits lets a large transaction commit at a timestamp in the near future. An earlier
	// release would stop at its prepare record, and lacks the calls.
	LevelScheduledCommits = 14

	// LevelPackedIndexes lets position lists replace the entries of an index. An earlier release would miss those rows.
	LevelPackedIndexes = 14

	// LevelZoneChanges lets a column change between timestamp and timestamptz without a rewrite. An earlier
	// release would not read its packed rows.
	LevelZoneChanges = 14

	// LevelKeptReferences lets a node delegate an update of a table with foreign keys. An earlier release would
	// refuse its plan as corrupt.
	LevelKeptReferences = 14
	// LevelCommitReferences lets a commit check the rows that it refers to. An earlier release lacks the calls for that.
	LevelCommitReferences = 14

	// LevelIndexSizes lets a node ask others how much space each index takes.
	LevelIndexSizes = 14

	// LevelPartialValues lets sites collect the values of percentiles and DISTINCT calls, drop the rows that
	// cannot be among the first of their partition, and run windows over time pieces. An earlier release would
	// refuse those plans as corrupt.
	LevelPartialValues = 14

	// LevelOutcomeRecords lets every participant of a two-phase commit store its outcome. An earlier release
	// would stop at that log entry.
	LevelOutcomeRecords = 13
	// LevelPredecessors lets a leader name replaced versions in the log. An earlier release would stop at that entry.
	LevelPredecessors = 13
	// LevelKeptLosses lets a kept table list what its drop has taken from others. An earlier release would not report that.
	LevelKeptLosses = 14
	// LevelMoveProofs lets a move ask both of its groups to count the rows. An earlier release lacks that call.
	LevelMoveProofs = 13
	// LevelDueSubstitutes lets a due index store nothing, because timers read another index. Those of an
	// earlier release would announce no row.
	LevelDueSubstitutes = 13
	// LevelBlobFiles: a store may keep the values of wide rows in files of their own.
	LevelBlobFiles = 13
	// LevelLogicalMessages allows the records of pg_logical_emit_message, which an earlier release takes for corrupt.
	LevelLogicalMessages = 13
	// LevelPartitionRoots allows publish_via_partition_root, which an earlier release would ignore.
	LevelPartitionRoots = 13
	// LevelDumpDetails allows the defaults of a view's columns, which an earlier release would ignore, and a comment
	// on the index of a primary key, which it would drop.
	LevelDumpDetails = 13
	// LevelShardMoves lets shards move between groups.
	LevelShardMoves = 8
	// LevelMerges allows merged and closed shards, in which an earlier release would not find rows.
	LevelMerges = 12
	// LevelResolveSteps lets a large commit be applied by many log entries.
	LevelResolveSteps = 12
	// LevelChangeFeeds allows publications, replica identities and slots.
	LevelChangeFeeds = 12
	// LevelKeySummaries lets the sealer store key summaries, which an earlier release would never delete.
	LevelKeySummaries = 12
	// LevelShardTimes allows segment headers with the times of their shards, which an earlier release takes for damaged.
	LevelShardTimes = 12
	// LevelUpkeepQueries lets a node ask others for the indexes that they store.
	LevelUpkeepQueries = 12
	// LevelTableHorizons lets a reader hold only some tables, and a draft be packed above the horizon.
	LevelTableHorizons = 12
	// LevelReplicaLag means that every leader reports promptly which of its replicas are behind.
	LevelReplicaLag = 12
	// LevelPartitions allows partitioned tables, which an earlier release would take for empty ones.
	LevelPartitions = 9
	// LevelStripes allows partition_stripe. An earlier release would put rows into other partitions.
	LevelStripes = 9
	// LevelSliceBitmaps lets the record of a slice group store similar slices as a bitmap.
	LevelSliceBitmaps = 9
	// LevelTwoFailures allows five voters, requested repairs, banned nodes and rescues of groups. An earlier
	// manager would undo the first, and an earlier node would ignore the others.
	LevelTwoFailures = 9
	// LevelTableBarrier allows asking a leader for the read barrier of a single table.
	LevelTableBarrier = 7
	// LevelFullFollowers lets a group grow although a follower's disk is nearly full. A follower of an
	// earlier release would go on taking log entries until it had to stop.
	LevelFullFollowers = 7
	// LevelHiddenBuckets allows continuous aggregates that do not select their bucket.
	LevelHiddenBuckets = 6
	// LevelTimeChoice allows a table to record whether the user has declared its time column.
	LevelTimeChoice = 6
	// LevelSiteIndexes lets a scan on another node send only the transaction's newest writes.
	LevelSiteIndexes = 7
	// LevelLongRestoredRows lets a restore write rows that the defaults of added columns have made too long.
	LevelLongRestoredRows = 7
	// LevelJournal lets replicas store commits as pages, which Raft snapshots carry to other nodes.
	LevelJournal = 7
	// LevelRowPositions lets a sealed part list the positions of its rows in the segment.
	LevelRowPositions = 12
	// LevelTypedPartKeys allows parts whose primary key has a numeric, char(n), citext or interval.
	LevelTypedPartKeys = 12
	// LevelWordDictionaries lets a segment store a column of uuids as a dictionary.
	LevelWordDictionaries = 12
	// LevelRowKeys allows a row key that is not the declared primary key.
	LevelRowKeys = 12
	// LevelViewSecurity allows security_invoker and security_barrier, which an earlier release would ignore.
	LevelViewSecurity = 6
	// LevelProcedureJobs allows the jobs of add_job, whose records an earlier release cannot read.
	LevelProcedureJobs = 9
	// LevelMoreIndexes allows unbuilt indexes, jsonb keys and PL/pgSQL functions in stored expressions. An
	// earlier release would compute other entries for them, or none.
	LevelMoreIndexes = 9
	// LevelCreationTimes records when slices are created. An earlier manager would let the records go stale.
	LevelCreationTimes = 9
	// LevelTimeFunctions allows time partitioning functions. An earlier release would drop chunks by another column.
	LevelTimeFunctions = 9
	// LevelChangedRows allows asking a leader which rows have changed. An earlier release lacks that call.
	LevelChangedRows = 10
	// LevelKeyRanges lets a scan send ranges of the primary key, and read a time-partitioned table in the
	// order of that key. An earlier release would refuse the ranges, and leave out the packed rows.
	LevelKeyRanges = 11
	// LevelRecentSQL allows text search, citext, pg_trgm and the SQL of PostgreSQL 16 to 18. An earlier
	// release lacks their types and functions.
	LevelRecentSQL = 11
	// LevelNarrowStripes allows partition_stripe on an int or a smallint, which an earlier release would hash.
	LevelNarrowStripes = 11
	// LevelEphemeralNodes allows gateways without a data directory, whose records an earlier release cannot read.
	LevelEphemeralNodes = 11
	// LevelProvisional lets a statement do without a timestamp of its own, and run on its group's leader.
	// An earlier release lacks the calls for that, and the one that brings witnesses with a timestamp.
	LevelProvisional = 11
	// LevelDelegatedSession lets a delegated statement carry values of its session, such as those of nextval.
	LevelDelegatedSession = 12
	// LevelLockRow lets a statement lock and read a row with one call, which an earlier release lacks.
	LevelLockRow = 11
	// LevelCheckpoints allows the log entries with which followers only append to a journal. An earlier
	// release would stop at them.
	LevelCheckpoints = 11
)

// Levels is the range of levels that a program supports.
type Levels struct{ Min, Max uint32 }

// check returns a *RefusedError unless the program can run in a cluster of the level.
func (l Levels) check(level uint32) error {
	switch {
	case level > l.Max:
		return refuse("the cluster is at level %d, and this node's release supports levels up to %d: upgrade the node", level, l.Max)
	case level < l.Min:
		return refuse("the cluster is at level %d, and this node's release needs level %d: upgrade all nodes to a release in between first", level, l.Min)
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
// completes a message such as "UNLOGGED has no effect".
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
