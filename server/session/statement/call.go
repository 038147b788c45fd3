package statement

import (
	"time"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner"
	"github.com/dejaq/fasti/planner/ddl"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/planner/privilege"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// This file lets a query call functions that change tables. Each such call is a statement within the query.

// allowCalls prepares the session for running p, which may call functions that change tables. Such
// a function runs statements in the session's transaction, so p must run on one goroutine.
// It also acts as the current role, so a query that another role has written must not call it.
func (r *Runner) allowCalls(p *planner.Prepared, q *op.Context) {
	r.Tx.frame.caller = nil
	create, isCreate := p.Plan.(*physical.CreateTableAs)
	if p.Calls && p.RunAs == 0 && (!p.DDL || isCreate && create.Table.Materialized == nil) {
		r.Tx.frame.caller, q.Workers = p, 1
		r.Tx.LockEagerly()
	}
}

// EnterCall begins a call of the named function, which changes tables. The running statement cannot
// restart on its own from then on. The caller must call leave when the function returns.
func (r *Runner) EnterCall(q *op.Context, name string) (leave func(), err error) {
	caller := r.Tx.frame.caller
	switch {
	case caller == nil:
		return nil, sqlerr.NotSupported("%s within this kind of statement", name).WithHint("Call it from a query.")
	case r.MustRestart():
		return nil, txn.ErrConflict
	}
	// Statements that the call runs are no callers themselves, whatever their defaults contain.
	r.Tx.frame.caller, r.Tx.frame.callerWrites, r.Tx.frame.hasCalled = nil, caller.Access, true
	return func() {
		r.holds(q.Memory)
		r.Tx.frame.caller, r.Tx.frame.callerWrites = caller, nil
	}, nil
}

// RunCall runs a call that changes definitions, as a statement within the one that is running.
func (r *Runner) RunCall(q *op.Context, c *ddl.Call) ([][]vector.Datum, error) {
	var row []vector.Datum
	_, err := r.Run(q.Go, Request{Origin: AsPart, Statement: &Statement{call: c}}, Sink{
		Accept: func(p *Plan) (Opening, error) {
			return Opening{}, r.CheckNotWrittenByCaller(c, ChangedStorages(p.Plan, r.Tx.View())...)
		},
		Drain: func(e *Execution) (err error) {
			row, err = e.FirstRow()
			return err
		},
	})
	if err != nil {
		return nil, err
	}
	return [][]vector.Datum{row}, nil
}

// CheckNotWrittenByCaller refuses to change a table that the calling statement writes. That
// statement was planned for the old descriptor, so its rows could go to a storage that is dropped.
func (r *Runner) CheckNotWrittenByCaller(c *ddl.Call, storages ...schema.TableID) error {
	for _, a := range r.Tx.frame.callerWrites {
		if t := storedAmong(r.Tx.View(), a, storages); t != nil && writesRows(a) {
			return sqlerr.New(sqlerr.ObjectInUse, "cannot call %s on \"%s\" because it is being written by the same statement", c.Sig.Name, t.Name)
		}
	}
	return nil
}

func writesRows(a *privilege.Access) bool {
	return a.Need&(schema.Insert|schema.Update|schema.Delete) != 0
}

// PretendStart makes now() return another time, until the caller calls restore.
func (r *Runner) PretendStart(at time.Time) (restore func()) {
	start := r.Tx.start
	r.Tx.start = at
	return func() { r.Tx.start = start }
}
