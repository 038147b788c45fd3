package session

import (
	"context"

	"github.com/dejaq/fasti/kv/vector"
	"github.com/dejaq/fasti/server/pgwire"
	"github.com/dejaq/fasti/sql/ast"
)

// This file has CALL and DO. No plan is running while their bodies run, so they can end the
// transaction.

// mayCommit reports whether a procedure that the client calls now may end the transaction.
func (s *Session) mayCommit() bool { return s.tx.status == txImplicit && !s.several }

// doStatement runs a DO that the client has sent.
func (s *Session) doStatement(ctx context.Context, p *portal, st *ast.Do, last bool, w *pgwire.Writer) error {
	return s.retry(ctx, p, w, func() error {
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
		if last && s.tx.status == txImplicit {
			return s.commit(ctx)
		}
		return nil
	})
}

// callStatement runs a CALL that the client has sent. The plan computes the arguments.
func (s *Session) callStatement(ctx context.Context, p *portal, plan *plan, last bool, w *pgwire.Writer) error {
	inputs, err := s.firstRow(ctx, plan, p.params)
	if err != nil {
		return err
	}
	s.nest.statement.plan = nil
	row, err := s.routines.CallProcedure(ctx, plan.Prepared, inputs, s.mayCommit())
	if err == nil && last && s.tx.status == txImplicit {
		err = s.commit(ctx)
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

// firstRow runs a plan that returns exactly one row.
func (s *Session) firstRow(ctx context.Context, p *plan, params []vector.Datum) ([]vector.Datum, error) {
	c, err := s.open(ctx, p.Prepared, params, nil)
	if err != nil {
		return nil, err
	}
	defer c.close()
	b, err := c.root.Next()
	if err != nil {
		return nil, err
	}
	return appendRow(nil, b.Cols, int(b.Rows().Selection()[0])), nil
}

func appendRow(dst []vector.Datum, cols []*vector.Vector, row int) []vector.Datum {
	for _, v := range cols {
		dst = append(dst, vector.At(v, row))
	}
	return dst
}
