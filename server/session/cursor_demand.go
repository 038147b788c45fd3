package session

import (
	"context"

	"github.com/dejaq/fasti/executor/lock"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/kv/vector"
	"github.com/dejaq/fasti/planner"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/expr"
)

// onDemand runs a cursor or a suspended portal whose query has side effects. Such a query computes a
// row only when it is fetched. Other statements run between two fetches, so each fetch is a nested
// statement that returns to the query's snapshot.
type onDemand struct {
	s        *Session
	snapshot *txn.Cursor // nil until the plan has started, and after it has ended
}

// fetchesOnDemand reports whether a plan needs an onDemand and can run under one.
func fetchesOnDemand(p *planner.Prepared) bool {
	return p.Effect >= expr.Raises && !p.Writes && (p.Locks == "" || lock.Resumable(p.Plan))
}

// endsWithin reports whether the LIMIT of a plan keeps it within a number of rows. Drivers send a fetch
// size with every statement, and a queue's claims should not pay for being suspendable.
func endsWithin(n physical.Node, params []vector.Datum, rows int64) bool {
	switch n := n.(type) {
	case *physical.Project:
		return endsWithin(n.Input, params, rows)
	case *physical.Values:
		return int64(len(n.Rows)) <= rows
	case *physical.Limit:
		count := n.Count
		if cast, ok := count.(expr.Call); ok && cast.Func == "cast(int4,int8)" {
			count = cast.Args[0]
		}
		value := vector.NullDatum
		switch count := count.(type) {
		case expr.Const:
			value = count.Value
		case expr.Param:
			value = params[count.N-1]
		}
		return !value.Null && value.I <= rows && len(n.Ties) == 0
	}
	return false
}

// next computes the next rows of e.
func (d *onDemand) next(e *execution) (b *vector.Batch, err error) {
	s := d.s
	err = s.nested(func() (err error) {
		d.snapshot.Enter()
		s.tx.frame.plan = e.plan.Prepared
		if b, err = e.root.Next(); s.outdated() {
			b, err = nil, txn.ErrConflict
		}
		return err
	})
	return b, err
}

// Outdated implements lock.Snapshot.
func (d *onDemand) Outdated() bool { return d.s.outdated() }

// Renew implements lock.Snapshot.
func (d *onDemand) Renew(ctx context.Context) error { return d.snapshot.Renew(ctx) }

func (d *onDemand) close() {
	if d != nil && d.snapshot != nil {
		d.snapshot.Close()
		d.snapshot = nil
	}
}
