package statement

import (
	"context"
	"errors"

	"github.com/dejaq/fasti/kv/replication/route"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/server/protocol/pgwire"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// On the manager of a cluster, a request uses the leaders on this node first, and has them confirmed once
// afterwards; see txn.Reliance. This file keeps its replies from the client until then.

// deferral is the state of the messages that await a confirmation. The zero value is none.
type deferral struct {
	reliance *txn.Reliance
	// mark is the position of their first reply.
	mark int64
	// described is the catalog revision with which a Parse message among them has been answered, or 0.
	described int64
	// hasRun says that a statement has begun, and hasResults that one has ended.
	hasRun, hasResults bool
}

// DeferConfirmation lets the running statement defer its confirmations. All its rows must go to the client's connection.
func (r *Runner) DeferConfirmation() {
	if !r.hasMetDeposed {
		r.beginDeferral()
		r.deferral.hasRun = r.deferral.reliance != nil
	}
}

func (r *Runner) beginDeferral() {
	if r.deferral.reliance != nil || !r.Vars.Values().Shortcuts {
		return
	}
	if reliance := r.Engine.DB.NewReliance(); reliance != nil {
		r.setDeferral(deferral{reliance: reliance, mark: r.connection.Mark()}, r)
	}
}

func (r *Runner) setDeferral(d deferral, gate pgwire.Gate) {
	r.deferral = d
	r.connection.HoldBack(gate)
	if r.tx.txn != nil {
		r.tx.txn.Reliance = d.reliance
	}
}

// SyncCatalogForParse is SyncCatalog for the unnamed statement, whose run usually follows and shares the confirmation.
func (r *Runner) SyncCatalogForParse(ctx context.Context) error {
	if r.beginDeferral(); r.deferral.reliance == nil {
		return r.SyncCatalog(ctx)
	}
	if err := r.deferral.reliance.Sync(ctx); err != nil {
		return r.WithCause(ctx, r.Translate(err))
	}
	if r.deferral.described == 0 {
		r.deferral.described = r.Engine.Catalog.View().DefinitionsRev()
	}
	return r.RefreshCatalog(ctx)
}

// Confirm confirms what the request has relied on, and defers nothing from now on. Any goroutine of a statement may call it.
func (r *Runner) Confirm() error {
	d := &r.deferral
	d.reliance.Close()
	err := d.reliance.Confirm()
	if err == nil || !d.hasRun && r.isDescriptionCurrent() {
		return nil
	}
	return r.Translate(err)
}

// isDescriptionCurrent reports whether the answers to Parse messages are right although they have come from a deposed manager.
func (r *Runner) isDescriptionCurrent() bool {
	if r.deferral.described == 0 {
		return true
	}
	ctx, cancel := r.DetachedContext(route.RetryFor)
	defer cancel()
	return r.Engine.DB.Sync(ctx) == nil && r.Engine.Catalog.View().DefinitionsRev() == r.deferral.described
}

// Settle ends the deferral of messages whose outcome is err, and returns what to report instead. If they cannot be
// confirmed, it withdraws their replies.
func (r *Runner) Settle(err error) error { return r.settle(err, nil) }

// settle is Settle. If Retry could repeat the statement from a point, it keeps that possible where it can.
func (r *Runner) settle(err error, point *restartPoint) error {
	d := r.deferral
	if d.reliance == nil {
		return err
	}
	r.Backend.Task.StepAside() // a follower has to answer
	failure := r.Confirm()
	// The results of earlier statements, which cannot run again, are void too.
	mayRepeat := failure != nil && point != nil && !d.hasResults && point.replies >= d.mark && r.isDescriptionCurrent()
	if r.setDeferral(deferral{}, nil); failure == nil {
		return err
	}
	r.notices, r.hasMetDeposed = r.notices[:0], true
	r.Sequences.EndStatement() // so that no further attempt gets the values of a deposed manager again
	r.Sequences.ForgetSpent()
	if mayRepeat {
		r.connection.Rewind(point.replies)
		if r.tx.txn != nil {
			r.tx.txn.Outdate()
		}
	} else {
		r.connection.Rewind(d.mark)
		r.hasLostReplies = true
	}
	// A client that hears of a failure may repeat the transaction, so an unknown outcome has to stay one.
	if errors.Is(err, txn.ErrUnknown) || err != nil && sqlerr.Code(r.Translate(err)) == sqlerr.TransactionResolutionUnknown {
		return err
	}
	return failure
}

// settleAttempt follows each attempt of a client's statement. A statement that will restart anyway, or that others
// follow at once, leaves the confirmation to those.
func (r *Runner) settleAttempt(err error, point *restartPoint) error {
	if r.MustRestart() || err == nil && !r.isLast {
		return err
	}
	return r.settle(err, point)
}
