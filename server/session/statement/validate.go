package statement

import (
	"context"
	"slices"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/txn/tablelock"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/planner/privilege"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/ast"
)

// Writers already obey a constraint that is NOT VALID. So VALIDATE CONSTRAINT reads the rows without a lock,
// and waits for the writers just to change the descriptor. A lock that it held during that wait would
// deadlock with a writer that goes on to DDL. The result of the read counts only if no DDL has changed
// the tables by then, including those that the foreign keys refer to.
//
// In a transaction block, the statement only keeps other DDL away, and the commit waits for the writers.

// validationTries is how often the rows are validated concurrently with writers, if DDL keeps changing
// the tables.
const validationTries = 3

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
	r.Tx.frame.isValidated = checked != nil && r.Tx.status == Block
	p, err := r.PlanAtSnapshot(ctx, st)
	if r.Tx.frame.isValidated = false; err != nil {
		return nil, err
	}
	change, ok := p.Plan.(*physical.Change)
	// If the tables have changed since their rows were checked, the statement checks them again under its lock.
	if !ok || checked == nil || !slices.Equal(checked, r.validatedTables(p)) {
		return r.beginWithoutExpired(ctx, st)
	}
	rest := *change
	rest.Checks = nil
	p = p.withChange(&rest)
	p.Validate = nil
	return p, nil
}

// lockValidated takes the locks that VALIDATE CONSTRAINT has put off: all of them if p is nil, and else those of the
// tables that p uses. Without the lock, package txn would take their descriptors for those that other nodes know.
func (r *Runner) lockValidated(ctx context.Context, p *Plan) error {
	for i, id := range r.Tx.validated {
		uses := func(a *privilege.Access) bool { return storedAmong(r.Tx.View(), a, r.Tx.validated[i:i+1]) != nil }
		// A rollback to a savepoint may have undone the change.
		own, committed := r.Tx.View().Stored(id), r.Engine.Catalog.View().Stored(id)
		if own == nil || committed == nil || own.Version <= committed.Version || p != nil && !slices.ContainsFunc(p.Access, uses) {
			continue
		}
		t := r.Tx.Txn()
		if err := t.ChangeTableYielding(ctx, id, modeFor(r.Tx.View(), id, r.Tx.validated, tablelock.Redefine)); err != nil {
			return err
		}
	}
	return nil
}

// validateBesideWriters returns the tables whose rows have passed the checks, or nil if the checks
// have to be made under the exclusive lock.
func (r *Runner) validateBesideWriters(ctx context.Context, st *Statement) (checked []tableVersion, failure error) {
	for try := 0; ; try++ {
		p, err := r.Plans.PlanWithoutLocks(ctx, st)
		if err != nil {
			return nil, err
		}
		change, ok := p.Plan.(*physical.Change)
		if !ok || len(change.Checks)+len(p.Validate) == 0 {
			return nil, nil
		}
		tables := r.validatedTables(p)
		if slices.Equal(tables, checked) {
			// Expired rows and those of dropped slices may violate a constraint. Only the exclusive lock removes them.
			if failure != nil && (len(r.tablesToPurge(p)) > 0 || slices.ContainsFunc(ChangedStorages(change, r.Tx.View()), r.Engine.DB.Retention.HasExpired)) {
				return nil, nil
			}
			return checked, failure
		}
		if checked = tables; try == validationTries {
			return nil, nil
		}
		_, failure = r.Run(ctx, Request{Origin: AsPart, Plan: p.withChange(&physical.Change{Change: &schema.Change{}, Checks: change.Checks})},
			Sink{Drain: func(e *Execution) error { return e.Each(func(*vector.Batch) error { return nil }) }})
		if failure == nil {
			failure = r.validateForeignKeys(ctx, p)
		}
		// A violation counts only if the next round finds the same versions of the tables.
		if code := sqlerr.Code(failure); failure != nil && code != sqlerr.CheckViolation && code != sqlerr.ForeignKeyViolation {
			return nil, failure
		}
	}
}

func (r *Runner) validateForeignKeys(ctx context.Context, p *Plan) error {
	for _, k := range p.Validate {
		if err := r.Tx.foreign.Validate(ctx, k); err != nil {
			return err
		}
	}
	return nil
}

// tableVersion identifies a definition of a table, and its rows.
type tableVersion struct {
	storage schema.TableID
	version uint32
}

// validatedTables returns the tables on which the outcome of a plan's checks depends.
func (r *Runner) validatedTables(p *Plan) (list []tableVersion) {
	for _, storage := range slices.Concat(ChangedStorages(p.Plan, r.Tx.View()), r.storagesOfValidatedKeys(p)) {
		list = append(list, tableVersion{storage, r.Tx.View().Stored(storage).Version})
	}
	return list
}

// storagesOfValidatedKeys returns the existing tables at both ends of the foreign keys that a plan checks.
func (r *Runner) storagesOfValidatedKeys(p *Plan) (storages []schema.TableID) {
	view := r.Tx.View()
	for _, v := range p.Validate {
		from := view.TableByID(v.Table)
		if change, ok := p.Plan.(*physical.Change); ok { // the key may be new
			if i := slices.IndexFunc(change.Change.Tables, func(t *schema.Table) bool { return t.ID == v.Table }); i >= 0 {
				from = change.Change.Tables[i]
			}
		}
		if from == nil || from.ForeignKey(v.ID) == nil {
			continue
		}
		for _, id := range []schema.TableID{v.Table, from.ForeignKey(v.ID).Table} {
			if end := view.TableByID(id); end != nil {
				for _, t := range view.WithPartitions(end) {
					storages = append(storages, t.Storage())
				}
			}
		}
	}
	slices.Sort(storages)
	return slices.Compact(storages)
}

// withChange returns a copy of a plan of DDL that makes another change.
func (p *Plan) withChange(n *physical.Change) *Plan {
	prepared := *p.Prepared
	prepared.Plan = n
	return &Plan{Prepared: &prepared, definitions: p.definitions}
}
