package session

import (
	"context"
	"errors"
	"math/rand/v2"
	"time"

	"github.com/dejaq/fasti/executor/trigger"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// maxTransactionRestarts bounds how often an autocommit statement is rerun in a new transaction.
const maxTransactionRestarts = 30

// level is the kind of statement that retry restarts. It selects the steps that undo an attempt.
type level uint8

const (
	// clientLevel is a statement of the client.
	clientLevel level = 1 << iota
	// functionLevel is a statement that a function runs at a snapshot of its own.
	functionLevel
	// stableLevel is a statement that a function runs at the snapshot of its caller. It writes nothing,
	// and undoing rows would undo those of the caller.
	stableLevel
	// serverLevel is a statement that the server has written.
	serverLevel
)

// restartPoint is the state before the first attempt of a statement, as far as its frame does not hold it.
type restartPoint struct {
	// result is what the client would fetch the statement's rows from, or nil.
	result interface{ close() }
	// replies is the position in the replies to the client, and notices the number of unsent notices.
	replies int64
	notices int
	events  trigger.Mark
}

// undoSteps take back an attempt within its transaction, in order. Row locks stay, so that the next
// attempt finds the same rows unchanged. Values of sequences are not given back.
var undoSteps = []struct {
	levels level
	undo   func(*Session, restartPoint) error
}{
	{clientLevel | functionLevel | stableLevel, (*Session).discardResult},
	{clientLevel | functionLevel | serverLevel, (*Session).undoCalls},
	// At the other levels, only functions can notify or change settings, and undoCalls covers those.
	{clientLevel, (*Session).undoNotifications},
	{clientLevel, (*Session).undoSettings},
	{clientLevel | functionLevel | serverLevel, func(s *Session, _ restartPoint) error { return s.tx.txn.Restart() }},
	{clientLevel | functionLevel, func(s *Session, _ restartPoint) error { return s.advisory.Undo() }},
	// At the other levels, run discards all events. These are among those of the statement that caused them.
	{serverLevel, (*Session).undoEvents},
}

// retry calls attempt, which runs one statement, and calls it again after each conflict that can be
// resolved without the client. It returns the error of the last attempt. result, unless it is nil, is
// closed before each restart.
//
// There are two remedies. A READ COMMITTED statement that met a row which another transaction changed
// meanwhile is undone and runs again in the same transaction. That needs no limit, because the kept
// locks stop the same rows from conflicting again. After other conflicts, an autocommit statement runs
// again in a new transaction; in an explicit transaction, the client has to do that.
func (s *Session) retry(ctx context.Context, at level, result interface{ close() }, attempt func() error) error {
	if at == clientLevel && s.routines.InCall() { // such as EXPLAIN ANALYZE in a function
		at, result = functionLevel, nil
	}
	isAutocommit := at == clientLevel && s.tx.alone
	if at == clientLevel {
		s.tx.again = isAutocommit
		s.advisory.Begin()
	}
	if at == serverLevel {
		// The statement shares the frame of its cause, but undoes only the functions that it calls itself.
		defer func(outer *savepoint) { s.tx.frame.undo = outer }(s.tx.frame.undo)
	}
	point := s.beginAttempts(at, result)
	for transactions := 0; ; {
		s.tx.frame.beginAttempt(at)
		err := attempt()
		if s.wantsRestart(at, err) && s.takeBackOutput(at, point) {
			if err = s.undoAttempt(ctx, at, point); err == nil {
				continue
			}
		}
		if err == nil || !isAutocommit || transactions == maxTransactionRestarts || s.isCommitted ||
			!s.retryable(err) || !s.takeBackOutput(at, point) {
			return err
		}
		if err := s.replaceTransaction(ctx, point, transactions); err != nil {
			return err
		}
		transactions++
		point = s.beginAttempts(at, result)
	}
}

// beginAttempts precedes the first attempt of a statement in its transaction.
func (s *Session) beginAttempts(at level, result interface{ close() }) restartPoint {
	point, f := restartPoint{result: result}, &s.tx.frame
	switch at {
	case clientLevel:
		s.tx.ran++
		point.replies, f.notified, f.unconfigured = s.nest.writer.Mark(), s.notifications.Mark(), nil
	case functionLevel, stableLevel:
		point.notices, f.undo = len(s.notices), new(s.newSavepoint())
	case serverLevel:
		point.events = s.triggers.Mark()
	}
	return point
}

// beginAttempt forgets what an earlier attempt has left in the frame.
func (f *frame) beginAttempt(at level) {
	switch at {
	case clientLevel:
		f.plan, f.undo, f.hasCalled = nil, nil, false
	case serverLevel:
		f.undo = nil
	default: // a function's statement keeps the savepoint of beginAttempts
	}
}

// wantsRestart reports whether an attempt that ended with err can succeed when it is repeated in the
// same transaction. If its plan used an index that is newer than the transaction's snapshot, the
// transaction plans without such indexes from now on.
func (s *Session) wantsRestart(at level, err error) bool {
	// The client's statement has no savepoint that would undo a function which has changed tables.
	if at == clientLevel && (s.tx.frame.hasCalled || s.isCommitted) {
		return false
	}
	if errors.Is(err, txn.ErrIndexNewer) && !s.tx.behind && s.tx.txn != nil && (s.tx.txn.Snapshot() != 0 || at == serverLevel) {
		// This holds even if the statement cannot be repeated. Its caller then does not restart for
		// the same error, which it must not, because it may have ended already.
		s.tx.behind = true
		return true
	}
	return s.outdated()
}

// takeBackOutput withdraws the rows of an attempt. It returns false if it is too late for that.
func (s *Session) takeBackOutput(at level, point restartPoint) bool {
	if at == serverLevel {
		return true // the caller is told to forget them
	}
	return !s.tx.frame.hasDelivered && (at != clientLevel || s.nest.writer.Rewind(point.replies))
}

// markDelivered notes that the running statement has passed on rows that cannot be taken back, so
// that it is not repeated.
func (s *Session) markDelivered() { s.tx.frame.hasDelivered = true }

// undoAttempt takes back what an attempt has done, within its transaction.
func (s *Session) undoAttempt(ctx context.Context, at level, point restartPoint) (err error) {
	for _, step := range undoSteps {
		if step.levels&at != 0 {
			err = errors.Join(err, step.undo(s, point))
		}
	}
	return errors.Join(err, context.Cause(ctx))
}

func (s *Session) discardResult(point restartPoint) error {
	if point.result != nil {
		point.result.close()
	}
	s.recorder.CountRetry()
	s.notices = s.notices[:min(point.notices, len(s.notices))]
	return nil
}

// undoCalls takes back what user-defined functions have done besides writing rows.
func (s *Session) undoCalls(restartPoint) error {
	if p := s.tx.frame.undo; p != nil && s.undoSince(p) {
		s.tx.txn.ForgetDescriptors()
	}
	return nil
}

func (s *Session) undoNotifications(restartPoint) error {
	s.notifications.RollbackTo(s.tx.frame.notified)
	return nil
}

// undoSettings takes back the calls of set_config.
func (s *Session) undoSettings(restartPoint) error {
	if before := s.tx.frame.unconfigured; before != nil {
		s.vars.Restore(*before)
	}
	return nil
}

func (s *Session) undoEvents(point restartPoint) error {
	s.triggers.Undo(point.events)
	return nil
}

// replaceTransaction rolls back, begins a new implicit transaction, and backs off. earlier is how often
// it has done so before. The new transaction is not marked as autocommit, so it locks rows as it writes
// them. It then waits for a competing transaction instead of conflicting with it again.
func (s *Session) replaceTransaction(ctx context.Context, point restartPoint, earlier int) error {
	if err := errors.Join(s.discardResult(point), s.advisory.Undo()); err != nil {
		return err
	}
	s.discardTransaction()
	s.enter()
	s.tx.statements++
	if earlier == 0 {
		return nil
	}
	select { // a random pause below 2 ms, 4 ms and so on up to 64 ms
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-time.After(rand.N(time.Millisecond << min(earlier, 6))):
		return nil
	}
}

// outdated reports whether the current statement met a concurrent write and has to restart.
func (s *Session) outdated() bool { return s.tx.txn != nil && s.tx.txn.Outdated() }

// retryable reports whether running the statement in a new transaction can help.
func (s *Session) retryable(err error) bool {
	var e *sqlerr.Error
	if errors.As(err, &e) && e.Cause == nil && e.Context != "" {
		return false // a function has raised it, and would do so again
	}
	code := sqlerr.Code(s.translate(err))
	return code == sqlerr.SerializationFailure || code == sqlerr.DeadlockDetected || errors.Is(err, txn.ErrLost) || s.engine.DB.AwaitRelief(err)
}

// saveForRestart records the state to which a restart of the statement returns. It must precede
// any temporary change of the role, or the restart would make that change last.
func (s *Session) saveForRestart() {
	if s.tx.frame.undo == nil {
		s.tx.frame.undo = new(s.newSavepoint())
	}
	if s.tx.frame.unconfigured == nil { // else a restart could return to the settings of a SET clause
		s.tx.frame.unconfigured = new(s.vars.Save())
	}
}
