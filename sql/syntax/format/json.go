package format

import (
	"slices"
	"strings"

	"github.com/dejaq/fasti/sql/syntax/ast"
)

// jsonPrinter prints a call that has clauses of SQL/JSON.
type jsonPrinter struct {
	printer
	call *ast.FuncCall
}

// appendCall appends the name and the parentheses.
func (p jsonPrinter) appendCall(dst []byte) []byte {
	f, syntax := p.call, p.call.JSON
	name := f.Name.Parts[0]
	dst = append(append(dst, strings.ToUpper(name)...), '(')
	switch {
	case syntax.Result.Columns != nil:
		dst = appendJSONPath(append(p.appendValue(dst, 0), ", "...), syntax.Result)
	case (name == "json_value" || name == "json_query" || name == "json_exists" || name == "json_table") && len(f.Args) > 1:
		dst = p.appendValue(append(p.appendValue(dst, 0), ", "...), 1)
	case syntax.OfQuery:
		if query, ok := f.Args[0].Expr.(*ast.ArrayQuery); ok {
			dst = p.appendInner(dst, query.Query)
		}
	default:
		for i := range f.Args {
			isValue := i%2 == 1 && strings.HasPrefix(name, "json_object")
			dst = p.appendValue(appendIf(appendIf(dst, isValue, " : "), i > 0 && !isValue, ", "), i)
		}
	}
	if len(f.OrderBy) > 0 && !f.WithinGroup {
		dst = p.appendOrderBy(append(dst, ' '), f.OrderBy, nil)
	}
	for i, v := range syntax.Passing {
		dst = p.appendValue(appendIf(appendIf(dst, i == 0, " PASSING "), i > 0, ", "), v.Arg)
		dst = AppendIdent(append(dst, " AS "...), v.Name)
	}
	dst = appendIf(dst, syntax.OnNull != "", " "+syntax.OnNull+" ON NULL")
	dst = appendIf(dst, syntax.UniqueKeys, " WITH UNIQUE KEYS")
	if t := syntax.Result.Type; t != nil {
		dst = appendIf(p.appendType(append(dst, " RETURNING "...), *t), syntax.Result.IsFormatted, " FORMAT JSON")
	}
	return append(p.appendBehaviors(p.appendColumns(dst, syntax.Result.Columns), syntax.Result), ')')
}

func (p jsonPrinter) appendValue(dst []byte, i int) []byte {
	return appendIf(p.appendExpr(dst, p.call.Args[i].Expr), slices.Contains(p.call.JSON.Formatted, i), " FORMAT JSON")
}

func appendJSONPath(dst []byte, r ast.JSONResult) []byte {
	if dst = append(dst, String(*r.Path)...); r.Name != "" {
		dst = AppendIdent(append(dst, " AS "...), r.Name)
	}
	return dst
}

func (p jsonPrinter) appendColumns(dst []byte, columns []ast.JSONResult) []byte {
	for i, c := range columns {
		switch dst = appendIf(appendIf(dst, i == 0, " COLUMNS ("), i > 0, ", "); c.Kind {
		case "NESTED":
			dst = p.appendColumns(appendJSONPath(append(dst, "NESTED PATH "...), c), c.Columns)
		case "ORDINALITY":
			dst = append(AppendIdent(dst, c.Name), " FOR ORDINALITY"...)
		default:
			dst = p.appendType(append(AppendIdent(dst, c.Name), ' '), *c.Type)
			dst = appendIf(appendIf(dst, c.IsFormatted, " FORMAT JSON"), c.Kind == "EXISTS", " EXISTS")
			if c.Path != nil {
				dst = append(append(dst, " PATH "...), String(*c.Path)...)
			}
			dst = p.appendBehaviors(dst, c)
		}
	}
	return appendIf(dst, len(columns) > 0, ")")
}

func (p jsonPrinter) appendBehaviors(dst []byte, r ast.JSONResult) []byte {
	dst = appendIf(dst, r.Wrapper != "", " "+r.Wrapper+" WRAPPER")
	dst = appendIf(dst, r.Quotes != "", " "+r.Quotes+" QUOTES")
	return p.appendBehavior(p.appendBehavior(dst, r.OnEmpty, " ON EMPTY"), r.OnError, " ON ERROR")
}

func (p jsonPrinter) appendBehavior(dst []byte, b ast.JSONBehavior, when string) []byte {
	if b.Kind == "" {
		return dst
	}
	if dst = append(append(dst, ' '), b.Kind...); b.Kind == "DEFAULT" {
		dst = p.appendValue(append(dst, ' '), b.Arg)
	}
	return append(dst, when...)
}
