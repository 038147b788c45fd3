package utility

import (
	"github.com/dejaq/fasti/sql/syntax/ast"
	"github.com/dejaq/fasti/sql/syntax/lex"
)

// statistics reads CREATE, ALTER and DROP STATISTICS.
func (p *parser) statistics() ast.Stmt {
	s := &ast.Statistics{Pos: p.Pos()}
	command := p.Next().Word
	p.ExpectWord(lex.KwStatistics)
	switch command {
	case lex.KwCreate:
		s.Tag = "CREATE STATISTICS"
		p.ifNotExists()
		if !p.IsWord(lex.KwOn) && !p.Is(lex.LParen) {
			p.name()
		}
		if p.Is(lex.LParen) { // the kinds of statistics
			p.columns()
		}
		p.ExpectWord(lex.KwOn)
		s.Exprs = p.exprs()
		p.ExpectWord(lex.KwFrom)
		s.Table = p.name()
	case lex.KwAlter:
		s.Tag = "ALTER STATISTICS"
		p.ifExists()
		p.name()
		p.some()
	default:
		s.Tag = "DROP STATISTICS"
		p.ifExists()
		for more := true; more; more = p.Accept(lex.Comma) {
			p.name()
		}
		p.dropBehavior()
	}
	s.Source = p.source(s.Pos)
	return s
}
