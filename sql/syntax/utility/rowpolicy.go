package utility

import (
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/ast"
	"github.com/dejaq/fasti/sql/syntax/lex"
)

// policyStatement reads CREATE, ALTER, DROP and COMMENT ON POLICY. For any other statement it
// returns nil and takes nothing.
func (p *parser) policyStatement() ast.Stmt {
	pos := p.Pos()
	var tag string
	switch {
	case p.AcceptWord(lex.KwCreate, lex.KwPolicy):
		tag = "CREATE POLICY"
	case p.AcceptWord(lex.KwAlter, lex.KwPolicy):
		tag = "ALTER POLICY"
	case p.AcceptWord(lex.KwDrop, lex.KwPolicy):
		tag = "DROP POLICY"
	case p.AcceptWord(lex.KwComment, lex.KwOn, lex.KwPolicy):
		tag = "COMMENT"
	default:
		return nil
	}
	s := &ast.RowPolicy{Pos: pos, Tag: tag, IfExists: tag == "DROP POLICY" && p.ifExists()}
	s.Name = p.ColID()
	p.ExpectWord(lex.KwOn)
	s.Table = p.name()
	switch {
	case tag == "DROP POLICY":
		p.dropBehavior() // nothing depends on a policy
	case tag == "COMMENT":
		if p.ExpectWord(lex.KwIs); !p.AcceptWord(lex.KwNull) {
			s.Text = p.str()
		}
	case tag == "CREATE POLICY":
		p.policyKind(s)
		p.policyClauses(s)
	case p.AcceptWord(lex.KwRename, lex.KwTo):
		s.Text = p.ColID()
	default:
		p.policyClauses(s)
	}
	s.Source = p.source(pos)
	return s
}

// policyKind reads the clauses AS and FOR.
func (p *parser) policyKind(s *ast.RowPolicy) {
	if p.AcceptWord(lex.KwAs) {
		pos, kind := p.Pos(), p.ColID()
		if s.Restrictive = kind == "restrictive"; !s.Restrictive && kind != "permissive" {
			p.Raisef(sqlerr.SyntaxError, pos, "unrecognized row security option \"%s\"", kind)
		}
	}
	if p.AcceptWord(lex.KwFor) {
		var ok bool
		if s.Command, ok = p.phrase([]string{"all", "select", "insert", "update", "delete"}); !ok {
			p.Fail()
		}
	}
}

// policyClauses reads the clauses TO, USING and WITH CHECK.
func (p *parser) policyClauses(s *ast.RowPolicy) {
	condition := func() ast.Expr {
		p.Expect(lex.LParen)
		e := p.expr()
		p.Expect(lex.RParen)
		return e
	}
	if p.AcceptWord(lex.KwTo) {
		s.Roles = p.roleNames()
	}
	if p.AcceptWord(lex.KwUsing) {
		s.Using = condition()
	}
	if p.AcceptWord(lex.KwWith, lex.KwCheck) {
		s.Check = condition()
	}
}
