package utility

import (
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/ast"
	"github.com/dejaq/fasti/sql/syntax/lex"
)

// createMaterializedView reads what follows CREATE [OR REPLACE] [UNLOGGED] MATERIALIZED VIEW.
func (p *parser) createMaterializedView(pos int, unlogged, replace bool) ast.Stmt {
	s := &ast.CreateMaterializedView{Pos: pos, Replace: replace, IfNotExists: !replace && p.ifNotExists(), Name: p.name()}
	if p.Is(lex.LParen) {
		s.Cols = plain(p.columns())
	}
	var refused *ast.Unsupported
	if at := p.Pos(); p.AcceptWord(lex.KwUsing) && p.ColID() != "heap" {
		refused = &ast.Unsupported{Pos: at, What: "USING in CREATE MATERIALIZED VIEW"}
	}
	if p.AcceptWord(lex.KwWith) {
		s.Options = p.relOptions()
	}
	if p.AcceptWord(lex.KwTablespace) {
		p.tablespace()
	}
	p.ExpectWord(lex.KwAs)
	s.Query = p.query()
	s.WithData = p.withData()
	s.Source = p.source(pos)
	if unlogged {
		p.later(sqlerr.New(sqlerr.FeatureNotSupported, "materialized views cannot be unlogged"))
	}
	if refused != nil {
		return refused
	}
	return s
}

// withData reads an optional WITH [NO] DATA, and returns false for NO.
func (p *parser) withData() bool {
	if !p.AcceptWord(lex.KwWith) {
		return true
	}
	no := p.AcceptWord(lex.KwNo)
	p.ExpectWord(lex.KwData)
	return !no
}

// refresh reads REFRESH MATERIALIZED VIEW.
func (p *parser) refresh() ast.Stmt {
	s := &ast.Refresh{Pos: p.Pos()}
	p.ExpectWord(lex.KwRefresh, lex.KwMaterialized, lex.KwView)
	s.Concurrently = p.AcceptWord(lex.KwConcurrently)
	s.Name = p.name()
	s.WithData = p.withData()
	s.Source = p.source(s.Pos)
	return s
}

// call reads CALL.
func (p *parser) call() ast.Stmt {
	s := &ast.Call{Pos: p.Pos()}
	p.Next()
	// Only a name and its arguments may follow. Find their end first, so that anything else is a
	// syntax error at the same token as in PostgreSQL.
	start := p.I
	p.Label()
	for p.Accept(lex.Dot) {
		p.Label()
	}
	p.brackets()
	if !p.atEnd() {
		p.Fail()
	}
	p.I = start
	f, ok := p.expr().(*ast.FuncCall)
	if !ok {
		p.FailAt(start)
	}
	s.Func = f
	return s
}
