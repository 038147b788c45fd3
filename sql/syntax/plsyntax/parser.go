package plsyntax

import (
	"errors"
	"slices"
	"strconv"
	"strings"

	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/lex"
)

const (
	// MaxDepth is how deep blocks, loops and conditional statements may nest.
	MaxDepth = 200
	// MaxVariables bounds the variables and aliases of a body, because a name is looked up in
	// linear time.
	MaxVariables = 10_000
)

type parser struct {
	*lex.Cursor
	sig     Signature
	program *Program
	scope   *Scope
	// enclosing lists the blocks and loops around the current statement, outermost first.
	enclosing []labelled
	depth     int
	names     int
	// newlines has the offsets of the line breaks in the body.
	newlines []int
}

type labelled struct {
	label string
	stmt  Stmt
}

// Parse parses the body of the routine that sig describes.
func Parse(body string, sig Signature) (*Program, error) {
	return ParseChecked(body, sig, nil)
}

// ParseChecked is Parse for a caller that can be cancelled. It calls check now and then, and stops
// with its error.
func ParseChecked(body string, sig Signature, check func() *sqlerr.Error) (*Program, error) {
	p := &parser{Cursor: &lex.Cursor{Check: check}, sig: sig, program: &Program{}}
	for i := range len(body) {
		if body[i] == '\n' {
			p.newlines = append(p.newlines, i)
		}
	}
	err := p.parse(body)
	if err == nil {
		return p.program, nil
	}
	if e, ok := errors.AsType[*sqlerr.Error](err); ok && e.Pos == 0 && len(p.Toks) > 0 {
		e.Context = "compilation of PL/pgSQL function \"" + sig.Name + "\" near line " + strconv.Itoa(p.line(p.PrevEnd()))
	}
	return nil, err
}

func (p *parser) parse(body string) (err error) {
	defer lex.Catch(&err)
	p.Reset(body)
	p.declareImplicit()
	p.options()
	p.program.Body = p.block(p.label())
	p.Accept(lex.Semicolon)
	p.Expect(lex.EOF)
	return nil
}

// declareImplicit declares the parameters and the variables that the language provides.
func (p *parser) declareImplicit() {
	p.openScope(p.sig.Name)
	for i, param := range p.sig.Params {
		v := p.declare("$"+strconv.Itoa(i+1), "")
		if param.Name != "" {
			if p.scope.declares(param.Name) {
				p.Raise(sqlerr.New("42P13", "parameter name \"%s\" used more than once", param.Name))
			}
			v.Name = param.Name
			p.alias(param.Name, v)
		}
		if param.Out {
			p.program.Outputs = append(p.program.Outputs, v)
		}
	}
	if p.sig.Trigger {
		// The order is that of the TriggerVar constants.
		for _, d := range [...][2]string{
			{"new", "record"},
			{"old", "record"},
			{"tg_name", "name"},
			{"tg_when", "text"},
			{"tg_level", "text"},
			{"tg_op", "text"},
			{"tg_relid", "oid"},
			{"tg_relname", "name"},
			{"tg_table_name", "name"},
			{"tg_table_schema", "name"},
			{"tg_nargs", "integer"},
			{"tg_argv", "text[]"},
		} {
			p.program.TriggerVars = append(p.program.TriggerVars, p.declare(d[0], d[1]))
		}
	}
	p.program.Found = p.declare("found", "boolean")
}

// options reads the lines that start with # before the first block.
func (p *parser) options() {
	for p.AcceptOp("#") {
		switch p.expect("variable_conflict", "print_strict_params", "option") {
		case "variable_conflict":
			switch p.expect("error", "use_variable", "use_column") {
			case "use_variable":
				p.program.Conflict = UseVariable
			case "use_column":
				p.program.Conflict = UseColumn
			default:
				p.program.Conflict = ConflictError
			}
		case "print_strict_params":
			p.expect("on", "off") // accepted, but errors never list the parameters
		default:
			p.expect("dump")
		}
	}
}

func (p *parser) line(offset int) int {
	n, _ := slices.BinarySearch(p.newlines, offset)
	return n + 1
}

// head returns the Head of a statement that starts at the current token.
func (p *parser) head(kind string) Head { return Head{Line: p.line(p.Pos()), Kind: kind} }

func (p *parser) openScope(label string) { p.scope = &Scope{outer: p.scope, name: label} }

func (p *parser) declare(name, typeName string) *Var {
	v := p.newVar(name, typeName)
	p.alias(name, v)
	return v
}

// newVar creates a variable that is not yet in scope.
func (p *parser) newVar(name, typeName string) *Var {
	v := &Var{Index: len(p.program.Vars), Name: name, Line: p.line(p.Pos()), Type: TypeRef{Name: typeName}}
	p.program.Vars = append(p.program.Vars, v)
	return v
}

func (p *parser) alias(name string, v *Var) {
	if p.names++; p.names > MaxVariables {
		p.Raisef(sqlerr.ProgramLimitExceeded, p.Pos(), "functions can have at most %d variables", MaxVariables)
	}
	p.scope = &Scope{outer: p.scope, name: name, variable: v}
}

// accept takes the current token if it is one of the unquoted words, and returns it or "".
func (p *parser) accept(words ...string) string {
	if p.isAny(words...) {
		return p.Next().Text
	}
	return ""
}

func (p *parser) expect(words ...string) string {
	if !p.isAny(words...) {
		p.Fail()
	}
	return p.Next().Text
}

func (p *parser) isAny(words ...string) bool {
	return p.Is(lex.Ident) && slices.Contains(words, p.Tok().Text)
}

func (p *parser) acceptAssign() bool { return p.Accept(lex.ColonEquals) || p.AcceptOp("=") }

// failNear reports a syntax error at the current token, with a message of its own.
func (p *parser) failNear(message string) {
	switch t := p.Tok(); t.Kind {
	case lex.Bad:
		p.Fail()
	case lex.EOF:
		p.Raisef(sqlerr.SyntaxError, p.Pos(), "%s at end of input", message)
	default:
		p.Raisef(sqlerr.SyntaxError, p.Pos(), "%s at or near \"%s\"", message, p.Src[t.Pos:t.End])
	}
}

// isIdentifier reports whether t can name a variable or a label. PL/pgSQL reserves other words
// than SQL does.
func isIdentifier(t *lex.Token) bool {
	if t.Kind != lex.Ident {
		return t.Kind == lex.QuotedIdent || t.Kind == lex.Param
	}
	switch t.Text {
	case "all", "begin", "by", "case", "declare", "else", "end", "execute", "for", "foreach", "from",
		"if", "in", "into", "loop", "not", "null", "or", "strict", "then", "to", "using", "when", "while":
		return false
	}
	return true
}

func nameOf(t *lex.Token) string {
	if t.Kind == lex.Param {
		return "$" + t.Text
	}
	return t.Text
}

func (p *parser) identifier() string {
	if !isIdentifier(p.Tok()) {
		p.Fail()
	}
	return nameOf(p.Next())
}

// peekName returns the parts of the qualified name that starts at token i, and the index of the
// token after it.
func (p *parser) peekName(i int) (names []string, end int) {
	if !isIdentifier(&p.Toks[i]) {
		return nil, i
	}
	names = []string{nameOf(&p.Toks[i])}
	for i++; p.Toks[i].Kind == lex.Dot && p.Toks[i+1].IsLabel(); i += 2 {
		names = append(names, p.Toks[i+1].Text)
	}
	return names, i
}

// peekTarget returns the variable or field that starts at token i, or nil.
func (p *parser) peekTarget(i int) (t *Target, end int) {
	names, end := p.peekName(i)
	if names == nil {
		return nil, i
	}
	v, used := p.scope.guess(names)
	if v == nil {
		return nil, end
	}
	t = &Target{Var: v}
	for _, field := range names[used:] {
		t.Path = append(t.Path, Step{Field: field})
	}
	return t, end
}

// variable reads the name of a variable or of one of its fields.
func (p *parser) variable() Target {
	t, end := p.peekTarget(p.I)
	if t == nil {
		names, _ := p.peekName(p.I)
		if names == nil {
			p.Fail()
		}
		p.Raisef(sqlerr.SyntaxError, p.Pos(), "\"%s\" is not a known variable", strings.Join(names, "."))
	}
	p.I = end
	return *t
}

// target reads a variable that may be assigned to.
func (p *parser) target() Target {
	pos := p.Pos()
	t := p.variable()
	if t.Var.Constant {
		p.Raisef("22005", pos, "variable \"%s\" is declared CONSTANT", t.Var.Name)
	}
	return t
}

func (p *parser) targets() []Target {
	list := []Target{p.target()}
	for p.Accept(lex.Comma) {
		list = append(list, p.target())
	}
	return list
}

// label reads an optional <<label>>.
func (p *parser) label() string {
	if !p.AcceptOp("<<") {
		return ""
	}
	label := p.identifier()
	p.ExpectOp(">>")
	return label
}

// endLabel reads the optional label after END or END LOOP.
func (p *parser) endLabel(label string) {
	if !isIdentifier(p.Tok()) {
		return
	}
	pos := p.Pos()
	switch end := p.identifier(); {
	case label == "":
		p.Raisef(sqlerr.SyntaxError, pos, "end label \"%s\" specified for unlabeled block", end)
	case end != label:
		p.Raisef(sqlerr.SyntaxError, pos, "end label \"%s\" differs from block's label \"%s\"", end, label)
	}
}

// WithLine replaces the position in an error of Parse by a context that names the line. A client
// would otherwise apply the position to the statement that it has sent.
func WithLine(err error, name, body string) error {
	e, ok := errors.AsType[*sqlerr.Error](err)
	if !ok || e.Pos == 0 {
		return err
	}
	line := 1 + strings.Count(body[:min(e.Pos-1, len(body))], "\n")
	located := *e
	located.Pos = 0
	return located.WithContext("compilation of PL/pgSQL function \"%s\" near line %d", name, line)
}
