package session

import (
	"context"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/dejaq/fasti/executor/trigger"
	"github.com/dejaq/fasti/kv/replica"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/server/backup"
	"github.com/dejaq/fasti/server/foreignkey"
	"github.com/dejaq/fasti/server/notify"
	"github.com/dejaq/fasti/server/pgwire"
	"github.com/dejaq/fasti/server/quota"
	"github.com/dejaq/fasti/server/settings"
	"github.com/dejaq/fasti/sql/ast"
	"github.com/dejaq/fasti/sql/sqlerr"
)

type txStatus uint8

const (
	txNone     txStatus = iota
	txImplicit          // opened by a statement outside a block
	txBlock             // opened by BEGIN
	txFailed            // a block in which a statement has failed
)

// transaction is the session's current transaction. The zero value is none.
type transaction struct {
	status txStatus
	// txn is nil until a statement needs data.
	txn *txn.Txn
	// frame belongs to the innermost running statement.
	frame frame
	// catalog is what the transaction changes there, nil before the first DDL.
	catalog *catalog.Tx
	// definedBytes adds up the sizes of all descriptors that it has made, also of replaced ones.
	definedBytes int64
	start        time.Time
	// asOf is the time of AS OF SYSTEM TIME, zero for the present.
	asOf time.Time
	// expiry is when the current snapshot was taken; see expiryTime.
	expiry time.Time
	// statements counts what was executed in it, ran what read or wrote data.
	statements, ran int
	// wrote: one of them changed rows.
	wrote bool
	// alone: it has one statement, which may lock what it changes when it commits.
	alone bool
	// again: it is run anew after a conflict.
	again bool
	// behind: a plan wanted an index that is newer than the snapshot; statements are
	// planned without such from then on.
	behind bool
	// isolation and readOnly start as the session's defaults. A later change of the defaults
	// concerns only later transactions.
	isolation  string
	readOnly   bool
	deferrable bool
	saved      settings.Snapshot // settings at its beginning
	points     []savepoint
	// drops are the slices that the commit will remove.
	drops []pendingDrop
	// backup is the snapshot of fasti backup, and restoring is the part of a restore that the
	// transaction has defined.
	backup    *backup.Snapshot
	restoring *backup.Part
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

func (t *transaction) isolationName(s *Session) string {
	switch {
	case !t.asOf.IsZero():
		return "repeatable read"
	case t.status != txNone:
		return t.isolation
	}
	return s.vars.Values().DefaultIsolation
}

// keepsSnapshot reports whether all statements of the transaction read the same snapshot.
func (t *transaction) keepsSnapshot(s *Session) bool {
	name := t.isolationName(s)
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
func (s *Session) statementTime() time.Time {
	if s.tx.status == txImplicit && (s.tx.statements == 1 || s.several) {
		return s.tx.start
	}
	return s.engine.Clock()
}

func (t *transaction) isReadOnly(s *Session) bool {
	switch {
	case !t.asOf.IsZero():
		return true
	case t.status != txNone:
		return t.readOnly
	}
	return s.vars.Values().DefaultReadOnly
}

func (t *transaction) isDeferrable(s *Session) bool {
	if t.status != txNone {
		return t.deferrable
	}
	return s.vars.Values().DefaultDeferrable
}

// TxStatus is the byte of ReadyForQuery.
func (s *Session) TxStatus() byte {
	switch s.tx.status {
	case txBlock:
		return 'T'
	case txFailed:
		return 'E'
	}
	return 'I'
}

// Patience is idle_in_transaction_session_timeout or idle_session_timeout.
func (s *Session) Patience() (time.Duration, error) {
	limits := s.vars.Values()
	timeout, code, text := limits.IdleSessionTimeout, sqlerr.IdleSessionTimeout, "idle-session"
	if s.tx.status == txBlock || s.tx.status == txFailed {
		timeout, code, text = limits.IdleInTransactionTimeout, sqlerr.IdleInTransactionTimeout, "idle-in-transaction"
	}
	if timeout == 0 {
		return 0, nil
	}
	e := sqlerr.New(code, "terminating connection due to %s timeout", text)
	e.Severity = "FATAL"
	return timeout, e
}

// enter opens an implicit transaction when there is none.
func (s *Session) enter() {
	if s.tx.status == txNone {
		s.tx = transaction{
			status: txImplicit, start: s.engine.Clock(), saved: s.vars.Save(),
			isolation: s.tx.isolationName(s), readOnly: s.tx.isReadOnly(s), deferrable: s.tx.isDeferrable(s),
		}
	}
}

// isolation returns the current isolation level in the storage layer's terms.
func (s *Session) isolation() (txn.Isolation, error) {
	switch s.tx.isolationName(s) {
	case "repeatable read":
		return txn.RepeatableRead, nil
	case "serializable":
		if s.engine.Cluster.View().Level() < cluster.LevelSerializable {
			return 0, sqlerr.NotSupported("isolation level SERIALIZABLE before all nodes have been upgraded")
		}
		return txn.Serializable, nil
	}
	return txn.ReadCommitted, nil
}

// transaction returns the transaction of the storage layer, which locks as the current
// statement has to.
func (s *Session) transaction() (*txn.Txn, error) {
	if s.tx.txn == nil {
		iso, err := s.isolation()
		if err != nil {
			return nil, err
		}
		s.tx.txn = s.engine.DB.Begin(iso)
	}
	s.tx.txn.Locking = txn.Locking{
		Session: replica.SessionID(s.pid), Advisory: s.advisory,
		Early: !s.tx.alone, Again: s.tx.again, Timeout: s.vars.Values().LockTimeout,
	}
	return s.tx.txn, nil
}

// data returns the transaction of the storage layer, at a snapshot for the next
// statement.
func (s *Session) data(ctx context.Context) (*txn.Txn, error) {
	t, err := s.transaction()
	if err != nil || s.tx.frame.hasSnapshot {
		s.tx.frame.hasSnapshot = false
		return t, err
	}
	return t, s.nextStatement(ctx, t)
}

// take takes the snapshot of the next statement and reports whether its plan still
// holds: rows that have been committed with a change of the catalog are not to be read
// without it.
func (s *Session) take(ctx context.Context, p *plan) (bool, error) {
	t, err := s.transaction()
	switch {
	case err != nil:
	case s.tx.alone && (!p.Writes || !p.Routines) && p.AsOf == nil && t.ReadTS() == 0:
		// No cursor reads in a transaction that has had no statement, so nextStatement has nothing to do.
		err = t.AutocommitStatement(ctx, p.definitions)
		s.advanceExpiry()
	default:
		err = s.nextStatement(ctx, t)
	}
	view := s.engine.Catalog.View()
	s.tx.frame.hasSnapshot = err == nil && view.DefinitionsRev() == p.definitions
	if s.tx.frame.hasSnapshot {
		s.tx.frame.shown = view.In(s.databaseID)
	}
	return s.tx.frame.hasSnapshot, err
}

// Sync ends the implicit transaction.
func (s *Session) Sync(ctx context.Context, failed bool, w *pgwire.Writer) error {
	defer s.tell(w)
	defer s.idle()
	s.due = time.Time{}
	switch {
	case failed && s.tx.status == txImplicit:
		s.rollback()
	case failed:
		s.failed() // the session may not have seen the message
	case s.tx.status == txImplicit:
		err := s.commit(ctx)
		s.countError(err)
		return err
	}
	return nil
}

// commit commits what is open; after an error it is rolled back.
func (s *Session) commit(ctx context.Context) error {
	err := s.triggers.FireDeferred(ctx, true) // first, because their functions may change s.tx
	t := s.tx
	if err == nil {
		err = s.foreign.CheckAtCommit(ctx)
	}
	if err == nil {
		err = s.keepHeld(ctx)
	}
	if err != nil {
		s.rollback()
		return s.translate(err)
	}
	s.closePortals()
	s.foreign.EndTransaction()
	s.triggers.EndTransaction()
	if len(t.drops) > 0 {
		t.txn.KeepTables(s.locksForDrops())
		defer t.txn.ReleaseTables()
	}
	if err := s.commitAndNotify(ctx, t.txn, t.catalog); err != nil {
		s.rollback()
		return s.translate(err)
	}
	s.isCommitted = true
	s.recorder.CountCommit()
	s.memory.endTransaction()
	s.vars.EndTransaction()
	s.tx = transaction{}
	if t.status == txBlock || t.wrote || len(s.temporary.pending) > 0 {
		if err := s.commitTemporary(ctx); err != nil {
			s.engine.Logger.Warn("failed to empty temporary tables after a commit", slog.Any("error", err))
		}
	}
	return s.removeDropped(ctx, &t)
}

// abandon gives up the data of a transaction that has failed, back to its newest
// savepoint, and the locks with it; a block stays open for ROLLBACK.
func (s *Session) abandon() {
	n := len(s.tx.points)
	if n == 0 {
		s.closePortals()
		s.release()
		return
	}
	s.tx.readOnly = s.tx.points[n-1].readOnly
	s.closePortalsSince(s.tx.points[n-1].statement)
	if err := s.tx.txn.RollbackTo(s.tx.points[n-1].mark); err != nil {
		s.engine.Logger.Warn("failed to roll back to a savepoint", slog.Any("error", err))
	}
}

// rollback undoes what is open, settings too.
func (s *Session) rollback() {
	if s.tx.status != txNone {
		s.recorder.CountRollback()
		s.discardTransaction()
	}
}

// discardTransaction is rollback without counting it.
func (s *Session) discardTransaction() {
	if s.tx.status == txNone {
		return
	}
	s.closePortals()
	s.foreign.EndTransaction()
	s.triggers.EndTransaction()
	s.notifications.RollbackTo(notify.Mark{})
	s.release()
	s.vars.Restore(s.tx.saved)
	s.tx = transaction{}
}

// release rolls back what the transaction has changed. Its client may be gone, so it has
// a context of its own.
func (s *Session) release() {
	t, c := s.tx.txn, s.tx.catalog
	s.memory.endTransaction()
	s.handOverXID(nil)
	s.tx.txn, s.tx.catalog, s.tx.frame.hasSnapshot, s.tx.behind = nil, nil, false, false
	if t != nil {
		ctx, cancel := s.aside(10 * time.Second)
		defer cancel()
		if err := t.Rollback(ctx); err != nil {
			s.engine.Logger.Warn("failed to roll back a transaction", slog.Any("error", err))
		}
	}
	s.giveUp(c)
}

// control runs the statements of transaction control and returns the command
// tag.
func (s *Session) control(ctx context.Context, stmt ast.Stmt) (tag string, err error) {
	switch st := stmt.(type) {
	case *ast.Begin:
		tag = "BEGIN"
		if st.Start {
			tag = "START TRANSACTION"
		}
		if s.tx.status == txBlock {
			s.notice(warning(sqlerr.ActiveSQLTransaction, "there is already a transaction in progress"))
			return tag, nil
		}
		s.enter()
		s.tx.status = txBlock
		return tag, s.modes(ctx, st.Modes)
	case *ast.Commit:
		return s.commitStatement(ctx, st)
	case *ast.Rollback:
		if st.Savepoint != "" {
			return "ROLLBACK", s.rollbackTo(ctx, st.Savepoint)
		}
		if err := s.chainable(st.Chain, "ROLLBACK"); err != nil {
			return "", err
		}
		t := s.tx
		s.rollback()
		s.chain(st.Chain, t)
		return "ROLLBACK", nil
	case *ast.Savepoint:
		if s.tx.status != txBlock {
			return "", sqlerr.New(sqlerr.NoActiveSQLTransaction, "SAVEPOINT can only be used in transaction blocks")
		}
		if len(s.tx.points) == savepointsMax {
			return "", sqlerr.New(sqlerr.ConfigurationLimitExceeded, "a transaction holds at most %d savepoints", savepointsMax)
		}
		t, err := s.data(ctx)
		if err != nil {
			return "", err
		}
		if s.tx.catalog == nil {
			s.tx.catalog = s.engine.Catalog.BeginIn(s.databaseID)
		}
		p := s.newSavepoint()
		if err := s.memory.chargeSavepoint(&s.tx, &p, s.vars.Values()); err != nil {
			return "", err
		}
		p.name, p.mark = strings.Clone(st.Name), t.Savepoint() // the name may be part of a long text
		s.tx.points = append(s.tx.points, p)
		return "SAVEPOINT", nil
	case *ast.Release:
		i, err := s.point(st.Name, "RELEASE SAVEPOINT")
		if err != nil {
			return "", err
		}
		s.tx.readOnly = s.tx.points[i].readOnly
		s.tx.points = slices.Delete(s.tx.points, i, len(s.tx.points))
		s.memory.keepSavepoints(s.tx.points)
		return "RELEASE", nil
	case *ast.SetTransaction:
		return "SET", s.setTransaction(ctx, st)
	}
	return "", sqlerr.New(sqlerr.InternalError, "%T is no transaction control", stmt)
}

func (s *Session) commitStatement(ctx context.Context, st *ast.Commit) (string, error) {
	if err := s.chainable(st.Chain, "COMMIT"); err != nil {
		return "", err
	}
	t := s.tx
	if s.tx.status == txFailed {
		s.rollback()
		s.chain(st.Chain, t)
		return "ROLLBACK", nil
	}
	if err := s.commit(ctx); err != nil {
		return "", err
	}
	s.chain(st.Chain, t)
	return "COMMIT", nil
}

// chainable checks that there is a block to end: a chain needs one, without it that
// is a warning.
func (s *Session) chainable(chain bool, command string) error {
	switch {
	case s.tx.status == txBlock, s.tx.status == txFailed:
	case chain:
		return sqlerr.New(sqlerr.NoActiveSQLTransaction, "%s AND CHAIN can only be used in transaction blocks", command)
	default:
		s.notice(warning(sqlerr.NoActiveSQLTransaction, "there is no transaction in progress"))
	}
	return nil
}

// chain opens a block with the modes of the one that has ended.
func (s *Session) chain(chain bool, t transaction) {
	if chain {
		s.enter()
		s.tx.status, s.tx.isolation, s.tx.readOnly = txBlock, t.isolation, t.readOnly
		s.tx.deferrable = t.deferrable
	}
}

// modes applies transaction modes to the current transaction.
func (s *Session) modes(ctx context.Context, m ast.TxModes) error {
	if write := m.ReadOnly != nil && !*m.ReadOnly; write && (m.AsOf != nil || !s.tx.asOf.IsZero()) {
		return sqlerr.New(sqlerr.SyntaxError, "AS OF SYSTEM TIME specified with READ WRITE mode")
	}
	if m.Isolation != "" {
		iso, err := settings.Isolation(m.Isolation)
		if err != nil {
			return err
		}
		if s.tx.ran > 0 && iso != s.tx.isolationName(s) {
			return sqlerr.New(sqlerr.ActiveSQLTransaction, "SET TRANSACTION ISOLATION LEVEL must be called before any query")
		}
		if len(s.tx.points) > 0 && iso != s.tx.isolationName(s) {
			return sqlerr.New(sqlerr.ActiveSQLTransaction, "SET TRANSACTION ISOLATION LEVEL must not be called in a subtransaction")
		}
		s.tx.isolation = iso
		if s.tx.txn != nil && s.tx.ran == 0 && s.tx.asOf.IsZero() { // LOCK TABLE has begun it
			level, err := s.isolation()
			if err != nil {
				return err
			}
			s.tx.txn.SetIsolation(level)
		}
	}
	if m.ReadOnly != nil {
		switch allowsWrites := !*m.ReadOnly && s.tx.isReadOnly(s); {
		case allowsWrites && len(s.tx.points) > 0:
			return sqlerr.New(sqlerr.ActiveSQLTransaction, "cannot set transaction read-write mode inside a read-only transaction")
		case allowsWrites && s.tx.ran > 0:
			return sqlerr.New(sqlerr.ActiveSQLTransaction, "transaction read-write mode must be set before any query")
		}
		s.tx.readOnly = *m.ReadOnly
	}
	if m.Deferrable != nil {
		// The mode has no effect, because a read-only transaction never has to wait or fail.
		if s.tx.ran > 0 || len(s.tx.points) > 0 {
			return sqlerr.New(sqlerr.ActiveSQLTransaction, "SET TRANSACTION [NOT] DEFERRABLE must be called before any query")
		}
		s.tx.deferrable = *m.Deferrable
	}
	if m.AsOf == nil {
		return nil
	}
	if s.tx.ran > 0 || s.tx.txn != nil {
		return sqlerr.New(sqlerr.ActiveSQLTransaction, "SET TRANSACTION AS OF SYSTEM TIME must be called before any query")
	}
	return s.readPast(ctx, m.AsOf)
}

func (s *Session) setTransaction(ctx context.Context, st *ast.SetTransaction) error {
	if !st.Session {
		s.wantBlock("SET TRANSACTION")
		if st.Snapshot != nil {
			return s.importSnapshot(ctx, *st.Snapshot)
		}
		return s.modes(ctx, st.Modes)
	}
	if st.Modes.AsOf != nil {
		return sqlerr.NotSupported("AS OF SYSTEM TIME for all transactions of a session").At(ast.Start(st.Modes.AsOf))
	}
	if st.Modes.Isolation != "" {
		if err := s.vars.Set(settings.Session, "default_transaction_isolation", st.Modes.Isolation); err != nil {
			return err
		}
	}
	if st.Modes.Deferrable != nil {
		if err := s.vars.Set(settings.Session, "default_transaction_deferrable", settings.OnOff(*st.Modes.Deferrable)); err != nil {
			return err
		}
	}
	if st.Modes.ReadOnly != nil {
		return s.vars.Set(settings.Session, "default_transaction_read_only", settings.OnOff(*st.Modes.ReadOnly))
	}
	return nil
}

// wantBlock warns of a command whose effect ends with itself.
func (s *Session) wantBlock(command string) {
	if s.tx.status != txBlock && !s.several {
		s.notice(warning(sqlerr.NoActiveSQLTransaction, command+" can only be used in transaction blocks"))
	}
}

// point finds the newest savepoint of this name.
func (s *Session) point(name, command string) (int, error) {
	if s.tx.status != txBlock && s.tx.status != txFailed {
		return 0, sqlerr.New(sqlerr.NoActiveSQLTransaction, "%s can only be used in transaction blocks", command)
	}
	for i := len(s.tx.points) - 1; i >= 0; i-- {
		if s.tx.points[i].name == name {
			return i, nil
		}
	}
	return 0, sqlerr.New(sqlerr.InvalidSavepoint, "savepoint %q does not exist", name)
}

func (s *Session) rollbackTo(ctx context.Context, name string) error {
	i, err := s.point(name, "ROLLBACK TO SAVEPOINT")
	if err != nil {
		return err
	}
	p := s.tx.points[i]
	s.closePortalsSince(p.statement)
	if err := s.tx.txn.RollbackTo(p.mark); err != nil {
		return s.translate(err)
	}
	s.tx.points = slices.Delete(s.tx.points, i+1, len(s.tx.points))
	s.memory.keepSavepoints(s.tx.points)
	s.tx.points[i].mark = s.tx.txn.Savepoint()
	s.undoSince(&p)
	s.tx.status, s.tx.readOnly = txBlock, p.readOnly
	return nil
}

// newSavepoint returns the present state of the transaction, except for the mark in its rows. It
// serves SAVEPOINT, exception handlers, and the restart of a statement that calls functions.
func (s *Session) newSavepoint() savepoint {
	p := savepoint{
		saved: s.vars.Save(), keys: s.foreign.Save(), events: s.triggers.Save(), notify: s.notifications.Mark(), statement: s.tx.statements,
		readOnly: s.tx.readOnly, drops: slices.Clone(s.tx.drops), cursors: s.nest.cursors, definitions: s.memory.definitions,
	}
	if s.tx.catalog != nil {
		p.catalog = s.tx.catalog.Point
	}
	return p
}

// undoSince returns to a savepoint in everything but rows and locks. It reports whether that has
// changed the catalog.
func (s *Session) undoSince(p *savepoint) (catalogChanged bool) {
	if s.tx.catalog != nil {
		point := p.catalog
		if point == (catalog.Point{}) { // the transaction had not changed the catalog yet
			point = s.engine.Catalog.BeginIn(s.databaseID).Point
		}
		catalogChanged = s.tx.catalog.Rewind(point)
		s.memory.revert(&s.memory.definitions, p.definitions)
	}
	for name, portal := range s.portals {
		if portal.declared != nil && portal.declared.number > p.cursors {
			s.ClosePortal(name)
		}
	}
	s.vars.Restore(p.saved)
	s.foreign.Restore(p.keys)
	s.triggers.Restore(p.events)
	s.tx.drops = slices.Clone(p.drops)
	s.notifications.RollbackTo(p.notify)
	return catalogChanged
}

func warning(code, text string) *sqlerr.Error {
	return &sqlerr.Error{Severity: "WARNING", Code: code, Message: text}
}

// commitsLate tells an autocommit statement that its rows or its plan's output are sent before the
// commit. That is too late to hear of conflicts, so the statement locks rows as it writes them.
func (s *Session) commitsLate() { s.tx.alone, s.tx.again = false, false }

// commitIfLast commits an implicit transaction whose last statement has succeeded.
func (s *Session) commitIfLast(ctx context.Context, isLast bool) error {
	if !isLast || s.tx.status != txImplicit {
		return nil
	}
	return s.commit(ctx)
}
