package plsyntax

import (
	"slices"
	"strings"

	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/lex"
)

func (p *parser) cursorVariable() *Var {
	pos := p.Pos()
	t := p.variable()
	if len(t.Path) > 0 || p.Is(lex.LBracket) {
		p.Raisef(sqlerr.DatatypeMismatch, pos, "cursor variable must be a simple variable")
	}
	return t.Var
}

// cursorArguments reads the arguments of a bound cursor, and returns them in the declared order.
func (p *parser) cursorArguments(v *Var) []*SQL {
	declared := v.Cursor.Args
	switch {
	case len(declared) == 0 && p.Is(lex.LParen):
		p.Raisef(sqlerr.SyntaxError, p.Pos(), "cursor \"%s\" has no arguments", v.Name)
	case len(declared) == 0:
		return nil
	case !p.Accept(lex.LParen):
		p.Raisef(sqlerr.SyntaxError, p.Pos(), "cursor \"%s\" has arguments", v.Name)
	}
	args := make([]*SQL, len(declared))
	for i := range declared {
		at, pos := i, p.Pos()
		if next := p.Ahead(1).Kind; next == lex.ColonEquals || next == lex.Arrow {
			name := p.identifier()
			p.Next()
			if at = slices.IndexFunc(declared, func(a *Var) bool { return a.Name == name }); at < 0 {
				p.Raisef(sqlerr.SyntaxError, pos, "cursor \"%s\" has no argument named \"%s\"", v.Name, name)
			}
		}
		if args[at] != nil {
			p.Raisef(sqlerr.SyntaxError, pos, "value for parameter \"%s\" of cursor \"%s\" specified more than once", declared[at].Name, v.Name)
		}
		args[at] = p.expression(",", ")")
		switch last := i == len(declared)-1; {
		case last && p.Is(lex.Comma):
			p.Raisef(sqlerr.SyntaxError, p.Pos(), "too many arguments for cursor \"%s\"", v.Name)
		case !last && p.Is(lex.RParen):
			p.Raisef(sqlerr.SyntaxError, p.Pos(), "not enough arguments for cursor \"%s\"", v.Name)
		}
		p.Next()
	}
	return args
}

func (p *parser) open() *Open {
	s := &Open{Head: p.head("OPEN")}
	p.Next()
	s.Cursor = p.cursorVariable()
	if s.Cursor.Cursor != nil {
		s.Args = p.cursorArguments(s.Cursor)
		return s
	}
	s.Scroll = p.scroll()
	if p.accept("for") == "" {
		p.failNear("syntax error, expected \"FOR\"")
	}
	s.Query = p.staticOrDynamic(";")
	return s
}

// fetch reads FETCH or MOVE.
func (p *parser) fetch() *Fetch {
	pos := p.Pos()
	s := &Fetch{Head: p.head(strings.ToUpper(p.Tok().Text)), Direction: "NEXT"}
	p.Next()
	manyRows := false
	if t, _ := p.peekTarget(p.I); t == nil {
		word := p.accept("next", "prior", "first", "last", "absolute", "relative", "forward", "backward")
		if word != "" {
			s.Direction = strings.ToUpper(word)
		}
		switch word {
		case "absolute", "relative":
			s.Count = p.expression("from", "in")
		case "", "forward", "backward":
			if manyRows = !p.isAny("from", "in"); !manyRows {
				break
			}
			if word == "" {
				s.Direction = "FORWARD"
			}
			if p.accept("all") != "" {
				s.Direction += " ALL"
			} else {
				s.Count = p.expression("from", "in")
			}
		}
		if p.accept("from", "in") == "" {
			p.failNear("expected FROM or IN")
		}
	}
	s.Cursor = p.cursorVariable()
	if s.Kind == "FETCH" {
		p.expect("into")
		s.Targets = p.targets()
		if manyRows {
			p.Raisef(sqlerr.FeatureNotSupported, pos, "FETCH statement cannot return multiple rows")
		}
	}
	return s
}
