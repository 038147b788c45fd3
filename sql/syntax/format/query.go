package format

import "github.com/dejaq/fasti/sql/syntax/ast"

// appendQuery appends the query's text to dst.
func (p printer) appendQuery(dst []byte, q ast.Query) []byte {
	switch q := q.(type) {
	case *ast.Select:
		dst = p.appendWith(dst, q.With)
		dst = p.appendSelect(dst, q)
		return p.appendTail(dst, &q.Tail, q.Targets)
	case *ast.Values:
		dst = p.appendWith(dst, q.With)
		if p.lines {
			dst = append(dst, ' ')
		}
		dst = append(dst, "VALUES "...)
		for i, row := range q.Rows {
			if i > 0 {
				dst = append(dst, ", "...)
			}
			dst = append(dst, '(')
			for k, e := range row {
				if k > 0 {
					dst = p.blank(append(dst, ','))
				}
				dst = p.appendExpr(dst, e)
			}
			dst = append(dst, ')')
		}
		return p.appendTail(dst, &q.Tail, nil)
	case *ast.SetOp:
		dst = p.appendWith(dst, q.With)
		dst = p.appendSetOp(dst, q)
		p.indent = max(p.indent-selectIndent, 0)
		return p.appendTail(dst, &q.Tail, nil)
	}
	return dst
}

// appendSetOp appends a set operation without what may stand around it.
func (p printer) appendSetOp(dst []byte, q *ast.SetOp) []byte {
	op := q.Op + " "
	if q.All {
		op += "ALL "
	}
	if !p.lines {
		dst = append(p.appendArm(dst, q.Left), ' ')
		return p.appendArm(append(dst, op...), q.Right)
	}
	if l, ok := q.Left.(*ast.SetOp); ok && l.With == nil && isEmptyTail(&l.Tail) && (l.Op != q.Op || l.All != q.All) {
		in := p.deeper(selectIndent)
		dst = in.appendSetOp(in.newline(append(dst, '('), 0), l)
		dst = append(p.newline(dst, 0), ") "...)
	} else {
		dst = p.newline(p.appendArm(dst, q.Left), 0)
	}
	dst = append(dst, op...)
	p.nameless = true
	if r, ok := q.Right.(*ast.SetOp); ok && r.With == nil && isEmptyTail(&r.Tail) {
		in := p.deeper(selectIndent)
		dst = in.appendSetOp(in.newline(append(dst, '('), 0), r)
		return append(p.newline(dst, 0), ')')
	}
	return p.appendArm(p.newline(dst, 0), q.Right)
}

// appendArm appends an operand of a set operation.
func (p printer) appendArm(dst []byte, q ast.Query) []byte {
	switch q := q.(type) {
	case *ast.Select:
		if q.With == nil && isEmptyTail(&q.Tail) {
			return p.appendQuery(dst, q)
		}
	case *ast.SetOp:
		if p.lines && q.With == nil && isEmptyTail(&q.Tail) {
			return p.appendSetOp(dst, q)
		}
	}
	dst = p.appendQuery(append(dst, '('), q)
	return append(dst, ')')
}

func isEmptyTail(t *ast.Tail) bool {
	return t.OrderBy == nil && t.Limit == nil && t.Offset == nil && t.Locks == nil
}

func (p printer) appendWith(dst []byte, w *ast.With) []byte {
	if w == nil {
		return dst
	}
	if p.lines {
		dst = append(dst, ' ')
	}
	dst = append(dst, "WITH "...)
	if w.Recursive {
		dst = append(dst, "RECURSIVE "...)
	}
	in := p.deeper(selectIndent)
	in.unnamed, in.nameless = false, false
	for i, c := range w.CTEs {
		if i > 0 {
			dst = append(dst, ", "...)
		}
		dst = AppendIdent(dst, c.Name)
		if c.Cols != nil {
			dst = appendNames(p.blank(dst), c.Cols)
		}
		dst = append(dst, " AS "...)
		if c.Materialized != nil {
			if !*c.Materialized {
				dst = append(dst, "NOT "...)
			}
			dst = append(dst, "MATERIALIZED "...)
		}
		dst = append(dst, '(')
		if p.lines {
			dst = in.newline(in.appendStmt(in.newline(dst, 0), c.Stmt), 0)
		} else {
			dst = p.appendStmt(dst, c.Stmt)
		}
		dst = append(dst, ')')
		if s := c.Search; s != nil {
			order := " SEARCH DEPTH FIRST BY "
			if s.Breadth {
				order = " SEARCH BREADTH FIRST BY "
			}
			dst = appendIdents(append(dst, order...), s.By)
			dst = AppendIdent(append(dst, " SET "...), s.Set)
		}
		if y := c.Cycle; y != nil {
			dst = appendIdents(append(dst, " CYCLE "...), y.Cols)
			dst = AppendIdent(append(dst, " SET "...), y.Mark)
			if y.To != nil {
				dst = p.appendExpr(append(dst, " TO "...), y.To)
				dst = p.appendExpr(append(dst, " DEFAULT "...), y.Default)
			}
			dst = AppendIdent(append(dst, " USING "...), y.Path)
		}
	}
	if p.lines {
		return p.newline(dst, 0)
	}
	return append(dst, ' ')
}

func (p printer) appendSelect(dst []byte, s *ast.Select) []byte {
	if p.lines {
		dst = append(dst, ' ')
	}
	dst = append(dst, "SELECT"...)
	outer := p
	p = p.deeper(selectIndent) // of the expressions
	if s.Distinct {
		dst = append(dst, " DISTINCT"...)
		if s.DistinctOn != nil {
			dst = p.appendKeys(append(dst, " ON ("...), s.DistinctOn, s.Targets)
			dst = append(dst, ')')
		}
	}
	dst = p.appendTargets(dst, s.Targets)
	if s.Into != nil {
		dst = append(dst, " INTO "...)
		dst = appendIf(dst, s.Into.Temp, "TEMPORARY ")
		dst = appendIf(dst, s.Into.Unlogged, "UNLOGGED ")
		dst = appendName(dst, s.Into.Name)
	}
	dst = p.appendFrom(dst, " FROM ", s.From)
	dst = p.appendClause(dst, " AS OF SYSTEM TIME ", s.AsOf)
	if s.Where != nil {
		dst = p.appendExpr(outer.clause(dst, " WHERE ", 1), s.Where)
	}
	if l := s.Latest; l != nil {
		dst = p.appendClause(dst, " LATEST ON ", l.On)
		dst = p.appendList(append(dst, " PARTITION BY "...), l.PartitionBy)
	}
	if s.GroupBy != nil {
		dst = outer.clause(dst, " GROUP BY ", 1)
		if s.GroupByDistinct {
			dst = append(dst, "DISTINCT "...)
		}
		dst = p.appendKeys(dst, s.GroupBy, s.Targets)
	}
	if s.Having != nil {
		dst = p.appendExpr(outer.clause(dst, " HAVING ", 0), s.Having)
	}
	for i := range s.Windows {
		if i == 0 {
			dst = outer.clause(dst, " WINDOW ", 1)
		} else {
			dst = append(dst, ", "...)
		}
		dst = append(AppendIdent(dst, s.Windows[i].Name), " AS "...)
		dst = p.appendWindow(dst, &s.Windows[i])
	}
	return dst
}

func (p printer) appendClause(dst []byte, word string, e ast.Expr) []byte {
	if e == nil {
		return dst
	}
	return p.appendExpr(append(dst, word...), e)
}

func (p printer) appendTargets(dst []byte, targets []ast.Target) []byte {
	for i, t := range targets {
		if i > 0 {
			dst = append(dst, ',')
		}
		if i > 0 && p.lines {
			dst = p.newline(dst, 4-selectIndent)
		} else {
			dst = append(dst, ' ')
		}
		dst = p.appendExpr(dst, t.Expr)
		if name := p.shownName(t); name != "" {
			dst = AppendIdent(append(dst, " AS "...), name)
		}
	}
	return dst
}

// shownName returns the name that stands behind a target, "" for none.
func (p printer) shownName(t ast.Target) string {
	if !p.lines {
		return t.Alias
	}
	const none = "?column?"
	switch ref, column := t.Expr.(*ast.ColumnRef); {
	case p.nameless, column && ref.Parts[len(ref.Parts)-1] == t.Alias, p.unnamed && t.Alias == none:
		return ""
	case t.Alias == "" && !column && !p.unnamed:
		if _, star := t.Expr.(*ast.Star); !star {
			return none
		}
	}
	return t.Alias
}

func appendNames(dst []byte, names []string) []byte {
	return append(appendIdents(append(dst, '('), names), ')')
}

func appendIdents(dst []byte, names []string) []byte {
	for i, n := range names {
		if i > 0 {
			dst = append(dst, ", "...)
		}
		dst = AppendIdent(dst, n)
	}
	return dst
}

// appendTail appends what stands behind a query; targets are those that ordinals mean.
func (p printer) appendTail(dst []byte, t *ast.Tail, targets []ast.Target) []byte {
	in := p.deeper(selectIndent)
	if t.OrderBy != nil {
		dst = in.appendOrderBy(p.clause(dst, " ", 1), t.OrderBy, targets)
	}
	if t.Offset != nil {
		dst = in.appendExpr(p.clause(dst, " OFFSET ", 0), t.Offset)
	}
	switch {
	case t.Limit == nil:
	case t.WithTies:
		dst = in.appendExpr(append(p.clause(dst, " FETCH FIRST ", 0), '('), t.Limit)
		dst = append(dst, ") ROWS WITH TIES"...)
	default:
		dst = in.appendExpr(p.clause(dst, " LIMIT ", 0), t.Limit)
	}
	for _, l := range t.Locks {
		dst = append(p.clause(dst, " FOR ", 0), l.Strength...)
		for i, n := range l.Of {
			if i == 0 {
				dst = append(dst, " OF "...)
			} else {
				dst = append(dst, ", "...)
			}
			dst = appendName(dst, n)
		}
		if l.Wait != "" {
			dst = append(append(dst, ' '), l.Wait...)
		}
	}
	return dst
}

func (p printer) appendOrderBy(dst []byte, items []ast.OrderItem, targets []ast.Target) []byte {
	dst = append(dst, "ORDER BY "...)
	for i, it := range items {
		if i > 0 {
			dst = append(dst, ", "...)
		}
		dst = p.appendKey(dst, it.Expr, targets)
		switch {
		case it.Using != "":
			dst = append(append(dst, " USING "...), it.Using...)
		case it.Desc:
			dst = append(dst, " DESC"...)
		}
		switch {
		case it.NullsFirst && !it.Desc:
			dst = append(dst, " NULLS FIRST"...)
		case !it.NullsFirst && it.Desc:
			dst = append(dst, " NULLS LAST"...)
		}
	}
	return dst
}

// appendWindow appends a window in parentheses.
func (p printer) appendWindow(dst []byte, w *ast.WindowDef) []byte {
	dst = append(dst, '(')
	sep := ""
	part := func(text string) {
		dst = append(append(dst, sep...), text...)
		sep = " "
	}
	if w.Base != "" {
		part(Ident(w.Base))
	}
	if w.PartitionBy != nil {
		part("PARTITION BY ")
		dst = p.appendList(dst, w.PartitionBy)
	}
	if w.OrderBy != nil {
		part("")
		dst = p.appendOrderBy(dst, w.OrderBy, nil)
	}
	if f := w.Frame; f != nil {
		part(f.Mode + " BETWEEN ")
		dst = p.appendBound(dst, f.Start)
		dst = p.appendBound(append(dst, " AND "...), f.End)
		if f.Exclude != "" {
			dst = append(append(dst, " EXCLUDE "...), f.Exclude...)
		}
	}
	return append(dst, ')')
}

func (p printer) appendBound(dst []byte, b ast.Bound) []byte {
	if _, plain := b.Offset.(*ast.Const); plain && p.lines {
		dst = append(p.appendExpr(dst, b.Offset), ' ')
	} else if b.Offset != nil {
		dst = append(p.appendExpr(append(dst, '('), b.Offset), ") "...)
	}
	return append(dst, b.Kind...)
}
