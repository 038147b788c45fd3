package session

import (
	"context"

	"github.com/dejaq/fasti/server/protocol/pgwire"
	"github.com/dejaq/fasti/server/session/statement"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/ast"
)

// createTableExecute is CREATE TABLE AS EXECUTE: CREATE TABLE AS of the prepared
// query, with its parameters.
func (s *Session) createTableExecute(ctx context.Context, p *portal, st *ast.CreateTable, last bool, w *pgwire.Writer) error {
	run, err := s.asExecuted(ctx, p, st)
	if err != nil {
		return err
	}
	defer func() { p.tag = run.tag }()
	return s.dispatch(ctx, run, 0, last, w)
}

// asExecuted returns the portal of the CREATE TABLE AS that st stands for.
func (s *Session) asExecuted(ctx context.Context, p *portal, st *ast.CreateTable) (*portal, error) {
	inner, err := s.statement(st.Execute.Name)
	if err != nil {
		return nil, err
	}
	plan, err := s.runner.Plans.Plan(inner)
	if err != nil {
		return nil, err
	}
	query, ok := inner.AST.(ast.Query)
	if !ok || plan.DDL {
		return nil, sqlerr.New(sqlerr.WrongObjectType, "prepared statement is not a SELECT")
	}
	params, kinds, err := s.executeParams(ctx, inner, st.Execute)
	if err != nil {
		return nil, err
	}
	made := *st
	made.As, made.Execute = query, nil
	return &portal{name: p.name, statement: &statement.Statement{Text: inner.Text, AST: &made, ParamTypes: kinds}, params: params, results: p.results}, nil
}
