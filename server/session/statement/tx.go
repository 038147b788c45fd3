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

// transaction is the session's current transaction. The zero value is none.
type transaction struct {
	status Status
	// txn is nil until a statement needs data.
	txn *txn.Txn
	// frame belongs to the innermost running statement.
	frame frame
	// catalog is what the transaction changes there, nil before the first DDL.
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
	// statements counts what was executed in it, ran what read or wrote data.
	statements, ran int
	// wrote: one of them changed rows.
	wrote bool
	// alone: it has one statement, which may lock what it changes when it commits.
	alone bool
	// hasLateWrites means that it has written like that, even if the check of a foreign key has ended alone since.
	hasLateWrites bool
	// again means that the transaction is retried after a conflict.
	again bool
	// behind: a plan wanted an index that is newer than the snapshot; statements are
	// planned without such from then on.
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
	name    string
	mark    txn.Mark
	catalog catalog.Point
	saved   settings.Snapshot
	keys    foreignkey.Deferred
	events  trigger.Deferred
	notify  notify.Mark
	drops   []pendingDrop
	endings kept.Endings
	samples *statistics.Pending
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

func (t *transaction) isolationName(r *Runner) string {
	switch {
	case !t.asOf.IsZero():
		return "repeatable read"
	case t.status != NoTransaction:
		return t.isolation
	}
	return r.Vars.Values().DefaultIsolation
}

// KeepsSnapshot reports whether all statements of the transaction read the same snapshot.
func (t *transaction) keepsSnapshot(r *Runner) bool {
	name := t.isolationName(r)
	return name == "repeatable read" || name == "serializable"
}

// now is what now() gives.
func (t *transaction) now() time.Time {
	if !t.asOf.IsZero() {
		return t.asOf
	}
	return t.start
}

// statementTime is what statement_timestamp() gives: the start of the transaction, as long as the
// client has sent nothing since.
func (r *Runner) statementTime() time.Time {
	if r.tx.status == Implicit && (r.tx.statements == 1 || r.several) {
		return r.tx.start
	}
	return r.Engine.Clock().Add(r.clockOffset)
}

func (t *transaction) isReadOnly(r *Runner) bool {
	switch {
	case !t.asOf.IsZero():
		return true
	case t.status != NoTransaction:
		return t.readOnly
	}
	return r.Vars.Values().DefaultReadOnly
}

func (t *transaction) isDeferrable(r *Runner) bool {
	if t.status != NoTransaction {
		return t.deferrable
	}
	return r.Vars.Values().DefaultDeferrable
}

// BeginImplicit opens an implicit transaction when there is none.
func (r *Runner) BeginImplicit() {
	if r.tx.status == NoTransaction {
		r.tx = transaction{
			status: Implicit, start: r.Engine.Clock().Add(r.clockOffset), saved: r.Vars.Save(),
			isolation: r.tx.isolationName(r), readOnly: r.IsReadOnly(), deferrable: r.tx.isDeferrable(r),
		}
		r.watchTransactionTime()
	}
}

// isolation returns the current isolation level in the storage layer's terms.
func (r *Runner) isolation() txn.Isolation {
	switch r.tx.isolationName(r) {
	case "repeatable read":
		return txn.RepeatableRead
	case "serializable":
		return txn.Serializable
	}
	return txn.ReadCommitted
}

// Txn returns the transaction of the storage layer, which locks as the current
// statement has to.
func (r *Runner) Txn() *txn.Txn {
	switch {
	case r.tx.txn != nil:
	case r.isWorker:
		r.tx.txn = r.visit.guest.Begin(r.isolation())
	default:
		r.tx.txn = r.Engine.DB.Begin(r.isolation())
	}
	m := chooseMode(r.txFacts())
	r.tx.txn.Locking = txn.Locking{
		Session: replica.SessionID(r.pid), Advisory: r.Advisory, Timeout: r.Vars.Values().LockTimeout, DeadlockTimeout: r.Vars.Values().DeadlockTimeout,
		Early: m.locks != lockAtCommit, CallerRetries: m.isRetried, Keys: m.keys, Reliance: r.deferral.reliance,
	}
	if r.tx.txn.Bypass, r.tx.txn.IsExempt = r.bypass(), nil; r.Vars.Values().IsRestore {
		r.tx.txn.IsExempt = r.mayExceedQuota
	}
	return r.tx.txn
}

// TxnAtSnapshot returns the transaction of the storage layer, at a snapshot for the next
// statement.
func (r *Runner) TxnAtSnapshot(ctx context.Context) (*txn.Txn, error) {
	t := r.Txn()
	if r.tx.frame.hasSnapshot {
		r.tx.frame.hasSnapshot = false
		return t, nil
	}
	return t, r.nextStatement(ctx, t)
}

// take takes the snapshot of the next statement and reports whether its plan still
// holds: rows that have been committed with a change of the catalog are not to be read
// without it.
func (r *Runner) take(ctx context.Context, p *Plan) (bool, error) {
	err := r.takeSnapshot(ctx, p)
	view := r.Engine.Catalog.View()
	r.tx.frame.hasSnapshot = err == nil && view.DefinitionsRev() == p.definitions
	if r.tx.frame.hasSnapshot {
		r.tx.frame.shown = view.In(r.databaseID)
	}
	return r.tx.frame.hasSnapshot, err
}

// takeSnapshot takes the snapshot of a plan from the source that its mode names.
func (r *Runner) takeSnapshot(ctx context.Context, p *Plan) (err error) {
	if err := r.lockTargets(ctx, p); err != nil {
		return err
	}
	if err := r.admitLease(ctx, p); err != nil {
		return err
	}
	t, f := r.Txn(), &r.tx.frame
	f.checksAtCommit = false
	// The first two cases are those of a transaction without earlier statements, and so without cursors.
	switch r.modeOf(p, 0).snapshot {
	case recentSnapshot:
		err = t.AutocommitStatement(ctx, p.definitions)
	case provisionalSnapshot:
		err = t.BeginProvisional(ctx, p.definitions, p.provisional.FootprintOf(f.params))
		// A violation makes the statement run twice, and only a provisional one keeps its values of nextval.
		f.checksAtCommit = p.provisional.Referring != nil && (t.IsProvisional() || !p.provisional.CallsNextval) && r.isolation() == txn.ReadCommitted
		r.tx.hasLateWrites = r.tx.hasLateWrites || f.checksAtCommit
	case newSnapshot:
		return r.nextStatement(ctx, t)
	}
	r.advanceExpiry()
	return err
}

// EndImplicit commits the implicit transaction when the client has no more statements for it, or rolls it
// back if one of them has failed.
func (r *Runner) EndImplicit(ctx context.Context, failed bool) (err error) {
	defer r.idle()
	r.due, r.described = time.Time{}, 0
	if !failed && r.tx.status == Implicit {
		err = r.Commit(ctx)
	}
	err = r.Settle(err)
	r.countError(err)
	switch {
	case !failed && err == nil:
	case r.tx.status == Implicit:
		r.rollback()
	default:
		r.failed() // the session may not have seen the message
	}
	return err
}

// Commit commits what is open; after an error it is rolled back.
func (r *Runner) Commit(ctx context.Context) error {
	err := r.triggers.FireDeferred(ctx, true) // first, because their functions may change s.tx
	if err == nil {
		err = r.confirmClaims(ctx)
	}
	t := r.tx
	if err == nil {
		err = r.foreign.CheckAtCommit(ctx)
	}
	if err == nil {
		err = r.host.FinishHeld(ctx)
	}
	if err == nil {
		err = r.lockValidated(ctx, nil)
	}
	if err == nil && r.isWorker {
		err = r.prepareReply(ctx)
	}
	if err == nil && r.tx.txn == nil {
		err = r.Confirm() // otherwise the commit of the rows does that
	}
	if err != nil {
		r.rollback()
		return r.Translate(err)
	}
	r.host.ClosePortalsSince(0)
	r.foreign.EndTransaction()
	r.triggers.EndTransaction()
	if len(t.drops) > 0 {
		t.txn.KeepTables(r.locksForDrops())
		defer func() { _ = t.txn.ReleaseTables() }() // removeDropped reports the error
	}
	if err := r.commitAndNotify(ctx, t.txn, t.catalog); err != nil {
		r.rollback()
		return r.Translate(err)
	}
	r.isCommitted = true
	if r.deferral.reliance != nil {
		r.setDeferral(deferral{}, nil) // the commit has confirmed it
	}
	r.publishSamples(ctx, t.samples)
	r.Recorder.CountCommit()
	r.memory.endTransaction()
	r.Vars.EndTransaction()
	r.tx.stopTimeout()
	r.tx = transaction{}
	if t.status == Block || t.wrote || len(r.temporary.pending) > 0 {
		if err := r.commitTemporary(ctx); err != nil {
			r.Engine.Logger.Warn("failed to empty temporary tables after a commit", slog.Any("error", err))
		}
	}
	return r.removeDropped(ctx, &t)
}

// abandon gives up the data of a transaction that has failed, back to its newest
// savepoint, and the locks with it; a block stays open for ROLLBACK.
func (r *Runner) abandon() {
	n := len(r.tx.points)
	if n == 0 {
		r.host.ClosePortalsSince(0)
		r.release()
		return
	}
	r.tx.readOnly = r.tx.points[n-1].readOnly
	r.host.ClosePortalsSince(r.tx.points[n-1].statement)
	if err := r.tx.txn.RollbackTo(r.tx.points[n-1].mark); err != nil {
		r.Engine.Logger.Warn("failed to roll back to a savepoint", slog.Any("error", err))
	}
}

// rollback undoes what is open, settings too.
func (r *Runner) rollback() {
	if r.tx.status != NoTransaction {
		r.Recorder.CountRollback()
		if r.tx.isAudited {
			r.Audit.RolledBack()
		}
		r.discardTransaction()
	}
}

// discardTransaction is rollback without counting it.
func (r *Runner) discardTransaction() {
	if r.tx.status == NoTransaction {
		return
	}
	r.host.ClosePortalsSince(0)
	r.foreign.EndTransaction()
	r.triggers.EndTransaction()
	r.Notifications.RollbackTo(notify.Mark{})
	r.release()
	r.Vars.Restore(r.tx.saved)
	r.tx.stopTimeout()
	r.tx = transaction{}
}

// release rolls back what the transaction has changed. Its client may be gone, so it has
// a context of its own.
func (r *Runner) release() {
	t, c := r.tx.txn, r.tx.catalog
	r.memory.endTransaction()
	r.handOverXID(nil)
	r.tx.txn, r.tx.catalog, r.tx.frame.hasSnapshot, r.tx.behind = nil, nil, false, false
	r.tx.first = firstCatalog{}
	if t != nil {
		ctx, cancel := r.DetachedContext(10 * time.Second)
		defer cancel()
		if err := t.Rollback(ctx); err != nil {
			r.Engine.Logger.Warn("failed to roll back a transaction", slog.Any("error", err))
		}
	}
	r.giveUp(c)
	r.unlockNames()
}

// newSavepoint returns the present state of the transaction, except for the mark in its rows. It
// serves SAVEPOINT, exception handlers, and the restart of a statement that calls functions.
func (r *Runner) newSavepoint() savepoint {
	p := savepoint{
		saved: r.Vars.Save(), keys: r.foreign.Save(), events: r.triggers.Save(), notify: r.Notifications.Mark(), statement: r.tx.statements,
		readOnly: r.tx.readOnly, drops: slices.Clone(r.tx.drops), cursors: r.host.DeclaredCursors(), definitions: r.memory.definitions,
		samples: r.tx.samples, endings: r.tx.endings,
	}
	if r.tx.catalog != nil {
		p.catalog = r.tx.catalog.Point
	}
	return p
}

// undoSince returns to a savepoint in everything but rows and locks. It reports whether that has
// changed the catalog.
func (r *Runner) undoSince(p *savepoint) (catalogChanged bool) {
	if r.tx.catalog != nil {
		point := p.catalog
		if point == (catalog.Point{}) { // the transaction had not changed the catalog yet
			point = r.Engine.Catalog.BeginIn(r.databaseID).Point
		}
		catalogChanged = r.tx.catalog.Rewind(point)
		r.memory.revert(&r.memory.definitions, p.definitions)
	}
	r.host.CloseDeclaredAfter(p.cursors)
	r.Vars.Restore(p.saved)
	r.foreign.Restore(p.keys)
	r.triggers.Restore(p.events)
	r.tx.drops, r.tx.samples, r.tx.endings = slices.Clone(p.drops), p.samples, p.endings
	r.Notifications.RollbackTo(p.notify)
	return catalogChanged
}

// CommitIfLast commits an implicit transaction whose last statement has succeeded.
func (r *Runner) CommitIfLast(ctx context.Context, isLast bool) error {
	if !isLast || r.tx.status != Implicit {
		return nil
	}
	return r.Commit(ctx)
}

// commitAndNotify is commitRows together with the transaction's LISTEN, UNLISTEN and NOTIFY.
func (r *Runner) commitAndNotify(ctx context.Context, t *txn.Txn, c *catalog.Tx) error {
	// Until commitRows is called, a failure leaves the rows and the catalog to the rollback.
	commit := func() error {
		r.tx.txn, r.tx.catalog = nil, nil
		r.handOverXID(t)
		defer r.unlockNames()
		return r.commitRows(ctx, t, c)
	}
	if !r.Notifications.Pending() {
		return commit()
	}
	return r.Notifications.Commit(ctx, func() (ambiguous bool, err error) {
		err = commit()
		return errors.Is(err, txn.ErrUnknown) || errors.Is(err, replica.ErrUnknown) || errors.Is(err, etcd.ErrUncertain), err
	})
}

// nextStatement begins one in t. Cursors that have yet to begin a scan take their rows before.
func (r *Runner) nextStatement(ctx context.Context, t *txn.Txn) error {
	if err := r.host.FinishScans(ctx); err != nil {
		return err
	}
	err := t.Statement(ctx)
	r.advanceExpiry()
	return err
}

// CommitPiece commits what an autocommit statement has written so far, and continues it in a new transaction.
func (r *Runner) CommitPiece(ctx context.Context) error {
	if err := r.Commit(ctx); err != nil {
		return err
	}
	r.BeginImplicit()
	r.tx.statements, r.tx.alone = 1, true
	return nil
}
