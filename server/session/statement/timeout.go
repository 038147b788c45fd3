package statement

import (
	"context"
	"errors"
	"time"

	"github.com/dejaq/fasti/sql/sqlerr"
)

// WithStatementTimeout returns ctx with the deadline of statement_timeout. A statement may
// come in several messages, and its time starts with the first. Until the scope ends, parsing and
// planning also end with the returned context.
func (r *Runner) WithStatementTimeout(ctx context.Context) (context.Context, TimeoutScope) {
	cancel := func() {}
	if timeout := r.Vars.Values().StatementTimeout; timeout == 0 {
		r.due = time.Time{}
	} else {
		if r.due.IsZero() {
			r.due = time.Now().Add(timeout)
		}
		ctx, cancel = context.WithDeadlineCause(ctx, r.due, sqlerr.New(sqlerr.QueryCanceled, "canceling statement due to statement timeout"))
	}
	before := r.running
	r.running = ctx
	return ctx, TimeoutScope{r, before, cancel}
}

// watchTransactionTime starts or stops the timer of transaction_timeout, as the setting now asks. The timer
// ends the session wherever it is: in a statement, or waiting for a client that neither sends nor reads.
func (tx *Transaction) watchTransactionTime() {
	switch timeout := tx.runner.Vars.Values().TransactionTimeout; {
	case timeout == 0:
		tx.stopTimeout()
	case tx.timeout == nil && tx.status != NoTransaction:
		// As in PostgreSQL, the time counts from when the timeout was turned on, and another value does not move it.
		terminate := tx.runner.terminate
		tx.timeout = time.AfterFunc(timeout, func() {
			terminate(sqlerr.New(sqlerr.TransactionTimeout, "terminating connection due to transaction timeout"))
		})
	}
}

// SuspendTimeout turns transaction_timeout off until the running statement ends.
func (tx *Transaction) SuspendTimeout() { tx.stopTimeout() }

func (t *txState) stopTimeout() {
	if t.timeout != nil {
		t.timeout.Stop()
		t.timeout = nil
	}
}

// TimeoutScope undoes WithStatementTimeout. A closure would cost an allocation for each message.
type TimeoutScope struct {
	runner *Runner
	before context.Context
	cancel context.CancelFunc
}

// End ends the scope.
func (t TimeoutScope) End() {
	t.runner.running = t.before
	t.cancel()
}

// interrupted returns why reading and planning have to end, nil while they need not.
func (r *Runner) interrupted() *sqlerr.Error {
	if r.running == nil || r.running.Err() == nil {
		return nil
	}
	var e *sqlerr.Error
	if !errors.As(r.Translate(context.Cause(r.running)), &e) {
		e = sqlerr.New(sqlerr.QueryCanceled, "canceling statement due to user request")
	}
	return e
}

// CheckCanceled returns an error if the running message has been canceled or has timed out.
func (r *Runner) CheckCanceled() error {
	if e := r.interrupted(); e != nil {
		return e
	}
	return nil
}

// ResetTimeout makes the next message start the time of a new statement.
func (r *Runner) ResetTimeout() { r.due = time.Time{} }
