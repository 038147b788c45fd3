package statement

import (
	"context"
	"errors"
	"slices"

	"github.com/dejaq/fasti/kv/tablelock"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/kv/vector"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/ast"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// Writers already obey a constraint that is NOT VALID. So VALIDATE CONSTRAINT reads the rows under a lock
// that excludes only other DDL, and waits for the writers just to change the descriptor.

// onlyValidates reports whether a statement is an ALTER TABLE that does nothing but validate constraints.
func onlyValidates(stmt ast.Stmt) bool {
	alter, ok := stmt.(*ast.Alter)
	return ok && alter.Kind == "TABLE" &&
		!slices.ContainsFunc(alter.Actions, func(a ast.AlterAction) bool { return a.Kind != "VALIDATE CONSTRAINT" })
}

// planValidation checks the rows for such a statement, and returns the plan of its remaining work.
func (r *Runner) planValidation(ctx context.Context, st *Statement) (*Plan, error) {
	checked, err := r.validateBesideWriters(ctx, st)
	if err != nil {
		return nil, err
	}
	p, err := r.beginWithoutExpired(ctx, st)
	if err != nil {
		return nil, err
	}
	change := changeOfSameTables(p, checked)
	if change == nil {
		return p, nil
	}
	rest := *change
	rest.Checks = nil
	p = p.withChange(&rest)
	p.Validate = nil
	return p, nil
}

// validateBesideWriters returns the change whose checks the rows have passed, or nil if the checks
// have to be made under the exclusive lock.
func (r *Runner) validateBesideWriters(ctx context.Context, st *Statement) (*physical.Change, error) {
	p, err := r.PlanWithoutLocks(ctx, st)
	if err != nil {
		return nil, err
	}
	change, ok := p.Plan.(*physical.Change)
	if !ok || len(change.Checks)+len(p.Validate) == 0 {
		return nil, nil
	}
	storages := ChangedStorages(change, r.View())
	for _, id := range storages {
		if err := r.Txn().LockTable(ctx, id, tablelock.ShareUpdateExclusive, true); err != nil && !errors.Is(err, txn.ErrTableGone) {
			return nil, r.Translate(err)
		}
	}
	// Other DDL may have committed during the wait for the locks.
	if p, err = r.PlanWithoutLocks(ctx, st); err != nil {
		return nil, err
	}
	if change = changeOfSameTables(p, change); change == nil {
		return nil, nil
	}
	// Expired rows and those of dropped slices may violate a constraint. Only the exclusive lock removes them.
	mayHaveDeadRows := len(r.tablesToPurge(p)) > 0 || slices.ContainsFunc(storages, r.Engine.DB.Retention.HasExpired)
	_, err = r.Run(ctx, Request{Origin: AsPart, Plan: p.withChange(&physical.Change{Change: &schema.Change{}, Checks: change.Checks})},
		Sink{Drain: func(e *Execution) error { return e.Each(func(*vector.Batch) error { return nil }) }})
	if err == nil {
		err = r.validateForeignKeys(ctx, p)
	}
	if code := sqlerr.Code(err); mayHaveDeadRows && (code == sqlerr.CheckViolation || code == sqlerr.ForeignKeyViolation) {
		return nil, nil
	}
	return change, err
}

func (r *Runner) validateForeignKeys(ctx context.Context, p *Plan) error {
	for _, k := range p.Validate {
		if err := r.foreign.Validate(ctx, k); err != nil {
			return err
		}
	}
	return nil
}

// changeOfSameTables returns the change of a plan if it was made from the same descriptors as an earlier one, or else nil.
func changeOfSameTables(p *Plan, earlier *physical.Change) *physical.Change {
	isSame := func(a, b *schema.Table) bool { return a.ID == b.ID && a.Version == b.Version }
	if n, ok := p.Plan.(*physical.Change); ok && earlier != nil && slices.EqualFunc(n.Change.Tables, earlier.Change.Tables, isSame) {
		return n
	}
	return nil
}

// withChange returns a copy of a plan of DDL that makes another change.
func (p *Plan) withChange(n *physical.Change) *Plan {
	prepared := *p.Prepared
	prepared.Plan = n
	return &Plan{Prepared: &prepared, definitions: p.definitions}
}
