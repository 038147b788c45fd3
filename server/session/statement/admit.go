package statement

import (
	"context"

	"github.com/dejaq/fasti/kv/base/admission"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/physical"
)

// ticket describes the running statement to package admission. hasRun says that the transaction has run one before.
func (r *Runner) ticket(kind uint64, hasRun bool) admission.Ticket {
	// A session that holds a snapshot or locks delays others while it waits, so it is admitted first.
	return admission.Ticket{Kind: kind, IsUnderway: hasRun || r.Tx.txn != nil && r.Tx.txn.Snapshot.ReadTS() != 0 || r.Advisory.HoldsAny()}
}

// admit waits until the node has room for an attempt of the running statement.
func (r *Runner) admit(ctx context.Context) error {
	return admission.TaskOf(ctx).Admit(ctx, r.ticket(r.kind, r.Tx.ran > 1))
}

// AdmitPlanning precedes the planning of a statement that the client prepares, which costs as much as several
// runs. The session keeps its slot for a run that follows at once.
func (r *Runner) AdmitPlanning(ctx context.Context, st *Statement) error {
	return r.Backend.Task.Admit(ctx, r.ticket(st.Described.Fingerprint, r.Tx.ran > 0))
}

// admitLease precedes the snapshot of a plan. On a single node a lease waits for no other node, so admit suffices.
func (r *Runner) admitLease(ctx context.Context, p *Plan) error {
	if !r.Engine.DB.AllowsProvisional() {
		return nil
	}
	if !p.knowsLeased && p.Plan != nil {
		p.leased, p.knowsLeased = leasedTable(p.Plan), true
	}
	if p.leased == nil {
		return nil
	}
	return admission.TaskOf(ctx).AdmitLease(ctx, uint64(p.leased.ID), r.ticket(r.kind, r.Tx.ran > 1))
}

// leasedTable returns the first table in which a plan locks rows with SKIP LOCKED, or nil.
func leasedTable(n physical.Node) *schema.Table {
	if l, ok := n.(*physical.Lock); ok && l.Rows[0].Wait == physical.SkipLocked {
		return l.Rows[0].Table
	}
	for _, in := range n.Inputs() {
		if t := leasedTable(in); t != nil {
			return t
		}
	}
	return nil
}
