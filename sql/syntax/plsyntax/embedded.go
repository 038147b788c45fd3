package plsyntax

import (
	"errors"
	"slices"
	"strings"

	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/lex"
	"github.com/dejaq/fasti/sql/syntax/parse"
)

const selectPrefix = "SELECT "

// skipTo moves to the first token outside parentheses and brackets that is one of the ends, which
// are lower-case words or punctuation. It returns the index of the token where it started.
func (p *parser) skipTo(what string, ends ...string) (first int) {
	first = p.I
	for depth := 0; ; p.Next() {
		t := p.Tok()
		if depth == 0 && slices.Contains(ends, p.spelling(t)) {
			return first
		}
		switch t.Kind {
		case lex.LParen, lex.LBracket:
			depth++
		case lex.RParen, lex.RBracket:
			if depth--; depth < 0 {
				p.failNear("mismatched parentheses")
			}
		case lex.Bad:
			p.Fail()
		case lex.EOF, lex.Semicolon:
			if depth != 0 {
				p.failNear("mismatched parentheses")
			}
			p.Raisef(sqlerr.SyntaxError, p.Pos(), "missing \"%s\" at end of SQL %s", strings.ToUpper(ends[0]), what)
		default:
		}
	}
}

// spelling returns a word in lower case, and any other token as it is written.
func (p *parser) spelling(t *lex.Token) string {
	if t.Kind == lex.Ident {
		return t.Text
	}
	return p.Src[t.Pos:t.End]
}

// textFrom returns the source from token first up to the current token, and its offset.
func (p *parser) textFrom(first int, what string) (text string, offset int) {
	if first == p.I {
		p.failNear("missing " + what)
	}
	offset = int(p.Toks[first].Pos)
	return p.Src[offset:p.PrevEnd()], offset
}

// expression reads an expression up to one of the ends, which it does not take.
func (p *parser) expression(ends ...string) *SQL {
	return p.expressionFrom(p.skipTo("expression", ends...))
}

func (p *parser) expressionFrom(first int) *SQL {
	text, offset := p.textFrom(first, "expression")
	s := p.newSQL(selectPrefix+text, offset-len(selectPrefix))
	s.Role = Expression
	// A word that SQL reserves, such as "user", never refers to a variable.
	if names, end := p.peekName(first); end == p.I && (p.Toks[first].IsColID() || p.Toks[first].Kind == lex.Param) {
		s.Names = names
	}
	return s
}

func (p *parser) expressions(ends ...string) []*SQL {
	ends = append(slices.Clone(ends), ",")
	list := []*SQL{p.expression(ends...)}
	for p.Accept(lex.Comma) {
		list = append(list, p.expression(ends...))
	}
	return list
}

// query reads a statement up to one of the ends, which it does not take.
func (p *parser) query(ends ...string) *SQL {
	return p.newSQL(p.textFrom(p.skipTo("statement", ends...), "SQL statement"))
}

// staticOrDynamic reads a statement or "EXECUTE command USING values", up to the end.
func (p *parser) staticOrDynamic(end string) (q Query) {
	if p.accept("execute") == "" {
		return Query{Static: p.query(end)}
	}
	q.Command = p.expression(end, "using")
	if p.accept("using") != "" {
		q.Using = p.expressions(end)
	}
	return q
}

// newSQL checks the syntax of a statement whose first byte corresponds to the offset in the body.
func (p *parser) newSQL(text string, offset int) *SQL {
	_, err := parse.Parse(text, parse.Options{Check: p.Check})
	p.raiseEmbedded(err, offset)
	p.program.SQLCount++
	return &SQL{Index: p.program.SQLCount - 1, Text: text, Scope: p.scope}
}

// raiseEmbedded reports an error of the SQL parser at its position in the body. Unsupported SQL is
// accepted, because it may be in a branch that never runs.
func (p *parser) raiseEmbedded(err error, offset int) {
	if e, ok := errors.AsType[*sqlerr.Error](err); ok && e.Code != sqlerr.FeatureNotSupported {
		moved := *e
		if moved.Pos > 0 {
			moved.Pos = min(max(moved.Pos+offset, 1), len(p.Src)+1)
		}
		p.Raise(&moved)
	}
}

// sqlStatement reads a statement that PL/pgSQL passes on, after removing its INTO clause.
func (p *parser) sqlStatement() *Exec {
	s := &Exec{Head: p.head("SQL statement")}
	first := p.I
	var intoStart, intoEnd int
	// A semicolon does not end the statement inside parentheses or inside BEGIN ATOMIC ... END.
	parens, atomic := 0, 0
	for !p.Is(lex.Semicolon) || parens > 0 || atomic > 0 {
		switch {
		case p.Is(lex.Bad):
			p.Fail()
		case p.Is(lex.EOF):
			p.failNear("unexpected end of function definition")
		case p.Is(lex.LParen):
			parens++
		case p.Is(lex.RParen):
			parens--
		case p.IsWord(lex.KwBegin) && p.WordAhead(1, lex.KwAtomic), atomic > 0 && p.IsWord(lex.KwCase):
			atomic++
		case atomic > 0 && p.IsWord(lex.KwEnd):
			atomic--
		case atomic == 0 && p.IsWord(lex.KwInto) && p.I > first && p.Toks[first].Word != lex.KwImport:
			if before := p.Toks[p.I-1].Word; before == lex.KwInsert || before == lex.KwMerge || p.Toks[p.I-1].Text == "upsert" {
				break
			}
			if s.Into != nil {
				p.failNear("INTO specified more than once")
			}
			intoStart = p.Pos()
			s.Into = p.into()
			intoEnd = p.PrevEnd()
			continue
		}
		p.Next()
	}
	text, offset := p.textFrom(first, "SQL statement")
	if s.Into != nil {
		// Spaces keep the positions of the text after the clause.
		text = text[:intoStart-offset] + strings.Repeat(" ", intoEnd-intoStart) + text[intoEnd-offset:]
		text = strings.TrimRight(text, " \t\r\n")
	}
	s.Query.Static = p.newSQL(text, offset)
	return s
}

func (p *parser) into() *Into {
	p.expect("into")
	strict := p.accept("strict") != ""
	return &Into{Strict: strict, Targets: p.targets()}
}

func (p *parser) execute() *Exec {
	s := &Exec{Head: p.head("EXECUTE")}
	p.Next()
	s.Query.Command = p.expression(";", "into", "using")
	for {
		switch {
		case s.Into == nil && p.IsName("into"):
			s.Into = p.into()
		case s.Query.Using == nil && p.accept("using") != "":
			s.Query.Using = p.expressions(";", "into")
		default:
			return s
		}
	}
}

func (p *parser) perform() *Perform {
	s := &Perform{Head: p.head("PERFORM")}
	text, offset := p.textFrom(p.skipTo("statement", ";"), "SQL statement")
	s.Query = p.newSQL("SELECT"+text[len("PERFORM"):], offset+1)
	return s
}
