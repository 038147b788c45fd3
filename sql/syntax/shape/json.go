package shape

import (
	"strings"

	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/ast"
	"github.com/dejaq/fasti/sql/syntax/lex"
)

// The words of SQL/JSON are no keywords here, as in PostgreSQL 15, so that tables and users' functions
// can keep such names. A call without any clause of SQL/JSON therefore stays a plain call, and the
// binder decides what it means.

// jsonCall reads the arguments of an SQL/JSON function.
type jsonCall struct {
	*parser
	node   *ast.FuncCall
	syntax ast.JSONSyntax
	height int32
}

// jsonArguments reads the parentheses after the name of an SQL/JSON function. ok is false, and nothing
// has been read, for another function.
func (p *parser) jsonArguments(node *ast.FuncCall) (list argumentList, ok bool) {
	name := node.Name.Parts[0]
	if len(node.Name.Parts) > 1 || !strings.HasPrefix(name, "json") || p.WordAhead(1, lex.KwVariadic) {
		return list, false
	}
	c := jsonCall{parser: p, node: node}
	var read func() (isPlain bool)
	switch name {
	case "json", "json_scalar", "json_serialize", "json_object", "json_objectagg", "json_array", "json_arrayagg":
		read = c.constructor
	case "json_value", "json_query", "json_exists", "json_table":
		read = c.pathQuery
	default:
		return list, false
	}
	p.enter()
	outer, outerSubstring := p.bExpr, p.inSubstring
	p.bExpr, p.inSubstring = false, false
	p.Expect(lex.LParen)
	if isPlain := read(); !isPlain || len(c.syntax.Formatted) > 0 {
		node.JSON = &c.syntax
	}
	p.Expect(lex.RParen)
	p.bExpr, p.inSubstring = outer, outerSubstring
	p.leave()
	return argumentList{height: c.height, named: -1, ordered: -1}, true
}

// acceptNames takes the words if they all follow. They need not be keywords.
func (p *parser) acceptNames(words ...string) bool {
	for k, word := range words {
		if t := p.Ahead(k); t.Kind != lex.Ident || t.Text != word {
			return false
		}
	}
	for range words {
		p.Next()
	}
	return true
}

func (p *parser) expectNames(words ...string) {
	for _, word := range words {
		if !p.acceptNames(word) {
			p.Fail()
		}
	}
}

// value reads an expression with an optional FORMAT JSON, and returns its index in the arguments.
func (c *jsonCall) value() int {
	if len(c.node.Args) > 0 {
		c.emit(",")
	}
	c.height = max(c.height, c.argument(c.node))
	i := len(c.node.Args) - 1
	if c.formatJSON() {
		c.syntax.Formatted = append(c.syntax.Formatted, i)
	}
	return i
}

func (p *parser) formatJSON() bool {
	if !p.acceptNames("format", "json") {
		return false
	}
	if pos := p.Pos(); p.acceptNames("encoding") && !strings.EqualFold(p.ColID(), "utf8") {
		p.raiseLater(sqlerr.NotSupported("a JSON encoding other than UTF8").At(pos))
	}
	return true
}

// uniqueKeys reads WITH or WITHOUT UNIQUE [KEYS], and reports whether it was WITH.
func (p *parser) uniqueKeys() bool {
	with := p.acceptNames("with", "unique")
	if with || p.acceptNames("without", "unique") {
		p.acceptNames("keys")
	}
	return with
}

func (c *jsonCall) constructor() (isPlain bool) {
	name, hasPairs := c.node.Name.Parts[0], false
	switch {
	case c.Is(lex.RParen), c.IsWord(lex.KwReturning):
	case name == "json_array" && (c.IsWord(lex.KwSelect) || c.IsWord(lex.KwWith) || c.IsWord(lex.KwTable) || c.IsWord(lex.KwValues)):
		c.open(&ast.ArrayQuery{Node: c.node.Node})
		c.emit("(")
		c.height = c.grow(c.query().height, 0)
		c.emit("))")
		c.node.Args, c.syntax.OfQuery = make([]ast.Arg, 1), true
	default:
		for more := true; more; more = c.Accept(lex.Comma) {
			isFirst := c.value() == 0
			isPair := strings.HasPrefix(name, "json_object") && (isFirst || hasPairs) && (c.Accept(lex.Colon) || c.acceptNames("value"))
			if hasPairs && !isPair {
				c.Fail()
			}
			if hasPairs = isPair; isPair {
				c.value()
			}
		}
		if name == "json_arrayagg" && c.IsWord(lex.KwOrder) {
			c.emit(",")
			var height int32
			c.node.OrderBy, height = c.orderItems()
			c.height = max(c.height, height)
		}
	}
	start := c.I
	// Only the plain function json_object has arguments that are no pairs.
	if strings.HasPrefix(name, "json_object") && !hasPairs && len(c.node.Args) > 0 {
		return true
	}
	if c.acceptNames("null", "on", "null") {
		c.syntax.OnNull = "NULL"
	} else if c.acceptNames("absent", "on", "null") {
		c.syntax.OnNull = "ABSENT"
	}
	c.syntax.UniqueKeys = c.uniqueKeys()
	c.returningType()
	return c.I == start && !hasPairs && !c.syntax.OfQuery
}

func (c *jsonCall) returningType() {
	if c.AcceptWord(lex.KwReturning) {
		t := c.typeName()
		c.syntax.Result.Type, c.syntax.Result.IsFormatted = &t, c.formatJSON()
	}
}

// pathQuery reads the arguments of JSON_VALUE, JSON_QUERY, JSON_EXISTS and JSON_TABLE.
func (c *jsonCall) pathQuery() (isPlain bool) {
	if c.Is(lex.RParen) {
		return true
	}
	result := &c.syntax.Result
	result.Pos = c.node.Pos
	c.value()
	next := c.Ahead(2)
	isTable := c.node.Name.Parts[0] == "json_table" && c.Ahead(1).Kind == lex.String && next.Kind == lex.Ident
	if isTable {
		c.Expect(lex.Comma)
		c.namedPath(result)
	}
	for !isTable && c.Accept(lex.Comma) {
		c.value()
	}
	start := c.I
	if !isTable && len(c.node.Args) != 2 {
		return true
	}
	for more := c.acceptNames("passing"); more; more = c.Accept(lex.Comma) {
		arg := c.value()
		c.ExpectWord(lex.KwAs)
		c.syntax.Passing = append(c.syntax.Passing, ast.JSONVariable{Name: c.Label(), Arg: arg})
	}
	switch {
	case isTable:
		result.Columns = c.columns()
	case c.IsName("columns"):
		c.Raisef(sqlerr.FeatureNotSupported, c.Pos(), "only string constants are supported in JSON_TABLE path specification")
	default:
		c.returningType()
	}
	c.behaviors(result)
	return c.I == start
}

func (c *jsonCall) path() *string {
	text := c.Expect(lex.String).Text
	return &text
}

func (c *jsonCall) namedPath(r *ast.JSONResult) {
	if r.Path = c.path(); c.AcceptWord(lex.KwAs) {
		r.Name = c.ColID()
	}
}

// columns reads COLUMNS (…) of JSON_TABLE.
func (c *jsonCall) columns() (list []ast.JSONResult) {
	c.enter()
	c.expectNames("columns")
	c.Expect(lex.LParen)
	for more := true; more; more = c.Accept(lex.Comma) {
		list = append(list, c.column())
	}
	c.Expect(lex.RParen)
	c.leave()
	return list
}

func (c *jsonCall) column() ast.JSONResult {
	r := ast.JSONResult{Pos: c.Pos()}
	if c.acceptNames("nested", "path") || c.Ahead(1).Kind == lex.String && c.acceptNames("nested") {
		r.Kind = "NESTED"
		c.namedPath(&r)
		r.Columns = c.columns()
		return r
	}
	if r.Name = c.ColID(); c.acceptNames("for", "ordinality") {
		r.Kind = "ORDINALITY"
		return r
	}
	t := c.typeName()
	if r.Type, r.IsFormatted = &t, c.formatJSON(); c.acceptNames("exists") {
		r.Kind = "EXISTS"
	}
	if c.acceptNames("path") {
		r.Path = c.path()
	}
	c.behaviors(&r)
	return r
}

// behaviors reads the clauses WRAPPER, QUOTES, ON EMPTY and ON ERROR.
func (c *jsonCall) behaviors(r *ast.JSONResult) {
	switch {
	case c.acceptNames("without"):
		r.Wrapper = "WITHOUT"
	case c.acceptNames("with", "conditional"):
		r.Wrapper = "WITH CONDITIONAL"
	case c.acceptNames("with", "unconditional"), c.acceptNames("with"):
		r.Wrapper = "WITH UNCONDITIONAL"
	}
	if r.Wrapper != "" {
		c.acceptNames("array")
		c.expectNames("wrapper")
	}
	if word := c.Tok().Text; c.acceptNames("keep", "quotes") || c.acceptNames("omit", "quotes") {
		r.Quotes = strings.ToUpper(word)
		c.acceptNames("on", "scalar", "string")
	}
	behavior := c.behavior()
	if behavior.Kind != "" && c.acceptNames("on", "empty") {
		r.OnEmpty, behavior = behavior, c.behavior()
	}
	if r.OnError = behavior; behavior.Kind != "" {
		c.expectNames("on", "error")
	}
}

func (c *jsonCall) behavior() ast.JSONBehavior {
	switch {
	case c.acceptNames("default"):
		return ast.JSONBehavior{Kind: "DEFAULT", Arg: c.value()}
	case c.acceptNames("empty", "object"):
		return ast.JSONBehavior{Kind: "EMPTY OBJECT"}
	case c.acceptNames("empty", "array"), c.acceptNames("empty"):
		return ast.JSONBehavior{Kind: "EMPTY ARRAY"}
	}
	for _, word := range [...]string{"null", "error", "true", "false", "unknown"} {
		if c.acceptNames(word) {
			return ast.JSONBehavior{Kind: strings.ToUpper(word)}
		}
	}
	return ast.JSONBehavior{}
}

// jsonPredicate reads what follows IS [NOT] JSON, and returns the words for ast.IsTest.
func (p *parser) jsonPredicate() string {
	what := "JSON"
	if word := p.Tok().Text; p.acceptNames("object") || p.acceptNames("array") || p.acceptNames("scalar") {
		what += " " + strings.ToUpper(word)
	} else {
		p.acceptNames("value")
	}
	if p.uniqueKeys() {
		what += " WITH UNIQUE KEYS"
	}
	return what
}
