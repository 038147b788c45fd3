package utility

import (
	"github.com/dejaq/fasti/sql/syntax/ast"
	"github.com/dejaq/fasti/sql/syntax/lex"
)

// dropTable reads DROP TABLE.
func (p *parser) dropTable(pos int) ast.Stmt {
	s := &ast.DropTable{Pos: pos}
	p.Next()
	p.Next()
	if p.IsWord(lex.KwIf) && p.WordAhead(1, lex.KwExists) {
		p.Next()
		p.Next()
		s.IfExists = true
	}
	for {
		s.Names = append(s.Names, p.name())
		if !p.Accept(lex.Comma) {
			break
		}
	}
	if p.AcceptWord(lex.KwCascade) {
		s.Cascade = true
	} else {
		p.AcceptWord(lex.KwRestrict)
	}
	return s
}

// truncate reads TRUNCATE. CASCADE changes nothing as long as there are no foreign
// keys.
func (p *parser) truncate() ast.Stmt {
	s := &ast.Truncate{Pos: p.Pos()}
	p.Next()
	p.AcceptWord(lex.KwTable)
	s.Names, s.Only = p.relations()
	if s.Restart = p.AcceptWord(lex.KwRestart); s.Restart || p.AcceptWord(lex.KwContinue) {
		p.ExpectWord(lex.KwIdentity)
	}
	s.Cascade = p.dropBehavior()
	return s
}

// relations reads a list of relations; ONLY and * say the same, as no table has children.
func (p *parser) relations() (names []ast.Name, withOnly []int) {
	for {
		name, only := p.relation()
		if only {
			withOnly = append(withOnly, len(names))
		}
		if names = append(names, name); !p.Accept(lex.Comma) {
			return names, withOnly
		}
	}
}

func (p *parser) relation() (name ast.Name, only bool) {
	only = p.AcceptWord(lex.KwOnly)
	bracket := only && p.Accept(lex.LParen)
	if name = p.name(); bracket {
		p.Expect(lex.RParen)
	}
	if !only {
		p.AcceptOp("*")
	}
	return name, only
}
