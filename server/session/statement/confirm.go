package statement

import (
	"errors"

	"github.com/dejaq/fasti/internal/optimization"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/server/protocol/pgwire"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// On the manager of a cluster, a request uses the leaders on this node first, and has them confirmed once
// afterwards; see txn.Reliance. This file keeps its replies from the client until then.

// Confirmation is the part of a Runner that owns the replies which are held back. It is the connection's pgwire.Gate.
type Confirmation struct {
	runner   *Runner
	deferral deferral
	// hasMetDeposed says that a confirmation of the client's statement has failed, and hasLostReplies that the
	// replies to earlier messages were withdrawn for that. isLast is the argument of EnterStatement.
	hasMetDeposed, hasLostReplies, isLast bool
}

// deferral is the state of the messages that await a confirmation. The zero value is none.
type deferral struct {
	reliance *txn.Reliance
	// mark is the position of their first reply.
	mark int64
	// hasResults says that a statement among them has ended.
	hasResults bool
}

// Defer lets the running statement defer its confirmations. All its rows must go to the client's connection.
func (cf *Confirmation) Defer() {
	r := cf.runner
	// After a failed confirmation the statement confirms each step at once, so that it cannot fail that way again.
	if cf.hasMetDeposed || cf.deferral.reliance != nil || !r.Vars.Values().Off.Use(optimization.LateConfirmation) {
		return
	}
	if reliance := r.Engine.DB.NewReliance(); reliance != nil {
		cf.setDeferral(deferral{reliance: reliance, mark: r.connection.Mark()}, cf)
	}
}

func (cf *Confirmation) setDeferral(d deferral, gate pgwire.Gate) {
	r := cf.runner
	cf.deferral = d
	r.connection.HoldBack(gate)
	if r.Tx.txn != nil {
		r.Tx.txn.Reliance = d.reliance
	}
}

// Confirm confirms what the request has relied on, and defers nothing from now on. Any goroutine of a statement may call it.
func (cf *Confirmation) Confirm() error {
	cf.deferral.reliance.Close()
	if err := cf.deferral.reliance.Confirm(); err != nil {
		return cf.runner.Translate(err)
	}
	return nil
}

// Settle ends the deferred confirmation of the messages whose outcome is err, and returns the error to
// report. If the confirmation fails, it withdraws their replies.
func (cf *Confirmation) Settle(err error) error { return cf.settle(err, nil) }

// settle is Settle. If Retry could repeat the statement from a point, it keeps that possible where it can.
func (cf *Confirmation) settle(err error, point *restartPoint) error {
	r := cf.runner
	d := cf.deferral
	if d.reliance == nil {
		return err
	}
	r.Backend.Task.StepAside() // a follower has to answer
	failure := cf.Confirm()
	// The results of earlier statements, which cannot run again, are void too.
	mayRepeat := failure != nil && point != nil && !d.hasResults && point.replies >= d.mark
	if cf.setDeferral(deferral{}, nil); failure == nil {
		return err
	}
	r.notices, cf.hasMetDeposed = r.notices[:0], true
	r.Sequences.EndStatement() // so that no further attempt gets the values of a deposed manager again
	r.Sequences.ForgetSpent()
	if mayRepeat {
		r.connection.Rewind(point.replies)
		if r.Tx.txn != nil {
			r.Tx.txn.Outdate()
		}
	} else {
		r.connection.Rewind(d.mark)
		cf.hasLostReplies = true
	}
	// A client that gets a failure may repeat the transaction, so an unknown outcome must be reported as
	// unknown.
	if errors.Is(err, txn.ErrUnknown) || err != nil && sqlerr.Code(r.Translate(err)) == sqlerr.TransactionResolutionUnknown {
		return err
	}
	return failure
}

// settleAttempt follows each attempt of a client's statement. A statement that will restart anyway, or that others
// follow at once, leaves the confirmation to those.
func (cf *Confirmation) settleAttempt(err error, point *restartPoint) error {
	if cf.runner.MustRestart() || err == nil && !cf.isLast {
		return err
	}
	return cf.settle(err, point)
}
