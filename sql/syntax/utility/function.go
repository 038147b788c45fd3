package utility

import (
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/ast"
	"github.com/dejaq/fasti/sql/syntax/lex"
	"github.com/dejaq/fasti/sql/syntax/translate"
)

// functionKinds are the words by which statements refer to functions, procedures and aggregates.
var functionKinds = [...]string{"function", "procedure", "routine", "aggregate"}

// functionStatement reads CREATE, ALTER, DROP and COMMENT ON of a function, procedure or aggregate. For any
// other statement it returns nil and leaves the cursor where it was.
func (p *parser) functionStatement() ast.Stmt {
	start, pos := p.I, p.Pos()
	switch {
	case p.AcceptWord(lex.KwCreate):
		replace := p.AcceptWord(lex.KwOr, lex.KwReplace)
		if kind, ok := p.phrase(functionKinds[:2]); ok {
			return p.createFunction(&ast.CreateFunction{Pos: pos, Replace: replace, Procedure: kind == "PROCEDURE"})
		}
		if p.AcceptWord(lex.KwAggregate) {
			return p.createAggregate(&ast.CreateAggregate{Pos: pos, Replace: replace})
		}
	case p.AcceptWord(lex.KwDrop):
		if kind, ok := p.phrase(functionKinds[:]); ok {
			return p.dropFunction(pos, kind)
		}
	case p.AcceptWord(lex.KwAlter):
		if kind, ok := p.phrase(functionKinds[:]); ok {
			return p.alterFunction(pos, kind)
		}
	case p.AcceptWord(lex.KwComment, lex.KwOn):
		if kind, ok := p.phrase(functionKinds[:]); ok {
			s := &ast.CommentFunction{Pos: pos, Kind: kind, Function: p.functionRef(kind)}
			p.ExpectWord(lex.KwIs)
			if !p.AcceptWord(lex.KwNull) {
				s.Text = p.str()
			}
			s.Source = p.source(pos)
			return s
		}
	}
	p.I = start
	return nil
}

func (p *parser) createFunction(s *ast.CreateFunction) ast.Stmt {
	s.Name = p.functionName()
	s.Params = p.functionParams(true)
	if !s.Procedure && !p.WordAhead(1, lex.KwNull) && p.AcceptWord(lex.KwReturns) {
		if p.AcceptWord(lex.KwTable) {
			s.Params = append(s.Params, p.tableColumns()...)
		} else {
			s.Returns = new(p.functionType())
		}
	}
	for !p.atEnd() && !p.IsWord(lex.KwReturn) && !p.IsWord(lex.KwBegin) {
		s.Options = append(s.Options, p.createFunctionOption())
	}
	if !p.atEnd() {
		// $1 in the body is a parameter of the function, not of this statement.
		pos, params := p.Pos(), len(p.res.Params)
		p.standardBody()
		s.Body, p.res.Params = p.source(pos), p.res.Params[:params]
	}
	s.Source = p.source(s.Pos)
	return s
}

// StandardBody reads "RETURN expression" or "BEGIN ATOMIC … END". It returns the former as a SELECT.
func StandardBody(c *lex.Cursor, r *translate.Reader) (list []ast.Stmt, res translate.Result, err error) {
	defer lex.Catch(&err)
	p := &parser{Cursor: c, r: r}
	list = p.standardBody()
	return list, p.res, nil
}

func (p *parser) standardBody() (list []ast.Stmt) {
	if p.IsWord(lex.KwReturn) {
		return []ast.Stmt{p.returnStatement()}
	}
	p.ExpectWord(lex.KwBegin, lex.KwAtomic)
	for !p.AcceptWord(lex.KwEnd) {
		switch {
		case p.Is(lex.Semicolon):
		case p.IsWord(lex.KwReturn):
			list = append(list, p.returnStatement())
		case p.r.StatementAhead(p.Cursor):
			list = append(list, p.preparable())
		case p.Is(lex.Ident):
			p.Raisef(sqlerr.FeatureNotSupported, p.Pos(), "utility statements are not supported in unquoted SQL function body")
		}
		p.Expect(lex.Semicolon)
	}
	return list
}

func (p *parser) returnStatement() ast.Stmt {
	pos := p.Pos()
	p.Next()
	return &ast.Select{Pos: pos, Targets: []ast.Target{{Pos: p.Pos(), Expr: p.expr()}}}
}

// functionName reads PostgreSQL's func_name, which allows words such as LEFT that no table may have.
func (p *parser) functionName() ast.Name {
	if p.Tok().IsTypeFunc() && p.Ahead(1).Kind != lex.Dot {
		return ast.Name{Pos: p.Pos(), Parts: []string{p.Next().Text}}
	}
	return p.name()
}

func (p *parser) functionRef(kind string) ast.FunctionRef {
	ref := ast.FunctionRef{Name: p.functionName()}
	if kind == "AGGREGATE" {
		ref.HasParams, ref.Params = true, p.aggregateParams()
	} else if ref.HasParams = p.Is(lex.LParen); ref.HasParams {
		ref.Params = p.functionParams(false)
	}
	return ref
}

func (p *parser) functionParams(withDefaults bool) (list []ast.FunctionParam) {
	p.Expect(lex.LParen)
	if p.Accept(lex.RParen) {
		return nil
	}
	for {
		param := p.functionParam()
		if withDefaults && (p.AcceptWord(lex.KwDefault) || p.AcceptOp("=")) {
			param.Default = p.expr()
		}
		list = append(list, param)
		if !p.Accept(lex.Comma) {
			p.Expect(lex.RParen)
			return list
		}
	}
}

func (p *parser) functionParam() ast.FunctionParam {
	// The mode may stand before or after the name.
	param := ast.FunctionParam{Mode: p.paramMode()}
	if p.paramNameAhead() {
		param.Name = p.Next().Text
		if param.Mode == "" {
			param.Mode = p.paramMode()
		}
	}
	param.Type = p.functionType()
	return param
}

func (p *parser) paramMode() string {
	mode, _ := p.phrase([]string{"in out=INOUT", "in", "out", "inout", "variadic"})
	return mode
}

// paramNameAhead reports whether the current word is a parameter's name rather than its type. It
// is the name if a type follows it.
func (p *parser) paramNameAhead() bool {
	next := p.Ahead(1)
	if !p.Tok().IsTypeFunc() || !next.IsLabel() || p.IsWord(lex.KwDouble) && next.Word == lex.KwPrecision {
		return false
	}
	return next.Word != lex.KwDefault && next.Word != lex.KwArray && next.Word != lex.KwOrder
}

func (p *parser) functionType() ast.FunctionType {
	first := 0
	if p.IsWord(lex.KwSetof) {
		first = 1
	}
	last := first
	for p.Ahead(last+1).Kind == lex.Dot {
		last += 2
	}
	if t := p.Ahead(last + 1); last == first || t.Kind != lex.Op || t.Text != "%" {
		return ast.FunctionType{TypeName: p.typeName()}
	}
	t := ast.TypeName{Pos: p.Pos(), SetOf: p.AcceptWord(lex.KwSetof)}
	t.Name = p.name()
	p.ExpectOp("%")
	p.ExpectWord(lex.KwType)
	return ast.FunctionType{TypeName: t, OfColumn: true}
}

// tableColumns reads the list after RETURNS TABLE.
func (p *parser) tableColumns() (list []ast.FunctionParam) {
	p.Expect(lex.LParen)
	for {
		if !p.Tok().IsTypeFunc() {
			p.Fail()
		}
		list = append(list, ast.FunctionParam{Name: p.Next().Text, Mode: "TABLE", Type: p.functionType()})
		if !p.Accept(lex.Comma) {
			p.Expect(lex.RParen)
			return list
		}
	}
}

func (p *parser) createFunctionOption() ast.FunctionOption {
	o := ast.FunctionOption{Pos: p.Pos()}
	switch {
	case p.AcceptWord(lex.KwAs):
		o.Kind, o.Text = "AS", p.str()
		if p.Accept(lex.Comma) {
			p.str()
			o.Kind, o.Text = "UNSUPPORTED", "a function in an object file"
		}
	case p.AcceptWord(lex.KwLanguage):
		o.Kind, o.Text = "LANGUAGE", p.nonReserved()
	case p.AcceptWord(lex.KwWindow):
		o.Kind, o.Text = "UNSUPPORTED", "a user-defined window function"
	case p.AcceptWord(lex.KwTransform):
		for more := true; more; more = p.Accept(lex.Comma) {
			p.ExpectWord(lex.KwFor, lex.KwType)
			p.typeName()
		}
		o.Kind, o.Text = "UNSUPPORTED", "TRANSFORM"
	default:
		return p.functionOption()
	}
	return o
}

// functionOption reads an attribute that both CREATE and ALTER accept.
func (p *parser) functionOption() ast.FunctionOption {
	o := ast.FunctionOption{Pos: p.Pos()}
	switch {
	case p.IsWord(lex.KwImmutable), p.IsWord(lex.KwStable), p.IsWord(lex.KwVolatile):
		o.Kind, o.Text = "VOLATILITY", p.Next().Text
	case p.AcceptWord(lex.KwStrict):
		o.Kind, o.On = "STRICT", true
	case p.IsWord(lex.KwCalled), p.IsWord(lex.KwReturns):
		o.Kind, o.On = "STRICT", p.Next().Word == lex.KwReturns
		if o.On {
			p.ExpectWord(lex.KwNull)
		}
		p.ExpectWord(lex.KwOn, lex.KwNull, lex.KwInput)
	case p.AcceptWord(lex.KwSecurity), p.AcceptWord(lex.KwExternal, lex.KwSecurity):
		if o.Kind, o.On = "SECURITY DEFINER", p.AcceptWord(lex.KwDefiner); !o.On {
			p.ExpectWord(lex.KwInvoker)
		}
	case p.IsWord(lex.KwLeakproof), p.IsWord(lex.KwNot):
		o.Kind, o.On = "LEAKPROOF", !p.AcceptWord(lex.KwNot)
		p.ExpectWord(lex.KwLeakproof)
	case p.IsWord(lex.KwCost), p.IsWord(lex.KwRows):
		o.Kind, _ = p.phrase([]string{"cost", "rows"})
		if c, ok := p.number().(*ast.Const); ok {
			o.Text = c.Raw
		}
	case p.AcceptWord(lex.KwParallel):
		o.Kind, o.Text = "PARALLEL", p.ColID()
	case p.AcceptWord(lex.KwSupport):
		p.name()
		o.Kind, o.Text = "UNSUPPORTED", "SUPPORT"
	case p.IsWord(lex.KwSet) && p.fromCurrentAhead():
		p.Next()
		o.Kind, o.On, o.Set = "SET", true, &ast.SetVar{Pos: o.Pos, Name: p.variable()}
		p.ExpectWord(lex.KwFrom, lex.KwCurrent)
	default:
		o.Kind, o.Set = "SET", p.setting(o.Pos)
	}
	return o
}

// fromCurrentAhead reports whether the SET at the cursor is SET name FROM CURRENT.
func (p *parser) fromCurrentAhead() bool {
	k := 2
	for p.Ahead(k).Kind == lex.Dot {
		k += 2
	}
	return p.WordAhead(k, lex.KwFrom)
}

func (p *parser) dropFunction(pos int, kind string) ast.Stmt {
	s := &ast.DropFunction{Pos: pos, Kind: kind, IfExists: p.ifExists()}
	for more := true; more; more = p.Accept(lex.Comma) {
		s.Functions = append(s.Functions, p.functionRef(kind))
	}
	s.Cascade = p.dropBehavior()
	s.Source = p.source(pos)
	return s
}

func (p *parser) alterFunction(pos int, kind string) ast.Stmt {
	s := &ast.AlterFunction{Pos: pos, Kind: kind, Function: p.functionRef(kind)}
	switch {
	case p.AcceptWord(lex.KwRename):
		p.ExpectWord(lex.KwTo)
		s.Action, s.To = "RENAME", p.ColID()
	case p.AcceptWord(lex.KwOwner):
		p.ExpectWord(lex.KwTo)
		s.Action, s.To = "OWNER", p.roleName()
	case p.Ahead(2).IsColID() && p.AcceptWord(lex.KwSet, lex.KwSchema):
		s.Action, s.To = "SET SCHEMA", p.ColID()
	case kind == "AGGREGATE":
		p.Fail()
	case p.IsWord(lex.KwDepends), p.IsWord(lex.KwNo):
		p.some()
		return &ast.Unsupported{Pos: pos, What: "ALTER " + kind + " DEPENDS ON EXTENSION"}
	default:
		for more := true; more; more = !p.atEnd() && !p.AcceptWord(lex.KwRestrict) {
			s.Options = append(s.Options, p.functionOption())
		}
	}
	s.Source = p.source(pos)
	return s
}
