package plsyntax

import (
	"slices"
	"strconv"
	"strings"

	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/lex"
)

// enter starts the scope of a block or loop. The caller must call the result at its end.
func (p *parser) enter(label string, s Stmt) (leave func()) {
	outer := p.scope
	p.openScope(label)
	p.enclosing = append(p.enclosing, labelled{label, s})
	return func() { p.scope, p.enclosing = outer, p.enclosing[:len(p.enclosing)-1] }
}

func (p *parser) block(label string) *Block {
	b := &Block{}
	defer p.enter(label, b)()
	p.declarations(b)
	b.Head = p.head("statement block")
	p.expect("begin")
	b.Body = p.statements()
	if p.accept("exception") != "" {
		b.SQLState, b.SQLErrm = p.declare("sqlstate", "text"), p.declare("sqlerrm", "text")
		b.SQLState.Constant, b.SQLErrm.Constant = true, true
		for p.expect("when"); ; {
			b.Handlers = append(b.Handlers, p.handler())
			if p.accept("when") == "" {
				break
			}
		}
	}
	p.expect("end")
	p.endLabel(label)
	return b
}

// statements reads statements up to a word that continues or ends the enclosing statement.
func (p *parser) statements() (list []Stmt) {
	if p.depth++; p.depth > MaxDepth {
		p.Raisef(sqlerr.StatementTooComplex, p.Pos(), "PL/pgSQL statements are nested more than %d deep", MaxDepth)
	}
	for p.atAssignment() || !p.isAny("end", "else", "elsif", "elseif", "when", "exception") {
		if p.accept("null") == "" {
			list = append(list, p.statement())
		}
		p.Expect(lex.Semicolon)
	}
	p.depth--
	return list
}

// atAssignment reports whether a name is followed by what makes it the target of an assignment.
// That check comes first because most keywords, such as "open", may also name a variable.
func (p *parser) atAssignment() bool {
	names, end := p.peekName(p.I)
	next := p.spelling(&p.Toks[end])
	return names != nil && (next == ":=" || next == "=" || next == "[")
}

// statement reads one statement without its semicolon.
func (p *parser) statement() Stmt {
	if p.atAssignment() {
		return p.assignment()
	}
	if p.IsOp("<<") || p.isAny("declare", "begin", "loop", "while", "for", "foreach") {
		return p.labelledStatement()
	}
	switch p.spelling(p.Tok()) {
	case "if":
		return p.ifStatement()
	case "case":
		return p.caseStatement()
	case "exit", "continue":
		return p.exit()
	case "return":
		return p.returnStatement()
	case "raise":
		return p.raise()
	case "assert":
		s := &Assert{Head: p.head("ASSERT")}
		p.Next()
		if s.Cond = p.expression(";", ","); p.Accept(lex.Comma) {
			s.Message = p.expression(";")
		}
		return s
	case "execute":
		return p.execute()
	case "perform":
		return p.perform()
	case "call", "do":
		return &Call{Head: p.head(strings.ToUpper(p.Tok().Text)), Query: p.query(";")}
	case "get":
		return p.diagnostics()
	case "open":
		return p.open()
	case "fetch", "move":
		return p.fetch()
	case "close":
		s := &Close{Head: p.head("CLOSE")}
		p.Next()
		s.Cursor = p.cursorVariable()
		return s
	case "commit", "rollback":
		s := &EndTransaction{Head: p.head(strings.ToUpper(p.Tok().Text))}
		s.Commit = p.Next().Text == "commit"
		if p.accept("and") != "" {
			s.Chain = p.accept("no") == ""
			p.expect("chain")
		}
		return s
	}
	if !isIdentifier(p.Tok()) {
		p.Fail()
	}
	return p.sqlStatement()
}

func (p *parser) labelledStatement() Stmt {
	label := p.label()
	switch {
	case p.IsName("loop"):
		s := &Loop{Head: p.head("LOOP")}
		defer p.enter(label, s)()
		s.Body = p.loopBody(label)
		return s
	case p.IsName("while"):
		s := &Loop{Head: p.head("WHILE")}
		p.Next()
		s.While = p.expression("loop")
		defer p.enter(label, s)()
		s.Body = p.loopBody(label)
		return s
	case p.IsName("for"):
		return p.forStatement(label)
	case p.IsName("foreach"):
		return p.forEach(label)
	}
	return p.block(label)
}

func (p *parser) loopBody(label string) []Stmt {
	p.expect("loop")
	body := p.statements()
	p.expect("end")
	p.expect("loop")
	p.endLabel(label)
	return body
}

func (p *parser) assignment() *Assign {
	s := &Assign{Head: p.head("assignment")}
	s.Target = p.target()
	for !p.acceptAssign() {
		var step Step
		if p.Accept(lex.Dot) {
			step.Field = p.Label()
		} else {
			step = p.subscript()
		}
		if s.Target.Path = append(s.Target.Path, step); len(s.Target.Path) > MaxDepth {
			p.Raisef(sqlerr.StatementTooComplex, p.Pos(), "an assignment target is nested more than %d deep", MaxDepth)
		}
	}
	s.Value = p.expression(";")
	return s
}

func (p *parser) subscript() (step Step) {
	p.Expect(lex.LBracket)
	if !p.Is(lex.Colon) {
		step.Upper = p.expression("]", ":")
	}
	if p.Accept(lex.Colon) {
		step = Step{Slice: true, Lower: step.Upper}
		if !p.Is(lex.RBracket) {
			step.Upper = p.expression("]")
		}
	}
	p.Expect(lex.RBracket)
	return step
}

func (p *parser) ifStatement() *If {
	s := &If{Head: p.head("IF")}
	for p.Next(); ; {
		s.Branches = append(s.Branches, p.branch(p.expression("then")))
		if p.accept("elsif", "elseif") == "" {
			break
		}
	}
	if p.accept("else") != "" {
		s.Else = p.statements()
	}
	p.expect("end")
	p.expect("if")
	return s
}

func (p *parser) branch(cond *SQL) Branch {
	p.expect("then")
	return Branch{Cond: cond, Body: p.statements()}
}

func (p *parser) caseStatement() *If {
	s := &If{Head: p.head("CASE")}
	p.Next()
	if !p.IsName("when") {
		s.Subject = p.expression("when")
		s.SubjectVar = p.declare("__Case__Variable_"+strconv.Itoa(len(p.program.Vars))+"__", "")
	}
	for p.expect("when"); ; {
		cond := p.expression("then")
		if s.Subject != nil {
			cond.Text = selectPrefix + lex.QuoteIdent(s.SubjectVar.Name) + " IN (" + cond.Text[len(selectPrefix):] + ")"
			cond.Names = nil
		}
		s.Branches = append(s.Branches, p.branch(cond))
		if p.accept("when") == "" {
			break
		}
	}
	if s.MustMatch = p.accept("else") == ""; !s.MustMatch {
		s.Else = p.statements()
	}
	p.expect("end")
	p.expect("case")
	return s
}

// forStatement reads the four kinds of FOR. Only the text after IN tells them apart, and it decides
// whether the loop declares its variable or uses existing ones.
func (p *parser) forStatement(label string) Stmt {
	head := p.head("")
	p.Next()
	variables := p.skipTo("statement", "in")
	oneName := p.I == variables+1 && isIdentifier(&p.Toks[variables])
	name := nameOf(&p.Toks[variables])
	p.Next()

	if t, _ := p.peekTarget(p.I); t != nil && t.Var.Cursor != nil {
		if !oneName {
			p.Raisef(sqlerr.SyntaxError, int(p.Toks[variables].Pos), "cursor FOR loop must have only one target variable")
		}
		head.Kind = "FOR over cursor"
		s := &ForCursor{Head: head, Cursor: p.cursorVariable()}
		s.Args = p.cursorArguments(s.Cursor)
		defer p.enter(label, s)()
		s.Row = p.declare(name, "record")
		s.Body = p.loopBody(label)
		return s
	}

	start := p.I
	reverse := p.accept("reverse") != ""
	if first := p.skipTo("statement", "loop", ".."); p.Is(lex.DotDot) {
		if !oneName {
			p.Raisef(sqlerr.SyntaxError, int(p.Toks[variables].Pos), "integer FOR loop must have only one target variable")
		}
		head.Kind = "FOR with integer loop variable"
		s := &ForRange{Head: head, Reverse: reverse, From: p.expressionFrom(first)}
		p.Next()
		if s.To = p.expression("loop", "by"); p.accept("by") != "" {
			s.By = p.expression("loop")
		}
		defer p.enter(label, s)()
		s.Var = p.declare(name, "integer")
		s.Body = p.loopBody(label)
		return s
	}
	if reverse {
		p.Raisef(sqlerr.SyntaxError, int(p.Toks[start].Pos), "cannot specify REVERSE in query FOR loop")
	}

	p.I = variables
	if t, _ := p.peekTarget(p.I); t == nil && oneName {
		p.Raisef(sqlerr.SyntaxError, p.Pos(), "loop variable of loop over rows must be a record variable or list of scalar variables")
	}
	head.Kind = "FOR over SELECT rows"
	s := &ForQuery{Head: head, Targets: p.targets()}
	p.expect("in")
	if s.Query = p.staticOrDynamic("loop"); s.Query.Static == nil {
		s.Kind = "FOR over EXECUTE statement"
	}
	defer p.enter(label, s)()
	s.Body = p.loopBody(label)
	return s
}

func (p *parser) forEach(label string) *ForEach {
	s := &ForEach{Head: p.head("FOREACH over array")}
	p.Next()
	if t, end := p.peekTarget(p.I); t == nil && end == p.I+1 {
		p.Raisef(sqlerr.SyntaxError, p.Pos(), "loop variable of FOREACH must be a known variable or list of variables")
	}
	s.Targets = p.targets()
	if p.accept("slice") != "" {
		n, err := strconv.ParseInt(p.Expect(lex.Integer).Text, 10, 32)
		if err != nil {
			p.FailAt(p.I - 1)
		}
		s.Slice = int(n)
	}
	p.expect("in")
	p.expect("array")
	s.Array = p.expression("loop")
	defer p.enter(label, s)()
	s.Body = p.loopBody(label)
	return s
}

// exit reads EXIT or CONTINUE, and finds the statement that it refers to.
func (p *parser) exit() *Exit {
	s := &Exit{Head: p.head(strings.ToUpper(p.Tok().Text))}
	pos := p.Pos()
	s.Continue = p.Next().Text == "continue"
	label := ""
	if isIdentifier(p.Tok()) {
		pos, label = p.Pos(), p.identifier()
	}
	if p.accept("when") != "" {
		s.When = p.expression(";")
	}
	for _, outer := range slices.Backward(p.enclosing) {
		_, isBlock := outer.stmt.(*Block)
		if label == "" && isBlock || label != "" && label != outer.label {
			continue
		}
		if isBlock && s.Continue {
			p.Raisef(sqlerr.SyntaxError, pos, "block label \"%s\" cannot be used in CONTINUE", label)
		}
		s.Of = outer.stmt
		return s
	}
	switch {
	case label != "":
		p.Raisef(sqlerr.SyntaxError, pos, "there is no label \"%s\" attached to any block or loop enclosing this statement", label)
	case s.Continue:
		p.Raisef(sqlerr.SyntaxError, pos, "CONTINUE cannot be used outside a loop")
	}
	p.Raisef(sqlerr.SyntaxError, pos, "EXIT cannot be used outside a loop, unless it has a label")
	return nil
}

func (p *parser) returnStatement() Stmt {
	head, pos := p.head("RETURN"), p.Pos()
	p.Next()
	// In a function without a set result, "next" and "query" may be variables.
	if t, _ := p.peekTarget(p.I); p.isAny("next", "query") && (t == nil || p.sig.ReturnsSet) {
		head.Kind += " " + strings.ToUpper(p.Next().Text)
		if !p.sig.ReturnsSet {
			p.Raisef(sqlerr.DatatypeMismatch, pos, "cannot use %s in a non-SETOF function", head.Kind)
		}
	}
	if head.Kind == "RETURN QUERY" {
		return &ReturnQuery{Head: head, Query: p.staticOrDynamic(";")}
	}
	s := &Return{Head: head, Next: head.Kind == "RETURN NEXT"}
	var refusal *sqlerr.Error
	switch {
	case p.sig.ReturnsSet && !s.Next:
		refusal = sqlerr.New(sqlerr.DatatypeMismatch, "RETURN cannot have a parameter in function returning set").
			WithHint("Use RETURN NEXT or RETURN QUERY.")
	case p.sig.Procedure:
		refusal = sqlerr.New(sqlerr.SyntaxError, "RETURN cannot have a parameter in a procedure")
	case len(p.program.Outputs) > 0:
		refusal = sqlerr.New(sqlerr.DatatypeMismatch, "%s cannot have a parameter in function with OUT parameters", head.Kind)
	case p.sig.ReturnsVoid && !s.Next:
		refusal = sqlerr.New(sqlerr.DatatypeMismatch, "RETURN cannot have a parameter in function returning void")
	default:
		s.Value = p.expression(";")
	}
	if refusal != nil && !p.Is(lex.Semicolon) {
		p.Raise(refusal.At(p.Pos()))
	}
	return s
}
