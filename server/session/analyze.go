package session

import (
	"context"

	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/estimate"
	"github.com/dejaq/fasti/planner/privilege"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// analyzeTables runs ANALYZE. It renews the row counts of all tables, and samples the given ones,
// or with all every table that the role owns. The samples include the transaction's own rows.
func (s *Session) analyzeTables(ctx context.Context, tables []*schema.Table, all bool) error {
	if err := s.renewCounts(ctx); err != nil {
		return err
	}
	a, err := s.authority()
	if err != nil {
		return err
	}
	if all {
		tables = s.view().Tables()
	}
	if err := s.openDrafts(ctx); err != nil {
		return s.translate(err)
	}
	x, err := s.data(ctx)
	if err != nil {
		return s.translate(err)
	}
	for _, t := range tables {
		if t == nil || !a.superuser && !privilege.Owns(a.view, a.current.ID, t.Owner) ||
			schema.TemporaryNamespace(t.Namespace) && t.Namespace != s.temporary.namespace {
			continue
		}
		err := s.engine.Statistics.Analyze(ctx, x, t)
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		if err != nil { // for example, another session has just dropped the table
			w := sqlerr.New(sqlerr.Warning, "skipping analyze of \"%s\"", t.Name).WithDetail("%v", s.translate(err))
			w.Severity = "WARNING"
			s.notice(w)
		}
	}
	return nil
}

// estimates returns what the planner knows about the contents of tables.
func (e *Engine) estimates() estimate.Source {
	return estimate.Source{Rows: e.rows, Statistics: e.Statistics.Of, Evaluate: e.evaluateConstant}
}
