package utility

import (
	"github.com/dejaq/fasti/sql/syntax/ast"
	"github.com/dejaq/fasti/sql/syntax/lex"
)

// createExtension reads what follows CREATE EXTENSION.
func (p *parser) createExtension(pos int) ast.Stmt {
	s := &ast.Extension{Pos: pos, Lenient: p.ifNotExists(), Names: []string{p.ColID()}}
	p.AcceptWord(lex.KwWith)
	for !p.atEnd() {
		switch {
		case s.Schema == "" && p.AcceptWord(lex.KwSchema):
			s.Schema = p.ColID()
		case s.Version == "" && p.AcceptWord(lex.KwVersion):
			s.Version = p.extensionVersion()
		case !s.Cascade && p.AcceptWord(lex.KwCascade):
			s.Cascade = true
		default:
			p.Fail()
		}
	}
	return s
}

// dropExtension reads what follows DROP EXTENSION.
func (p *parser) dropExtension(pos int) ast.Stmt {
	s := &ast.Extension{Pos: pos, Drop: true, Lenient: p.ifExists(), Names: []string{p.ColID()}}
	for p.Accept(lex.Comma) {
		s.Names = append(s.Names, p.ColID())
	}
	s.Cascade = p.dropBehavior()
	return s
}

func (p *parser) extensionVersion() string {
	if p.Is(lex.String) {
		return p.str()
	}
	return p.nonReserved()
}

// changeExtension reads ALTER EXTENSION … UPDATE and COMMENT ON EXTENSION. It returns nil, and takes
// nothing, for other statements.
func (p *parser) changeExtension(pos int) ast.Stmt {
	switch {
	case p.IsWord(lex.KwAlter) && p.WordAhead(1, lex.KwExtension) && p.WordAhead(3, lex.KwUpdate):
		p.Next()
		p.Next()
		s := &ast.Extension{Pos: pos, Update: true, Names: []string{p.ColID()}}
		p.ExpectWord(lex.KwUpdate)
		if p.AcceptWord(lex.KwTo) {
			s.Version = p.extensionVersion()
		}
		return s
	case p.IsWord(lex.KwComment) && p.WordAhead(1, lex.KwOn) && p.WordAhead(2, lex.KwExtension):
		p.Next()
		p.Next()
		p.Next()
		s := &ast.Extension{Pos: pos, Comment: new(""), Names: []string{p.ColID()}}
		p.ExpectWord(lex.KwIs)
		if !p.AcceptWord(lex.KwNull) {
			*s.Comment = p.str()
		}
		return s
	}
	return nil
}
