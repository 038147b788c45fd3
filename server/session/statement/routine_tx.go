package statement

import (
	"context"
	"errors"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/planner"
	"github.com/dejaq/fasti/server/session/quota"
	"github.com/dejaq/fasti/server/session/udf"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/ast"
)

// This file implements udf.Transaction.

func (rs routineSession) Status() udf.Status {
	return udf.Status{HasTransaction: rs.runner.Tx.txn != nil, MustRestart: rs.runner.MustRestart(), HasTemporary: rs.runner.Temporary.made}
}

func (rs routineSession) StateVersion() quota.StateVersion {
	return versionOf(&rs.runner.Tx.txState, rs.runner.Vars.Values())
}

func (rs routineSession) NewStatement(text string, number int, tree ast.Stmt, kind quota.Kind) udf.Statement {
	return rs.runner.host.NewRoutineStatement(&Statement{Text: text, Start: number, AST: tree, Kind: kind})
}

// transaction returns the storage transaction, which does not exist yet after COMMIT.
func (rs routineSession) transaction() *txn.Txn {
	rs.runner.Tx.alone = false
	rs.runner.Tx.ran++
	return rs.runner.Tx.Txn()
}

func (rs routineSession) NewContext(ctx context.Context) (*op.Context, error) {
	return rs.runner.NewContextWithoutPlan(ctx)
}

// NewContextWithoutPlan is NewContext for work that uses the transaction, but has no plan.
func (r *Runner) NewContextWithoutPlan(ctx context.Context) (*op.Context, error) {
	routineSession{r}.transaction() // advisory locks may belong to it
	return r.NewContext(ctx, nil)
}

func (rs routineSession) Authorize(ctx context.Context, p *planner.Prepared) error {
	if err := rs.runner.Identity.Authorize(p); err != nil {
		return err
	}
	return rs.runner.Tx.OpenDrafts(ctx)
}

func (rs routineSession) WithSnapshot(ctx context.Context, run func() error) error {
	return rs.runner.Nested(func() error {
		if err := rs.runner.Tx.nextStatement(ctx, rs.runner.Tx.txn); err != nil {
			return err
		}
		return run()
	})
}

func (rs routineSession) EndTransaction(ctx context.Context, commit, chain bool) error {
	return rs.runner.EndInProcedure(ctx, commit, chain)
}

// EndInProcedure commits or rolls back for a procedure, and begins the next transaction. With chain,
// the new transaction has the modes of the old one.
func (r *Runner) EndInProcedure(ctx context.Context, commit, chain bool) (err error) {
	if err := r.Worker.NeedOrigin(); err != nil {
		return err
	}
	if err := r.host.FinishPinned(ctx); err != nil {
		return err
	}
	// The client's statement cannot be run again once a part of it has been committed.
	r.isCommitted = true
	defer r.Slots.Confirm()
	old, wasDeferred := r.Tx.txState, r.Confirmation.deferral.reliance != nil
	if commit {
		err = r.Tx.Commit(ctx)
	} else {
		r.Tx.rollback()
	}
	r.Tx.BeginImplicit()
	if wasDeferred {
		defer r.Confirmation.Defer() // after the notices, which end a deferral
	}
	r.Tx.statements = old.statements
	if chain {
		r.Tx.isolation, r.Tx.readOnly = old.isolation, old.readOnly
	}
	r.flushNotices()
	return err
}

func (rs routineSession) PinCursor(name string) (unpin func()) { return rs.runner.host.PinCursor(name) }

// Try implements udf.Session.
func (rs routineSession) Try(ctx context.Context, body func() error) (caught *sqlerr.Error, err error) {
	r := rs.runner
	if r.MustRestart() {
		return nil, txn.ErrConflict
	}
	t := rs.transaction()
	before := r.Tx.newSavepoint()
	before.mark = t.Savepoint()
	err = body()
	if err == nil {
		return nil, nil
	}
	if err = r.Translate(err); !errors.As(err, &caught) || !rs.mayCatch(ctx, caught) {
		return nil, err
	}
	if err := t.RollbackTo(before.mark); err != nil {
		return nil, r.Translate(err)
	}
	r.Tx.undoSince(&before)
	r.Tx.readOnly = before.readOnly
	return caught, nil
}

// Try runs body as the block of an exception handler does. It undoes the body after an error that such a
// handler could catch, and returns that error as caught.
func (r *Runner) Try(ctx context.Context, body func() error) (caught *sqlerr.Error, err error) {
	return routineSession{r}.Try(ctx, body)
}

// mayCatch reports whether an exception handler may see e. It may not see the errors that have no
// counterpart in PostgreSQL and that the session or the client answers with a retry. WHEN OTHERS
// would otherwise turn a change of leader into a silently skipped statement.
func (rs routineSession) mayCatch(ctx context.Context, e *sqlerr.Error) bool {
	r := rs.runner
	switch {
	case r.MustRestart(), ctx.Err() != nil, e.Severity == "FATAL":
		return false
	case e.Cause == nil: // such as the errors of RAISE
		return true
	case e.Code == sqlerr.SerializationFailure:
		return r.Tx.isolationName() != "read committed" && !errors.Is(e, txn.ErrLost)
	}
	return e.Code != sqlerr.CannotConnectNow && e.Code != sqlerr.TransactionResolutionUnknown
}
