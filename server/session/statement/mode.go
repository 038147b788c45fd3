package statement

import (
	"github.com/dejaq/fasti/internal/optimization"
	"github.com/dejaq/fasti/kv/txn"
)

// mode says how a statement runs. The zero value takes no shortcut, and is right for every statement.
type mode struct {
	snapshot snapshotSource
	locks    lockTiming
	keys     txn.KeyTiming
	// isRetried is txn.Locking.CallerRetries.
	isRetried bool
	// usesFollowers lets the statement read from the replicas on this node; see txn.Query.
	usesFollowers bool
}

// String is the line Mode of EXPLAIN.
func (m mode) String() string {
	text := [...]string{"new", "recent", "provisional"}[m.snapshot] + " snapshot, locks " + [...]string{"as written", "at commit"}[m.locks]
	if m.usesFollowers {
		return text + ", any replica"
	}
	return text + ", leaders"
}

// Mode describes how the running statement has taken its snapshot, and when it locks rows.
func (r *Runner) Mode() string { return r.Tx.frame.mode.String() }

// snapshotSource says where the snapshot of a statement comes from. Package txn falls back on a new
// timestamp whenever the state of the cluster rules another source out.
type snapshotSource uint8

const (
	// newSnapshot is a new timestamp, or the one that the transaction keeps; see Txn.Statement.
	newSnapshot snapshotSource = iota
	// recentSnapshot is a timestamp below the commits that wait for the disk; see
	// Txn.AutocommitStatement.
	recentSnapshot
	// provisionalSnapshot needs no timestamp, and is confirmed later; see Txn.BeginProvisional.
	provisionalSnapshot
)

// lockTiming says when a statement locks the rows that it changes.
type lockTiming uint8

const (
	lockAsWritten lockTiming = iota
	// lockAtCommit locks in the same request as the commit.
	lockAtCommit
)

// facts is the set of circumstances on which a mode depends.
type facts uint16

const (
	// alone means that the statement is the only one of its transaction, so its conflicts may be reported
	// at the commit.
	alone facts = 1 << iota
	// retried means that Retry runs the statement again in a new transaction after a conflict.
	retried
	// hasRead means that the transaction has taken a snapshot before.
	hasRead
	// noShortcuts means that the session has turned off late locks, on which the other shortcuts of autocommit build.
	noShortcuts

	// runsToEnd means that the sink reads all rows, and holds those of a write until the commit.
	runsToEnd
	// onlyInserts and lastBatch are set by ExpectOnlyInserts and ExpectLastBatch.
	onlyInserts
	lastBatch

	// needsTimestamp means that the plan reads the past, or that it writes and calls user-defined functions.
	// It is also set if the session has turned off recent snapshots.
	needsTimestamp
	// repeatable means that the cluster can run the plan provisionally, because a second run leaves no trace.
	repeatable
	// onlyReads means that the plan neither writes nor locks rows, and that the cluster has followers for it.
	onlyReads
)

func (f facts) has(all facts) bool { return f&all == all }

// when returns f if a condition holds, and no fact otherwise.
func (f facts) when(condition bool) facts {
	if condition {
		return f
	}
	return 0
}

// chooseMode decides where a statement's snapshot comes from, which replicas it reads, when it locks its rows and when its keys are checked.
// A fact that is missing never makes the mode unsafe, except for hasRead and needsTimestamp, which matter only for
// the snapshot.
func chooseMode(f facts) mode {
	if f.has(noShortcuts) {
		return mode{usesFollowers: f.has(onlyReads)}
	}
	m := mode{isRetried: f.has(retried), usesFollowers: f.has(onlyReads)}
	if !f.has(alone) {
		// Later statements build on this one, so it has to know at once that its rows and keys are its own.
		return m
	}
	m.locks = lockAtCommit
	switch {
	case f.has(onlyInserts):
		m.keys = txn.AllKeysAtCommit
	case f.has(retried):
		m.keys = txn.FirstKeysAtCommit
	case f.has(lastBatch):
		m.keys = txn.LastKeysAtCommit
	}
	switch {
	case f.has(hasRead) || f.has(needsTimestamp):
	case f.has(repeatable | runsToEnd):
		m.snapshot = provisionalSnapshot
	default:
		m.snapshot = recentSnapshot
	}
	return m
}

// txFacts returns the facts that do not depend on a plan.
func (r *Runner) txFacts() facts {
	off := r.Vars.Values().Off
	return alone.when(r.Tx.alone) | retried.when(r.Tx.again) | r.Tx.frame.promised |
		noShortcuts.when(r.Tx.alone && !off.Use(optimization.LateLocks)) | needsTimestamp.when(r.Tx.alone && !off.Use(optimization.RecentSnapshots))
}

// modeOf returns the mode of a plan in the running statement. known has the facts that only the caller
// knows.
func (r *Runner) modeOf(p *Plan, known facts) mode {
	f := known | r.txFacts() | runsToEnd.when(r.Tx.frame.delivery.runsToEnd(p)) |
		hasRead.when(r.Tx.txn != nil && r.Tx.txn.Snapshot.ReadTS() != 0) | needsTimestamp.when(p.AsOf != nil || p.Writes && p.Routines) |
		onlyReads.when(r.mayUseFollowers(p))
	// This fact takes a walk through the plan, so it is gathered only where it can matter.
	if f.has(alone) && !f.has(hasRead) {
		f |= repeatable.when(r.isRepeatable(p) && r.Vars.Values().Off.Use(optimization.ProvisionalStatements))
	}
	return chooseMode(f)
}

// ExpectOnlyInserts declares that the running statement does nothing but insert, and that its caller
// does not need to know which row has a duplicate key.
func (r *Runner) ExpectOnlyInserts() { r.promise(onlyInserts) }

// ExpectLastBatch declares that the running statement ends with the batch that it inserts next. It
// reports whether a duplicate key of that batch may be left for the commit to find.
func (r *Runner) ExpectLastBatch() bool { return r.promise(lastBatch) == txn.LastKeysAtCommit }

func (r *Runner) promise(f facts) txn.KeyTiming {
	r.Tx.frame.promised |= f
	return r.Tx.Txn().Keys
}

func (r *Runner) mayUseFollowers(p *Plan) bool {
	if !r.Engine.DB.AllowsFollowers() || p.Plan == nil || p.Writes || p.Locks != "" || p.DDL || p.AsOf != nil {
		return false
	}
	// The transaction's own DDL may have stored rows or entries that no timestamp covers.
	return (r.Tx.catalog == nil || r.Tx.catalog.Idle()) && r.Vars.Values().Off.Use(optimization.FollowerReads)
}

// asQuery describes a plan for which mayUseFollowers holds.
func (p *Plan) asQuery() *txn.Query {
	if p.query == nil {
		p.query = &txn.Query{Tables: appendScanned(nil, p.Plan)}
	}
	return p.query
}
