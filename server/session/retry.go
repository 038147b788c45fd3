package session

import (
	"context"
	"errors"
	"math/rand/v2"
	"time"

	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/server/pgwire"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// maxTransactionRestarts bounds how often an autocommit statement is rerun in a new transaction.
const maxTransactionRestarts = 30

// retryState is a state of the loop that runs a statement until its outcome is final:
//
//	beginAttempt        → runStatement
//	runStatement        → finished, avoidNewIndexes, restartStatement or restartTransaction
//	avoidNewIndexes     → restartStatement
//	restartStatement    → runStatement
//	restartTransaction  → beginAttempt
//
// A statement can be rerun only while none of its result has been sent to the client.
type retryState uint8

const (
	// beginAttempt starts the statement's first run in its transaction.
	beginAttempt retryState = iota
	// runStatement runs the statement once. retryLoop.next chooses the state that follows.
	runStatement
	// avoidNewIndexes follows a plan that used an index which is newer than the transaction's
	// snapshot. The transaction plans without such indexes from then on.
	avoidNewIndexes
	// restartStatement undoes the statement but keeps its transaction and its locks. It follows
	// a READ COMMITTED statement that met a row which another transaction changed meanwhile.
	// It needs no limit, because the kept locks stop the same rows from conflicting again.
	restartStatement
	// restartTransaction rolls back and begins a new transaction. Only an autocommit statement
	// can do so; in an explicit transaction, the client has to.
	restartTransaction
	finished
)

// retryLoop is the state of retry.
type retryLoop struct {
	s      *Session
	portal *portal
	w      *pgwire.Writer
	// autocommit says that the statement is the only one in its transaction.
	autocommit bool
	// mark is the position in the replies at which the current attempt began.
	mark                int64
	transactionRestarts int
}

// retry calls run, which executes the statement of a portal, and calls it again after a conflict
// that can be resolved without the client. It returns the error of the last run.
func (s *Session) retry(ctx context.Context, p *portal, w *pgwire.Writer, run func() error) error {
	if s.routines.InCall() {
		return s.retryNested(ctx, true, func() (bool, error) { return false, run() })
	}
	loop := retryLoop{s: s, portal: p, w: w, autocommit: s.tx.alone}
	s.tx.again, s.tx.frame.unconfigured = loop.autocommit, nil
	s.advisory.Begin()
	var err error
	for state := beginAttempt; ; {
		switch state {
		case beginAttempt:
			loop.mark, s.tx.frame.notified = w.Mark(), s.notifications.Mark()
			s.tx.ran++
			s.tx.frame.hasCalled = false
			state = runStatement
		case runStatement:
			s.tx.frame.plan, s.tx.frame.undo = nil, nil
			err = run()
			state = loop.next(err)
		case avoidNewIndexes:
			s.tx.behind = true
			state = restartStatement
		case restartStatement:
			state = runStatement
			if err = loop.undoStatement(ctx); err != nil {
				state = loop.next(err)
			}
		case restartTransaction:
			state = beginAttempt
			if err = loop.replaceTransaction(ctx); err != nil {
				state = finished
			}
		case finished:
			return err
		}
	}
}

// next returns the state that follows a run with the given result. Unless that is finished, it
// also takes back the replies of the run.
func (l *retryLoop) next(err error) retryState {
	s, state := l.s, finished
	switch {
	case l.portal.committed: // a second run would repeat what is committed
	case errors.Is(err, txn.ErrIndexNewer) && !s.tx.frame.hasCalled && !s.tx.behind && s.tx.txn.Snapshot() != 0:
		state = avoidNewIndexes
	case s.outdated() && !s.tx.frame.hasCalled:
		state = restartStatement
	case err != nil && l.autocommit && l.transactionRestarts < maxTransactionRestarts && s.retryable(err):
		state = restartTransaction
	}
	if state != finished && !l.w.Rewind(l.mark) {
		return finished // the client has received rows already
	}
	return state
}

// undoStatement takes back what the statement has done, within its transaction.
func (l *retryLoop) undoStatement(ctx context.Context) error {
	s := l.s
	l.discardResult()
	s.undoCalls()
	s.notifications.RollbackTo(s.tx.frame.notified)
	if before := s.tx.frame.unconfigured; before != nil {
		s.vars.Restore(*before) // the statement has called set_config
	}
	return errors.Join(s.tx.txn.Restart(), s.advisory.Undo(), context.Cause(ctx))
}

// replaceTransaction rolls back, begins a new implicit transaction, and backs off. The new
// transaction is not marked as autocommit, so it locks rows as it writes them. It then waits for
// a competing transaction instead of conflicting with it again.
func (l *retryLoop) replaceTransaction(ctx context.Context) error {
	s, p := l.s, l.portal
	l.discardResult()
	if err := s.advisory.Undo(); err != nil {
		return err
	}
	// The rollback forgets all portals. This one must stay listed, or nothing would close the
	// cursor of its next attempt.
	listed := s.portals[p.name] == p
	s.discardTransaction()
	if listed {
		s.portals[p.name] = p
	}
	s.enter()
	s.tx.statements++

	earlier := l.transactionRestarts
	l.transactionRestarts++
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

func (l *retryLoop) discardResult() {
	l.portal.close()
	l.s.recorder.CountRetry()
	l.s.notices = l.s.notices[:0]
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
