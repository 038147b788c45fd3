package utility

import (
	"github.com/dejaq/fasti/sql/syntax/ast"
	"github.com/dejaq/fasti/sql/syntax/lex"
)

// databaseStatement reads CREATE, ALTER or DROP DATABASE.
func (p *parser) databaseStatement(pos int) ast.Stmt {
	verb := p.Next().Word
	p.Next()
	if verb == lex.KwCreate {
		s := &ast.CreateDatabase{Pos: pos, IfNotExists: p.r.Shape.Cockroach && p.ifNotExists()}
		s.Name = p.ColID()
		s.Options = p.databaseOptions()
		s.Source = p.source(pos)
		return s
	}
	if verb == lex.KwDrop {
		return p.dropDatabase(pos)
	}
	s := &ast.Alter{Pos: pos, Kind: "DATABASE", Name: ast.Name{Pos: p.Pos(), Parts: []string{p.ColID()}}}
	s.Actions = []ast.AlterAction{p.databaseAction()}
	s.Source = p.source(pos)
	return s
}

func (p *parser) dropDatabase(pos int) ast.Stmt {
	s := &ast.Drop{Pos: pos, Kind: "DATABASE", IfExists: p.ifExists()}
	s.Names = []ast.Name{{Pos: p.Pos(), Parts: []string{p.ColID()}}}
	if p.AcceptWord(lex.KwWith) || p.Is(lex.LParen) {
		p.Expect(lex.LParen)
		for more := true; more; more = p.Accept(lex.Comma) {
			p.ExpectWord(lex.KwForce)
		}
		p.Expect(lex.RParen)
		s.Force = true
	} else if p.r.Shape.Cockroach {
		p.AcceptWord(lex.KwCascade)
	}
	s.Source = p.source(pos)
	return s
}

func (p *parser) databaseAction() ast.AlterAction {
	a := ast.AlterAction{Pos: p.Pos(), Kind: "SET"}
	switch {
	case p.AcceptWord(lex.KwRename):
		p.ExpectWord(lex.KwTo)
		a.Kind, a.To = "RENAME", p.ColID()
	case p.AcceptWord(lex.KwOwner, lex.KwTo):
		a.Kind, a.To = "OWNER", p.roleName()
	case p.AcceptWord(lex.KwRefresh): // it changes nothing, because no collation has a version
		p.ExpectWord(lex.KwCollation)
		p.ExpectWord(lex.KwVersion)
	case p.AcceptWord(lex.KwSet, lex.KwTablespace):
		a.Options = []ast.Option{{Pos: a.Pos, Name: "tablespace", Value: p.value()}}
	case p.IsWord(lex.KwSet), p.IsWord(lex.KwReset):
		a.Kind, a.Setting = "SETTING", p.setting(a.Pos)
	default:
		a.Options = p.databaseOptions()
	}
	return a
}

// databaseOptions reads [WITH] name [=] value …. The binder checks the names.
func (p *parser) databaseOptions() (options []ast.Option) {
	p.AcceptWord(lex.KwWith)
	for !p.atEnd() {
		o := ast.Option{Pos: p.Pos(), Name: "connection_limit"}
		if !p.AcceptWord(lex.KwConnection, lex.KwLimit) {
			o.Name = p.ColID()
		}
		p.AcceptOp("=")
		if !p.AcceptWord(lex.KwDefault) {
			o.Value = p.value()
		}
		options = append(options, o)
	}
	return options
}
