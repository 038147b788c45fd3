package plsyntax

import (
	"strings"

	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/lex"
	"github.com/dejaq/fasti/sql/syntax/parse"
)

// declarations reads the DECLARE section of b.
func (p *parser) declarations(b *Block) {
	if !p.IsName("declare") {
		return
	}
	for !p.IsName("begin") {
		if p.accept("declare") != "" {
			continue
		}
		if p.IsOp("<<") {
			p.Raisef(sqlerr.SyntaxError, p.Pos(), "block label must be placed before DECLARE, not after")
		}
		name := p.newName()
		if p.accept("alias") != "" {
			p.expect("for")
			p.alias(name, p.aliased())
		} else {
			v := p.newVar(name, "")
			if p.isAny("cursor", "scroll") || p.IsName("no") && p.WordAhead(1, lex.KwScroll) {
				p.cursorDeclaration(v)
			} else {
				p.variableDeclaration(v)
			}
			// The variable enters the scope last, so that its default can use an outer variable of
			// the same name.
			p.alias(name, v)
			b.Vars = append(b.Vars, v)
		}
		p.Expect(lex.Semicolon)
	}
}

func (p *parser) newName() string {
	if isIdentifier(p.Tok()) && p.scope.declares(nameOf(p.Tok())) {
		p.failNear("duplicate declaration")
	}
	return p.identifier()
}

func (p *parser) aliased() *Var {
	names, end := p.peekName(p.I)
	if names == nil {
		p.Fail()
	}
	v, used := p.scope.guess(names)
	if used != len(names) {
		p.Raisef(sqlerr.UndefinedObject, p.Pos(), "variable \"%s\" does not exist", strings.Join(names, "."))
	}
	p.I = end
	return v
}

func (p *parser) variableDeclaration(v *Var) {
	v.Constant = p.accept("constant") != ""
	v.Type = p.typeRef()
	if p.accept("collate") != "" {
		// Text has one order in Fasti, so the name of the collation changes nothing.
		for p.Label(); p.Accept(lex.Dot); {
			p.Label()
		}
	}
	notNull := p.Pos()
	v.NotNull = p.AcceptWord(lex.KwNot, lex.KwNull)
	if p.acceptAssign() || p.accept("default") != "" {
		v.Default = p.expression(";")
	} else if v.NotNull {
		p.Raisef(sqlerr.NullValueNotAllowed, notNull, "variable \"%s\" must have a default value, since it's declared NOT NULL", v.Name)
	}
}

func (p *parser) typeRef() TypeRef {
	ref := TypeRef{Pos: p.Pos()}
	if names, end := p.peekName(p.I); names != nil && p.spelling(&p.Toks[end]) == "%" {
		p.I = end + 1
		word := p.expect("type", "rowtype")
		if p.Is(lex.LBracket) || p.IsWord(lex.KwArray) {
			p.Raisef(sqlerr.FeatureNotSupported, p.Pos(), "an array of %%TYPE or %%ROWTYPE is not supported")
		}
		if word == "rowtype" {
			ref.Table = names
			return ref
		}
		v, used := p.scope.guess(names)
		last := len(names) - 1
		switch {
		case v != nil && used == len(names):
			ref.Like = v
		case v != nil && used == last:
			ref.Like, ref.Field = v, names[last]
		case last > 0:
			ref.Table, ref.Field = names[:last], names[last]
		default:
			p.Raisef(sqlerr.SyntaxError, ref.Pos, "invalid type name \"%s\"", p.Src[ref.Pos:p.PrevEnd()])
		}
		return ref
	}
	first := p.skipTo("statement", ";", "collate", "not", "=", ":=", "default", ",", ")")
	ref.Name, _ = p.textFrom(first, "data type declaration")
	_, err := parse.Type(ref.Name)
	p.raiseEmbedded(err, ref.Pos)
	return ref
}

func (p *parser) scroll() Scroll {
	switch {
	case p.AcceptWord(lex.KwNo, lex.KwScroll):
		return ScrollNo
	case p.AcceptWord(lex.KwScroll):
		return ScrollYes
	}
	return ScrollDefault
}

func (p *parser) cursorDeclaration(v *Var) {
	v.Type.Name = "refcursor"
	v.Cursor = &BoundCursor{Scroll: p.scroll()}
	p.expect("cursor")
	outer := p.scope
	p.openScope(v.Name)
	if p.Accept(lex.LParen) {
		for more := true; more; more = p.Accept(lex.Comma) {
			arg := p.newVar(p.newName(), "")
			arg.Type = p.typeRef()
			p.alias(arg.Name, arg)
			v.Cursor.Args = append(v.Cursor.Args, arg)
		}
		p.Expect(lex.RParen)
	}
	p.expect("for", "is")
	v.Cursor.Query = p.query(";")
	p.scope = outer
}
