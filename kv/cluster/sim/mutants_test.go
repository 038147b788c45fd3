package sim

import (
	"errors"
	"flag"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/internal/gotest"
)

var mutants = flag.Uint64("mutants", 0, "seeds in which TestMutants must catch each mutant; 0: it only sees that they compile")

var directoryModel = [2]string{"kv/storage/directory", "TestModel"}

var checkpointModel = [2]string{"kv/storage/directory", "TestCheckpointModel"}

var appendOnlyEvents = [2]string{"kv/storage/directory", "TestEventsWhileAppendOnly"}

var rowModel = [2]string{"kv/storage/rowstore", "TestModel"}

var queueWorld = [2]string{"kv/cluster/sim", "TestQueues"}

var forwardScenarios = [2]string{"kv/cluster/sim", "TestForwardScenarios"}

var loanScenarios = [2]string{"kv/cluster/sim", "TestLoanScenarios"}

var relianceScenarios = [2]string{"kv/cluster/sim", "TestRelianceScenarios"}

var provisionalScenarios = [2]string{"kv/cluster/sim", "TestProvisionalScenarios"}

var referenceScenarios = [2]string{"kv/cluster/sim", "TestReferenceScenarios"}

var moveScenarios = [2]string{"kv/cluster/sim", "TestMoveScenarios"}

var tapModel = [2]string{"kv/replication/replica", "TestTapKeepsWhatIsRead"}

var mergeScenarios = [2]string{"kv/cluster/sim", "TestMergeScenarios"}

var closeScenarios = [2]string{"kv/cluster/sim", "TestCloseScenarios"}

// A mutant breaks one rule of the protocol. The simulation is as good as what it catches; what simulated
// clients hardly meet has a test of its own.
type mutant struct {
	name string
	// by is the package of that test and its name. If it is empty, random worlds catch the mutant.
	by    [2]string
	edits []edit
}

var allMutants = slices.Concat(protocolMutants, statementMutants, followerMutants, scheduledMutants, listMutants, copyMutants, headMutants)

var protocolMutants = []mutant{
	{"a late commit hides a stored version", directoryModel, []edit{
		{"kv/storage/directory/journal.go", "s.damage == nil && s.hasNewerStored(w)", "s.damage != nil && s.hasNewerStored(w)"},
	}},
	{"a late commit outlives the pages of newer versions", directoryModel, []edit{
		{"kv/storage/directory/journal.go", "newer.TS > w.TS {", "newer.TS == 0 {"},
	}},
	{"the cleaner leaves a tombstone behind", directoryModel, []edit{
		{"kv/storage/directory/sweep.go", "r.position() != 0; !journaled {", "r.position() != 0; !journaled || r.position() >= s.sweep.cut {"},
	}},
	{"a reader keeps an iterator from before an eviction", directoryModel, []edit{
		{"kv/storage/directory/read.go", " && t.openedAt >= s.changedAt {", " {"},
	}},
	{"a scan goes on with an iterator that has been replaced", directoryModel, []edit{
		{"kv/storage/mvcc/journaled.go", "c.belowAsOf == r.StoredAsOf", "c.belowAsOf != 0"},
	}},
	{"gaps hide the rows of a shard that has left the directory", [2]string{"kv/storage/rowstore", "TestSnapshotBetweenTwoGaps"}, []edit{
		{"kv/storage/mvcc/journaled.go", " && c.rest.HasLeft {", " && c.rest.HasLeft && false {"},
	}},
	{"a tombstone is trimmed above a stored version", directoryModel, []edit{
		{"kv/storage/directory/trim.go", "covers = covers || oldest.is(coversStored)", "covers = false"},
	}},
	{"trimming trusts a lookup from before an eviction", [2]string{"kv/storage/directory", "TestTrimAfterLookup"}, []edit{
		{"kv/storage/directory/found.go", "*v = foundVersion{}", "_ = v"},
	}},
	{"trimming trusts a scan that an eviction has overtaken", [2]string{"kv/storage/directory", "TestTrimAfterOvertakenScan"}, []edit{
		{"kv/storage/directory/found.go", "seenAt < max(set.storedAt, f.createdAt)", "false"},
	}},
	{"a load of a range brings back a deleted entry (J11)", [2]string{"kv/storage/directory", "TestRangesAgainstModel"}, []edit{
		{"kv/storage/directory/ranges.go", " && !l.deleted[string(key)]", ""},
	}},
	{"a load of a range misses an evicted entry (J11)", [2]string{"kv/storage/directory", "TestRangesAgainstModel"}, []edit{
		{"kv/storage/directory/ranges.go", "l.to = bytes.Clone(key)", "_ = l.to"},
	}},
	{"a loaded range outlasts an eviction (J11)", [2]string{"kv/storage/directory", "TestRangesAgainstModel"}, []edit{
		{"kv/storage/directory/ranges.go", "s.ranges[i].to = bytes.Clone(key)", "_ = i"},
	}},
	{"a loaded range serves a read below its floor", [2]string{"kv/storage/directory", "TestRangesAgainstModel"}, []edit{
		{"kv/storage/directory/ranges.go", "max(r.floor, s.floor)", "s.floor"},
	}},
	{"a loaded range serves a read of stored history", [2]string{"kv/storage/directory", "TestRangesAgainstModel"}, []edit{
		{"kv/storage/directory/ranges.go", "max(r.floor, s.floor)", "r.floor"},
	}},
	{"a deferred deletion counts as collected (J10)", [2]string{"kv/storage/directory", "TestRestartWithDeferredDeletions"}, []edit{
		{"kv/storage/directory/deferred.go", "s.oldestUntrimmed(), s.deferred.oldest}", "s.oldestUntrimmed()}"},
	}},
	{"a sweep leaves a deferred deletion behind (J10)", [2]string{"kv/storage/directory", "TestSweepDeletesDeferredGarbage"}, []edit{
		{"kv/storage/directory/deferred.go", "s.deleteAllStored(j.refs)", "s.deleteAllStored(j.refs[1:])"},
	}},
	{"a name hides the stored copy of its version (J12)", [2]string{"kv/storage/directory", "TestNameOfRepeatedVersion"}, []edit{
		{"kv/storage/directory/predecessors.go", "w.TS <= max(s.newestStored, s.maybeStoredTS)", "w.TS == 0"},
	}},
	{"the leader names a wrong predecessor", [2]string{"kv/storage/directory", "TestPredecessorModel"}, []edit{
		{"kv/storage/directory/predecessors.go", "uint64(ts)), false", "uint64(ts-1)), false"},
	}},
	{"history is stored above garbage that nobody collects", [2]string{"kv/storage/directory", "TestHistoryAboveDeferredDeletion"}, []edit{
		{"kv/storage/directory/trim.go", "r.is(listed|defersDeletion)", "r.is(listed)"},
	}},
	{"pages are excised that a crash would bring back", [2]string{"kv/storage/store", "TestExciseConsumed"}, []edit{
		{"kv/storage/store/consumed.go", "shorten(s.db, true)", ""},
	}},
	{"pages are excised that a snapshot sees", [2]string{"kv/storage/store", "TestExciseConsumed"}, []edit{
		{"kv/storage/store/consumed.go", "shorten(snapshot, false)", "_ = snapshot"},
	}},
	{"the filter misses a stored key", directoryModel, []edit{
		{"kv/storage/directory/filter.go", "if k.filter.add(key); k.building", "if k.building"},
	}},
	{"an unfinished filter misses a stored key", [2]string{"kv/storage/directory", "TestEvictionDuringFilterBuild"}, []edit{
		{"kv/storage/directory/filter.go", "k.building.filter.add(key)", "_ = key"},
	}},
	{"a late delete below an insert spares the stored row (J8)", [2]string{"kv/storage/directory", "TestInsertNeedsNoSearch"}, []edit{
		{"kv/storage/directory/shard.go", "if mayReplace || a.record(newer)", "if a.record(newer)"},
	}},
	{"the stored copy of a repeated insert outlives its delete", [2]string{"kv/storage/directory", "TestLargeInsertLeavesNoGarbage"}, []edit{
		{"kv/storage/directory/shard.go", "if repeated || w.TS <= s.maybeStoredTS {", "if repeated {"},
	}},
	{"trimming trusts a scan of the past", [2]string{"kv/storage/directory", "TestTrimAfterOldScan"}, []edit{
		{"kv/storage/directory/read.go", "s.newestStored <= q.At && ", ""},
	}},
	{"trimming overlooks garbage below a version that was looked up", [2]string{"kv/storage/directory", "TestTrimAfterLookup"}, []edit{
		{"kv/storage/directory/trim.go", " && ts <= s.clean", ""},
	}},
	{"a replay keeps a version whose body is gone", directoryModel, []edit{
		{"kv/storage/directory/shard.go", "h.position < s.first {", "h.position == 0 {"},
	}},
	{"validation skips the store after an eviction", directoryModel, []edit{
		{"kv/storage/directory/read.go", "(!q.ChangesOnly || s.newestStored > q.Since)", "!q.ChangesOnly"},
	}},
	{"an append-only shard is read without a rebuild", queueWorld, []edit{
		{"kv/storage/directory/appendonly.go", "s.mu.RLock(); s.appendOnly == nil {", "s.mu.RLock(); s.appendOnly == nil || true {"},
	}},
	{"a checkpoint lists no old version", queueWorld, []edit{
		{"kv/storage/directory/checkpoint.go", "listed > 0, send)", "listed < 0, send)"},
	}},
	{"a checkpoint leaves the stored version of a deleted row", queueWorld, []edit{
		{"kv/storage/directory/follow.go", "ts <= m.cut && ts != kept {", "ts <= m.cut && ts < kept {"},
	}},
	{"a checkpoint deletes pages above its cut", queueWorld, []edit{
		{"kv/storage/directory/follow.go", "old := s.marksUpTo(c.Cut);", "old := s.marks;"},
	}},
	{"a checkpoint comes from a shard that is not complete", checkpointModel, []edit{
		{"kv/storage/directory/checkpoint.go", "return s.complete && s.floor", "return s.floor"},
	}},
	{"a checkpoint comes from a shard that was loaded above the horizon", [2]string{"kv/storage/directory", "TestCheckpointAfterLoad"}, []edit{
		{"kv/storage/directory/checkpoint.go", " && s.floor <= at", ""},
	}},
	{"a follower finishes a checkpoint of which it lacks a piece", [2]string{"kv/storage/directory", "TestCheckpointWithLostPiece"}, []edit{
		{"kv/storage/directory/follow.go", " && bytes.Equal(a.expected.From, c.From)", ""},
	}},
	{"a follower takes a checkpoint below its stored versions", [2]string{"kv/storage/directory", "TestCheckpointBelowStoredVersion"}, []edit{
		{"kv/storage/directory/follow.go", "case s.newestStored > c.Cut:", "case s.newestStored > c.Cut && false:"},
		{"kv/storage/directory/follow.go", "if s.newestStored > c.Cut {", "if s.newestStored > c.Cut && false {"},
	}},
	{"a follower takes a checkpoint during a rebuild", [2]string{"kv/storage/directory", "TestCheckpointDuringRebuild"}, []edit{
		{"kv/storage/directory/follow.go", " || a != nil && a.isRebuilding:", ":"},
	}},
	{"an append-only shard takes a late commit", appendOnlyEvents, []edit{
		{"kv/storage/directory/journal.go", "\t\tif s.appendOnly != nil {\n\t\t\tif err", "\t\tif s.appendOnly != nil && false {\n\t\t\tif err"},
	}},
	{"an append-only shard is evicted", appendOnlyEvents, []edit{
		{"kv/storage/directory/policy.go", "s.damage == nil && s.appendOnly == nil && (", "s.damage == nil && ("},
	}},
	{"an append-only shard leaves the directory without a rebuild", appendOnlyEvents, []edit{
		{"kv/storage/directory/journal.go", "if err := s.rebuildAll(); err != nil || s.damage", "if err := j.Flush(); err != nil || s.damage"},
	}},
	{"the garbage of an append-only shard counts as collected", appendOnlyEvents, []edit{
		{"kv/storage/directory/trim.go", "return s.appendOnly.uncollected", "return 0"},
	}},
	{"a shard becomes append-only with garbage whose pages are gone", [2]string{"kv/storage/directory", "TestCheckpointWithLostPiece"}, []edit{
		{"kv/storage/directory/appendonly.go", "s.trimAll(horizon, collecting)", "s.trimAll(0, collecting)"},
	}},
	{"a checkpoint deletes a body that a later page shares", [2]string{"kv/storage/directory", "TestCheckpointKeepsSharedBody"}, []edit{
		{"kv/storage/directory/follow.go", " && old[len(old)-1].position > s.sharedBodyAt", ""},
	}},
	{"a checkpoint outlives a DROP", [2]string{"kv/storage/directory", "TestCheckpointAfterDrop"}, []edit{
		{"kv/storage/directory/follow.go", "case len(s.marksUpTo(c.Cut)) == 0:", "case len(s.marksUpTo(c.Cut)) < 0:"},
	}},
	{"a follower takes a checkpoint below its horizon", [2]string{"kv/replication/replica", "TestCheckpointBelowFollowersHorizon"}, []edit{
		{"kv/storage/rowstore/checkpoint.go", " || g.Forgot(c.Shard.Table) > c.Horizon", ""},
	}},
	{"a leader sends a checkpoint below its horizon", [2]string{"kv/storage/rowstore", "TestCheckpointBelowLeadersHorizon"}, []edit{
		{"kv/storage/rowstore/checkpoint.go", " || horizon < g.Forgot(s.Shard.Table)", ""},
	}},
	{"a checkpoint ignores a snapshot", [2]string{"kv/replication/replica", "TestCheckpointBesideSnapshot"}, []edit{
		{"kv/storage/rowstore/checkpoint.go", "return 0, r.forgetShard(c.Shard)", "return 0, nil"},
	}},
	{"a collection ignores a snapshot of the directory", [2]string{"kv/storage/rowstore", "TestSnapshotDuringCollection"}, []edit{
		{"kv/storage/rowstore/horizon.go", "; pinned {", "; pinned && below == 0 {"},
	}},
	{"an early lock escapes an overdue decision", [2]string{"kv/cluster/sim", "TestOverdueDecision"}, []edit{
		{"kv/txn/overdue.go", "return t.locks.Has(", "return id == 0 && t.locks.Has("},
	}},
	{"the oracle answers without confirming that it leads", [2]string{}, []edit{
		{"kv/replication/tso/oracle.go", "if err := o.group.Confirm(ctx, l.term); err != nil {", "if err := ctx.Err(); err != nil {"},
	}},
	{"a new oracle begins below the bound", [2]string{}, []edit{
		{"kv/replication/tso/oracle.go", "bound := uint64(o.group.Bound())", "bound := uint64(0)"},
	}},
	{"a refusal is given without confirming the leader", [2]string{"kv/replication/replica", "TestVoters"}, []edit{
		{"kv/replication/replica/barrier.go", "if e := l.confirm(ctx); e != nil {", "if e := ctx.Err(); e != nil {"},
	}},
	{"reads do not confirm the leader", [2]string{"kv/replication/replica", "TestVoters"}, []edit{
		{"kv/replication/replica/barrier.go", "if err := l.confirm(ctx); err != nil {", "if err := ctx.Err(); err != nil {"},
	}},
	{"raft's answer for a later term counts as a confirmation", [2]string{"kv/replication/replica", "TestConfirmAfterTerm"}, []edit{
		{"kv/replication/replica/barrier.go", "	if err := l.waitFor(ctx, ch); err != nil {\n		return err\n	}\n	select {\n	case <-l.lost:", "	select {\n	case <-ch:\n	case <-ctx.Done():\n		return ctx.Err()\n	}\n	select {\n	case <-ctx.Done():"},
	}},
	{"the status of a transaction is given without confirming the leader", [2]string{"kv/replication/replica", "TestVoters"}, []edit{
		{"kv/replication/replica/twophase.go", "if err := l.confirm(ctx); err != nil {", "if err := ctx.Err(); err != nil {"},
	}},
	{"a group that is not led any more says that it has carried out a commit", [2]string{"kv/replication/replica", "TestVoters"}, []edit{
		{"kv/replication/replica/twophase.go", "		return l.confirm(ctx)\n", "		return ctx.Err()\n"},
	}},
	{"a commit takes its timestamp before its locks", [2]string{}, []edit{
		{"kv/replication/replica/commit.go", "	a, err := l.admit(ctx, &r.Write)\n", "	early, _, e := g.h.now(ctx, 1)\n	if e != nil {\n		cm.leave(leave)\n		return 0, e\n	}\n	a, err := l.admit(ctx, &r.Write)\n"},
		{"kv/replication/replica/commit.go", "d: &deciding{txn: r.Txn, ", "d: &deciding{txn: r.Txn, ts: early, "},
		{"kv/replication/replica/commit.go", "		c.d.ts = first + schema.Timestamp(i)\n", "		_, _, _ = i, c, first\n"},
	}},
	{"a decision takes its timestamp before readers can see it", [2]string{}, []edit{
		{"kv/replication/replica/twophase.go", "		l.deciding[d] = struct{}{}\n", ""},
		{"kv/replication/replica/twophase.go", "	ch := make(chan *result, 1)\n	err = l.propose(ctx, cmdDecide,", "	cm.leave(func() { l.deciding[d] = struct{}{} })\n	ch := make(chan *result, 1)\n	err = l.propose(ctx, cmdDecide,"},
	}},
	{"readers do not wait for what is being decided", [2]string{}, []edit{
		{"kv/replication/replica/barrier.go", "		wait = append(wait, d)\n", "		_ = d\n"},
	}},
	{"the barrier of a table waits for none of its writers", [2]string{}, []edit{
		{"kv/replication/replica/barrier.go", "scope.reads.Table == 0 || l.mayWrite(txn, o, &scope.reads)", "scope.reads.Table == 0"},
	}},
	{"the barrier of one table counts for all", [2]string{"kv/replication/replica", "TestTableBarrier"}, []edit{
		{"kv/replication/replica/barrier.go", "return !scope.skipped, err", "return true, err"},
	}},
	{"a damaged replica is dropped without a sound copy", [2]string{"meta/placement", "TestRebuildDamaged"}, []edit{
		{"meta/placement/damage.go", " || !p.hasSoundCopy(g, d)", ""},
	}},
	{"a damaged replica is deleted while its group counts on it", [2]string{"kv/replication/replica", "TestDiscardDamaged"}, []edit{
		{"kv/replication/replica/quarantine.go", "if !struck(id, replica) {", "if !struck(id, replica) && replica == 0 {"},
	}},
	{"a new leader serves before it has applied what earlier ones left", [2]string{}, []edit{
		{"kv/replication/replica/leader.go", "	g.leader = l\n", "	g.leader = l\n	l.serve()\n"},
	}},
	{"writes are not checked under their locks", [2]string{}, []edit{
		{"kv/replication/replica/admit.go", "	err := l.validate(r, &w)\n", "	var err error\n"},
	}},
	{"locks go with their transaction instead of who took them", [2]string{}, []edit{
		{"kv/storage/rowlock/table.go", "	if t.holders.Get(h) == o {", "	if x := t.holders.Get(h); x != nil && x.Txn == o.Txn {"},
	}},
	{"a request is taken for new when its record may have been dropped", [2]string{}, []edit{
		{"kv/replication/replica/machine_txn.go", "	if attempt != 0 && attempt < floor {", "	if attempt != 0 && attempt < floor && false {"},
	}},
	{"a transaction without a record counts as aborted", [2]string{}, []edit{
		{"kv/replication/replica/twophase.go", "case st == StatusAborted:", "case st != StatusPending:"},
	}},
	{"an entry takes effect in another term", [2]string{"kv/replication/replica", "TestMachine"}, []edit{
		{"kv/replication/replica/machine.go", "if eval != term {", "if eval > term {"},
	}},
	{"a commit is forgotten before all groups have carried it out", [2]string{"kv/replication/replica", "TestUnresolvedCommitKeepsRecord"}, []edit{
		{"kv/replication/replica/sweep.go", "if _, ok := l.resolved[txn]; ok && len(d.resolved)", "if len(d.resolved)"},
	}},
	{"a scan does not ask whether another leader has collected what it has to see", [2]string{"kv/txn", "TestCollectedByTheNext"}, []edit{
		{"kv/txn/snapshot.go", "if sn.present < t.db.opts.Host.Horizon() ", "if t.db.closed.Load() "},
	}},
	{"rows are put into parts that somebody has changed since they were read", [2]string{"kv/replication/replica", "TestRewrite"}, []edit{
		{"kv/replication/replica/repack.go", "!ok || s.lastTS != last {", "!ok || s.lastTS != last && false {"},
	}},
	{"a snapshot's log begins before its data is installed", [2]string{"kv/replication/replica", "TestCrashBeforeInstall"}, []edit{
		{"kv/replication/replica/driver.go", "				d.held = append(d.held, m)\n				d.g.applyq.push(m)\n", "				d.held = append(d.held, m)\n				d.g.applyq.push(m)\n				d.resumeAfterSnapshot(t)\n"},
	}},

	// The rules of the row store.
	{"rows: a scan uses gaps that are newer than its snapshot", rowModel, []edit{
		{"kv/storage/mvcc/scan.go", "s.reader.empty, s.reader.deleted", "s.reader.source.empty.soFar(), s.reader.source.deleted.soFar()"},
	}},
	{"rows: a commit cuts no gap", rowModel, []edit{
		{"kv/storage/rowstore/write.go", "g.s.source.Storing(storeKey)", ""},
	}},
	{"rows: a settled version cuts no gap", rowModel, []edit{
		{"kv/storage/rowstore/group.go", "o.g.s.source.Storing(storeKey); ", ""},
	}},
	{"rows: an imported version cuts no gap", rowModel, []edit{
		{"kv/storage/rowstore/replace.go", "g.s.source.Storing(storeKey)", ""},
	}},
	{"rows: gaps outlive a Raft snapshot", rowModel, []edit{
		{"kv/storage/rowstore/replace.go", "g.s.source.Replaced(keys.GroupBounds(g.id))", ""},
	}},
	{"rows: gaps outlive their replica", rowModel, []edit{
		{"kv/storage/rowstore/store.go", "s.source.Replaced(keys.GroupBounds(id))", "keys.GroupBounds(id)"},
	}},
	{"rows: journals outlive a Raft snapshot", rowModel, []edit{
		{"kv/storage/rowstore/replace.go", "g.journal.Forget(), ", ""},
	}},
	{"rows: the row cache misses a large commit", rowModel, []edit{
		{"kv/storage/rowstore/write.go", "s.pending.skipsRows = true", ""},
	}},
	{"rows: the row cache misses a journaled commit", rowModel, []edit{
		{"kv/storage/rowstore/write.go", "skipsEnds = true, true", "skipsEnds = false, true"},
	}},
	{"rows: the series miss a journaled commit", rowModel, []edit{
		{"kv/storage/rowstore/write.go", "skipsEnds = true, true", "skipsEnds = true, false"},
	}},
	{"rows: the row cache misses a part", rowModel, []edit{
		{"kv/storage/rowstore/write.go", "nil, true, true", "nil, false, true"},
	}},
	{"rows: the greatest key misses a part", rowModel, []edit{
		{"kv/storage/rowstore/write.go", "nil, true, true", "nil, true, false"},
	}},
	{"rows: a part enters a journaled shard", rowModel, []edit{
		{"kv/storage/rowstore/write.go", ", g.journal.Remove(w.Shard))", ")"},
	}},
	{"rows: the row cache keeps a row that has grown", rowModel, []edit{
		{"kv/storage/rowstore/rowcache.go", "r.shard = nil", ""},
	}},
	{"rows: the row cache outlives a shard", rowModel, []edit{
		{"kv/storage/rowstore/rowcache.go", " && r.shard == s", ""},
	}},
	{"rows: the row cache takes a late commit", rowModel, []edit{
		{"kv/storage/rowstore/rowcache.go", " && w.ts >= r.ts", ""},
	}},
	{"rows: the row cache takes a read of the past", rowModel, []edit{
		{"kv/storage/rowstore/lookup.go", " && l.shard.newest <= q.At", ""},
	}},
	{"rows: forgotten series count as new", rowModel, []edit{
		{"kv/storage/rowstore/ends.go", "e.epoch++", ""},
	}},
	{"rows: packing leaves the journal", rowModel, []edit{
		{"kv/storage/rowstore/replace.go", "each(shards, g.journal.Remove)", "each(nil, g.journal.Remove)"},
	}},
	{"rows: a drop leaves the journal", rowModel, []edit{
		{"kv/storage/rowstore/replace.go", "each(shards, g.journal.Drop), ", ""},
	}},
	{"rows: a dropped index stays in the journal", rowModel, []edit{
		{"kv/storage/rowstore/replace.go", "errors.Join(g.journal.Remove(id), ", "errors.Join("},
	}},
	{"rows: a lookup caches what a commit has overtaken", [2]string{"kv/storage/rowstore", "TestOvertakenLookup"}, []edit{
		{"kv/storage/rowstore/lookup.go", "l.isUnchanged() && l.shard", "l.shard"},
	}},

	// The rules of the log files.
	{"a caller takes on the log's sync before it has its timestamp", [2]string{"kv/replication/replica", "TestCallerSyncs"}, []edit{
		{"kv/replication/replica/commit.go", "claimed := false", "claimed := alone && cm.g.driver.w.syncer.claim()"},
		{"kv/replication/replica/commit.go", "claimed = alone && cm.g.driver.w.syncer.claim()", ""},
	}},
	{"raft is answered before the log is synced", [2]string{"kv/replication/replica", "TestCallerSyncs"}, []edit{
		{"kv/replication/replica/syncer.go", "Sync(a.after)", "Sync(0)"},
	}},
	{"the old records of a reused file count", [2]string{"kv/replication/wal", "TestReusedFile"}, []edit{
		{"kv/replication/wal/format.go", " || le.Uint32(b) != at.File()", ""},
	}},
	{"corruption in the last file is taken for a torn end", [2]string{"kv/replication/wal", "TestCorruption"}, []edit{
		{"kv/replication/wal/open.go", " || l.salt.wasSynced(content, end)", ""},
	}},
	{"an earlier file may end too soon", [2]string{"kv/replication/wal", "TestCorruption"}, []edit{
		{"kv/replication/wal/open.go", "end.offset() != want", "end.offset() > want"},
	}},
	{"the log goes on after a failed sync", [2]string{"kv/replication/wal", "TestFailedOperation"}, []edit{
		{"kv/replication/wal/log.go", "l.Fail(err)", "_ = err"},
	}},
	{"half of a batch is replayed", [2]string{"kv/replication/raftlog", "TestCrash"}, []edit{
		{"kv/replication/wal/open.go", "if continues {", "if continues && false {"},
	}},
	{"a file is started before the previous one is durable", [2]string{"kv/replication/raftlog", "TestCrash"}, []edit{
		{"kv/replication/wal/log.go", "l.syncFile(); err != nil { // W4", "l.writer.flush(); err != nil {"},
	}},
	{"a file is used before its name is durable", [2]string{"kv/replication/raftlog", "TestCrash"}, []edit{
		{"kv/replication/wal/log.go", "l.syncDir(l.opts.Dir)", "l.Err()"},
	}},
	{"what a killed process has written counts without a sync", [2]string{"kv/replication/raftlog", "TestCrash"}, []edit{
		{"kv/replication/wal/open.go", "f.SyncData)", "l.Err)"},
	}},
	{"a file is reused before its release is durable", [2]string{"kv/replication/raftlog", "TestCrash"}, []edit{
		{"kv/replication/wal/files.go", "l.syncMarker() // W5", "l.err"},
	}},
	{"the entries of an idle group are not copied forward", [2]string{"kv/replication/raftlog", "TestCrash"}, []edit{
		{"kv/replication/raftlog/clean.go", "s.entriesBefore(first)", "s.entriesBefore(0)"},
	}},
	{"the state of an idle group is not copied forward", [2]string{"kv/replication/raftlog", "TestCrash"}, []edit{
		{"kv/replication/raftlog/clean.go", "s.rewriteStates(); err", "ctx.Err(); err"},
	}},
	{"a replaced entry is copied forward", [2]string{"kv/replication/raftlog", "TestCrash"}, []edit{
		{"kv/replication/raftlog/clean.go", " && now.at == e.at", ""},
	}},

	// The rules for sick nodes and local failures.
	{"a copy counts as sound without being read", [2]string{"kv/cluster/sim", "TestCorruptFiles"}, []edit{
		{"kv/cluster/heal/verify.go", "h.opts.Data.Verify(ctx, store.GroupRange{First: r.Group, Last: r.Group})", "h.opts.Data.Verify(ctx, store.GroupRange{First: 1 << 30, Last: 1 << 30})"},
	}},
	{"a copy counts as sound although its reading found damage", [2]string{"kv/cluster/sim", "TestCorruptFiles"}, []edit{
		{"kv/cluster/heal/verify.go", " || h.opts.Host.Damaged()[r.Group] != 0", ""},
	}},
	{"a damaged voter counts when another is dropped", [2]string{"meta/placement", "TestBlockedRebuild"}, []edit{
		{"meta/placement/damage.go", " && !n.hasDamaged(g) && g.caughtUp(r)", " && g.caughtUp(r)"},
	}},
	{"a sick replica falls silent although its group needs it", [2]string{"kv/cluster/heal", "TestDiagnosis"}, []edit{
		{"kv/cluster/heal/diagnosis.go", "return 2*votes > len(raftVoters) && g.HasMajority(fit)", "return votes > 0"},
	}},
	{"a clock that is far ahead is trusted", [2]string{"server/service/clock", "TestMedian"}, []edit{
		{"server/service/clock/clock.go", "return time.UnixMicro(m.to + after), own", "return own, own"},
	}},
	{"a clock that is far behind is trusted", [2]string{"server/service/clock", "TestMedian"}, []edit{
		{"server/service/clock/clock.go", "return time.UnixMicro(m.from + after), own", "return own, own"},
	}},
	{"a clock that is later wins a tie", [2]string{"server/service/clock", "TestMedian"}, []edit{
		{"server/service/clock/clock.go", "sorted[earlier+1]", "sorted[later+1]"},
	}},
	{"a clock that nobody confirms deletes data", [2]string{"server/service/clock", "TestUnconfirmed"}, []edit{
		{"server/service/clock/clock.go", "m == nil && len(c.opts.Others()) > 0", "m == nil && false"},
	}},
	{"a clock that is unchecked drives retention", [2]string{"server/node", "TestWrongClockDeletesNothing"}, []edit{
		{"server/node/jobs.go", "n.clock.Confirmed()", "n.opts.Testing.Clock(), ctx.Err()"},
	}},
	{"an overdue decision lets its tables be read", [2]string{"kv/cluster/sim", "TestOverdueDecision"}, []edit{
		{"kv/txn/snapshot.go", "if t.isBarred(id) {", "if t.isBarred(0) {"},
	}},
	{"an overdue decision forgets the tables that were only locked", [2]string{"kv/cluster/sim", "TestOverdueDecision"}, []edit{
		{"kv/txn/publish.go", "Storages(tablelock.RowShare)", "Storages(tablelock.AccessExclusive)"},
	}},
	{"an overdue decision holds up all tables", [2]string{"kv/cluster/sim", "TestOverdueDecision"}, []edit{
		{"kv/txn/overdue.go", "storages := storagesOf(d)", "storages := storagesOf(live.Decision{})"},
	}},
	{"a new shard follows its day into a group without a majority", [2]string{"meta/cluster", "TestNoShardWithoutMajority"}, []edit{
		{"meta/cluster/spread.go", " && g.HasMajority(v.Up)", ""},
	}},
	{"a listener stays although it cannot catch up", [2]string{"server/service/notify", "TestKeptListeners"}, []edit{
		{"server/service/notify/listener.go", " && h.catchesUp(channel)", " && len(channel) > 0"},
	}},
	{"a listener stays without being caught up", [2]string{"server/service/notify", "TestKeptListeners"}, []edit{
		{"server/service/notify/listener.go", "h.resubscribe = len(h.listeners) > 0", "h.resubscribe = h.uplink == nil"},
	}},

	// The rules of moving shards.
	{"a moving shard grants locks after it has closed", [2]string{"kv/replication/replica", "TestMoveClosesShards"}, []edit{
		{"kv/replication/replica/lock_run.go", "it.Write.Shard); err != nil {", "it.Write.Shard); err != nil && false {"},
	}},
	{"a moving shard takes writes after it has closed", [2]string{"kv/replication/replica", "TestMoveClosesShards"}, []edit{
		{"kv/replication/replica/admit.go", ".readOnly(id) {", ".readOnly(id) && false {"},
	}},
	{"a move's target takes writes before it is activated", moveScenarios, []edit{
		{"kv/replication/replica/move.go", "v.Phase != MoveActive", "v.Phase < MoveInstalled"},
	}},
	{"a move leaves later writes behind", moveScenarios, []edit{
		{"kv/replication/replica/machine_rows.go", "for _, t := range taps {", "for _, t := range taps[:0] {"},
	}},
	{"a move is not announced", moveScenarios, []edit{
		{"kv/cluster/move/finish.go", "m.opts.Cluster.View().PlacementRev()", "0"},
	}},
	{"a site places moved shards by its own view", moveScenarios, []edit{
		{"kv/txn/internal/remotescan/visit.go", "v.point.Placement)", "v.view.PlacementRev())"},
	}},
	{"a scan reads both copies of a moving shard", [2]string{"kv/txn/internal/localscan", "TestUnitsAvoidMovingShards"}, []edit{
		{"kv/txn/internal/localscan/units.go", "s.moves.Between(a, b) {", "s.moves.Between(a, b) && false {"},
	}},
	{"a move ends before the safepoint", moveScenarios, []edit{
		{"kv/cluster/move/finish.go", "Safepoint() < horizon", "Safepoint() < horizon && false"},
	}},
	{"a move does not wait for row locks", moveScenarios, []edit{
		{"kv/cluster/move/transfer.go", "tablelock.Exclusive", "tablelock.AccessShare"},
	}},
	{"a fenced coordinator switches a move", moveScenarios, []edit{
		{"kv/cluster/move/transfer.go", "cluster.OnBehalfOf(ctx, t.opts.Coordinator.Alive())", "ctx"},
	}},
	{"a writer keeps the locator of a moved row", moveScenarios, []edit{
		{"kv/txn/moved.go", "now.Group != found ||", "now.Group != found && false ||"},
	}},
	{"a move is undone after its switch", [2]string{"meta/cluster", "TestMove"}, []edit{
		{"meta/cluster/move_update.go", " || stored.State != MoveCopying", ""},
	}},
	{"a moving shard is created again beside its old copy", [2]string{"meta/cluster", "TestMove"}, []edit{
		{"meta/cluster/create.go", "v.MoveOf(id); m != nil", "v.MoveOf(id); m != nil && false"},
	}},
	{"a move copies pointers into a segment", [2]string{"kv/cluster/sim", "TestMoveSealed"}, []edit{
		{"kv/replication/replica/export.go", "== keys.KindPart {", "== keys.KindPart && false {"},
	}},
	{"a move leaves out a tombstone that hides a copied version", tapModel, []edit{
		{"kv/replication/replica/tap.go", "max(t.newest[i], t.taken)", "t.newest[i]"},
	}},
	{"a move leaves out history after it has told its horizon", [2]string{"kv/replication/replica", "TestMoveLeavesGarbage"}, []edit{
		{"kv/replication/replica/export.go", "if !x.isClosed {", "if true {"},
	}},
	{"a move does not wait for prepared transactions", [2]string{"kv/replication/replica", "TestMoveWaitsForPrepared"}, []edit{
		{"kv/replication/replica/export.go", "for l.isWritten(v) {", "for l.isWritten(v) && false {"},
	}},
	{"a move's target claims history that it lacks", [2]string{"kv/replication/replica", "TestMoveKeepsHistory"}, []edit{
		{"kv/replication/replica/machine_move.go", "v.table(), forgot)", "v.table(), forgot&0)"},
	}},
	{"a move's source serves reads after its end", [2]string{"kv/replication/replica", "TestMoveKeepsHistory"}, []edit{
		{"kv/replication/replica/machine_move.go", "(horizon, movesEnded, horizon)", "(0, 0, 0)"},
	}},
	{"a page of a move is applied twice", [2]string{"kv/replication/replica", "TestMoveIgnoresLateSteps"}, []edit{
		{"kv/replication/replica/machine_move.go", "return nil, nil // a later page", "v.pages-- // a later page"},
	}},
	{"a move begins after its end", [2]string{"kv/replication/replica", "TestMoveIgnoresLateSteps"}, []edit{
		{"kv/replication/replica/machine_move.go", "id <= m.lastMove {", "id <= m.lastMove && false {"},
	}},
	{"a range deletion covers a shard that is moving in", [2]string{"kv/replication/replica", "TestMoveBesideDrops"}, []edit{
		{"kv/replication/replica/machine_shard.go", " || m.moveList().Between(ids[i-1], id)", ""},
	}},
	{"a move outlives the drop of its shard", [2]string{"kv/replication/replica", "TestMoveBesideDrops"}, []edit{
		{"kv/replication/replica/machine_shard.go", "error {\n\tm.failExport(gone)", "error {"},
	}},
	{"the garbage of a moved shard counts as collected", [2]string{"kv/replication/replica", "TestMoveBringsGarbage"}, []edit{
		{"kv/storage/rowstore/collect.go", ".imported == 0 {", ".imported == 0 || true {"},
	}},
	{"a restart forgets the garbage of a moved shard", [2]string{"kv/replication/replica", "TestMoveBringsGarbage"}, []edit{
		{"kv/replication/replica/machine_move.go", "s.supersededTS, at+1)", "s.supersededTS, at&0)"},
	}},
	{"a merge overlooks a write to a source", mergeScenarios, []edit{
		{"kv/cluster/move/merge.go", "if err == nil && isChanged {", "if err == nil && isChanged && false {"},
	}},
	{"a merge overlooks a new slice", [2]string{"meta/cluster", "TestMerge"}, []edit{
		{"meta/cluster/merge_update.go", "sources, isSame) {", "sources, isSame) && false {"},
	}},
	{"a merge is undone after its switch", [2]string{"meta/cluster", "TestMerge"}, []edit{
		{"meta/cluster/merge_update.go", "stored == nil || stored.State != MoveCopying", "stored == nil || stored.State == state"},
	}},
	{"a slice is created inside a merged range", [2]string{"meta/cluster", "TestMerge"}, []edit{
		{"meta/cluster/create.go", "if v.absorbing(id) != nil {", "if false {"},
	}},
	{"an older statement reads the target of a merge", [2]string{"meta/cluster", "TestMerge"}, []edit{
		{"meta/cluster/move.go", "v.undoMerge(m, table, edit)", "_ = m"},
	}},
	{"a merge drops versions that a snapshot needs", mergeScenarios, []edit{
		{"kv/cluster/move/merge_plan.go", "p.sizes[s.ID].LastCommit > p.idleSince || ", ""},
	}},
	{"the sources of a merge go while they are read", mergeScenarios, []edit{
		{"kv/cluster/move/merge.go", "horizon < reopened || err != nil", "horizon == 0 || err != nil"},
	}},
	{"a merge switches without its table lock", mergeScenarios, []edit{
		{"kv/cluster/move/merge.go", "cluster.OnBehalfOf(ctx, x.opts.Coordinator.Alive())", "ctx"},
	}},
	{"a writer keeps a locator from before a merge", mergeScenarios, []edit{
		{"kv/txn/moved.go", "(now.Group != found || now.ID != id)", "now.Group != found"},
	}},
	{"a merged range is dropped beside its sources", mergeScenarios, []edit{
		{"kv/txn/cleanup/trim.go", " && view.MergeOf(ids[0]) == nil", ""},
	}},
	{"an index entry points to the source of a merge", [2]string{"kv/cluster/sim", "TestMergedLayouts"}, []edit{
		{"kv/storage/indexkey/index.go", "view.CurrentShard(", "view.Shard("},
	}},
	{"a forwarding entry points to the source of a merge", [2]string{"kv/cluster/sim", "TestMergedLayouts"}, []edit{
		{"kv/txn/internal/localscan/prune.go", "sn.View.CurrentShard(id)", "sn.View.Shard(id)"},
	}},
	{"an insert ignores the keys of closed shards", closeScenarios, []edit{
		{"kv/txn/insert.go", "if inClosed[row] != nil {", "if false {"},
	}},
	{"a stale forwarding entry of a closed shard counts", closeScenarios, []edit{
		{"kv/txn/closed.go", "if mvcc.IsRow(value) {", "if len(value) > 0 {"},
	}},
	{"the bounds of a closed shard hide older keys", closeScenarios, []edit{
		{"meta/cluster/closed.go", "b.Since != 0 && b.Since <= at", "b.Since != 0"},
	}},
	{"an insert does not wait for a delete in a closed shard", closeScenarios, []edit{
		{"kv/txn/closed.go", "err == nil && w.t.Early {", "err == nil && false {"},
	}},
	{"the open shard after closed ones is removed", closeScenarios, []edit{
		{"kv/txn/cleanup/unwritten.go", "ids[len(ids)-1].Compare(next) <= 0", "false"},
	}},
	{"shards are closed without the table lock", closeScenarios, []edit{
		{"kv/cluster/move/close.go", "cluster.OnBehalfOf(limited, m.opts.Coordinator.Alive())", "limited"},
	}},
	{"the forwarding entries of a closed shard go while they are read", closeScenarios, []edit{
		{"kv/replication/seal/pack.go", " && closed.HoldAt(p.read.Horizon)", ""},
		{"kv/replication/seal/sealer.go", "!b.HoldAt(s.node.Horizon(id.Table))", "false"},
	}},
	{"a participant prepares a resolved commit again", [2]string{"kv/replication/replica", "TestLatePrepareOfUncheckedWrites"}, []edit{
		{"kv/replication/replica/machine_txn.go", "if o.Committed && !isRecorded && storesRecord {", "if false {"},
	}},
	{"a move switches to a copy with other rows", moveScenarios, []edit{
		{"kv/cluster/move/prove.go", "if source.rows != target.rows {", "if false {"},
	}},
	{"half of a moving shard is collected", [2]string{"kv/replication/replica", "TestMoveIsNotCollectedHalfway"}, []edit{
		{"kv/storage/rowstore/collect.go", "return clean, ok", "return clean, true"},
	}},

	// The rules of a rescue.
	{"a banned node registers a coordinator (G1)", [2]string{"kv/cluster/sim", "TestRescueBesideOldMajority"}, []edit{
		{"meta/live/registry.go", "if r.View().Banned(node) {", "if false {"},
		{"meta/live/registry.go", ", {Key: banKey(node)}}", "}"},
	}},
	{"a banned leader commits (G1)", [2]string{"kv/cluster/sim", "TestRescueBesideOldMajority"}, []edit{
		{"kv/replication/liveness/liveness.go", "case v.Banned(j.opts.Router.Self()):", "case false:"},
	}},
	{"a survivor follows a banned leader (G2)", [2]string{"kv/cluster/sim", "TestRescueBesideOldMajority"}, []edit{
		{"kv/replication/replica/transport.go", "if h.opts.Banned(", "if false && h.opts.Banned("},
	}},
	{"requests go to a banned leader (G2)", [2]string{"kv/cluster/sim", "TestRescueBesideOldMajority"}, []edit{
		{"kv/replication/route/router.go", "if g.router.opts.Banned(best.node) {", "if false {"},
	}},
	{"a group that can elect a leader is rescued (G3)", [2]string{"kv/cluster/sim", "TestRescueOfFive"}, []edit{
		{"kv/cluster/rescue/survey.go", "best.CanElect(present), errs", "best.CanElect(present[:0]), errs"},
	}},
	{"a rescue does without a silent survivor (G3)", [2]string{"kv/cluster/sim", "TestRescueKeepsLastWrite"}, []edit{
		{"kv/cluster/rescue/survey.go", "cmp.Or(err, checkMoves(", "cmp.Or(nil, checkMoves("},
	}},
	{"a table accepts writes before its unique keys are verified", [2]string{"kv/txn", "TestUnverifiedTableRefusesWrites"}, []edit{
		{"kv/txn/txn.go", "if t.db.opts.Cluster.View().IsUnverified(", "if false && t.db.opts.Cluster.View().IsUnverified("},
	}},
	{"damaged replicas that could elect a leader are ignored (G3)", [2]string{"kv/cluster/rescue", "TestDamagedSurvivors"}, []edit{
		{"kv/cluster/rescue/survey.go", "best.CanElect(others)", "best.CanElect(others[:0])"},
	}},
	{"a rescue takes the older survivor (G4)", [2]string{"kv/cluster/sim", "TestRescueOfFive"}, []edit{
		{"kv/cluster/rescue/survey.go", "best.Last)) >= 0 {", "best.Last)) < 0 || best.Replica == 0 {"},
	}},
	{"a rescue drops the entries not known to be committed (G4)", [2]string{"kv/cluster/sim", "TestRescueKeepsLastWrite"}, []edit{
		{"kv/replication/replica/salvage.go", "if e.GetType() != pb.EntryNormal {", "if e.GetType() != pb.EntryNormal || e.GetIndex() > s.log.Hard.GetCommit() {"},
	}},
	{"a second rescue replaces the first (G5)", [2]string{"kv/cluster/sim", "TestRescueKeepsLastWrite"}, []edit{
		{"meta/cluster/rescue.go", "groupKey(id), ModRev: v.rev,", "groupKey(id), ModRev: 1 << 62,"},
	}},
	{"a rescued group keeps shards that have left (G6)", [2]string{"kv/cluster/sim", "TestRescueOfStaleReplica"}, []edit{
		{"kv/cluster/rescue/agent.go", "; known.Group != group &&", "; false && known.Group != group &&"},
	}},
	{"a rescued group lacks shards that have come (G6)", [2]string{"kv/cluster/sim", "TestRescueOfStaleReplica"}, []edit{
		{"kv/cluster/rescue/agent.go", "; !has {", "; !has && false {"},
	}},
	{"a rescued group keeps a finished move (G6)", [2]string{"kv/cluster/sim", "TestRescueOfStaleReplica"}, []edit{
		{"kv/cluster/rescue/agent.go", "if view.Move(m.ID) == nil && view.Merge(m.ID) == nil {", "if false {"},
	}},
	{"a group is rescued from before a switch (G7)", [2]string{"kv/cluster/sim", "TestRescueDuringMove"}, []edit{
		{"kv/cluster/rescue/survey.go", "m.State == cluster.MoveUndoing:", "m.State != cluster.MoveCopying:"},
	}},
	{"one witness confirms the leader of five voters", [2]string{"kv/replication/replica", "TestAskWitness"}, []edit{
		{"kv/replication/replica/witness.go", "len(witnesses) >= len(voters)/2 &&", "len(witnesses) >= 1 &&"},
	}},

	// The rules of change feeds.
	{"feeds: a reader skips the barrier", [2]string{"kv/cluster/sim", "TestFeeds"}, []edit{
		{"kv/replication/replica/feed.go", "err = g.ReadBarrier(ctx, max(upTo, g.Horizon()))", "_, err = g.current(ctx)"},
	}},
	{"feeds: trimming ignores the slots", [2]string{"kv/cluster/sim", "TestFeeds"}, []edit{
		{"kv/cluster/feed/trim.go", "oldest = min(oldest, slot.Position)", "oldest = max(oldest, slot.Position)"},
	}},
	{"feeds: a reader passes over deleted records", [2]string{"kv/cluster/sim", "TestFeedScenarios"}, []edit{
		{"kv/cluster/feed/reader.go", "case page.IsTrimmed:", "case page.IsTrimmed && false:"},
	}},

	// The rules of a cluster.
	{"the commit of a dead coordinator is not refused", [2]string{"kv/cluster/sim", "TestScenarios"}, []edit{
		{"kv/replication/liveness/liveness.go", "case v.Dead(coordinatorOf(txn)):", "case v.Dead(coordinatorOf(txn)) && false:"},
	}},
	{"a commit is judged by metadata older than its timestamp", [2]string{"kv/cluster/sim", "TestScenarios"}, []edit{
		{"kv/replication/liveness/liveness.go", "if v.Rev() < rev {", "if v.Rev() < rev && false {"},
	}},
	{"nobody announces a death to the oracle", [2]string{"kv/cluster/sim", "TestScenarios"}, []edit{
		{"kv/replication/liveness/liveness.go", "j.opts.Announce(ctx, v.ChangedRev()); err", "j.opts.Announce(ctx, 0); err"},
		{"kv/replication/route/oracle.go", "max(o.opts.Seen(), o.wanted.Load())", "o.wanted.Load()"},
		{"kv/replication/manager/server.go", "oracle.AdvanceMeta(v.ChangedRev())", "oracle.AdvanceMeta(0)"},
	}},
	{"a leader acts on a death before it has announced it", [2]string{"kv/replication/liveness", "TestDeathIsAnnouncedFirst"}, []edit{
		{"kv/replication/liveness/liveness.go", "j.opts.Announce(ctx, v.ChangedRev()); err", "j.opts.Announce(ctx, 0); err"},
	}},
	{"locks on unwritten rows are not confirmed after the commit timestamp", [2]string{"kv/cluster/sim", "TestScenarios"}, []edit{
		{"kv/replication/liveness/liveness.go", "if len(held) == 0 {", "if len(held) == 0 || true {"},
	}},
	{"the reads of a serializable transaction are not validated", [2]string{}, []edit{
		{"kv/txn/commit.go", "request.Validate = reads.Validate", "_ = reads.Validate"},
	}},
	{"a validator ignores transactions that are committing below it", [2]string{"kv/cluster/sim", "TestScenarios"}, []edit{
		{"kv/replication/replica/validate.go", "if u.id.Table != reads.Table {", "if u.id.Table != reads.Table || true {"},
	}},
	{"a validator waits for transactions that are committing above it", [2]string{"kv/cluster/sim", "TestScenarios"}, []edit{
		{"kv/replication/replica/twophase.go", "d.txn == txn && d.ts <= at", "d.txn == txn && (d.ts <= at || true)"},
	}},
	{"a leader accepts the locks of an earlier term", [2]string{"kv/cluster/sim", "TestScenarios"}, []edit{
		{"kv/replication/replica/admit.go", "r.LockTerm != l.term {", "r.LockTerm != l.term && false {"},
	}},
	{"a chunk number is used again while a delayed Stage may arrive", [2]string{"kv/cluster/sim", "TestScenarios"}, []edit{
		{"kv/txn/internal/writebuf/buffer.go", "if buf.delayed && n < buf.high", "if buf.delayed && false && n < buf.high"},
	}},
	{"a transaction goes on while a delayed Unlock may arrive", [2]string{"kv/cluster/sim", "TestScenarios"}, []edit{
		{"kv/txn/lock.go", "errors.Join(errs...); err != nil {", "errors.Join(errs...); err != nil && false {"},
	}},
	{"the safepoint ignores the transactions of other nodes", [2]string{"kv/cluster/sim", "TestScenarios"}, []edit{
		{"kv/replication/manager/server.go", "safepoint.include(s.reports[c].horizon)", "_ = c\nsafepoint.include(horizon)"},
	}},
	{"a coordinator says that an open transaction has ended", [2]string{"kv/cluster/sim", "TestScenarios"}, []edit{
		{"kv/replication/liveness/liveness.go", "|| isOpen(txn)", "|| isOpen(txn) && false"},
	}},
	{"a remote scan that breaks off counts as complete", [2]string{}, []edit{
		{"kv/txn/internal/remotescan/stream.go", "if errors.Is(err, io.EOF) {", "if errors.Is(err, io.EOF) || true && Misrouted(err) {"},
	}},
	{"a caller shares timestamps that were requested before it came", [2]string{}, []edit{
		{"kv/base/batch/queue.go", "\tif q.next == b {\n\t\tq.next = nil\n\t}\n", ""},
		{"kv/base/batch/queue.go", "\tq.inFlight--\n", "\tq.inFlight--\n\tif q.next == b {\n\t\tq.next = nil\n\t}\n"},
	}},
	{"a node deletes a replica that its view is too old to know", [2]string{"meta/cluster", "TestSetAndRemoveGroups"}, []edit{
		{"meta/cluster/group_update.go", "g.Generation >= schema.ReplicaGeneration(replica) &&", "(g.Generation >= schema.ReplicaGeneration(replica) || true) &&"},
	}},
	{"shards change on behalf of a dead coordinator", [2]string{"meta/cluster", "TestOnBehalfOf"}, []edit{
		{"meta/cluster/update.go", "if onBehalf {\n\t\t\t\tt.If", "if onBehalf && false {\n\t\t\t\tt.If"},
	}},
	{"a deposed manager changes the metadata", [2]string{"meta/cluster", "TestFenced"}, []edit{
		{"meta/cluster/update.go", "t.Fenced = true", "t.Fenced = false"},
	}},
	{"a delayed write replaces a newer descriptor of a group", [2]string{"meta/cluster", "TestDelayedSetGroups"}, []edit{
		{"meta/cluster/group_update.go", "ModRev: v.Rev(), AtMost", "ModRev: 1 << 62, AtMost"},
	}},
	{"a removed replica comes back under its old ID", [2]string{"kv/replication/replica", "TestRemoveUnderLoad"}, []edit{
		{"kv/replication/replica/lifecycle.go", "replica <= removed:", "replica <= removed && false:"},
	}},
	{"a witness of a later term confirms a leader", [2]string{"kv/replication/replica", "TestAskWitness"}, []edit{
		{"kv/replication/replica/witness.go", "return w.Term == l.term &&", "return (w.Term == l.term || true) &&"},
	}},
}

// Every mutant still compiles, and with -mutants the simulation catches it.
func TestMutants(t *testing.T) {
	gotest.Slow(t)
	checker := newTypeChecker(t)
	for _, m := range allMutants {
		t.Run(m.name, func(t *testing.T) {
			changed := apply(t, "../../..", m.edits)
			checker.check(t, changed)
			if *mutants == 0 {
				return
			}
			var err error
			if pkg, test := m.by[0], m.by[1]; pkg == "" {
				_, err = runSeeds(t, build(t, ".", withTurns(t, changed)), 1, *mutants)
			} else {
				cmd := exec.Command(build(t, "../../../"+pkg, changed), "-test.run", test+"$", "-test.timeout", worldTimeout.String())
				cmd.Dir = "../../../" + pkg
				if out, failure := cmd.CombinedOutput(); failure != nil {
					err = errors.New(string(out))
				}
			}
			require.Error(t, err, "not caught")
			lines := strings.Split(err.Error(), "\n")
			t.Log(strings.Join(lines[:min(len(lines), 12)], "\n")) // the seed and what it found
		})
	}
}
