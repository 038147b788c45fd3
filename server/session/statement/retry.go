package statement

import (
	"context"
	"errors"
	"math/rand/v2"
	"time"

	"github.com/dejaq/fasti/executor/operator/trigger"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/meta/tick"
	"github.com/dejaq/fasti/server/service/rollup"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// maxTransactionRestarts bounds how often an autocommit statement is rerun in a new transaction.
const maxTransactionRestarts = 30

// Level is the kind of statement that Retry restarts. It selects the steps that undo an attempt.
type Level uint8

const (
	// ClientLevel is a statement of the client.
	ClientLevel Level = 1 << iota
	// FunctionLevel is a statement that a function runs at a snapshot of its own.
	FunctionLevel
	// StableLevel is a statement that a function runs at the snapshot of its caller. It writes nothing,
	// and undoing rows would undo those of the caller.
	StableLevel
	// serverLevel is a statement that the server has written.
	serverLevel
)

// restartPoint is the state before the first attempt of a statement, as far as its frame does not hold it.
type restartPoint struct {
	// result is what the client would fetch the statement's rows from, or nil.
	result interface{ Close() }
	// replies is the position in the replies to the client, and notices the number of unsent notices.
	replies   int64
	notices   int
	events    trigger.Mark
	consumed  int // from Slots.Mark
	deletions rollup.Deletions
}

// Slots remembers what a statement has consumed from replication slots, so that a restart reads it again.
type Slots interface {
	// Mark returns the state to which RollbackTo returns.
	Mark() int
	RollbackTo(mark int)
	// Confirm moves the slots, because the statement can no longer restart.
	Confirm()
}

// undoSteps take back an attempt within its transaction, in order. Row locks stay, so that the next
// attempt finds the same rows unchanged. Only a provisional attempt passes on its values of sequences.
var undoSteps = []struct {
	levels Level
	undo   func(*Runner, restartPoint) error
}{
	{ClientLevel | FunctionLevel | StableLevel, (*Runner).discardResult},
	{ClientLevel | FunctionLevel | serverLevel, (*Runner).undoCalls},
	// At the other levels, only functions can notify or change settings, and undoCalls covers those.
	{ClientLevel, (*Runner).undoNotifications},
	{ClientLevel, (*Runner).undoSettings},
	{ClientLevel | FunctionLevel | serverLevel, func(r *Runner, _ restartPoint) error { return r.Tx.txn.Restart() }},
	{ClientLevel | FunctionLevel | serverLevel, func(r *Runner, p restartPoint) error { r.Tx.deletions = p.deletions; return nil }},
	{ClientLevel | FunctionLevel, func(r *Runner, _ restartPoint) error { return r.Advisory.Undo() }},
	// At the other levels, Run discards all events. These are among those of the statement that caused them.
	{serverLevel, (*Runner).undoEvents},
}

// Retry calls attempt, which runs one statement, and calls it again after each conflict that can be
// resolved without the client. It returns the error of the last attempt. result, unless it is nil, is
// closed before each restart.
//
// There are two remedies. A READ COMMITTED statement that met a row which another transaction changed
// meanwhile is undone and runs again in the same transaction. That needs no limit, because the kept
// locks stop the same rows from conflicting again. After other conflicts, an autocommit statement runs
// again in a new transaction; in an explicit transaction, the client has to do that.
func (r *Runner) Retry(ctx context.Context, at Level, result interface{ Close() }, attempt func() error) error {
	if at == ClientLevel && r.Routines.InCall() { // such as EXPLAIN ANALYZE in a function
		at, result = FunctionLevel, nil
	}
	isAutocommit := at == ClientLevel && r.Tx.alone
	if at == ClientLevel {
		r.Tx.again = isAutocommit
		r.Advisory.Begin()
		defer r.Advisory.End()
		defer r.Sequences.EndStatement()
	}
	if at == serverLevel {
		// The statement shares the frame of its cause, but undoes only the functions that it calls itself.
		defer func(outer *savepoint) { r.Tx.frame.undo = outer }(r.Tx.frame.undo)
	}
	point := r.beginAttempts(at, result)
	for transactions := 0; ; {
		r.Tx.frame.beginAttempt(at)
		if at == ClientLevel || at == FunctionLevel {
			if err := r.admit(ctx); err != nil {
				return err
			}
		}
		err := attempt()
		if at == ClientLevel {
			err = r.Confirmation.settleAttempt(r.ConfirmFailure(ctx, err), &point)
		}
		if r.wantsRestart(at, err) && r.takeBackOutput(at, point) {
			if err = r.undoAttempt(ctx, at, point); err == nil {
				continue
			}
		}
		// A new transaction is invisible to the client only if nothing has committed, and the output can be withdrawn.
		if err == nil || !isAutocommit || transactions == maxTransactionRestarts || r.isCommitted ||
			!r.retryable(err) || !r.takeBackOutput(at, point) {
			return err
		}
		if err := r.replaceTransaction(ctx, point, transactions); err != nil {
			return err
		}
		transactions++
		point = r.beginAttempts(at, result)
	}
}

// beginAttempts precedes the first attempt of a statement in its transaction.
func (r *Runner) beginAttempts(at Level, result interface{ Close() }) restartPoint {
	point, f := restartPoint{result: result, consumed: r.Slots.Mark(), deletions: r.Tx.deletions.Save()}, &r.Tx.frame
	switch at {
	case ClientLevel:
		r.Tx.ran++
		point.replies, f.notified, f.unconfigured = r.replies.Mark(), r.Notifications.Mark(), nil
	case FunctionLevel, StableLevel:
		// The memory serves only once, because an earlier savepoint of the frame may still be needed.
		if f.undo, f.undoMemory = f.undoMemory, nil; f.undo == nil {
			f.undo = new(savepoint)
		}
		point.notices, *f.undo = len(r.notices), r.Tx.newSavepoint()
	case serverLevel:
		point.events = r.Tx.triggers.Mark()
	}
	return point
}

// beginAttempt forgets what an earlier attempt has left in the frame.
func (f *frame) beginAttempt(at Level) {
	switch at {
	case ClientLevel:
		f.plan, f.undo, f.hasCalled = nil, nil, false
	case serverLevel:
		f.undo = nil
	default: // a function's statement keeps the savepoint of beginAttempts
	}
}

// wantsRestart reports whether an attempt that ended with err can succeed when it is repeated in the
// same transaction. If its plan used an index that is newer than the transaction's snapshot, the
// transaction plans without such indexes from now on.
func (r *Runner) wantsRestart(at Level, err error) bool {
	// The client's statement has no savepoint that would undo a function which has changed tables.
	if at == ClientLevel && (r.Tx.frame.hasCalled || r.isCommitted) {
		return false
	}
	if errors.Is(err, txn.ErrIndexNewer) && !r.Tx.behind && r.Tx.txn != nil && (r.Tx.txn.Snapshot.FixedTS() != 0 || at == serverLevel) {
		// This holds even if the statement cannot be repeated. Its caller then does not restart for
		// the same error, which it must not, because it may have ended already.
		r.Tx.behind = true
		return true
	}
	return r.MustRestart()
}

// takeBackOutput withdraws the rows of an attempt. It returns false if it is too late for that.
func (r *Runner) takeBackOutput(at Level, point restartPoint) bool {
	if at == serverLevel {
		return true // the caller is told to forget them
	}
	// The rows of a client's statement can be withdrawn as long as they are still in the connection's buffer.
	return !r.Tx.frame.hasDelivered && (at != ClientLevel || !r.Confirmation.hasLostReplies && r.replies.Rewind(point.replies))
}

// MarkDelivered notes that the running statement has passed on rows that cannot be taken back, so
// that it is not repeated.
func (r *Runner) MarkDelivered() { r.Tx.frame.hasDelivered = true }

// undoAttempt takes back what an attempt has done, within its transaction.
func (r *Runner) undoAttempt(ctx context.Context, at Level, point restartPoint) (err error) {
	for _, step := range undoSteps {
		if step.levels&at != 0 {
			err = errors.Join(err, step.undo(r, point))
		}
	}
	return errors.Join(err, context.Cause(ctx))
}

func (r *Runner) discardResult(point restartPoint) error {
	if point.result != nil {
		point.result.Close()
	}
	r.Recorder.CountRetry()
	r.Sequences.Rewind()
	r.Slots.RollbackTo(point.consumed)
	r.notices = r.notices[:min(point.notices, len(r.notices))]
	return nil
}

// undoCalls takes back what user-defined functions have done besides writing rows.
func (r *Runner) undoCalls(restartPoint) error {
	if p := r.Tx.frame.undo; p != nil && r.Tx.undoSince(p) {
		r.Tx.txn.ForgetDescriptors()
	}
	return nil
}

func (r *Runner) undoNotifications(restartPoint) error {
	r.Notifications.RollbackTo(r.Tx.frame.notified)
	return nil
}

// undoSettings takes back the calls of set_config.
func (r *Runner) undoSettings(restartPoint) error {
	if before := r.Tx.frame.unconfigured; before != nil {
		r.Vars.Restore(*before)
	}
	return nil
}

func (r *Runner) undoEvents(point restartPoint) error {
	r.Tx.triggers.Undo(point.events)
	return nil
}

// replaceTransaction rolls back, begins a new implicit transaction, and backs off. earlier is how often
// it has done so before. The new transaction is not marked as autocommit, so it locks rows as it writes
// them. It then waits for a competing transaction instead of conflicting with it again.
func (r *Runner) replaceTransaction(ctx context.Context, point restartPoint, earlier int) error {
	if err := errors.Join(r.discardResult(point), r.Advisory.Undo()); err != nil {
		return err
	}
	r.Tx.discard()
	r.Tx.BeginImplicit()
	r.Tx.statements++
	if earlier == 0 {
		return nil
	}
	return tick.Sleep(ctx, rand.N(time.Millisecond<<min(earlier, 6))) // a random pause below 2 ms, 4 ms and so on up to 64 ms
}

// MustRestart reports whether the current statement met a concurrent write and has to restart.
func (r *Runner) MustRestart() bool { return r.Tx.txn != nil && r.Tx.txn.Outdated() }

// retryable reports whether running the statement in a new transaction can help.
func (r *Runner) retryable(err error) bool {
	var e *sqlerr.Error
	if errors.As(err, &e) && e.Cause == nil && e.Context != "" {
		return false // a function has raised it, and would do so again
	}
	code := sqlerr.Code(r.Translate(err))
	return code == sqlerr.SerializationFailure || code == sqlerr.DeadlockDetected || errors.Is(err, txn.ErrLost) || r.Engine.DB.AwaitRelief(err)
}

// saveForRestart records the state to which a restart of the statement returns. It must precede
// any temporary change of the role, or the restart would make that change last.
func (r *Runner) saveForRestart() {
	if r.Tx.frame.undo == nil {
		r.Tx.frame.undo = new(r.Tx.newSavepoint())
	}
	if r.Tx.frame.unconfigured == nil { // else a restart could return to the settings of a SET clause
		r.Tx.frame.unconfigured = new(r.Vars.Save())
	}
}

// BesideRestarts calls f, which does the work of an earlier statement's cursor. A restart of the running
// statement does not repeat that work, so it keeps the notifications that f has sent.
func (r *Runner) BesideRestarts(f func() error) error {
	before := r.Notifications.Mark()
	err := f()
	if err == nil && r.Tx.frame.notified == before {
		r.Tx.frame.notified = r.Notifications.Mark()
	}
	return err
}
