package session

import (
	"cmp"
	"slices"
	"strings"

	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/privilege"
	"github.com/dejaq/fasti/sql/ast"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// This file has most of the checks that planChecks lists.

// writable refuses a statement that changes something where that cannot be.
func (s *Session) writable(plan *plan) error {
	if plan.Locks != "" && !plan.Writes && s.tx.isReadOnly(s) {
		return sqlerr.New(sqlerr.ReadOnlySQLTransaction, "cannot execute %s in a read-only transaction", plan.Locks)
	}
	if !plan.Writes {
		return nil
	}
	if s.tx.isReadOnly(s) {
		return sqlerr.New(sqlerr.ReadOnlySQLTransaction, "cannot execute %s in a read-only transaction", plan.Tag)
	}
	s.tx.wrote = true
	return nil
}

// checkNestedDDL refuses DDL that a function must not run, or that the suspended statements do not allow.
func (s *Session) checkNestedDDL(p *plan) error {
	switch {
	case !p.DDL:
		return nil
	case p.Temporary != nil && s.routines.IsRestricted():
		return errRestrictedOperation("create a temporary object")
	case p.Populate != nil:
		return sqlerr.New(sqlerr.ActiveSQLTransaction, "CREATE MATERIALIZED VIEW ... WITH DATA cannot be executed from a function")
	}
	// A suspended statement was planned for the old definition of its tables.
	storages := changes(p.Plan, s.view())
	for outer := s.tx.frame.outer; outer != nil; outer = outer.outer {
		if outer.plan == nil {
			continue
		}
		for _, a := range outer.plan.Access {
			if t := storedAmong(s.view(), a, storages); t != nil && (disturbsReaders(p.Tag) || writesRows(a)) {
				return errTableInUse(p.Tag, t)
			}
		}
	}
	return nil
}

// checkNotPending refuses DDL on a table whose triggers or foreign keys have not seen all changes yet.
func (s *Session) checkNotPending(p *plan) error {
	if !p.DDL {
		return nil
	}
	if slices.Contains([]string{"ALTER TABLE", "DROP TABLE", "TRUNCATE TABLE"}, p.Tag) {
		storages := changes(p.Plan, s.view())
		for _, t := range s.view().Tables() {
			if len(t.Triggers) > 0 && slices.Contains(storages, t.Storage()) && (s.triggers.HasDeferred(t.ID) || s.triggers.IsInUse(t.ID)) {
				command := strings.Replace(p.Tag, "TRUNCATE TABLE", "TRUNCATE", 1)
				return sqlerr.New(sqlerr.ObjectInUse, "cannot %s \"%s\" because it has pending trigger events", command, t.Name)
			}
		}
	}
	return s.foreign.CheckNotPending(p.Plan, p.Tag)
}

// reportNotices passes on what the planner has remarked. It never fails.
func (s *Session) reportNotices(p *plan) error {
	for _, n := range p.Notices {
		s.notice(n)
	}
	return nil
}

// mayUseSequences checks the identity sequences that SET DEFAULT names, for the owner of the table that it changes.
func (s *Session) mayUseSequences(p *plan) error {
	view, owner := s.view(), schema.BootstrapRole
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
func (*Session) checkPopulated(p *plan) error {
	for _, a := range p.Access {
		if a.Unpopulated {
			return sqlerr.New(sqlerr.ObjectNotInPrerequisiteState, "materialized view \"%s\" has not been populated", a.Name).
				WithHint("Use the REFRESH MATERIALIZED VIEW command.")
		}
	}
	return nil
}

// checkNotFetched refuses to alter or drop a table that a cursor may still read on demand.
func (s *Session) checkNotFetched(p *plan) error {
	if !disturbsReaders(p.Tag) {
		return nil
	}
	storages := changes(p.Plan, s.view())
	for _, e := range s.openExecutions() {
		if e.onDemand == nil {
			continue
		}
		for _, a := range e.plan.Access {
			if t := storedAmong(s.view(), a, storages); t != nil {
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
func (s *Session) alone(stmt ast.Stmt) error {
	what := ""
	switch stmt := stmt.(type) {
	case *ast.CreateIndex:
		if stmt.Concurrently {
			what = "CREATE INDEX CONCURRENTLY"
		}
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
	case s.tx.status == txBlock || s.several:
		return sqlerr.New(sqlerr.ActiveSQLTransaction, "%s cannot run inside a transaction block", what)
	case s.tx.statements > 1:
		return sqlerr.New(sqlerr.ActiveSQLTransaction, "%s cannot be executed within a pipeline", what)
	}
	return nil
}
