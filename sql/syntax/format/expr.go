package format

import (
	"strconv"
	"strings"

	"github.com/dejaq/fasti/sql/syntax/ast"
	"github.com/dejaq/fasti/sql/syntax/lex"
)

// Expr returns the expression's text.
func Expr(e ast.Expr) string { return string(printer{}.appendExpr(nil, e)) }

func appendInt(dst []byte, n int) []byte { return strconv.AppendInt(dst, int64(n), 10) }

// AppendExpr appends the expression's text to dst.
func (p printer) appendExpr(dst []byte, e ast.Expr) []byte {
	if p.lines {
		e = spelled(e)
	}
	switch e := e.(type) {
	case *ast.Const:
		if p.lines {
			e = number(e)
		}
		return appendConst(dst, e)
	case *ast.ColumnRef:
		return appendParts(dst, e.Parts)
	case *ast.Star:
		return p.appendStar(dst, e)
	case *ast.Param:
		return appendInt(append(dst, '$'), e.N)
	case *ast.Binary:
		dst = p.appendOperand(p.open(dst), e.L, e)
		dst = appendOperator(append(dst, ' '), e.Schema, e.Op)
		return p.close(p.appendOperand(append(dst, ' '), e.R, e))
	case *ast.Unary:
		dst = appendOperator(p.open(dst), e.Schema, e.Op)
		return p.close(p.appendOperand(append(dst, ' '), e.X, e))
	case *ast.And:
		return p.appendChain(dst, e, e.Args, " AND ")
	case *ast.Or:
		return p.appendChain(dst, e, e.Args, " OR ")
	case *ast.Not:
		return p.close(p.appendOperand(append(p.open(dst), "NOT "...), e.X, e))
	case *ast.Cast:
		if c, ok := e.X.(*ast.Const); ok && c.As != "" { // this one counts
			e = &ast.Cast{X: untyped(c), Type: e.Type}
		}
		if p.bare {
			dst = p.appendOperand(dst, e.X, e)
		} else {
			dst = p.appendPrimary(dst, e.X)
		}
		return p.appendType(append(dst, "::"...), e.Type)
	case *ast.FuncCall:
		return p.appendCall(dst, e)
	case *ast.Case:
		return p.appendCase(dst, e)
	case *ast.Default:
		return append(dst, "DEFAULT"...)
	case *ast.SQLValue:
		dst = append(dst, strings.ToUpper(e.Name)...)
		if e.Precision >= 0 {
			dst = appendInt(append(dst, '('), e.Precision)
			dst = append(dst, ')')
		}
		return dst
	}
	if out, ok := p.appendPredicate(dst, e); ok {
		return out
	}
	return p.appendConstructor(dst, e)
}

// appendPredicate appends tests that give a boolean.
func (p printer) appendPredicate(dst []byte, e ast.Expr) ([]byte, bool) {
	not := func(dst []byte, is bool) []byte {
		if is {
			return append(dst, "NOT "...)
		}
		return dst
	}
	switch e := e.(type) {
	case *ast.IsTest:
		dst = p.appendOperand(p.open(dst), e.X, e)
		dst = not(append(dst, " IS "...), e.Not)
		return p.close(append(dst, e.What...)), true
	case *ast.IsDistinct:
		dst = p.appendOperand(p.open(dst), e.L, e)
		dst = not(append(dst, " IS "...), e.Not)
		return p.close(p.appendOperand(append(dst, "DISTINCT FROM "...), e.R, e)), true
	case *ast.Between:
		dst = p.appendExpr(append(dst, '('), e.X)
		dst = append(not(append(dst, ' '), e.Not), "BETWEEN "...)
		if e.Symmetric {
			dst = append(dst, "SYMMETRIC "...)
		}
		dst = p.appendExpr(dst, e.Lo)
		dst = p.appendExpr(append(dst, " AND "...), e.Hi)
		return append(dst, ')'), true
	case *ast.In:
		dst = p.appendExpr(append(dst, '('), e.X)
		dst = append(not(append(dst, ' '), e.Not), "IN ("...)
		if e.Query != nil {
			dst = p.appendInner(dst, e.Query)
		} else {
			dst = p.appendList(dst, e.List)
		}
		return append(dst, "))"...), true
	case *ast.Like:
		dst = p.appendExpr(append(dst, '('), e.X)
		dst = append(not(append(dst, ' '), e.Not), e.Kind...)
		dst = p.appendExpr(append(dst, ' '), e.Pattern)
		if e.Escape != nil {
			dst = p.appendExpr(append(dst, " ESCAPE "...), e.Escape)
		}
		return append(dst, ')'), true
	case *ast.Quantified:
		if e.Query == nil {
			dst = p.appendOperand(p.open(dst), e.X, e)
			dst = appendOperator(append(dst, ' '), e.Schema, e.Op)
			dst = append(append(dst, map[bool]string{false: " ANY", true: " ALL"}[e.All]...), " ("...)
			return p.close(append(p.appendOperand(dst, e.Array, e), ')')), true
		}
		dst = p.appendExpr(append(dst, '('), e.X)
		dst = appendOperator(append(dst, ' '), e.Schema, e.Op)
		dst = append(append(dst, map[bool]string{false: " ANY", true: " ALL"}[e.All]...), " ("...)
		return append(p.appendInner(dst, e.Query), "))"...), true
	case *ast.Exists:
		if p.lines {
			return append(p.appendInner(append(dst, "(EXISTS ("...), e.Query), "))"...), true
		}
		return append(p.appendInner(append(dst, "EXISTS ("...), e.Query), ')'), true
	}
	return dst, false
}

// appendConstructor appends the other expressions.
func (p printer) appendConstructor(dst []byte, e ast.Expr) []byte {
	switch e := e.(type) {
	case *ast.Subscript:
		switch e.X.(type) {
		case *ast.ColumnRef, *ast.Param:
			dst = p.appendExpr(dst, e.X)
		default:
			if e.Chained {
				dst = p.appendExpr(dst, e.X)
			} else {
				dst = append(p.appendExpr(append(dst, '('), e.X), ')')
			}
		}
		dst = append(dst, '[')
		if e.Lo != nil {
			dst = p.appendExpr(dst, e.Lo)
		}
		if e.Slice {
			dst = append(dst, " : "...)
		}
		if e.Hi != nil {
			dst = p.appendExpr(dst, e.Hi)
		}
		return append(dst, ']')
	case *ast.Field:
		dst = p.appendExpr(append(dst, '('), e.X)
		return AppendIdent(append(dst, ")."...), e.Name)
	case *ast.Array:
		dst = p.appendList(append(dst, "ARRAY["...), e.Elems)
		return append(dst, ']')
	case *ast.ArrayQuery:
		dst = p.appendInner(append(dst, "ARRAY("...), e.Query)
		return append(dst, ')')
	case *ast.Row:
		if e.Explicit {
			dst = append(dst, "ROW"...)
		}
		dst = p.appendList(append(dst, '('), e.Elems)
		return append(dst, ')')
	case *ast.Subquery:
		dst = p.appendInner(append(dst, '('), e.Query)
		return append(dst, ')')
	case *ast.AtTimeZone:
		dst = p.appendExpr(append(dst, '('), e.X)
		dst = p.appendExpr(append(dst, " AT TIME ZONE "...), e.Zone)
		return append(dst, ')')
	case *ast.Collate:
		dst = p.appendOperand(p.open(dst), e.X, e)
		return p.close(appendName(append(dst, " COLLATE "...), e.Collation))
	case *ast.Grouping:
		if e.Kind == "()" {
			return append(dst, "()"...)
		}
		dst = append(append(dst, e.Kind...), " ("...)
		dst = p.appendList(dst, e.Args)
		return append(dst, ')')
	}
	return dst
}

func appendConst(dst []byte, c *ast.Const) []byte {
	if c.As != "" {
		return append(append(appendConst(dst, untyped(c)), "::"...), c.As...)
	}
	switch c.Kind {
	case ast.Null:
		return append(dst, "NULL"...)
	case ast.True:
		return append(dst, "true"...)
	case ast.False:
		return append(dst, "false"...)
	case ast.String:
		return append(dst, String(c.Raw)...)
	case ast.BitString:
		dst = append(dst, c.Raw[0], '\'')
		return append(append(dst, c.Raw[1:]...), '\'')
	}
	if c.Raw != "" && c.Raw[0] == '-' { // so that a cast does not slip in between
		return append(append(append(dst, '('), c.Raw...), ')')
	}
	return append(dst, c.Raw...)
}

// untyped returns a literal without the type that it has got.
func untyped(c *ast.Const) *ast.Const { return &ast.Const{Kind: c.Kind, Raw: c.Raw} }

func (p printer) appendStar(dst []byte, s *ast.Star) []byte {
	if s.Of != nil {
		dst = p.appendExpr(append(dst, '('), s.Of)
		return append(dst, ").*"...)
	}
	if len(s.Qualifier) > 0 {
		dst = append(appendParts(dst, s.Qualifier), '.')
	}
	return append(dst, '*')
}

func appendOperator(dst []byte, schema, op string) []byte {
	if schema == "" {
		return append(dst, op...)
	}
	dst = append(dst, "OPERATOR("...)
	dst = appendParts(dst, strings.Split(schema, "."))
	return append(append(append(dst, '.'), op...), ')')
}

func (p printer) appendChain(dst []byte, e ast.Expr, args []ast.Expr, op string) []byte {
	dst = p.open(dst)
	for i, a := range args {
		if i > 0 {
			dst = append(dst, op...)
		}
		dst = p.appendOperand(dst, a, e)
	}
	return p.close(dst)
}

func (p printer) appendList(dst []byte, list []ast.Expr) []byte {
	for i, e := range list {
		if i > 0 {
			dst = append(dst, ", "...)
		}
		dst = p.appendExpr(dst, e)
	}
	return dst
}

// appendPrimary appends e so that a cast or a subscript may follow.
func (p printer) appendPrimary(dst []byte, e ast.Expr) []byte {
	switch e := e.(type) {
	case *ast.ColumnRef, *ast.Param, *ast.Subscript:
		if !p.lines {
			return p.appendExpr(dst, e)
		}
	case *ast.Const:
		if e.Kind == ast.String || e.Kind == ast.Null {
			return p.appendExpr(dst, e)
		}
	}
	dst = p.appendExpr(append(dst, '('), e)
	return append(dst, ')')
}

func (p printer) appendCase(dst []byte, c *ast.Case) []byte {
	within := p.deeper(4)
	if p.lines {
		dst = p.newline(dst, 0)
	}
	dst = append(dst, "CASE"...)
	if c.Arg != nil {
		dst = within.appendExpr(append(dst, ' '), c.Arg)
	}
	for _, w := range c.Whens {
		dst = within.appendExpr(within.word(dst, " WHEN "), w.Cond)
		dst = within.appendExpr(append(dst, " THEN "...), w.Then)
	}
	if c.Else != nil {
		dst = within.appendExpr(within.word(dst, " ELSE "), c.Else)
	}
	return p.word(dst, " END")
}

// appendCall appends a call with its clauses.
func (p printer) appendCall(dst []byte, f *ast.FuncCall) []byte {
	if len(f.Words) > 0 && len(f.Args) <= len(f.Words)+1 {
		return p.appendWords(dst, f)
	}
	if f.JSON != nil {
		return p.appendCallClauses(jsonPrinter{p, f}.appendCall(dst), f)
	}
	dst = appendFunctionName(dst, f.Name.Parts)
	dst = append(dst, '(')
	switch {
	case f.Star:
		dst = append(dst, '*')
	case f.Distinct:
		dst = append(dst, "DISTINCT "...)
	}
	for i, a := range f.Args {
		if i > 0 {
			dst = append(dst, ", "...)
		}
		if f.Variadic && i == len(f.Args)-1 {
			dst = append(dst, "VARIADIC "...)
		}
		if a.Name != "" {
			dst = append(AppendIdent(dst, a.Name), " => "...)
		}
		if field, ok := a.Expr.(*ast.Const); ok && i == 0 && isKeywordCall(f, "extract") && field.Kind == ast.String && len(f.Args) == 2 {
			word := String(field.Raw)
			if isPlain(field.Raw) {
				word = field.Raw
			}
			dst = append(append(dst, word...), " FROM "...)
			dst = p.appendExpr(dst, f.Args[1].Expr)
			break
		}
		dst = p.appendExpr(dst, a.Expr)
	}
	if len(f.OrderBy) > 0 && !f.WithinGroup {
		dst = p.appendOrderBy(append(dst, ' '), f.OrderBy, nil)
	}
	return p.appendCallClauses(append(dst, ')'), f)
}

// appendCallClauses appends what follows the parentheses of a call.
func (p printer) appendCallClauses(dst []byte, f *ast.FuncCall) []byte {
	if f.WithinGroup {
		dst = p.appendOrderBy(append(dst, " WITHIN GROUP ("...), f.OrderBy, nil)
		dst = append(dst, ')')
	}
	if f.Filter != nil {
		dst = p.appendExpr(append(dst, " FILTER (WHERE "...), f.Filter)
		dst = append(dst, ')')
	}
	if f.IgnoreNulls {
		dst = append(dst, " IGNORE NULLS"...)
	}
	if f.Over != nil {
		dst = append(dst, " OVER "...)
		if isWindowName(f.Over) {
			return AppendIdent(dst, f.Over.Base)
		}
		dst = p.appendWindow(dst, f.Over)
	}
	return dst
}

// appendWords appends a call with words between its arguments.
func (p printer) appendWords(dst []byte, f *ast.FuncCall) []byte {
	switch f.Words[0] {
	case "IN":
		dst = p.appendExpr(append(dst, "POSITION(("...), f.Args[1].Expr)
		dst = p.appendExpr(append(dst, ") IN ("...), f.Args[0].Expr)
		return append(dst, "))"...)
	case "COLLATION FOR":
		return append(p.appendExpr(append(dst, "COLLATION FOR ("...), f.Args[0].Expr), ')')
	case "NORMALIZE":
		dst = p.appendExpr(append(dst, "NORMALIZE("...), f.Args[0].Expr)
		if len(f.Args) > 1 {
			dst = append(append(dst, ", "...), f.Args[1].Expr.(*ast.Const).Raw...)
		}
		return append(dst, ')')
	case "BOTH", "LEADING", "TRAILING":
		dst = append(append(dst, "TRIM("...), f.Words[0]...)
		if len(f.Args) > 1 {
			dst = p.appendExpr(append(dst, ' '), f.Args[1].Expr)
		}
		dst = p.appendExpr(append(dst, " FROM "...), f.Args[0].Expr)
		return append(dst, ')')
	}
	dst = append(append(dst, strings.ToUpper(f.Name.Parts[0])...), '(')
	for i, a := range f.Args {
		if i > 0 {
			dst = append(append(append(dst, ' '), f.Words[i-1]...), ' ')
		}
		if c, ok := a.Expr.(*ast.Cast); ok && isType(c, "int4") {
			if n, ok := c.X.(*ast.Const); ok && n.Kind == ast.Integer {
				a.Expr = n // the parser casts the number behind FOR
			}
		}
		dst = p.appendExpr(dst, a.Expr)
	}
	return append(dst, ')')
}

// isKeywordCall tells whether the call is the plain one of that name.
func isKeywordCall(f *ast.FuncCall, name string) bool {
	return len(f.Name.Parts) == 1 && f.Name.Parts[0] == name
}

// appendFunctionName appends the name so that it is read as a function's.
func appendFunctionName(dst []byte, parts []string) []byte {
	if len(parts) == 1 {
		switch lex.Lookup(parts[0]) {
		case lex.KwCoalesce, lex.KwGreatest, lex.KwLeast, lex.KwNullif, lex.KwGrouping, lex.KwExtract:
			return append(dst, strings.ToUpper(parts[0])...)
		}
	}
	return appendParts(dst, parts)
}

// isWindowName tells whether OVER has a name and nothing else: it was written
// without parentheses unless it refines the window.
func isWindowName(w *ast.WindowDef) bool {
	return w.Base != "" && w.Bare
}
