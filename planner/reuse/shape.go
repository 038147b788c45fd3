package reuse

import (
	"encoding/binary"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/dejaq/fasti/sql/ast"
)

// maxLiterals bounds the placeholders of a query, because they are compared in pairs.
const maxLiterals = 128

// shape divides a query into the literals that may vary and the rest.
type shape struct {
	query Query
	// literals are in the order of the text. slots has the position of the first equal one for each.
	literals []*ast.Const
	slots    []int
	// key is equal for queries that can share a template.
	key []byte
}

// read finds the shape of q. It reports false if q has too many literals.
func (s *shape) read(q Query) bool {
	s.query, s.literals, s.slots, s.key = q, s.literals[:0], s.slots[:0], s.key[:0]
	if s.visitQuery(q.Tree); len(s.literals) > maxLiterals {
		return false
	}
	slices.SortFunc(s.literals, func(a, b *ast.Const) int { return a.Pos - b.Pos })
	at := q.Start
	for _, c := range s.literals {
		if c.Pos < at { // the parser has repeated a part of the text
			return false
		}
		slot := slices.IndexFunc(s.literals, func(other *ast.Const) bool { return other.Kind == c.Kind && other.Raw == c.Raw })
		s.slots = append(s.slots, slot)
		s.appendText(q.Text[at:c.Pos])
		s.key = append(s.key, byte(c.Kind), byte(slot), magnitude(c))
		at = c.Pos + s.lengthOf(c)
	}
	s.appendText(q.Text[at:q.End])
	return true
}

func (s *shape) appendText(text string) {
	s.key = append(binary.AppendUvarint(s.key, uint64(len(text))), text...)
}

// release drops the references to the query.
func (s *shape) release() {
	s.query = Query{}
	clear(s.literals)
}

// magnitude tells apart the integers that have different types, that fit different types of keys,
// or to which the width of a bucket can or cannot be added.
func magnitude(c *ast.Const) byte {
	if c.Kind != ast.Integer {
		return 0
	}
	n, err := strconv.ParseInt(c.Raw, 10, 64)
	if err != nil {
		return math.MaxUint8
	}
	class, _ := slices.BinarySearch([]int64{math.MaxInt16, 1<<30 - 1, math.MaxInt32, 1<<62 - 1}, max(n, ^n))
	return byte(class)
}

// lengthOf returns the length of a literal in the text, or 0 unless it is written in the plainest way.
func (s *shape) lengthOf(c *ast.Const) int {
	if c.Pos < s.query.Start || c.Pos >= s.query.End {
		return 0
	}
	text, n := s.query.Text[c.Pos:s.query.End], len(c.Raw)
	switch c.Kind {
	case ast.Integer, ast.Decimal:
		if strings.HasPrefix(text, c.Raw) {
			return n
		}
	case ast.String:
		if len(text) >= n+2 && text[0] == '\'' && text[1:n+1] == c.Raw && strings.IndexByte(text[1:], '\'') == n {
			return n + 2
		}
	default:
	}
	return 0
}

// visitQuery collects the literals in WHERE, ON and HAVING. Those elsewhere can name a column, as in
// ORDER BY 1, or must match another expression, as in GROUP BY.
func (s *shape) visitQuery(stmt ast.Stmt) {
	switch q := stmt.(type) {
	case *ast.Select:
		s.visitWith(q.With)
		for _, t := range q.Targets {
			if sub, ok := t.Expr.(*ast.Subquery); ok && !mayRepeatSubquery(q) {
				s.visitQuery(sub.Query)
			}
		}
		for _, t := range q.From {
			s.visitTable(t)
		}
		s.visitConditions(q.Where)
		// A condition that equals a key of a grouping set is NULL in the other sets.
		if !slices.ContainsFunc(q.GroupBy, func(e ast.Expr) bool { _, is := e.(*ast.Grouping); return is }) {
			s.visitConditions(q.Having)
		}
	case *ast.SetOp:
		s.visitWith(q.With)
		s.visitQuery(q.Left)
		s.visitQuery(q.Right)
	}
}

// mayRepeatSubquery reports whether a key of q might repeat a subquery of its select list. The binder
// matches the two by their text, including the literals.
func mayRepeatSubquery(q *ast.Select) bool {
	mayMatch := func(key ast.Expr) bool {
		switch key.(type) {
		case *ast.ColumnRef, *ast.Const:
			return false
		}
		return true
	}
	return slices.ContainsFunc(q.GroupBy, mayMatch) || slices.ContainsFunc(q.DistinctOn, mayMatch) ||
		slices.ContainsFunc(q.Tail.OrderBy, func(item ast.OrderItem) bool { return mayMatch(item.Expr) })
}

func (s *shape) visitWith(with *ast.With) {
	if with != nil {
		for i := range with.CTEs {
			s.visitQuery(with.CTEs[i].Stmt)
		}
	}
}

func (s *shape) visitTable(table ast.TableExpr) {
	switch t := table.(type) {
	case *ast.SubqueryRef:
		s.visitQuery(t.Query)
	case *ast.JoinExpr:
		s.visitTable(t.Left)
		s.visitTable(t.Right)
		s.visitConditions(t.On)
	}
}

func (s *shape) visitConditions(conditions ...ast.Expr) {
	for _, condition := range conditions {
		switch e := condition.(type) {
		case *ast.And:
			s.visitConditions(e.Args...)
		case *ast.Or:
			s.visitConditions(e.Args...)
		case *ast.Not:
			s.visitConditions(e.X)
		case *ast.Exists:
			s.visitQuery(e.Query)
		case *ast.Between:
			s.visitCompared(e.X, e.Lo, e.Hi)
		case *ast.In:
			s.visitCompared(e.X, e.List...)
			s.visitQuery(e.Query)
		case *ast.Binary:
			switch e.Op {
			case "=", "<>", "<", "<=", ">", ">=":
				s.visitCompared(e.L, e.R)
				s.visitCompared(e.R, e.L)
			}
		}
	}
}

// visitCompared collects the literals of the values with which x is compared.
func (s *shape) visitCompared(x ast.Expr, values ...ast.Expr) {
	_, isConstant := x.(*ast.Const)
	for _, v := range values {
		if sub, ok := v.(*ast.Subquery); ok {
			s.visitQuery(sub.Query)
		} else if before := len(s.literals); !isConstant && !s.visitValue(v) {
			clear(s.literals[before:])
			s.literals = s.literals[:before]
		}
	}
}

// visitValue collects the literals of a value such as now() - interval '1h'. It reports false for
// other expressions. Those may have columns, and their literals may have to match an index.
func (s *shape) visitValue(value ast.Expr) bool {
	switch e := value.(type) {
	case *ast.Const:
		digits := strings.TrimLeft(e.Raw, "0")
		isSpecial := digits == "" || digits == "1" || digits == "2"
		if !isSpecial && s.lengthOf(e) > 0 && len(s.literals) <= maxLiterals {
			s.literals = append(s.literals, e)
		}
		return true
	case *ast.SQLValue, *ast.Param:
		return true
	case *ast.Cast:
		return len(e.Type.Mods) == 0 && s.visitValue(e.X) // the binder drops a modifier if the value fits
	case *ast.Binary:
		return (e.Op == "+" || e.Op == "-" || e.Op == "*" || e.Op == "/") && s.visitValue(e.L) && s.visitValue(e.R)
	case *ast.FuncCall:
		return len(e.Args) == 0 || len(e.Args) == 1 && slices.Equal(e.Name.Parts, []string{"to_timestamp"}) && s.visitValue(e.Args[0].Expr)
	}
	return false
}
