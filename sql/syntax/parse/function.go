package parse

import (
	"github.com/dejaq/fasti/sql/syntax/ast"
	"github.com/dejaq/fasti/sql/syntax/lex"
	"github.com/dejaq/fasti/sql/syntax/utility"
)

// FunctionBody returns the statements of a function in the language SQL. If standard is set, body
// is "RETURN expression", which comes back as a SELECT, or "BEGIN ATOMIC … END".
func FunctionBody(body string, standard bool) (list []ast.Stmt, err error) {
	if !standard {
		parsed, err := Parse(body, Options{})
		for _, s := range parsed {
			list = append(list, s.AST)
		}
		return list, err
	}
	r := (&Options{}).reader()
	err = withCursor(body, nil, func(c *lex.Cursor) error {
		stmts, res, err := utility.StandardBody(c, &r)
		if err != nil {
			return err
		}
		if res.Later != nil {
			return res.Later
		}
		list = stmts
		return end(c, lex.EOF)
	})
	return list, err
}
