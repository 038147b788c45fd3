package utility

import (
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/ast"
	"github.com/dejaq/fasti/sql/syntax/lex"
)

// createDomain reads what follows CREATE DOMAIN.
func (p *parser) createDomain(pos int) ast.Stmt {
	s := &ast.CreateType{Pos: pos, Name: p.name()}
	p.AcceptWord(lex.KwAs)
	c := &ast.ColumnDef{Pos: p.Pos(), Type: p.typeName()}
	t := &table{CreateTable: &ast.CreateTable{Name: s.Name}}
	for !p.atEnd() {
		name := ""
		if p.AcceptWord(lex.KwConstraint) {
			name = p.ColID()
		}
		// These two errors are worded differently from those of a column.
		switch {
		case p.IsWord(lex.KwDefault) && c.Default != nil:
			p.later(sqlerr.New(sqlerr.SyntaxError, "multiple default expressions"))
		case p.IsWord(lex.KwNull) && c.NotNull, p.IsWord(lex.KwNot) && p.WordAhead(1, lex.KwNull) && c.Null:
			p.later(sqlerr.New(sqlerr.SyntaxError, "conflicting NULL/NOT NULL constraints"))
		}
		if !p.columnConstraint(t, c, name, p.Pos()) {
			p.Fail()
		}
	}
	s.Domain, s.Source = c, p.source(pos)
	return s
}

// alterDomain reads what follows ALTER DOMAIN.
func (p *parser) alterDomain(pos int) ast.Stmt {
	s := &ast.Alter{Pos: pos, Kind: "DOMAIN", Name: p.name()}
	a := ast.AlterAction{Pos: p.Pos()}
	switch {
	case p.typeOwnership(&a):
	case p.AcceptWord(lex.KwSet, lex.KwDefault):
		a.Kind, a.Expr = "SET DEFAULT", p.expr()
	case p.AcceptWord(lex.KwDrop, lex.KwDefault):
		a.Kind = "DROP DEFAULT"
	case p.AcceptWord(lex.KwSet, lex.KwNot, lex.KwNull):
		a.Kind = "SET NOT NULL"
	case p.AcceptWord(lex.KwDrop, lex.KwNot, lex.KwNull):
		a.Kind = "DROP NOT NULL"
	case p.AcceptWord(lex.KwAdd, lex.KwNot, lex.KwNull):
		a.Kind = "SET NOT NULL"
	case p.IsWord(lex.KwAdd) && p.WordAhead(1, lex.KwConstraint) && p.WordAhead(3, lex.KwNot):
		p.ExpectWord(lex.KwAdd, lex.KwConstraint)
		a.Kind, a.To = "SET NOT NULL", p.ColID()
		p.ExpectWord(lex.KwNot, lex.KwNull)
	case p.AcceptWord(lex.KwAdd):
		k := p.tableConstraint(&table{CreateTable: &ast.CreateTable{Name: s.Name}, alter: true})
		a.Kind, a.Constraint = "ADD CONSTRAINT", &k
	case p.AcceptWord(lex.KwDrop, lex.KwConstraint):
		a.Kind, a.IfExists, a.Name, a.Cascade = "DROP CONSTRAINT", p.ifExists(), p.ColID(), p.dropBehavior()
	case p.AcceptWord(lex.KwValidate, lex.KwConstraint):
		a.Kind, a.Name = "VALIDATE CONSTRAINT", p.ColID()
	case p.AcceptWord(lex.KwRename, lex.KwConstraint):
		a.Kind, a.Name = "RENAME CONSTRAINT", p.ColID()
		p.ExpectWord(lex.KwTo)
		a.To = p.ColID()
	default:
		p.Fail()
	}
	s.Actions, s.Source = []ast.AlterAction{a}, p.source(pos)
	return s
}
