package session

import (
	"context"

	"github.com/dejaq/fasti/sql/ast"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// A node's copy of the catalog may lag behind a change that another node has acknowledged. Taking a
// snapshot brings it up to date, so queries and writes notice an outdated plan by themselves (see
// take). This file covers what uses the catalog without a snapshot.

// CatchUp returns when this node knows all changes of the catalog that were acknowledged before.
func (e *Engine) CatchUp(ctx context.Context) error {
	if err := e.DB.Sync(ctx); err != nil {
		refusal := sqlerr.New(sqlerr.CannotConnectNow, "this node cannot reach a majority of the cluster").
			WithDetail("%v", err).WithHint("A majority of the nodes must be running and able to reach each other.")
		refusal.Cause = err
		return refusal
	}
	return nil
}

// catchUp is CatchUp for the session's view of the catalog, which includes its own changes.
func (s *Session) catchUp(ctx context.Context) error {
	if err := s.engine.DB.Sync(ctx); err != nil {
		return s.because(ctx, s.translate(err))
	}
	return s.refresh(ctx)
}

// prepared is planStatement, except that it makes sure that a failure is not due to an outdated catalog.
func (s *Session) prepared(st *statement) (p *plan, err error) {
	if s.routines.InCall() {
		defer func() {
			if p != nil {
				s.routines.HoldPlan(p.size())
			}
		}()
	}
	seen := s.view().DefinitionsRev()
	p, err = s.planStatement(st)
	if err == nil || s.running == nil || s.engine.DB.Sync(s.running) != nil {
		return p, err
	}
	if s.refresh(s.running) != nil || s.view().DefinitionsRev() == seen {
		return nil, err
	}
	return s.planStatement(st)
}

// readsCatalogEarly reports whether a utility statement uses the catalog before, or without, taking
// a snapshot.
func readsCatalogEarly(stmt ast.Stmt) bool {
	switch stmt := stmt.(type) {
	case *ast.SetVar:
		return stmt.Name == "role" || stmt.Name == "session_authorization"
	case *ast.LockTable, *ast.Prepare, *ast.Explain, *ast.Copy, *ast.Vacuum, *ast.SetConstraints, *ast.Extension:
		return true
	}
	return false
}
