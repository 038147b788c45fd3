package statement

import (
	"context"
	"errors"
	"slices"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/executor/footprint"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/meta/schema"
)

// In a cluster, an autocommit statement may begin without a timestamp; see Txn.BeginProvisional.
// Its client must learn nothing before the statement is confirmed, so
// the sink has to allow that. If the confirmation fails, Retry runs the statement again like any other.

// Delivery says what a sink does with the rows of an autocommit statement.
type Delivery uint8

const (
	// AnyDelivery guarantees nothing about how the sink reads the rows.
	AnyDelivery Delivery = iota
	// PartialDelivery may stop before the last row. A statement without rows is run to its end, and is
	// reported only after its commit.
	PartialDelivery
	// WholeDelivery takes all rows. If the statement writes, it holds them until the commit.
	WholeDelivery
)

// runsToEnd reports whether the sink is certain to read all rows of a plan.
func (d Delivery) runsToEnd(p *Plan) bool {
	return d == WholeDelivery || d == PartialDelivery && p.Fields == nil
}

// footprint returns nil unless a plan is certain to be short, and needs nothing of its session.
func (p *Plan) footprint() *footprint.Plan {
	if !p.isAnalyzed && p.Plan != nil && !p.needsSession() {
		p.provisional = footprint.Analyze(p.Plan)
	}
	p.isAnalyzed = true
	return p.provisional
}

// isRepeatable reports whether the cluster can run a plan provisionally.
func (r *Runner) isRepeatable(p *Plan) bool {
	// A query that only locks rows sends them before its commit. An INSERT of a dump may go on to pause a retention.
	if !r.Engine.DB.AllowsProvisional() || !p.Writes && p.Locks != "" || r.Vars.Values().IsRestore || r.deletesFromSource(p) {
		return false
	}
	x := p.footprint()
	// A second attempt would take further numbers from a seeded generator, and its results would then differ from
	// PostgreSQL's.
	return x != nil && (!x.UsesRandom || !r.random.IsRepeatable()) && (x.Referring == nil || r.mayCheckAtCommit(x.Referring))
}

// mayCheckAtCommit reports whether the running statement can leave the foreign keys of some tables to its commit.
func (r *Runner) mayCheckAtCommit(tables []*schema.Table) bool {
	return r.Tx.again && !slices.ContainsFunc(tables, func(t *schema.Table) bool { return !r.Tx.foreign.AllowsCheckAtCommit(r.Engine.DB, t) })
}

// needsSession reports whether running a plan takes more than opening its operators at a new snapshot.
func (p *Plan) needsSession() bool {
	return p.DDL || p.Calls || p.Routines || p.Procedure != nil || p.Explain != nil || p.AsOf != nil || p.RunAs != 0
}

// prepareNextval lets a provisional statement call nextval, although it may have to run again.
func (r *Runner) prepareNextval(q *op.Context, t *txn.Txn, x *footprint.Plan) error {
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

// ConfirmFailure returns the error to report for an attempt that has failed with err.
func (r *Runner) ConfirmFailure(ctx context.Context, err error) error {
	if err == nil || r.Tx.txn == nil || r.MustRestart() {
		return err
	}
	return r.Tx.txn.ConfirmFailure(ctx, err)
}

// MayCopyProvisionally reports whether a COPY FROM can do without SyncCatalog, judging by its last plan.
// The caller must then be able to repeat it: see BeginCopy and RepeatCopy.
func (r *Runner) MayCopyProvisionally(st *Statement) bool {
	return st.LastPlan != nil && r.modeOf(st.LastPlan, runsToEnd).snapshot == provisionalSnapshot
}

// BeginCopy begins a COPY FROM whose plan was made without SyncCatalog.
func (r *Runner) BeginCopy(ctx context.Context, p *Plan) error {
	r.Tx.frame.delivery = WholeDelivery
	holds, err := r.Tx.take(ctx, p)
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
	r.Tx.discard()
	r.Tx.BeginImplicit()
	r.Tx.statements, r.Tx.alone = 1, true
	return true
}
