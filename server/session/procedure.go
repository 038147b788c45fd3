package session

import (
	"context"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/planner"
	"github.com/dejaq/fasti/server/protocol/pgwire"
	"github.com/dejaq/fasti/server/session/internal/timescale"
	"github.com/dejaq/fasti/server/session/statement"
	"github.com/dejaq/fasti/sql/function"
	"github.com/dejaq/fasti/sql/syntax/ast"
)

// This file has CALL and DO. No plan is running while their bodies run, so they can end the
// transaction.

// mayCommit reports whether a procedure that the client calls now may end the transaction.
func (s *Session) mayCommit() bool {
	return s.runner.Tx.Status() == statement.Implicit && !s.runner.InScript()
}

// doStatement runs a DO that the client has sent.
func (s *Session) doStatement(ctx context.Context, p *portal, st *ast.Do, last bool) error {
	return s.retryPortal(ctx, p, func() error {
		s.runner.Confirmation.Defer()
		if err := s.runner.BeginWithoutPlan(ctx); err != nil {
			return err
		}
		if err := s.runner.Routines.RunBlock(ctx, st, s.mayCommit()); err != nil {
			return err
		}
		return s.runner.Tx.CommitIfLast(ctx, last)
	})
}

// callStatement runs a CALL that the client has sent. Its plan has computed the inputs.
func (s *Session) callStatement(ctx context.Context, p *portal, plan *statement.Plan, inputs []vector.Datum, last bool, w *pgwire.Writer) error {
	row, err := callProcedure(ctx, s, plan.Prepared, inputs, s.mayCommit())
	if err == nil {
		err = s.runner.Tx.CommitIfLast(ctx, last)
	}
	if err != nil {
		return err
	}
	if columns := plan.Columns(); columns != nil {
		enc, err := s.encoder(columns, p.results)
		if err != nil {
			return err
		}
		b := &vector.Batch{Len: 1}
		for i, d := range row {
			b.Cols = append(b.Cols, vector.ConstOf(vector.KindOf(columns[i].Type), d, 1))
		}
		w.Columns(columns, p.results)
		if err := w.Batch(enc, b, 0, 1); err != nil {
			return err
		}
	}
	p.done = true
	s.complete(w, "CALL")
	return nil
}

// callProcedure runs the procedure of a CALL, and returns the values of its output parameters.
func callProcedure(ctx context.Context, s *Session, p *planner.Prepared, inputs []vector.Datum, mayCommit bool) ([]vector.Datum, error) {
	if p.Procedure.Builtin == "" {
		return s.runner.Routines.CallProcedure(ctx, p, inputs, mayCommit)
	}
	if err := s.runner.BeginLastingEffect(); err != nil {
		return nil, err
	}
	s.auditCall(function.ByID(p.Procedure.Builtin))
	return nil, timescale.CallProcedure(ctx, s.forTimescale(), p, inputs, mayCommit)
}
