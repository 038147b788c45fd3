package statement

import (
	"cmp"
	"slices"
	"strings"

	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/privilege"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/ast"
)

// This file has most of the checks that planChecks lists.

// writable refuses a statement that changes something where that cannot be.
func (r *Runner) writable(plan *Plan) error {
	if (plan.Writes || plan.Locks != "") && r.Tx.IsReadOnly() && r.writesOnlyTemporary(plan) {
		r.Tx.wrote = true
		return nil
	}
	if plan.Locks != "" && !plan.Writes && r.Tx.IsReadOnly() {
		return sqlerr.New(sqlerr.ReadOnlySQLTransaction, "cannot execute %s in a read-only transaction", plan.Locks)
	}
	if !plan.Writes {
		return nil
	}
	return r.Tx.BeginWrite(plan.Tag)
}

// writesOnlyTemporary reports whether all rows that a plan changes or locks are those of temporary tables, which a
// read-only transaction may write. One that reads the past cannot write at all.
func (r *Runner) writesOnlyTemporary(plan *Plan) (found bool) {
	if plan.DDL || plan.Calls || plan.AsOf != nil || !r.Tx.asOf.IsZero() {
		return false
	}
	for _, a := range plan.Access {
		// A sequence is checked by each call, and a view by the access to its table.
		if t := r.Tx.View().TableByID(schema.TableID(a.Relation)); t != nil && writesRows(a) {
			if found = schema.TemporaryNamespace(t.Namespace); !found {
				return false
			}
		}
	}
	return found
}

// checkNestedDDL refuses DDL that a function must not run, or that the suspended statements do not allow.
func (r *Runner) checkNestedDDL(p *Plan) error {
	switch {
	case !p.DDL:
		return nil
	case p.Temporary != nil && r.Routines.IsRestricted():
		return ErrRestrictedOperation("create a temporary object")
	case p.Populate != nil:
		return sqlerr.New(sqlerr.ActiveSQLTransaction, "CREATE MATERIALIZED VIEW ... WITH DATA cannot be executed from a function")
	}
	// A suspended statement was planned for the old definition of its tables.
	storages := ChangedStorages(p.Plan, r.Tx.View())
	for outer := r.Tx.frame.outer; outer != nil; outer = outer.outer {
		if outer.plan == nil {
			continue
		}
		for _, a := range outer.plan.Access {
			if t := storedAmong(r.Tx.View(), a, storages); t != nil && (disturbsReaders(p.Tag) || writesRows(a)) {
				return errTableInUse(p.Tag, t)
			}
		}
	}
	return nil
}

// checkNotPending refuses DDL on a table whose triggers or foreign keys have not seen all changes yet.
func (r *Runner) checkNotPending(p *Plan) error {
	if !p.DDL {
		return nil
	}
	if slices.Contains([]string{"ALTER TABLE", "DROP TABLE", "TRUNCATE TABLE"}, p.Tag) {
		for _, storage := range ChangedStorages(p.Plan, r.Tx.View()) {
			if t := r.Tx.View().Stored(storage); len(t.Triggers) > 0 && (r.Tx.triggers.HasDeferred(t.ID) || r.Tx.triggers.IsInUse(t.ID)) {
				command := strings.Replace(p.Tag, "TRUNCATE TABLE", "TRUNCATE", 1)
				return sqlerr.New(sqlerr.ObjectInUse, "cannot %s \"%s\" because it has pending trigger events", command, t.Name)
			}
		}
	}
	return r.Tx.foreign.CheckNotPending(p.Plan, p.Tag)
}

// reportNotices passes on what the planner has remarked. It never fails.
func (r *Runner) reportNotices(p *Plan) error {
	for _, n := range p.Notices {
		r.Notice(n)
	}
	return nil
}

// mayUseSequences checks the identity sequences that SET DEFAULT names, for the owner of the table that it changes.
func (r *Runner) mayUseSequences(p *Plan) error {
	view, owner := r.Tx.View(), schema.BootstrapRole
	var calls []*privilege.Access
	for _, a := range p.Access {
		if t := view.TableByID(schema.TableID(a.Relation)); t == nil {
			calls = append(calls, a)
		} else if len(a.Updated) > 0 {
			owner = cmp.Or(t.Owner, owner)
		}
	}
	return privilege.Check(view, owner, calls)
}

// checkPopulated refuses a plan that reads a materialized view without data.
func (*Runner) checkPopulated(p *Plan) error {
	for _, a := range p.Access {
		if a.Unpopulated {
			return sqlerr.New(sqlerr.ObjectNotInPrerequisiteState, "materialized view \"%s\" has not been populated", a.Name).
				WithHint("Use the REFRESH MATERIALIZED VIEW command.")
		}
	}
	return nil
}

// checkViewsAllowed applies restrict_nonsystem_relation_kind.
func (r *Runner) checkViewsAllowed(p *Plan) error {
	if !r.Vars.Values().RestrictsViews {
		return nil
	}
	for _, a := range p.Access {
		if o := r.Tx.View().ObjectByID(a.Relation); o != nil && o.Kind == schema.ViewObject {
			return sqlerr.New(sqlerr.ObjectNotInPrerequisiteState, "access to non-system view \"%s\" is restricted", a.Name)
		}
	}
	return nil
}

// checkNotFetched refuses to alter or drop a table that a cursor may still read on demand.
func (r *Runner) checkNotFetched(p *Plan) error {
	if !disturbsReaders(p.Tag) {
		return nil
	}
	storages := ChangedStorages(p.Plan, r.Tx.View())
	for _, e := range r.host.OpenExecutions() {
		if e.onDemand == nil {
			continue
		}
		for _, a := range e.Plan.Access {
			if t := storedAmong(r.Tx.View(), a, storages); t != nil {
				return errTableInUse(p.Tag, t)
			}
		}
	}
	return nil
}

func disturbsReaders(tag string) bool {
	return slices.Contains([]string{"ALTER TABLE", "DROP TABLE", "TRUNCATE TABLE", "CREATE INDEX", "DROP INDEX"}, tag)
}

func errTableInUse(tag string, t *schema.Table) error {
	command := strings.Replace(tag, "TRUNCATE TABLE", "TRUNCATE", 1)
	return sqlerr.New(sqlerr.ObjectInUse, "cannot %s \"%s\" because it is being used by active queries in this session", command, t.Name)
}

// alone refuses a statement that cannot be part of a transaction with others.
func (r *Runner) alone(stmt ast.Stmt) error {
	what := ""
	switch stmt := stmt.(type) {
	case *ast.CreateIndex:
		if stmt.Concurrently {
			what = "CREATE INDEX CONCURRENTLY"
		}
	case *ast.AlterSystem:
		what = "ALTER SYSTEM"
	case *ast.CreateDatabase:
		what = "CREATE DATABASE"
	case *ast.Drop:
		if stmt.Kind == "DATABASE" {
			what = "DROP DATABASE"
		}
	case *ast.DropIndex:
		if stmt.Concurrently {
			what = "DROP INDEX CONCURRENTLY"
		}
	case *ast.Reindex:
		switch {
		case stmt.Concurrently:
			what = "REINDEX CONCURRENTLY"
		case stmt.Kind == "SCHEMA" || stmt.Kind == "DATABASE" || stmt.Kind == "SYSTEM":
			what = "REINDEX " + stmt.Kind
		}
	}
	switch {
	case what == "":
	case r.Tx.InBlock():
		return sqlerr.New(sqlerr.ActiveSQLTransaction, "%s cannot run inside a transaction block", what)
	case r.Tx.statements > 1:
		return sqlerr.New(sqlerr.ActiveSQLTransaction, "%s cannot be executed within a pipeline", what)
	}
	return nil
}

// CheckNestable refuses to let a function create or drop a database, or run a statement that must
// be alone in its transaction. It does not need a plan.
func (r *Runner) CheckNestable(stmt ast.Stmt) error {
	if _, ok := stmt.(*ast.CreateDatabase); ok {
		return sqlerr.New(sqlerr.ActiveSQLTransaction, "CREATE DATABASE cannot be executed from a function")
	}
	if drop, ok := stmt.(*ast.Drop); ok && drop.Kind == "DATABASE" {
		return sqlerr.New(sqlerr.ActiveSQLTransaction, "DROP DATABASE cannot be executed from a function")
	}
	return r.alone(stmt)
}

// CheckAllowed refuses everything but the end of a block that has failed.
func (r *Runner) CheckAllowed(stmt ast.Stmt) error {
	if r.Tx.status != Failed {
		return nil
	}
	switch stmt.(type) {
	case nil, *ast.Commit, *ast.Rollback:
		return nil
	}
	return ErrAborted()
}
