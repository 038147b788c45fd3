package utility

import (
	"cmp"

	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/ast"
	"github.com/dejaq/fasti/sql/syntax/lex"
)

// publication reads what follows CREATE PUBLICATION or ALTER PUBLICATION.
func (p *parser) publication(pos int, creates bool) ast.Stmt {
	s := &ast.Publication{Pos: pos, Name: p.ColID()}
	switch {
	case creates:
		if s.Action, s.AllTables = "CREATE", p.AcceptWord(lex.KwFor, lex.KwAll, lex.KwTables); !s.AllTables && p.AcceptWord(lex.KwFor) {
			p.publishedObjects(s)
		}
		if p.AcceptWord(lex.KwWith) {
			s.Options = p.relOptions()
		}
	case p.AcceptWord(lex.KwRename, lex.KwTo):
		s.Action, s.To = "RENAME", p.ColID()
	case p.AcceptWord(lex.KwOwner, lex.KwTo):
		s.Action, s.To = "OWNER", p.roleName()
	case p.IsWord(lex.KwSet) && p.Ahead(1).Kind == lex.LParen:
		p.Next()
		s.Action, s.Options = "OPTIONS", p.relOptions()
	default:
		if s.Action, _ = p.phrase([]string{"add", "set", "drop"}); s.Action == "" {
			p.Fail()
		}
		p.publishedObjects(s)
	}
	s.Source = p.source(pos)
	return s
}

// publishedObjects reads a list of tables and schemas. A bare name is of the same kind as the one before it.
func (p *parser) publishedObjects(s *ast.Publication) {
	for kind := ""; kind == "" || p.Accept(lex.Comma); {
		next, _ := p.phrase([]string{"table", "tables in schema"})
		switch kind = cmp.Or(next, kind); {
		case kind == "":
			p.Raisef(sqlerr.SyntaxError, p.Pos(), "invalid publication object list")
		case kind == "TABLE":
			s.Tables = append(s.Tables, p.publishedTable())
		case p.AcceptWord(lex.KwCurrentSchema):
			s.Schemas = append(s.Schemas, "")
		default:
			s.Schemas = append(s.Schemas, p.ColID())
		}
	}
}

func (p *parser) publishedTable() ast.Name {
	name, _ := p.relation() // as in PostgreSQL, partitions are published in spite of ONLY
	if p.Is(lex.LParen) {
		p.later(sqlerr.NotSupported("a column list in a publication").At(p.Pos()))
		p.columns()
	}
	if pos := p.Pos(); p.AcceptWord(lex.KwWhere) {
		p.later(sqlerr.NotSupported("a row filter in a publication").At(pos))
		p.brackets()
	}
	return name
}
