package statement

import (
	"context"
	"errors"
	"slices"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/executor/delegate"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/meta/schema"
)

// In a cluster, an autocommit statement may begin without a timestamp, and may run on the leader of its
// group; see Txn.BeginProvisional. Its client must learn nothing before the statement is confirmed, so
// the sink has to allow that. If the confirmation fails, Retry runs the statement again like any other.

// Delivery says what a sink does with the rows of an autocommit statement.
type Delivery uint8

const (
	// AnyDelivery promises nothing.
	AnyDelivery Delivery = iota
	// PartialDelivery may stop before the last row. A statement without rows is run to its end, and is
	// reported only after its commit.
	PartialDelivery
	// WholeDelivery takes all rows. If the statement writes, it holds them until the commit.
	WholeDelivery
)

// runsToEnd reports whether the sink promises to read all rows of a plan.
func (d Delivery) runsToEnd(p *Plan) bool {
	return d == WholeDelivery || d == PartialDelivery && p.Fields == nil
}

// provisionalFacts returns which of repeatable and portable hold for a plan.
func (r *Runner) provisionalFacts(p *Plan) facts {
	if !r.Engine.DB.AllowsProvisional() {
		return 0
	}
	if !p.isAnalyzed {
		p.isAnalyzed = true
		// A query that only locks rows sends them before its commit.
		if p.Plan != nil && !p.needsSession() && (p.Writes || p.Locks == "") {
			p.provisional = delegate.Analyze(p.Plan)
		}
	}
	x, settings := p.provisional, r.Vars.Values()
	if x == nil || x.UsesRandom && r.random.IsRepeatable() {
		return 0
	}
	if x.Referring != nil && !r.mayCheckAtCommit(x.Referring) {
		return 0
	}
	// The site commits before this node has encoded the rows, so a conversion must not be able to fail.
	mayFailLate := p.Writes && p.Fields != nil && settings.ClientEncoding != nil
	// A site would take the keys of expired rows by this node's time, unchecked.
	mayMisjudge := p.Writes && r.Engine.CheckClock(sessionClock{r}.Now()) != nil
	return repeatable | portable.when(!mayMisjudge && x.MayDelegate() && settings.Pushdown && !r.bypassesGate(p) && !mayFailLate)
}

// mayCheckAtCommit reports whether the running statement can leave the foreign keys of some tables to its commit.
func (r *Runner) mayCheckAtCommit(tables []*schema.Table) bool {
	return r.tx.again && !slices.ContainsFunc(tables, func(t *schema.Table) bool { return !r.foreign.AllowsCheckAtCommit(r.Engine.DB, t) })
}

// needsSession reports whether running a plan takes more than opening its operators at a new snapshot.
func (p *Plan) needsSession() bool {
	return p.DDL || p.Calls || p.Routines || p.Procedure != nil || p.Explain != nil || p.AsOf != nil || p.RunAs != 0
}

// prepareNextval lets a provisional statement call nextval, although it may have to run again.
func (r *Runner) prepareNextval(q *op.Context, t *txn.Txn, x *delegate.Plan) error {
	if x == nil || !x.CallsNextval || !t.IsProvisional() {
		return nil
	}
	// The holder of an exclusive lock may reset the table's sequence. So the statement takes no value before
	// it has its own lock, and uses none again if such a holder has come between its attempts.
	if err := t.LockWritten(q.Go); err != nil {
		return err
	}
	r.Sequences.Record(t.WatchTables())
	return x.TakeAhead(q)
}

// IsDelegated reports whether the running statement runs on the leader of its group. That node commits
// a write without waiting for this one, so a cancellation must not drop rows that have arrived.
func (r *Runner) IsDelegated() bool { return r.tx.frame.isDelegated }

// ConfirmFailure returns the error to report for an attempt that has failed with err.
func (r *Runner) ConfirmFailure(ctx context.Context, err error) error {
	if err == nil || r.tx.txn == nil || r.MustRestart() {
		return err
	}
	return r.tx.txn.ConfirmFailure(ctx, err)
}

// MayCopyProvisionally reports whether a COPY FROM can do without SyncCatalog, judging by its last plan.
// The caller must then be able to repeat it: see BeginCopy and RepeatCopy.
func (r *Runner) MayCopyProvisionally(st *Statement) bool {
	return st.LastPlan != nil && r.modeOf(st.LastPlan, runsToEnd).snapshot == provisionalSnapshot
}

// BeginCopy begins a COPY FROM whose plan was made without SyncCatalog.
func (r *Runner) BeginCopy(ctx context.Context, p *Plan) error {
	r.tx.frame.delivery = WholeDelivery
	holds, err := r.take(ctx, p)
	if err == nil && !holds {
		err = txn.ErrTableGone
	}
	return err
}

// RepeatCopy reports whether a COPY FROM that has failed after BeginCopy can succeed with a new plan and
// snapshot. If so, it replaces the transaction.
func (r *Runner) RepeatCopy(err error) bool {
	if r.isCommitted || !errors.Is(err, txn.ErrConflict) && !errors.Is(err, txn.ErrTableGone) && !errors.Is(err, txn.ErrLost) {
		return false
	}
	r.Recorder.CountRetry()
	r.Sequences.Rewind()
	r.notices = r.notices[:0]
	r.discardTransaction()
	r.BeginImplicit()
	r.tx.statements, r.tx.alone = 1, true
	return true
}
