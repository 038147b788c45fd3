package statement

import (
	"context"
	"time"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/server/service/expiry"
	"github.com/dejaq/fasti/server/session/foreignkey"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// advanceExpiry follows each new statement snapshot. Rows expire between snapshots and never
// within one, so a REPEATABLE READ transaction keeps the instant of its first statement.
func (tx *Transaction) advanceExpiry() {
	if tx.expiry.IsZero() || !tx.KeepsSnapshot() {
		tx.expiry = tx.runner.Engine.Clock()
	}
}

// CheckClock refuses to delete what has expired by an instant that the node does not trust to have come.
func (e *Engine) CheckClock(at time.Time) error {
	if e.TrustedClock == nil || at.Sub(e.TrustedClock()) <= time.Second {
		return nil
	}
	return sqlerr.New(sqlerr.ObjectNotInPrerequisiteState, "old rows stay because this node's clock may be ahead").
		WithHint("Set the clocks of all nodes right. If a single node's clock is right, call fasti.confirm_clock().")
}

// checkDeletionByAge applies CheckClock to a user's DELETE of old rows.
func (r *Runner) checkDeletionByAge(p *Plan) error {
	if !p.DeletesByAge || !p.Writes {
		return nil
	}
	return r.Engine.CheckClock(r.Engine.Clock())
}

// expiryTime returns the instant by which the current statement judges whether a row has expired.
func (tx *Transaction) expiryTime() time.Time {
	switch {
	case !tx.asOf.IsZero():
		return tx.asOf
	case tx.expiry.IsZero():
		return tx.runner.Engine.Clock()
	}
	return tx.expiry
}

func (k keySession) ExpiryTime() time.Time { return k.runner.Tx.expiryTime() }

// beginWithoutExpired is PlanAtSnapshot for a statement that may be DDL. DDL works on stored rows, so it
// first deletes the expired rows that would change its outcome. The deletes belong to the
// statement's transaction, which holds the locks of the tables.
func (r *Runner) beginWithoutExpired(ctx context.Context, st *Statement) (*Plan, error) {
	p, err := r.PlanAtSnapshot(ctx, st)
	if err != nil || !p.DDL {
		return p, err
	}
	if err := r.checkTruncate(ctx, p); err != nil {
		return nil, err
	}
	tables := r.tablesToPurge(p)
	if len(tables) == 0 {
		return p, nil
	}
	if err := r.writable(p); err != nil {
		return nil, err
	}
	if err := r.Identity.Authorize(p.Prepared); err != nil {
		return nil, err
	}
	if _, err := r.Tx.TxnAtSnapshot(ctx); err != nil { // it advances the expiry time
		return nil, err
	}
	if err := r.Engine.CheckClock(r.Tx.expiryTime()); err != nil {
		return nil, err
	}
	for _, t := range tables {
		purge := foreignkey.Statement{Text: "DELETE FROM " + expiry.TableAs(t) + " WHERE " + expiry.Condition(t, r.Tx.expiryTime())}
		if err := r.runInternal(ctx, func() foreignkey.Statement { return purge }, func(*vector.Batch) {}); err != nil {
			return nil, err
		}
	}
	return r.PlanAtSnapshot(ctx, st) // the catalog may have changed meanwhile
}

// tablesToPurge returns the tables whose expired rows a DDL plan would check or copy, or would make
// visible again by changing the option.
func (r *Runner) tablesToPurge(p *Plan) (tables []*schema.Table) {
	var changed []*schema.Table
	readsRows := false
	switch n := p.Plan.(type) {
	case *physical.Change:
		changed, readsRows = n.Change.Tables, len(n.Checks)+len(n.Rewrites)+len(n.Builds)+len(p.Validate) > 0
	case *physical.CreateIndex:
		// An expression or a predicate can fail for a row.
		changed, readsRows = []*schema.Table{n.Table}, n.Index().Unique || len(n.Derived) > 0
	}
	for _, after := range changed {
		before := r.Tx.View().TableByID(after.ID)
		if before == nil {
			continue
		}
		was, expired := before.TTL()
		now, expires := after.TTL()
		if expired && (readsRows || !expires || was.Unit != now.Unit || was.Zone != now.Zone || before.Columns[was.Column].ID != after.Columns[now.Column].ID) {
			tables = append(tables, before)
		}
	}
	return tables
}

// sessionClock implements op.Clock. In a worker it has the time of the origin.
type sessionClock struct{ r *Runner }

func (c sessionClock) Now() time.Time                { return c.r.Engine.Clock().Add(c.r.Worker.clockOffset) }
func (c sessionClock) CheckClock(at time.Time) error { return c.r.Engine.CheckClock(at) }
