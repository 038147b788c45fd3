package session

import (
	"context"
	"errors"

	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/kv/vector"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/server/pgwire"
	"github.com/dejaq/fasti/sql/ast"
	"github.com/dejaq/fasti/sql/routine"
	"github.com/dejaq/fasti/sql/sqlerr"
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
		if err := s.runBlock(ctx, st, s.mayCommit()); err != nil {
			return err
		}
		if last && s.tx.status == txImplicit {
			return s.commit(ctx)
		}
		return nil
	})
}

// runBlock compiles and runs the body of DO.
func (s *Session) runBlock(ctx context.Context, st *ast.Do, mayCommit bool) error {
	switch st.Language {
	case "", "plpgsql":
	case "sql", "c", "internal":
		return sqlerr.New(sqlerr.FeatureNotSupported, "language \"%s\" does not support inline code execution", st.Language)
	default:
		return sqlerr.New(sqlerr.UndefinedObject, "language \"%s\" does not exist", st.Language)
	}
	const name = "inline_code_block"
	c := &callee{
		function:   routine.Function{Name: name, Signature: name, Body: st.Body, Result: types.Of(types.Void)},
		definition: &schema.Function{Language: "plpgsql", Volatility: 'v'},
		kind:       cachedBlock,
	}
	defer s.plans.removeAll(cachedBlock)
	_, err := s.invoke(&frame{ctx: ctx, mayCommit: mayCommit}, c, &routine.Call{})
	return err
}

// callStatement runs a CALL that the client has sent. The plan computes the arguments.
func (s *Session) callStatement(ctx context.Context, p *portal, plan *plan, last bool, w *pgwire.Writer) error {
	inputs, err := s.firstRow(ctx, plan, p.params)
	if err != nil {
		return err
	}
	s.nest.statement.plan = nil
	row, err := s.callProcedure(ctx, plan, inputs, s.mayCommit())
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

// callProcedure runs the procedure of a CALL, and returns the values of its output parameters.
func (s *Session) callProcedure(ctx context.Context, p *plan, inputs []vector.Datum, mayCommit bool) ([]vector.Datum, error) {
	result := routine.RecordType(p.resultFields())
	c, err := s.findCallee(p.Procedure.ID, p.Procedure.Args, []types.Type{result}, nil)
	if err != nil {
		return nil, err
	}
	call := &routine.Call{}
	if call.Args, err = c.arguments(inputs); err != nil {
		return nil, err
	}
	d, err := s.invoke(&frame{ctx: ctx, mayCommit: mayCommit && c.definition.Language != "sql"}, c, call)
	if err != nil || p.Fields == nil {
		return nil, err
	}
	_, row, err := routine.Fields(routine.Value{Datum: d, Type: result})
	return row, err
}

// EndTransaction implements routine.Runtime.
func (f *frame) EndTransaction(commit, chain bool) (err error) {
	const invalidTransactionTermination = "2D000"
	s := f.s
	switch {
	case !f.mayCommit:
		return sqlerr.New(invalidTransactionTermination, "invalid transaction termination")
	case f.subtransactions > 0 && commit:
		return sqlerr.New(invalidTransactionTermination, "cannot commit while a subtransaction is active")
	case f.subtransactions > 0:
		return sqlerr.New(invalidTransactionTermination, "cannot roll back while a subtransaction is active")
	}
	if err := f.finishPinnedCursors(); err != nil {
		return err
	}
	// The client's statement cannot be run again once a part of it has been committed.
	s.nest.portal.committed = true
	old := s.tx
	if commit {
		err = s.commit(f.ctx)
	} else {
		s.rollback()
	}
	s.enter()
	s.tx.statements, s.nest.statement = old.statements, statementState{}
	if chain {
		s.tx.isolation, s.tx.readOnly = old.isolation, old.readOnly
	}
	s.flushNotices()
	return err
}

// finishPinnedCursors computes the remaining rows of the cursors that loops are reading. The loops go
// on after the transaction has ended, when the cursors' plans can no longer run.
func (f *frame) finishPinnedCursors() error {
	for _, p := range f.s.portals {
		if c := p.cursor; p.isPinned() && c != nil && c.root != nil && c.onDemand != nil {
			if err := c.keepAll(f.ctx); err != nil {
				return err
			}
		}
	}
	return nil
}

// Try implements routine.Runtime.
func (f *frame) Try(body func() error) (caught *sqlerr.Error, err error) {
	s := f.s
	if s.outdated() {
		return nil, txn.ErrConflict
	}
	t, err := f.transaction()
	if err != nil {
		return nil, err
	}
	outer, err := s.nest.stack.enter(s)
	if err != nil {
		return nil, err
	}
	defer s.nest.stack.leave(outer)
	before := s.newSavepoint()
	before.mark = t.Savepoint()
	f.subtransactions++
	err = body()
	f.subtransactions--
	if err == nil {
		return nil, nil
	}
	if err = s.translate(err); !errors.As(err, &caught) || !f.mayCatch(caught) {
		return nil, err
	}
	if err := t.RollbackTo(before.mark); err != nil {
		return nil, s.translate(err)
	}
	s.undoSince(&before)
	s.tx.readOnly = before.readOnly
	return caught, nil
}

// mayCatch reports whether an exception handler may see e. It may not see the errors that have no
// counterpart in PostgreSQL and that the session or the client answers with a retry. WHEN OTHERS
// would otherwise turn a change of leader into a silently skipped statement.
func (f *frame) mayCatch(e *sqlerr.Error) bool {
	s := f.s
	switch {
	case s.outdated(), f.ctx.Err() != nil, e.Severity == "FATAL":
		return false
	case e.Cause == nil: // such as the errors of RAISE
		return true
	case e.Code == sqlerr.SerializationFailure:
		return s.tx.isolationName(s) != "read committed" && !errors.Is(e, txn.ErrLost)
	}
	return e.Code != sqlerr.CannotConnectNow && e.Code != sqlerr.TransactionResolutionUnknown
}
