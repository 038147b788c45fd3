package session

import (
	"context"
	"errors"

	"github.com/dejaq/fasti/executor/op"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/planner"
	"github.com/dejaq/fasti/server/quota"
	"github.com/dejaq/fasti/server/udf"
	"github.com/dejaq/fasti/sql/ast"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// This file implements udf.Transaction.

func (r routineSession) Status() udf.Status {
	return udf.Status{HasTransaction: r.s.tx.txn != nil, MustRestart: r.s.outdated(), HasTemporary: r.s.temporary.made}
}

func (r routineSession) StateVersion() quota.StateVersion {
	return versionOf(&r.s.tx, r.s.vars.Values())
}

func (r routineSession) NewStatement(text string, tree ast.Stmt, kind quota.Kind) udf.Statement {
	return &routineStatement{s: r.s, statement: statement{text: text, ast: tree, kind: kind}}
}

// transaction returns the storage transaction, which does not exist yet after COMMIT.
func (r routineSession) transaction() (*txn.Txn, error) {
	r.s.tx.alone = false
	r.s.tx.ran++
	return r.s.transaction()
}

func (r routineSession) NewContext(ctx context.Context) (*op.Context, error) {
	if _, err := r.transaction(); err != nil { // advisory locks may belong to it
		return nil, err
	}
	return r.s.opContext(ctx, nil)
}

func (r routineSession) Authorize(ctx context.Context, p *planner.Prepared) error {
	if err := r.s.permitted(p); err != nil {
		return err
	}
	return r.s.openDrafts(ctx)
}

func (r routineSession) WithSnapshot(ctx context.Context, run func() error) error {
	return r.s.nested(func() error {
		if err := r.s.nextStatement(ctx, r.s.tx.txn); err != nil {
			return err
		}
		return run()
	})
}

func (r routineSession) EndTransaction(ctx context.Context, commit, chain bool) (err error) {
	s := r.s
	if err := r.finishPinnedCursors(ctx); err != nil {
		return err
	}
	// The client's statement cannot be run again once a part of it has been committed.
	s.isCommitted = true
	old := s.tx
	if commit {
		err = s.commit(ctx)
	} else {
		s.rollback()
	}
	s.enter()
	s.tx.statements = old.statements
	if chain {
		s.tx.isolation, s.tx.readOnly = old.isolation, old.readOnly
	}
	s.flushNotices()
	return err
}

// PinCursor implements udf.Session. A pinned cursor outlives its transaction; see
// finishPinnedCursors.
func (r routineSession) PinCursor(name string) (unpin func()) {
	d := r.s.portals[name].declared
	d.pinned = true
	return func() { d.pinned = false }
}

// finishPinnedCursors computes the remaining rows of the cursors that loops are reading. The loops go
// on after the transaction has ended, when the cursors' plans can no longer run.
func (r routineSession) finishPinnedCursors(ctx context.Context) error {
	for _, p := range r.s.portals {
		if c := p.cursor; p.isPinned() && c != nil && !c.hasEnded && c.onDemand != nil {
			if err := c.keepAll(ctx); err != nil {
				return err
			}
		}
	}
	return nil
}

// Try implements udf.Session.
func (r routineSession) Try(ctx context.Context, body func() error) (caught *sqlerr.Error, err error) {
	s := r.s
	if s.outdated() {
		return nil, txn.ErrConflict
	}
	t, err := r.transaction()
	if err != nil {
		return nil, err
	}
	before := s.newSavepoint()
	before.mark = t.Savepoint()
	err = body()
	if err == nil {
		return nil, nil
	}
	if err = s.translate(err); !errors.As(err, &caught) || !r.mayCatch(ctx, caught) {
		return nil, err
	}
	if err := t.RollbackTo(before.mark); err != nil {
		return nil, s.translate(err)
	}
	s.undoSince(&before)
	s.tx.readOnly = before.readOnly
	return caught, nil
}

// mayCatch reports whether an exception handler may see e. It may not see the errors that have no
// counterpart in PostgreSQL and that the session or the client answers with a retry. WHEN OTHERS
// would otherwise turn a change of leader into a silently skipped statement.
func (r routineSession) mayCatch(ctx context.Context, e *sqlerr.Error) bool {
	s := r.s
	switch {
	case s.outdated(), ctx.Err() != nil, e.Severity == "FATAL":
		return false
	case e.Cause == nil: // such as the errors of RAISE
		return true
	case e.Code == sqlerr.SerializationFailure:
		return s.tx.isolationName(s) != "read committed" && !errors.Is(e, txn.ErrLost)
	}
	return e.Code != sqlerr.CannotConnectNow && e.Code != sqlerr.TransactionResolutionUnknown
}
