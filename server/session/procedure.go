package session

import (
	"context"

	"github.com/dejaq/fasti/kv/vector"
	"github.com/dejaq/fasti/planner"
	"github.com/dejaq/fasti/planner/ddl"
	"github.com/dejaq/fasti/server/pgwire"
	"github.com/dejaq/fasti/sql/ast"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
)

// This file has CALL and DO. No plan is running while their bodies run, so they can end the
// transaction.

// mayCommit reports whether a procedure that the client calls now may end the transaction.
func (s *Session) mayCommit() bool { return s.tx.status == txImplicit && !s.several }

// doStatement runs a DO that the client has sent.
func (s *Session) doStatement(ctx context.Context, p *portal, st *ast.Do, last bool) error {
	return s.retryPortal(ctx, p, func() error {
		s.beginStatement()
		// As for any statement, the snapshot brings the catalog up to date and marks where a
		// restart would return to.
		if _, err := s.data(ctx); err != nil {
			return err
		}
		if err := s.refresh(ctx); err != nil {
			return err
		}
		if err := s.routines.RunBlock(ctx, st, s.mayCommit()); err != nil {
			return err
		}
		return s.commitIfLast(ctx, last)
	})
}

// callStatement runs a CALL that the client has sent. Its plan has computed the inputs.
func (s *Session) callStatement(ctx context.Context, p *portal, plan *plan, inputs []vector.Datum, last bool, w *pgwire.Writer) error {
	row, err := callProcedure(ctx, s, plan.Prepared, inputs, s.mayCommit())
	if err == nil {
		err = s.commitIfLast(ctx, last)
	}
	if err != nil {
		return err
	}
	if columns := columnsOf(plan); columns != nil {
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
		return s.routines.CallProcedure(ctx, p, inputs, mayCommit)
	}
	c := &ddl.Call{Sig: function.ByID(p.Procedure.Builtin)}
	for i, d := range inputs {
		c.Args = append(c.Args, expr.Const{Value: d, T: p.Procedure.Args[i]})
	}
	q, err := routineSession{s}.NewContext(ctx)
	if err != nil {
		return nil, err
	}
	defer q.Close()
	// The owner of a job runs it in this session, and so sees its notices.
	if j, err := c.Job(s.view()); err == nil && j.Object != nil && s.view().ObjectByID(j.Owner()).Name == q.Session.User {
		return nil, s.routines.RunBlock(ctx, &ast.Do{Body: j.Block()}, mayCommit)
	}
	s.nest.mayCommit = mayCommit && s.routines.InCall()
	defer func() { s.nest.mayCommit = false }()
	_, err = sessionCallOf(c.Sig.Name)(s, q, c)
	return nil, err
}

// commitCaller commits the transaction of the procedure that has called a built-in one, if there is
// such a caller. The built-in procedure then sees its rows, and does not wait for its locks.
func commitCaller(ctx context.Context, s *Session) error {
	if !s.nest.mayCommit {
		return nil
	}
	s.nest.mayCommit = false // the commit may fire triggers
	return routineSession{s}.EndTransaction(ctx, true, false)
}
