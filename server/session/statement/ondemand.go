package statement

import (
	"context"

	"github.com/dejaq/fasti/executor/operator/lock"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/planner"
	"github.com/dejaq/fasti/sql/expr"
)

// onDemand runs a cursor or a suspended portal whose query has side effects. Such a query computes a
// row only when it is fetched. Other statements run between two fetches, so each fetch is a nested
// statement that returns to the query's snapshot.
type onDemand struct {
	runner   *Runner
	snapshot *txn.Cursor // nil until the plan has started, and after it has ended
}

// fetchesOnDemand reports whether a plan needs an onDemand and can run under one.
func fetchesOnDemand(p *planner.Prepared) bool {
	return p.Effect >= expr.Raises && !p.Writes && (p.Locks == "" || lock.Resumable(p.Plan))
}

// next computes the next rows of e.
func (d *onDemand) next(e *Execution) (b *vector.Batch, err error) {
	r := d.runner
	err = r.Nested(func() (err error) {
		d.snapshot.Enter()
		r.Tx.frame.plan = e.Plan.Prepared
		if b, err = e.root.Next(); r.MustRestart() {
			b, err = nil, txn.ErrConflict
		}
		return err
	})
	return b, err
}

// Outdated implements lock.Snapshot.
func (d *onDemand) Outdated() bool { return d.runner.MustRestart() }

// Renew implements lock.Snapshot.
func (d *onDemand) Renew(ctx context.Context) error { return d.snapshot.Renew(ctx) }

func (d *onDemand) close() {
	if d != nil && d.snapshot != nil {
		d.snapshot.Close()
		d.snapshot = nil
	}
}
