package session

import (
	"context"
	"slices"

	"github.com/dejaq/fasti/internal/optimization"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/privilege"
	"github.com/dejaq/fasti/server/session/statement"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/ast"
)

// This file serves callers that derive a cache from tables and share it between roles.

var beginSnapshot = &ast.Begin{Modes: ast.TxModes{Isolation: "REPEATABLE READ", ReadOnly: new(true)}}

// InSnapshot calls use in a transaction that is REPEATABLE READ and READ ONLY. That is cheaper than running
// BEGIN and COMMIT, which a request of one short query would notice. If use fails, the transaction stays open.
func (d *Direct) InSnapshot(ctx context.Context, use func() error) error {
	if err := d.control(ctx, "BEGIN", beginSnapshot); err != nil {
		return err
	}
	if err := use(); err != nil {
		return err
	}
	return d.control(ctx, "COMMIT", &ast.Commit{})
}

// control begins or ends a transaction, without an entry in the statistics of statements or in the log.
func (d *Direct) control(ctx context.Context, text string, st ast.Stmt) error {
	r := d.s.runner
	r.EnterStatement(text, 0, true, d.w)
	_, err := r.Tx.Control(ctx, st)
	if r.LeaveStatement(); err != nil {
		err = r.Fail(err, text)
	}
	return d.sync(ctx, err)
}

// Snapshot returns the open transaction, which must be REPEATABLE READ, with its snapshot taken. The caller
// may ask it what has changed, and passes its errors to Translate. q describes what it is going to read.
func (d *Direct) Snapshot(ctx context.Context, q *txn.Query) (*txn.Txn, error) {
	if t := d.s.runner.Tx.CurrentTxn(); t != nil && t.Snapshot.ReadTS() != 0 {
		return t, nil
	}
	if r := d.s.runner; r.Engine.DB.AllowsFollowers() && r.Vars.Values().Off.Use(optimization.FollowerReads) {
		r.Tx.Txn().Snapshot.ExpectQuery(q)
	}
	t, err := d.s.runner.Tx.TxnAtSnapshot(ctx)
	return t, d.Translate(err)
}

// Translate gives an error of the storage layer its SQLSTATE.
func (d *Direct) Translate(err error) error {
	if err == nil {
		return nil
	}
	return d.s.runner.Translate(err)
}

// MaySelect reports whether the session's role may name a table and read all its columns.
func (d *Direct) MaySelect(t *schema.Table) bool {
	a, err := d.s.runner.Identity.Authority()
	if err != nil {
		return false
	}
	namespace := a.View.Object(schema.NamespaceObject, "", t.Namespace)
	if namespace == nil {
		return false
	}
	onSchema, _ := privilege.Rights(a.View, a.Current.ID, privilege.Object(namespace))
	onTable, _ := privilege.Rights(a.View, a.Current.ID, privilege.Table(t))
	return onSchema&schema.Usage != 0 && onTable&schema.Select != 0
}

// IsRestricted reports whether the policies of a table apply to the session's role.
func (d *Direct) IsRestricted(t *schema.Table) bool {
	a, err := d.s.runner.Identity.Authority()
	return err != nil || privilege.RowSecurityApplies(a.View, a.Current.ID, t)
}

// ScanUnchecked is Scan for a query of one table, without privileges and policies. The statistics do not
// count its rows, because the role may not know their number. If the query's name no longer means that table
// with its storage, it fails with 40001 (serialization_failure).
func (d *Direct) ScanUnchecked(ctx context.Context, t *schema.Table, text string, params []vector.Datum, each func([]*vector.Vector) error) error {
	accept := func(p *statement.Plan) (statement.Opening, error) {
		now := d.View().TableByID(t.ID)
		if now == nil || now.Storage() != t.Storage() || slices.ContainsFunc(p.Access, func(a *privilege.Access) bool { return a.Relation != schema.ObjectID(t.ID) }) {
			return statement.Opening{}, sqlerr.New(sqlerr.SerializationFailure, "the table %s was replaced concurrently", t.Name)
		}
		return statement.Opening{Params: params}, nil
	}
	return d.run(ctx, text, params, func(ctx context.Context, p *portal) error {
		flattener := takeFlattener()
		defer spareFlatteners.Put(flattener)
		return d.s.runner.RunUnchecked(ctx, p.statement, statement.Sink{Accept: accept, Drain: func(e *statement.Execution) error {
			return unlessEnough(e.Each(func(b *vector.Batch) error { return each(flattener.flatten(b)) }))
		}})
	})
}
