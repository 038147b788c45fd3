package utility

import (
	"github.com/dejaq/fasti/sql/syntax/ast"
	"github.com/dejaq/fasti/sql/syntax/lex"
)

// createType reads what follows CREATE TYPE; nil unless it is an enum or a composite type.
func (p *parser) createType(pos int) ast.Stmt {
	s := &ast.CreateType{Pos: pos, Name: p.name()}
	if p.IsWord(lex.KwAs) && p.Ahead(1).Kind == lex.LParen {
		p.Next()
		p.Next()
		s.Attributes = []ast.ColumnDef{}
		for more := !p.Is(lex.RParen); more; more = p.Accept(lex.Comma) {
			s.Attributes = append(s.Attributes, *p.attribute(p.ColID()))
		}
		p.Expect(lex.RParen)
		s.Source = p.source(pos)
		return s
	}
	if !p.IsWord(lex.KwAs) || !p.WordAhead(1, lex.KwEnum) {
		return nil
	}
	p.Next()
	p.Next()
	p.Expect(lex.LParen)
	for !p.Is(lex.RParen) {
		s.Labels = append(s.Labels, p.str())
		if !p.Accept(lex.Comma) {
			break
		}
		if p.Is(lex.RParen) {
			p.Fail()
		}
	}
	p.Expect(lex.RParen)
	s.Source = p.source(pos)
	return s
}

// alterType reads what follows ALTER TYPE; nil for the actions on base types.
func (p *parser) alterType(pos int) ast.Stmt {
	s := &ast.Alter{Pos: pos, Kind: "TYPE", Name: p.name()}
	a := ast.AlterAction{Pos: p.Pos()}
	switch {
	case p.IsWord(lex.KwAdd) && p.WordAhead(1, lex.KwValue):
		p.Next()
		p.Next()
		a.Kind, a.IfExists, a.Name = "ADD VALUE", p.ifNotExists(), p.str()
		if p.AcceptWord(lex.KwBefore) {
			a.Text, a.To = "BEFORE", p.str()
		} else if p.AcceptWord(lex.KwAfter) {
			a.Text, a.To = "AFTER", p.str()
		}
	case p.IsWord(lex.KwRename) && p.WordAhead(1, lex.KwValue):
		p.Next()
		p.Next()
		a.Kind, a.Name = "RENAME VALUE", p.str()
		p.ExpectWord(lex.KwTo)
		a.To = p.str()
	case p.typeOwnership(&a):
	case p.AcceptWord(lex.KwRename, lex.KwAttribute):
		a.Kind, a.Name = "RENAME ATTRIBUTE", p.ColID()
		p.ExpectWord(lex.KwTo)
		a.To, a.Cascade = p.ColID(), p.dropBehavior()
	case p.WordAhead(1, lex.KwAttribute):
		for a = p.attributeAction(); p.Accept(lex.Comma); a = p.attributeAction() {
			s.Actions = append(s.Actions, a)
		}
	default:
		return nil
	}
	s.Actions = append(s.Actions, a)
	s.Source = p.source(pos)
	return s
}

// typeOwnership reads RENAME TO, OWNER TO or SET SCHEMA, which all kinds of types have.
func (p *parser) typeOwnership(a *ast.AlterAction) bool {
	switch {
	case p.AcceptWord(lex.KwRename, lex.KwTo):
		a.Kind, a.To = "RENAME", p.ColID()
	case p.AcceptWord(lex.KwOwner):
		p.ExpectWord(lex.KwTo)
		a.Kind, a.To = "OWNER", p.roleName()
	case p.AcceptWord(lex.KwSet, lex.KwSchema):
		a.Kind, a.To = "SET SCHEMA", p.ColID()
	default:
		return false
	}
	return true
}

// attribute reads the type and the collation of an attribute of a composite type.
func (p *parser) attribute(name string) *ast.ColumnDef {
	c := &ast.ColumnDef{Pos: p.Pos(), Name: name, Type: p.typeName()}
	if p.AcceptWord(lex.KwCollate) {
		c.Collation = new(p.name())
	}
	return c
}

// attributeAction reads ADD, DROP or ALTER ATTRIBUTE.
func (p *parser) attributeAction() ast.AlterAction {
	a := ast.AlterAction{Pos: p.Pos()}
	switch {
	case p.AcceptWord(lex.KwAdd, lex.KwAttribute):
		a.Kind, a.Name = "ADD ATTRIBUTE", p.ColID()
		a.Column = p.attribute(a.Name)
	case p.AcceptWord(lex.KwDrop, lex.KwAttribute):
		a.Kind, a.IfExists, a.Name = "DROP ATTRIBUTE", p.ifExists(), p.ColID()
	default:
		p.ExpectWord(lex.KwAlter, lex.KwAttribute)
		a.Kind, a.Name = "ALTER ATTRIBUTE", p.ColID()
		p.AcceptWord(lex.KwSet, lex.KwData)
		p.ExpectWord(lex.KwType)
		a.Column = p.attribute(a.Name)
	}
	a.Cascade = p.dropBehavior() // it concerns typed tables, which do not exist
	return a
}
