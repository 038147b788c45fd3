package format

import (
	"strings"

	"github.com/dejaq/fasti/sql/syntax/ast"
)

// Stmt returns the statement's text. That of an Unsupported is its command tag:
// the tree does not know more.
func Stmt(s ast.Stmt) string { return string(printer{}.appendStmt(nil, s)) }

// AppendStmt appends the statement's text to dst.
func (p printer) appendStmt(dst []byte, s ast.Stmt) []byte {
	switch s := s.(type) {
	case ast.Query:
		return p.appendQuery(dst, s)
	case *ast.Insert:
		return p.appendInsert(dst, s)
	case *ast.Update:
		dst = p.appendWith(dst, s.With)
		dst = p.appendTable(append(dst, "UPDATE "...), s.Table)
		dst = p.appendSet(append(dst, " SET "...), s.Set)
		dst = p.appendFrom(dst, " FROM ", s.From)
		dst = p.appendClause(dst, " WHERE ", s.Where)
		dst = p.appendTail(dst, &s.Tail, nil)
		return p.appendReturning(dst, s.Returning, s.Versions, s.ReturningNothing)
	case *ast.Delete:
		dst = p.appendWith(dst, s.With)
		dst = p.appendTable(append(dst, "DELETE FROM "...), s.Table)
		dst = p.appendFrom(dst, " USING ", s.Using)
		dst = p.appendClause(dst, " WHERE ", s.Where)
		dst = p.appendTail(dst, &s.Tail, nil)
		return p.appendReturning(dst, s.Returning, s.Versions, s.ReturningNothing)
	case *ast.Merge:
		return p.appendReturning(p.appendMerge(dst, s), s.Returning, s.Versions, false)
	}
	return appendUtility(dst, s)
}

func (p printer) appendMerge(dst []byte, s *ast.Merge) []byte {
	dst = p.appendWith(dst, s.With)
	dst = p.appendTable(append(dst, "MERGE INTO "...), s.Table)
	dst = p.appendFrom(dst, " USING ", []ast.TableExpr{s.Source})
	dst = p.appendClause(dst, " ON ", s.On)
	for i := range s.Whens {
		w := &s.Whens[i]
		dst = append(dst, " WHEN "...)
		dst = appendIf(dst, !w.Matched || w.BySource, "NOT ")
		dst = p.appendClause(appendIf(append(dst, "MATCHED"...), w.BySource, " BY SOURCE"), " AND ", w.Cond)
		dst = append(dst, " THEN "...)
		switch w.Action {
		case "NOTHING":
			dst = append(dst, "DO NOTHING"...)
		case "DELETE":
			dst = append(dst, "DELETE"...)
		case "UPDATE":
			dst = p.appendSet(append(dst, "UPDATE SET "...), w.Set)
		case "INSERT":
			dst = append(dst, "INSERT"...)
			if w.Cols != nil {
				dst = appendColumns(append(dst, ' '), w.Cols)
			}
			if w.Overriding != "" {
				dst = append(append(append(dst, " OVERRIDING "...), w.Overriding...), " VALUE"...)
			}
			if w.Values == nil {
				dst = append(dst, " DEFAULT VALUES"...)
				break
			}
			dst = append(p.appendList(append(dst, " VALUES ("...), w.Values), ')')
		}
	}
	return dst
}

func (p printer) appendInsert(dst []byte, s *ast.Insert) []byte {
	dst = p.appendWith(dst, s.With)
	if s.Upsert {
		dst = append(dst, "UPSERT INTO "...)
	} else {
		dst = append(dst, "INSERT INTO "...)
	}
	dst = appendName(dst, s.Table)
	if s.Alias != "" {
		dst = AppendIdent(append(dst, " AS "...), s.Alias)
	}
	switch {
	case s.Parts != nil:
		dst = append(dst, " ("...)
		for i, c := range s.Cols {
			if i > 0 {
				dst = append(dst, ", "...)
			}
			if s.Parts[i] != nil {
				dst = p.appendExpr(dst, s.Parts[i])
			} else {
				dst = appendName(dst, c)
			}
		}
		dst = append(dst, ')')
	case s.Cols != nil:
		dst = appendColumns(append(dst, ' '), s.Cols)
	}
	if s.Overriding != "" {
		dst = append(append(append(dst, " OVERRIDING "...), s.Overriding...), " VALUE"...)
	}
	if s.Source == nil {
		dst = append(dst, " DEFAULT VALUES"...)
	} else {
		dst = p.appendQuery(append(dst, ' '), s.Source)
	}
	if c := s.OnConflict; c != nil {
		dst = p.appendConflict(dst, c)
	}
	return p.appendReturning(dst, s.Returning, s.Versions, s.ReturningNothing)
}

func appendColumns(dst []byte, cols []ast.Name) []byte {
	dst = append(dst, '(')
	for i, c := range cols {
		if i > 0 {
			dst = append(dst, ", "...)
		}
		dst = appendName(dst, c)
	}
	return append(dst, ')')
}

func (p printer) appendConflict(dst []byte, c *ast.OnConflict) []byte {
	dst = append(dst, " ON CONFLICT"...)
	if c.Constraint != "" {
		dst = AppendIdent(append(dst, " ON CONSTRAINT "...), c.Constraint)
	}
	for i, e := range c.Target {
		if i == 0 {
			dst = append(dst, " ("...)
		} else {
			dst = append(dst, ", "...)
		}
		dst = p.appendConflictItem(dst, e)
	}
	if c.Target != nil {
		dst = append(dst, ')')
		dst = p.appendClause(dst, " WHERE ", c.Where)
	}
	if c.Nothing {
		return append(dst, " DO NOTHING"...)
	}
	dst = p.appendSet(append(dst, " DO UPDATE SET "...), c.Update)
	return p.appendClause(dst, " WHERE ", c.UpdateIf)
}

func (p printer) appendConflictItem(dst []byte, e ast.Expr) []byte {
	switch e := e.(type) {
	case *ast.ColumnRef:
		return p.appendExpr(dst, e)
	case *ast.Collate:
		dst = p.appendConflictItem(dst, e.X)
		return appendName(append(dst, " COLLATE "...), e.Collation)
	}
	dst = p.appendExpr(append(dst, '('), e)
	return append(dst, ')')
}

func (p printer) appendSet(dst []byte, set []ast.Assignment) []byte {
	for i, a := range set {
		if i > 0 {
			dst = append(dst, ", "...)
		}
		switch {
		case a.Multiple:
			dst = appendColumns(dst, a.Cols)
		case a.Target != nil:
			dst = p.appendExpr(dst, a.Target)
		default:
			dst = appendName(dst, a.Cols[0])
		}
		dst = p.appendExpr(append(dst, " = "...), a.Value)
	}
	return dst
}

func (p printer) appendReturning(dst []byte, targets []ast.Target, v ast.RowVersions, nothing bool) []byte {
	switch {
	case nothing:
		return append(dst, " RETURNING NOTHING"...)
	case targets != nil:
		var names []string
		if v.Old != "" {
			names = append(names, "OLD AS "+Ident(v.Old))
		}
		if v.New != "" {
			names = append(names, "NEW AS "+Ident(v.New))
		}
		dst = appendIf(append(dst, " RETURNING"...), names != nil, " WITH ("+strings.Join(names, ", ")+")")
		return p.appendTargets(dst, targets)
	}
	return dst
}
