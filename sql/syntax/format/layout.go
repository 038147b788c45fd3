package format

import (
	"bytes"
	"strconv"
	"strings"

	"github.com/dejaq/fasti/sql/syntax/ast"
)

// printer is how trees are printed. The zero value prints on one line, with every
// operator in parentheses.
type printer struct {
	// lines lays queries out as PostgreSQL's ruleutils.c does, and spells conditions as
	// it does.
	lines bool
	// bare leaves out the parentheses that it leaves out of what people read.
	bare bool
	// indent is the column in which the clauses of a query begin, and what an expression
	// has on lines of its own.
	indent int
	// unnamed says that nobody sees the names of the columns: a query in an expression.
	// nameless, that they are those of a query before: the second arm of a UNION.
	unnamed, nameless bool
}

// selectIndent is how much deeper the expressions of a SELECT are than its clauses
// (PRETTYINDENT_STD).
const selectIndent = 8

// View returns the text of a query as pg_get_viewdef gives it, pretty or not.
func View(q ast.Query, pretty bool) string {
	return string(printer{lines: true, bare: pretty}.appendQuery(nil, q))
}

// Condition returns the text of an expression as pg_get_constraintdef and pg_get_expr give
// it, pretty or not.
func Condition(e ast.Expr, pretty bool) string {
	return string(printer{lines: true, bare: pretty}.appendExpr(nil, e))
}

// appendInner appends a query that stands in an expression.
func (p printer) appendInner(dst []byte, q ast.Query) []byte {
	p.unnamed, p.nameless = true, false
	return p.appendQuery(dst, q)
}

func (p printer) deeper(columns int) printer {
	p.indent += columns
	return p
}

// newline begins a line, so many columns behind the indent.
func (p printer) newline(dst []byte, more int) []byte {
	dst = append(bytes.TrimSuffix(bytes.TrimRight(dst, " "), []byte("\n")), '\n')
	return append(dst, strings.Repeat(" ", max(p.indent+more, 0))...)
}

// clause appends the word that begins a clause, on a line of its own.
func (p printer) clause(dst []byte, word string, more int) []byte {
	if p.lines {
		dst = p.newline(dst, more)
	}
	return append(dst, word...)
}

// word appends a word with a blank in front, or in its stead on a new line.
func (p printer) word(dst []byte, word string) []byte {
	if p.lines {
		return append(p.newline(dst, 0), word[1:]...)
	}
	return append(dst, word...)
}

// blank appends the blank that PostgreSQL does not have before a list of columns.
func (p printer) blank(dst []byte) []byte {
	if p.lines {
		return dst
	}
	return append(dst, ' ')
}

func (p printer) open(dst []byte) []byte {
	if p.bare {
		return dst
	}
	return append(dst, '(')
}

func (p printer) close(dst []byte) []byte {
	if p.bare {
		return dst
	}
	return append(dst, ')')
}

// appendOperand appends an operand of parent, in parentheses where it needs them.
func (p printer) appendOperand(dst []byte, e, parent ast.Expr) []byte {
	if !p.bare || isSimple(spelled(e), parent) {
		return p.appendExpr(dst, e)
	}
	return append(p.appendExpr(append(dst, '('), e), ')')
}

// appendKeys appends what groups or sorts are by.
func (p printer) appendKeys(dst []byte, keys []ast.Expr, targets []ast.Target) []byte {
	for i, e := range keys {
		if i > 0 {
			dst = append(dst, ", "...)
		}
		dst = p.appendKey(dst, e, targets)
	}
	return dst
}

// appendKey appends one of them. PostgreSQL prints what an ordinal means, and calls in
// parentheses (get_rule_sortgroupclause).
func (p printer) appendKey(dst []byte, e ast.Expr, targets []ast.Target) []byte {
	if !p.lines {
		return p.appendExpr(dst, e)
	}
	e = meant(e, targets)
	switch e.(type) {
	case *ast.ColumnRef, *ast.Const, *ast.Grouping:
		return p.appendExpr(dst, e)
	case *ast.FuncCall:
	default:
		if !p.bare {
			return p.appendExpr(dst, e)
		}
	}
	return append(p.appendExpr(append(dst, '('), e), ')')
}

// meant returns the expression of the target that an ordinal or a name stands for, else e.
func meant(e ast.Expr, targets []ast.Target) ast.Expr {
	switch k := e.(type) {
	case *ast.Const:
		if n, err := strconv.Atoi(k.Raw); k.Kind == ast.Integer && err == nil && n > 0 && n <= len(targets) {
			return targets[n-1].Expr
		}
	case *ast.ColumnRef:
		for _, t := range targets {
			ref, ok := t.Expr.(*ast.ColumnRef)
			if len(k.Parts) == 1 && (t.Alias == k.Parts[0] || t.Alias == "" && ok && ref.Parts[len(ref.Parts)-1] == k.Parts[0]) {
				return t.Expr
			}
		}
	}
	return e
}

// typeNames are the names of types as format_type has them, by those of pg_type.
var typeNames = map[string]string{
	"bool": "boolean", "int2": "smallint", "int4": "integer", "int8": "bigint", "float4": "real", "float8": "double precision",
	"varchar": "character varying", "bpchar": "character", "timestamptz": "timestamp with time zone", "timetz": "time with time zone",
	"timestamp": "timestamp without time zone", "time": "time without time zone", "varbit": "bit varying",
}

// appendType appends the type of a cast.
func (p printer) appendType(dst []byte, t ast.TypeName) []byte {
	name := typeNames[t.Name.Parts[len(t.Name.Parts)-1]]
	if !p.lines || name == "" || name == "character" && len(t.Mods) == 0 || len(t.Name.Parts) > 1 || len(t.Mods) > 0 && strings.HasPrefix(name, "time") {
		return appendType(dst, t)
	}
	text := Type(t)
	dst = append(dst, name...)
	if rest := strings.IndexAny(text, "(["); rest >= 0 {
		dst = append(dst, text[rest:]...)
	}
	return dst
}

// spelled returns a condition as PostgreSQL keeps it: BETWEEN as two comparisons, a list as
// an array, LIKE as its operator.
func spelled(e ast.Expr) ast.Expr {
	switch e := e.(type) {
	case *ast.Between:
		one := compared(e, e.Lo, e.Hi)
		switch {
		case !e.Symmetric:
			return one
		case e.Not:
			return &ast.And{Args: []ast.Expr{one, compared(e, e.Hi, e.Lo)}}
		}
		return &ast.Or{Args: []ast.Expr{one, compared(e, e.Hi, e.Lo)}}
	case *ast.In:
		switch {
		case e.Query != nil && e.Not:
			in := *e
			in.Not = false
			return &ast.Not{X: &in}
		case e.Query != nil:
			return e
		case len(e.List) == 1:
			return &ast.Binary{Op: map[bool]string{false: "=", true: "<>"}[e.Not], L: e.X, R: e.List[0]}
		case e.Not:
			return &ast.Quantified{Op: "<>", All: true, X: e.X, Array: listed(e)}
		}
		return &ast.Quantified{Op: "=", X: e.X, Array: listed(e)}
	case *ast.Quantified:
		if e.Query != nil && e.Op == "=" && !e.All {
			return &ast.In{X: e.X, Query: e.Query}
		}
	case *ast.Like:
		op := map[string]string{"LIKE": "~~", "ILIKE": "~~*", "SIMILAR TO": "~"}[e.Kind]
		if e.Not {
			op = "!" + op
		}
		name, pattern := "like_escape", e.Pattern
		if e.Kind == "SIMILAR TO" {
			name = "similar_to_escape"
		}
		if e.Escape != nil || e.Kind == "SIMILAR TO" {
			call := &ast.FuncCall{Name: ast.Name{Parts: []string{name}}, Args: []ast.Arg{{Expr: pattern}}}
			if e.Escape != nil {
				call.Args = append(call.Args, ast.Arg{Expr: e.Escape})
			}
			pattern = call
		}
		return &ast.Binary{Op: op, L: e.X, R: pattern}
	}
	return e
}

// compared returns the comparisons that x [NOT] BETWEEN lo AND hi stands for.
func compared(e *ast.Between, lo, hi ast.Expr) ast.Expr {
	if e.Not {
		return &ast.Or{Args: []ast.Expr{&ast.Binary{Op: "<", L: e.X, R: lo}, &ast.Binary{Op: ">", L: e.X, R: hi}}}
	}
	return &ast.And{Args: []ast.Expr{&ast.Binary{Op: ">=", L: e.X, R: lo}, &ast.Binary{Op: "<=", L: e.X, R: hi}}}
}

// number returns a number that is negative or too long for an integer as a text with its type, in
// which get_const_expr writes it.
func number(c *ast.Const) *ast.Const {
	n, err := strconv.ParseInt(c.Raw, 10, 64)
	as := "integer"
	switch {
	case c.As != "", c.Kind != ast.Integer && c.Kind != ast.Decimal, c.Kind == ast.Decimal && c.Raw[0] != '-':
		return c
	case err != nil:
		as = "numeric"
	case n != int64(int32(n)):
		as = "bigint"
	case n >= 0:
		return c
	}
	return &ast.Const{Kind: ast.String, Raw: c.Raw, As: as}
}

// listed returns the list of an IN as an array: one of varchar is compared as text.
func listed(e *ast.In) ast.Expr {
	list := &ast.Array{Elems: e.List}
	if isType(e.X, "text") && isType(e.List[0], "varchar") {
		return &ast.Cast{X: list, Type: ast.TypeName{Name: ast.Name{Parts: []string{"text"}}, Dims: 1}}
	}
	return list
}

// isType reports whether e is a cast to the type of this name, without a modifier.
func isType(e ast.Expr, name string) bool {
	c, ok := e.(*ast.Cast)
	return ok && len(c.Type.Mods) == 0 && c.Type.Dims == 0 && len(c.Type.Name.Parts) == 1 && c.Type.Name.Parts[0] == name
}

// isSimple reports whether an operand of parent is clear without parentheses: isSimpleNode
// of ruleutils.c.
func isSimple(e, parent ast.Expr) bool {
	within := func(logic bool) bool { // what has parentheses or brackets of its own
		switch parent.(type) {
		case *ast.FuncCall, *ast.Subscript, *ast.Array, *ast.Row, *ast.Case:
			return true
		case *ast.And, *ast.Or, *ast.Not:
			return logic
		}
		return false
	}
	switch e := e.(type) {
	case *ast.Field:
		_, field := parent.(*ast.Field)
		return !field
	case *ast.Cast:
		return isSimple(e.X, e)
	case *ast.Binary:
		if above, ok := parent.(*ast.Binary); ok {
			return binds(e, above)
		}
		return within(true)
	case *ast.Unary, *ast.Subquery, *ast.Exists, *ast.IsTest, *ast.IsDistinct, *ast.ArrayQuery:
		return within(true)
	case *ast.In:
		return within(true)
	case *ast.Quantified:
		return e.Query != nil && within(true)
	case *ast.Or:
		_, or := parent.(*ast.Or)
		return or || within(false)
	case *ast.And, *ast.Not:
		_, not := parent.(*ast.Not)
		return within(true) && !not
	case *ast.Collate:
		return false
	}
	return true
}

// binds reports whether e, an operand of above, is clear by the rules of arithmetic.
func binds(e, above *ast.Binary) bool {
	levels := map[string]int{"+": 1, "-": 1, "*": 2, "/": 2, "%": 2}
	mine, its := levels[e.Op], levels[above.Op]
	switch {
	case mine == 0 || its == 0:
		return false
	case mine == 1 && its > 1:
		return false
	case mine > 1 && its == 1:
		return true
	}
	return ast.Expr(e) == above.L
}
