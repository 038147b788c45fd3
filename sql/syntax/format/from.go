package format

import "github.com/dejaq/fasti/sql/syntax/ast"

// appendFrom appends the word and the items behind it, if there are any.
func (p printer) appendFrom(dst []byte, word string, items []ast.TableExpr) []byte {
	for i, t := range items {
		switch {
		case i == 0:
			dst = p.clause(dst, word, 2-selectIndent)
		case p.lines:
			dst = p.newline(append(dst, ','), 4-selectIndent)
		default:
			dst = append(dst, ", "...)
		}
		dst = p.appendTable(dst, t)
	}
	return dst
}

func (p printer) appendTable(dst []byte, t ast.TableExpr) []byte {
	switch t := t.(type) {
	case *ast.TableRef:
		return p.appendTableRef(dst, t)
	case *ast.SubqueryRef:
		if t.Lateral {
			dst = append(dst, "LATERAL "...)
		}
		in := p
		in.unnamed, in.nameless = false, false
		dst = in.appendQuery(append(dst, '('), t.Query)
		return p.appendAlias(append(dst, ')'), t.Alias)
	case *ast.FuncRef:
		return p.appendFuncRef(dst, t)
	case *ast.JoinExpr:
		return p.appendJoin(dst, t)
	}
	return dst
}

func (p printer) appendAlias(dst []byte, a ast.TableAlias) []byte {
	if a.Name == "" {
		return dst
	}
	if !p.lines {
		dst = append(dst, " AS"...)
	}
	dst = AppendIdent(append(dst, ' '), a.Name)
	if a.Cols != nil {
		dst = appendNames(p.blank(dst), a.Cols)
	}
	return dst
}

func (p printer) appendTableRef(dst []byte, t *ast.TableRef) []byte {
	if t.Only {
		dst = append(dst, "ONLY "...)
	}
	dst = appendName(dst, t.Name)
	if t.Index != "" {
		dst = AppendIdent(append(dst, '@'), t.Index)
	}
	dst = p.appendAlias(dst, t.Alias)
	if s := t.Sample; s != nil {
		dst = appendFunctionName(append(dst, " TABLESAMPLE "...), s.Name.Parts)
		dst = append(dst, " ("...)
		for i, a := range s.Args {
			if i > 0 {
				dst = append(dst, ", "...)
			}
			dst = p.appendExpr(dst, a.Expr)
		}
		dst = append(dst, ')')
		if t.Repeatable != nil {
			dst = p.appendExpr(append(dst, " REPEATABLE ("...), t.Repeatable)
			dst = append(dst, ')')
		}
	}
	return dst
}

func (p printer) appendFuncRef(dst []byte, t *ast.FuncRef) []byte {
	if t.Lateral {
		dst = append(dst, "LATERAL "...)
	}
	if len(t.Funcs) == 1 && t.FuncDefs == nil {
		dst = p.appendCall(dst, t.Funcs[0])
	} else {
		dst = append(dst, "ROWS FROM ("...)
		for i, f := range t.Funcs {
			if i > 0 {
				dst = append(dst, ", "...)
			}
			dst = p.appendCall(dst, f)
			if t.FuncDefs != nil && t.FuncDefs[i] != nil {
				dst = appendColDefs(append(dst, " AS "...), t.FuncDefs[i])
			}
		}
		dst = append(dst, ')')
	}
	if t.Ordinality {
		dst = append(dst, " WITH ORDINALITY"...)
	}
	if t.ColDefs == nil {
		return p.appendAlias(dst, t.Alias)
	}
	dst = append(dst, " AS "...)
	if t.Alias.Name != "" {
		dst = append(AppendIdent(dst, t.Alias.Name), ' ')
	}
	return appendColDefs(dst, t.ColDefs)
}

func appendColDefs(dst []byte, defs []ast.ColDef) []byte {
	for i, c := range defs {
		if i == 0 {
			dst = append(dst, '(')
		} else {
			dst = append(dst, ", "...)
		}
		dst = appendType(append(AppendIdent(dst, c.Name), ' '), c.Type)
	}
	return append(dst, ')')
}

// appendJoin appends a join. One with an alias stands in parentheses, and so does
// one on the right side of another; as PostgreSQL prints them all do.
func (p printer) appendJoin(dst []byte, j *ast.JoinExpr) []byte {
	closed := j.Alias.Name != "" || p.lines && !p.bare
	if closed {
		dst = append(dst, '(')
	}
	dst = p.appendTable(dst, j.Left)
	word := " "
	if j.Natural {
		word += "NATURAL "
	}
	if j.Asof {
		word += "ASOF "
	}
	if j.Kind != "INNER" {
		word += j.Kind + " "
	}
	dst = p.clause(dst, word+"JOIN ", 4-selectIndent)
	if r, ok := j.Right.(*ast.JoinExpr); ok && r.Alias.Name == "" && !(p.lines && !p.bare) {
		dst = append(p.appendTable(append(dst, '('), r), ')')
	} else {
		dst = p.appendTable(dst, j.Right)
	}
	if j.On != nil && p.lines && !p.bare {
		dst = append(p.appendExpr(append(dst, " ON ("...), j.On), ')')
	} else {
		dst = p.appendClause(dst, " ON ", j.On)
	}
	if j.Using != nil {
		dst = appendNames(append(dst, " USING "...), j.Using)
		if j.UsingAlias != "" {
			dst = AppendIdent(append(dst, " AS "...), j.UsingAlias)
		}
	}
	dst = p.appendClause(dst, " TOLERANCE ", j.Tolerance)
	if closed {
		dst = append(dst, ')')
	}
	return p.appendAlias(dst, j.Alias)
}
