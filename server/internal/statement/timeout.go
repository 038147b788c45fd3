package statement

import (
	"context"
	"errors"
	"time"

	"github.com/dejaq/fasti/sql/sqlerr"
)

// WithStatementTimeout returns ctx with the deadline that the timeouts of statements and transactions set. A statement may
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
	if left, ok := r.TransactionTimeLeft(); ok {
		cancelStatement := cancel
		limited, cancelTransaction := context.WithTimeoutCause(ctx, left, ErrTransactionTimeout())
		ctx, cancel = limited, func() { cancelTransaction(); cancelStatement() }
	}
	before := r.running
	r.running = ctx
	return ctx, TimeoutScope{r, before, cancel}
}

// TransactionTimeLeft returns how long transaction_timeout still lets the open transaction run, or
// the next one if none is open. ok is false if there is no such timeout.
func (r *Runner) TransactionTimeLeft() (left time.Duration, ok bool) {
	if left = r.Vars.Values().TransactionTimeout; left == 0 {
		r.tx.deadline = time.Time{}
		return 0, false
	}
	if r.tx.status != NoTransaction {
		// As in PostgreSQL, the time counts from when the timeout was turned on, and another value does not move it.
		now := r.Engine.Clock()
		if r.tx.deadline.IsZero() {
			r.tx.deadline = now.Add(left)
		}
		left = r.tx.deadline.Sub(now)
	}
	return max(left, time.Nanosecond), true
}

// ErrTransactionTimeout returns the error with which transaction_timeout ends a session.
func ErrTransactionTimeout() error {
	e := sqlerr.New(sqlerr.TransactionTimeout, "terminating connection due to transaction timeout")
	e.Severity = "FATAL"
	return e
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
