package statement

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"time"

	"github.com/dejaq/fasti/executor/operator/trigger"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/etcd"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner"
	"github.com/dejaq/fasti/server/protocol/settings"
	"github.com/dejaq/fasti/server/service/backup"
	"github.com/dejaq/fasti/server/service/kept"
	"github.com/dejaq/fasti/server/service/notify"
	"github.com/dejaq/fasti/server/service/rollup"
	"github.com/dejaq/fasti/server/service/statistics"
	"github.com/dejaq/fasti/server/session/foreignkey"
	"github.com/dejaq/fasti/server/session/quota"
)

// savepointsMax bounds the savepoints of a transaction.
const savepointsMax = 1000

// Status says whether a transaction is open, and how it was opened.
type Status uint8

// The states of a transaction.
const (
	NoTransaction Status = iota
	Implicit             // opened by a statement outside a block
	Block                // opened by BEGIN
	Failed               // a block in which a statement has failed
)

// Transaction is the part of a Runner that begins and ends the session's transactions, one after another. It owns
// all that a commit publishes or a rollback undoes: rows, changes of the catalog, savepoints and deferred checks.
type Transaction struct {
	runner *Runner
	// txState is replaced as a whole when a transaction begins or ends. The other fields outlast it.
	txState
	xids     xidState
	foreign  *foreignkey.Enforcer
	triggers *trigger.Queue
	// afterCatalogCommit, unless nil, follows the next commit that changes the catalog.
	afterCatalogCommit func()
	// onDelete is Runner.noteDelete.
	onDelete func(*schema.Table, int64, int64) error
}

// txState is the state of one transaction. The zero value is none.
type txState struct {
	status Status
	// txn is nil until a statement needs data.
	txn *txn.Txn
	// frame belongs to the innermost running statement.
	frame frame
	// catalog has the transaction's changes of the catalog. It is nil before the first DDL.
	catalog *catalog.Tx
	// names has the locks of CREATE … IF NOT EXISTS, or is nil.
	names *txn.Advisory
	// validated has the storages whose constraints it has validated without the lock for that change; see lockValidated.
	validated []schema.TableID
	// lentXID is the ID that the origin has assigned to a transaction that a worker has borrowed, or 0.
	lentXID uint64
	// usesSequence means that it has called nextval or setval.
	usesSequence bool
	// definedBytes adds up the sizes of all descriptors that it has made, also of replaced ones.
	definedBytes int64
	start        time.Time
	// timeout is the timer of transaction_timeout, or nil.
	timeout *time.Timer
	// samples has the results of ANALYZE that the commit will publish. It may be nil.
	samples *statistics.Pending
	// asOf is the time of AS OF SYSTEM TIME, zero for the present.
	asOf time.Time
	// expiry is when the current snapshot was taken; see expiryTime.
	expiry time.Time
	// isAudited says that the audit trail shows statements of it as successful.
	isAudited bool
	// statements counts the statements of the transaction, and ran counts those that read or wrote data.
	statements, ran int
	// wrote means that one of them has changed rows.
	wrote bool
	// alone means that the transaction has a single statement, whose writes may stay unlocked until the
	// commit.
	alone bool
	// hasLateWrites means that it has written like that, even if the check of a foreign key has ended alone since.
	hasLateWrites bool
	// again means that the transaction is retried after a conflict.
	again bool
	// behind means that a plan has wanted an index that is newer than the snapshot. Later plans do
	// without such indexes.
	behind bool
	first  firstCatalog
	// isolation and readOnly start as the session's defaults. A later change of the defaults
	// concerns only later transactions.
	isolation  string
	readOnly   bool
	deferrable bool
	saved      settings.Snapshot // settings at its beginning
	points     []savepoint
	// drops are the slices that the commit will remove.
	drops []pendingDrop
	// claims are the buckets of continuous aggregates that its inserts have frozen.
	claims rollup.Claims
	// deletions describes the rows that it has deleted from the sources of continuous aggregates.
	deletions rollup.Deletions
	// gates has its own gates for the sources whose buckets its TRUNCATE has thawed. Savepoints share the map.
	gates map[schema.TableID]txn.Gate
	// examined is the last plan that has deleted such a row, and readsClock says that it reads the present.
	examined   *planner.Prepared
	readsClock bool
	// endings are the storages that the commit may keep.
	endings kept.Endings
	backup  BackupState
}

// BackupState is what the steps of a backup or a restore keep until their transaction ends.
type BackupState struct {
	// Snapshot is that of fasti backup.
	Snapshot *backup.Snapshot
	// Restoring is the part of a restore that the transaction has defined.
	Restoring *backup.Part
}

type savepoint struct {
	name      string
	mark      txn.Mark
	catalog   catalog.Point
	saved     settings.Snapshot
	keys      foreignkey.Deferred
	events    trigger.Deferred
	notify    notify.Mark
	drops     []pendingDrop
	endings   kept.Endings
	samples   *statistics.Pending
	deletions rollup.Deletions
	gates     map[schema.TableID]txn.Gate
	// statement is the number of the one that made it, in its transaction.
	statement int
	// cursors is how many cursors the session had declared.
	cursors int
	// readOnly is the mode to return to when the savepoint is released or rolled back to.
	readOnly bool
	// definitions is what was charged for uncommitted definitions.
	definitions int64
	// version and charged are set by SAVEPOINT. charged includes the savepoints before this one.
	version quota.StateVersion
	charged int64
}

func (tx *Transaction) isolationName() string {
	switch {
	case !tx.asOf.IsZero():
		return "repeatable read"
	case tx.status != NoTransaction:
		return tx.isolation
	}
	return tx.runner.Vars.Values().DefaultIsolation
}

// KeepsSnapshot reports whether all statements of the transaction read the same snapshot.
func (tx *Transaction) KeepsSnapshot() bool {
	name := tx.isolationName()
	return name == "repeatable read" || name == "serializable"
}

// now returns the value of now() in SQL.
func (t *txState) now() time.Time {
	if !t.asOf.IsZero() {
		return t.asOf
	}
	return t.start
}

// statementTime returns the value of statement_timestamp(). It equals the start of the transaction as
// long as the client has sent nothing since.
func (tx *Transaction) statementTime() time.Time {
	r := tx.runner
	if tx.status == Implicit && (tx.statements == 1 || r.several) {
		return tx.start
	}
	return r.Engine.Clock().Add(r.Worker.clockOffset)
}

// IsReadOnly reports whether the transaction must not write.
func (tx *Transaction) IsReadOnly() bool {
	switch {
	case !tx.asOf.IsZero():
		return true
	case tx.status != NoTransaction:
		return tx.readOnly
	}
	return tx.runner.Vars.Values().DefaultReadOnly
}

func (tx *Transaction) isDeferrable() bool {
	if tx.status != NoTransaction {
		return tx.deferrable
	}
	return tx.runner.Vars.Values().DefaultDeferrable
}

// BeginImplicit opens an implicit transaction when there is none.
func (tx *Transaction) BeginImplicit() {
	r := tx.runner
	if tx.status == NoTransaction {
		// No transaction is open yet, so the three modes come from the defaults of the session.
		tx.txState = txState{
			status: Implicit, start: r.Engine.Clock().Add(r.Worker.clockOffset), saved: r.Vars.Save(),
			isolation: tx.isolationName(), readOnly: tx.IsReadOnly(), deferrable: tx.isDeferrable(),
		}
		tx.watchTransactionTime()
	}
}

// storageIsolation returns the current isolation level in the storage layer's terms.
func (tx *Transaction) storageIsolation() txn.Isolation {
	switch tx.isolationName() {
	case "repeatable read":
		return txn.RepeatableRead
	case "serializable":
		return txn.Serializable
	}
	return txn.ReadCommitted
}

// Txn returns the transaction of the storage layer, which locks as the current
// statement has to.
func (tx *Transaction) Txn() *txn.Txn {
	r := tx.runner
	switch {
	case tx.txn != nil:
	case r.Worker.isWorker:
		tx.txn = r.Worker.visit.guest.Begin(tx.storageIsolation())
	default:
		tx.txn = r.Engine.DB.Begin(tx.storageIsolation())
	}
	// Settings and the mode may differ for each statement, so every call renews them.
	m := chooseMode(r.txFacts())
	tx.txn.Locking = txn.Locking{
		Session: replica.SessionID(r.pid), Advisory: r.Advisory, Timeout: r.Vars.Values().LockTimeout, DeadlockTimeout: r.Vars.Values().DeadlockTimeout,
		Early: m.locks != lockAtCommit, CallerRetries: m.isRetried, Keys: m.keys, Reliance: r.Confirmation.deferral.reliance,
	}
	if tx.txn.Bypass, tx.txn.IsExempt = r.bypass(), r.IsExempt; r.Vars.Values().IsRestore {
		tx.txn.IsExempt = r.mayExceedQuota
	}
	if tx.onDelete == nil {
		tx.onDelete = r.noteDelete // once, because a method value allocates
	}
	tx.txn.OnDelete = tx.onDelete
	return tx.txn
}

// TxnAtSnapshot returns the transaction of the storage layer, at a snapshot for the next
// statement.
func (tx *Transaction) TxnAtSnapshot(ctx context.Context) (*txn.Txn, error) {
	t := tx.Txn()
	// Planning has taken this snapshot already. It serves only once.
	if tx.frame.hasSnapshot {
		tx.frame.hasSnapshot = false
		return t, nil
	}
	return t, tx.nextStatement(ctx, t)
}

// take takes the snapshot of the next statement, and reports whether the plan p is still current. An
// outdated plan must not run, because it could read rows that were committed together with a change of
// the catalog.
func (tx *Transaction) take(ctx context.Context, p *Plan) (bool, error) {
	err := tx.takeSnapshot(ctx, p)
	view := tx.runner.Engine.Catalog.View()
	tx.frame.hasSnapshot = err == nil && view.DefinitionsRev() == p.definitions
	if tx.frame.hasSnapshot {
		tx.frame.shown = view.In(tx.runner.databaseID)
	}
	return tx.frame.hasSnapshot, err
}

// takeSnapshot takes the snapshot of a plan from the source that its mode names.
func (tx *Transaction) takeSnapshot(ctx context.Context, p *Plan) (err error) {
	r := tx.runner
	if err := r.lockTargets(ctx, p); err != nil {
		return err
	}
	if err := r.admitLease(ctx, p); err != nil {
		return err
	}
	t, f := tx.Txn(), &tx.frame
	f.checksAtCommit = false
	if f.mode = r.modeOf(p, 0); f.mode.usesFollowers {
		t.Snapshot.ExpectQuery(p.asQuery())
	}
	// The first two cases are those of a transaction without earlier statements, and so without cursors.
	switch f.mode.snapshot {
	case recentSnapshot:
		err = t.AutocommitStatement(ctx, p.definitions)
	case provisionalSnapshot:
		err = t.BeginProvisional(ctx, p.definitions, p.provisional.FootprintOf(f.params))
		// A violation makes the statement run twice, and only a provisional one keeps its values of nextval.
		f.checksAtCommit = p.provisional.Referring != nil && (t.IsProvisional() || !p.provisional.CallsNextval) && tx.storageIsolation() == txn.ReadCommitted
		tx.hasLateWrites = tx.hasLateWrites || f.checksAtCommit
	case newSnapshot:
		return tx.nextStatement(ctx, t)
	}
	tx.advanceExpiry()
	return err
}

// EndImplicit commits the implicit transaction when the client has no more statements for it, or rolls it
// back if one of them has failed.
func (tx *Transaction) EndImplicit(ctx context.Context, failed bool) (err error) {
	r := tx.runner
	defer r.idle()
	r.due, r.Description.revision = time.Time{}, 0
	if !failed && tx.status == Implicit {
		err = tx.Commit(ctx)
	}
	// The replies must be confirmed before the client sees them, even if nothing was committed.
	err = r.Confirmation.Settle(err)
	r.countError(err)
	switch {
	case !failed && err == nil:
	case tx.status == Implicit:
		tx.rollback()
	default:
		r.failed() // the session may not have seen the message
	}
	return err
}

// Commit commits the open transaction, if there is one. If that fails, it rolls the transaction back.
func (tx *Transaction) Commit(ctx context.Context) error {
	r := tx.runner
	err := tx.triggers.FireDeferred(ctx, true) // first, because their functions may change the state
	if err == nil {
		err = r.confirmClaims(ctx)
	}
	// The steps after the commit need this copy, because the state is reset before them.
	t := tx.txState
	if err == nil {
		err = tx.foreign.CheckAtCommit(ctx)
	}
	if err == nil {
		err = r.host.FinishHeld(ctx)
	}
	if err == nil {
		err = r.lockValidated(ctx, nil)
	}
	if err == nil { // last, because a rollback does not undo it
		err = r.keepHistory(ctx)
	}
	if err == nil && r.Worker.isWorker {
		err = r.Worker.prepareReply(ctx)
	}
	if err == nil && tx.txn == nil {
		err = r.Confirmation.Confirm() // otherwise the commit of the rows does that
	}
	if err != nil {
		tx.rollback()
		return r.Translate(err)
	}
	r.host.ClosePortalsSince(0)
	tx.foreign.EndTransaction()
	tx.triggers.EndTransaction()
	// The slices go only after the commit, and their tables must stay locked until then.
	if len(t.drops) > 0 {
		t.txn.KeepTables(tx.locksForDrops())
		defer func() { _ = t.txn.ReleaseTables() }() // removeDropped reports the error
	}
	if err := tx.commitAndNotify(ctx, t.txn, t.catalog); err != nil {
		tx.rollback()
		return r.Translate(err)
	}
	r.isCommitted = true
	if r.Confirmation.deferral.reliance != nil {
		r.Confirmation.setDeferral(deferral{}, nil) // the commit has confirmed it
	}
	tx.publishSamples(ctx, t.samples)
	r.Recorder.CountCommit()
	r.memory.endTransaction()
	r.Vars.EndTransaction()
	tx.stopTimeout()
	tx.txState = txState{}
	// The commit stands whatever happens here, so a failure is only logged.
	if t.status == Block || t.wrote || len(r.Temporary.pending) > 0 {
		if err := r.Temporary.afterCommit(ctx); err != nil {
			r.Engine.Logger.Warn("failed to empty temporary tables after a commit", slog.Any("error", err))
		}
	}
	return tx.removeDropped(ctx, &t)
}

// abandon undoes the writes of a failed transaction back to its newest savepoint, or all of them if it
// has none, and releases their locks. An explicit transaction stays open until ROLLBACK.
func (tx *Transaction) abandon() {
	r := tx.runner
	n := len(tx.points)
	if n == 0 {
		r.host.ClosePortalsSince(0)
		tx.release()
		return
	}
	tx.readOnly = tx.points[n-1].readOnly
	r.host.ClosePortalsSince(tx.points[n-1].statement)
	if err := tx.txn.RollbackTo(tx.points[n-1].mark); err != nil {
		r.Engine.Logger.Warn("failed to roll back to a savepoint", slog.Any("error", err))
	}
}

// rollback rolls back the open transaction, if there is one, including its changes of settings.
func (tx *Transaction) rollback() {
	if tx.status != NoTransaction {
		tx.runner.Recorder.CountRollback()
		if tx.isAudited {
			tx.runner.Audit.RolledBack()
		}
		tx.discard()
	}
}

// discard is rollback without counting it.
func (tx *Transaction) discard() {
	r := tx.runner
	if tx.status == NoTransaction {
		return
	}
	r.host.ClosePortalsSince(0)
	tx.foreign.EndTransaction()
	tx.triggers.EndTransaction()
	r.Notifications.RollbackTo(notify.Mark{})
	tx.release()
	r.Vars.Restore(tx.saved)
	tx.stopTimeout()
	tx.txState = txState{}
}

// release rolls back what the transaction has changed. Its client may be gone, so it has
// a context of its own.
func (tx *Transaction) release() {
	r := tx.runner
	t, c := tx.txn, tx.catalog
	r.memory.endTransaction()
	// Nothing of the transaction will become visible, so its ID need not wait for the rollback.
	tx.handOverXID(nil)
	tx.txn, tx.catalog, tx.frame.hasSnapshot, tx.behind = nil, nil, false, false
	tx.first = firstCatalog{}
	if t != nil {
		ctx, cancel := r.DetachedContext(10 * time.Second)
		defer cancel()
		if err := t.Rollback(ctx); err != nil {
			r.Engine.Logger.Warn("failed to roll back a transaction", slog.Any("error", err))
		}
	}
	tx.giveUp(c)
	tx.unlockNames()
}

// newSavepoint returns the present state of the transaction, except for the mark in its rows. It
// serves SAVEPOINT, exception handlers, and the restart of a statement that calls functions.
func (tx *Transaction) newSavepoint() savepoint {
	r := tx.runner
	p := savepoint{
		saved: r.Vars.Save(), keys: tx.foreign.Save(), events: tx.triggers.Save(), notify: r.Notifications.Mark(), statement: tx.statements,
		readOnly: tx.readOnly, drops: slices.Clone(tx.drops), cursors: r.host.DeclaredCursors(), definitions: r.memory.definitions,
		samples: tx.samples, endings: tx.endings, deletions: tx.deletions.Save(), gates: tx.gates,
	}
	if tx.catalog != nil {
		p.catalog = tx.catalog.Point
	}
	return p
}

// undoSince returns to a savepoint in everything but rows and locks. It reports whether that has
// changed the catalog.
func (tx *Transaction) undoSince(p *savepoint) (catalogChanged bool) {
	r := tx.runner
	if tx.catalog != nil {
		point := p.catalog
		if point == (catalog.Point{}) { // the transaction had not changed the catalog yet
			point = r.Engine.Catalog.BeginIn(r.databaseID).Point
		}
		catalogChanged = tx.catalog.Rewind(point)
		r.memory.revert(&r.memory.definitions, p.definitions)
	}
	r.host.CloseDeclaredAfter(p.cursors)
	r.Vars.Restore(p.saved)
	tx.foreign.Restore(p.keys)
	tx.triggers.Restore(p.events)
	tx.drops, tx.samples, tx.endings, tx.deletions = slices.Clone(p.drops), p.samples, p.endings, p.deletions
	tx.gates = p.gates
	r.Notifications.RollbackTo(p.notify)
	return catalogChanged
}

// CommitIfLast commits an implicit transaction whose last statement has succeeded.
func (tx *Transaction) CommitIfLast(ctx context.Context, isLast bool) error {
	if !isLast || tx.status != Implicit {
		return nil
	}
	return tx.Commit(ctx)
}

// commitAndNotify is commitRows together with the transaction's LISTEN, UNLISTEN and NOTIFY.
func (tx *Transaction) commitAndNotify(ctx context.Context, t *txn.Txn, c *catalog.Tx) error {
	// Until commitRows is called, a failure leaves the rows and the catalog to the rollback.
	commit := func() error {
		tx.txn, tx.catalog = nil, nil
		tx.handOverXID(t)
		defer tx.unlockNames()
		return tx.commitRows(ctx, t, c)
	}
	if !tx.runner.Notifications.Pending() {
		return commit()
	}
	return tx.runner.Notifications.Commit(ctx, func() (ambiguous bool, err error) {
		err = commit()
		// After these errors the rows may still have been committed.
		return errors.Is(err, txn.ErrUnknown) || errors.Is(err, replica.ErrUnknown) || errors.Is(err, etcd.ErrUncertain), err
	})
}

// nextStatement begins one in t. Cursors that have yet to begin a scan take their rows before.
func (tx *Transaction) nextStatement(ctx context.Context, t *txn.Txn) error {
	if err := tx.runner.host.FinishScans(ctx); err != nil {
		return err
	}
	err := t.Statement(ctx)
	tx.advanceExpiry()
	return err
}

// CommitPiece commits what an autocommit statement has written so far, and continues it in a new transaction.
func (tx *Transaction) CommitPiece(ctx context.Context) error {
	if err := tx.Commit(ctx); err != nil {
		return err
	}
	tx.BeginImplicit()
	tx.statements, tx.alone = 1, true
	return nil
}
