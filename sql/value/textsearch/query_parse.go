package textsearch

import (
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/dejaq/fasti/sql/sqlerr"
)

// operatorBytes end a plain word in a query.
const operatorBytes = "!&|()<:"

// queryParser reads the syntax of tsquery.
type queryParser struct {
	scanner
	// normalize, unless it is nil, replaces an operand by the query for its lexemes.
	normalize    func(operand Query) (*Query, error)
	depth, nodes int
}

// ParseQuery reads the text of a tsquery, and takes its words as they are.
func ParseQuery(text string) (*Query, error) { return parseQuery(text, nil) }

func parseQuery(text string, normalize func(Query) (*Query, error)) (*Query, error) {
	p := queryParser{scanner: scanner{text: text, typeName: "tsquery"}, normalize: normalize}
	if p.skipBlanks(); p.atEnd() {
		return nil, nil
	}
	q, err := p.operation(Or)
	if err == nil && !p.atEnd() {
		err = p.syntaxError()
	}
	return q, err
}

// operation reads a chain of the operator op, whose operands have operators that bind more tightly.
func (p *queryParser) operation(op Op) (*Query, error) {
	if op == Not {
		return p.primary()
	}
	q, err := p.operation(op + 1)
	for err == nil {
		distance, found := p.operator(op)
		if !found {
			break
		}
		if err := CheckDistance(distance); err != nil {
			return nil, err
		}
		p.nodes++
		var right *Query
		right, err = p.operation(op + 1)
		q = Combine(op, q, right, distance)
	}
	return q, err
}

// operator reads the binary operator op, if it follows.
func (p *queryParser) operator(op Op) (distance int, found bool) {
	if p.skipBlanks(); op != Phrase {
		return 0, p.accept("|&"[op])
	}
	start := p.at
	if p.accept('<') {
		if distance, found = 1, p.accept('-'); !found {
			distance, found = p.number()
		}
		if found && p.accept('>') {
			return distance, true
		}
	}
	p.at = start
	return 0, false
}

func (p *queryParser) primary() (*Query, error) {
	p.depth++
	defer func() { p.depth-- }()
	if p.depth > maxDepth || p.nodes >= maxNodes {
		return nil, errQueryTooLarge()
	}
	switch p.skipBlanks(); {
	case p.atEnd():
		return nil, sqlerr.New(sqlerr.SyntaxError, "no operand in tsquery: \"%s\"", p.text)
	case p.accept('('):
		q, err := p.operation(Or)
		if err == nil && !p.accept(')') {
			err = p.syntaxError()
		}
		return q, err
	case p.accept('!'):
		p.nodes++
		q, err := p.primary()
		return Negate(q), err
	case p.peek() == ':':
		return nil, p.syntaxError()
	}
	p.nodes++
	word, err := p.lexeme(operatorBytes)
	if err != nil {
		return nil, err
	}
	q := Query{Op: Operand, Text: word}
	for more := p.accept(':'); more; {
		if w, ok := WeightOf(p.peek()); ok {
			q.weights |= 1 << w
			p.at++
		} else if more = p.accept('*'); more {
			q.Prefix = true
		}
	}
	if p.normalize != nil {
		normal, err := p.normalize(q)
		p.nodes += normal.Nodes() - 1
		return normal, err
	}
	if len(word) > maxLexemeBytes {
		return nil, sqlerr.New(sqlerr.ProgramLimitExceeded, "word is too long in tsquery: \"%s\"", p.text)
	}
	return &q, nil
}

// ToQuery is to_tsquery: it reads the syntax of tsquery and normalizes the words.
func (c Config) ToQuery(text string, work Work) (*Query, error) {
	q, err := parseQuery(text, func(operand Query) (*Query, error) { return c.join(Phrase, operand, work) })
	if err != nil {
		return nil, err
	}
	q, _, _ = q.withoutStopWords()
	return q, nil
}

// PlainQuery is plainto_tsquery: it requires all words of a text.
func (c Config) PlainQuery(text string, work Work) (*Query, error) {
	q, err := c.join(And, Query{Op: Operand, Text: text}, work)
	q, _, _ = q.withoutStopWords()
	return q, err
}

// PhraseQuery is phraseto_tsquery: it requires the words of a text in their order.
func (c Config) PhraseQuery(text string, work Work) (*Query, error) {
	q, err := c.join(Phrase, Query{Op: Operand, Text: text}, work)
	q, _, _ = q.withoutStopWords()
	return q, err
}

// join returns the lexemes of an operand's text, each with the operand's flags, joined by op.
func (c Config) join(op Op, operand Query, work Work) (*Query, error) {
	var q *Query
	previous, nodes := 0, 0
	_, err := c.eachLexeme(operand.Text, work, func(text string, place int) error {
		if nodes += 2; nodes > maxNodes {
			return errQueryTooLarge()
		}
		next := operand
		next.Text = text
		q, previous = Combine(op, q, &next, min(place-previous, maxDistance)), place
		return nil
	})
	if q == nil {
		q = &Query{Op: stopWord}
	}
	return q, err
}

// WebQuery is websearch_to_tsquery. It reads words, "quoted phrases", or and a minus sign for not.
// No text is a syntax error.
func (c Config) WebQuery(text string, work Work) (*Query, error) {
	var alternatives, all *Query
	negations, nodes := 0, 0
	for rest := text; rest != ""; {
		var words string
		// A colon ends a word and begins the next, so the minus in code:-9 is a sign.
		switch first, size := utf8.DecodeRuneInString(rest); {
		case endsWebWord(first) && first != ':' && first != '"':
			rest = rest[size:]
			continue
		case first == '-':
			negations, rest = negations+1, rest[1:]
			continue
		case all != nil && negations == 0 && startsWithOr(rest):
			alternatives, all, rest = Combine(Or, alternatives, all, 0), nil, rest[len("or"):]
			continue
		case first == '"':
			words, rest, _ = strings.Cut(rest[1:], `"`)
		default:
			end := size + span(rest[size:], func(r rune) bool { return !endsWebWord(r) })
			words, rest = rest[:end], rest[end:]
		}
		q, err := c.join(Phrase, Query{Op: Operand, Text: words}, work)
		if err != nil {
			return nil, err
		}
		if nodes += q.Nodes() + negations + 1; nodes > maxNodes {
			return nil, errQueryTooLarge()
		}
		for ; negations > 0; negations-- {
			q = Negate(q)
		}
		all = Combine(And, all, q, 0)
	}
	q, _, _ := Combine(Or, alternatives, all, 0).withoutStopWords()
	return q, nil
}

// endsWebWord reports whether r ends an unquoted word of WebQuery. Spaces that forbid a line break do not.
func endsWebWord(r rune) bool {
	return strings.ContainsRune(operatorBytes+`"`, r) || unicode.IsSpace(r) && !strings.ContainsRune("\u0085\u00a0\u2007\u202f", r)
}

// startsWithOr reports whether text begins with the word "or" and has something after it.
func startsWithOr(text string) bool {
	if len(text) < 3 || !strings.EqualFold(text[:2], "or") {
		return false
	}
	next, size := utf8.DecodeRuneInString(text[2:])
	inWord := next == '-' || next == '_' || isAlphanumeric(next)
	return !inWord && strings.TrimLeft(text[2+size:], blanks) != ""
}
