package reuse

import (
	"slices"
	"strings"

	"github.com/dejaq/fasti/sql/syntax/ast"
)

// This file finds the literals of a statement that may vary.

// visitQuery collects the literals in WHERE, ON, HAVING, SET and FROM. Those elsewhere can name a column,
// as in ORDER BY 1, or must match another expression, as in GROUP BY.
func (s *shape) visitQuery(stmt ast.Stmt) {
	switch q := stmt.(type) {
	case *ast.Select:
		s.visitWith(q.With)
		for _, t := range q.Targets {
			if sub, ok := t.Expr.(*ast.Subquery); ok && !mayRepeatSubquery(q) {
				s.visitQuery(sub.Query)
			}
		}
		s.visitTables(q.From...)
		s.visitConditions(q.Where)
		// A condition that equals a key of a grouping set is NULL in the other sets.
		if !slices.ContainsFunc(q.GroupBy, func(e ast.Expr) bool { _, is := e.(*ast.Grouping); return is }) {
			s.visitConditions(q.Having)
		}
	case *ast.SetOp:
		s.visitWith(q.With)
		s.visitQuery(q.Left)
		s.visitQuery(q.Right)
	case *ast.Values:
		for _, row := range q.Rows {
			before := len(s.literals)
			s.visitValues(row...)
			s.arguments = append(s.arguments, s.literals[before:]...)
		}
	case *ast.Insert:
		s.visitWith(q.With)
		s.visitQuery(q.Source)
	case *ast.Update:
		s.visitWith(q.With)
		for _, a := range q.Set {
			s.visitValues(a.Value)
		}
		s.visitTables(q.From...)
		s.visitConditions(q.Where)
	case *ast.Delete:
		s.visitWith(q.With)
		s.visitTables(q.Using...)
		s.visitConditions(q.Where)
	case *ast.Merge:
		s.visitWith(q.With)
		s.visitTables(q.Source)
		s.visitConditions(q.On)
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

func (s *shape) visitTables(tables ...ast.TableExpr) {
	for _, table := range tables {
		switch t := table.(type) {
		case *ast.SubqueryRef:
			s.visitQuery(t.Query)
		case *ast.JoinExpr:
			s.visitTables(t.Left, t.Right)
			s.visitConditions(t.On)
		case *ast.FuncRef:
			for _, call := range t.Funcs {
				s.visitValues(call)
			}
		}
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
		case *ast.Quantified:
			if isComparison(e.Op) {
				s.visitCompared(e.X, e.Array)
				s.visitQuery(e.Query)
			}
		case *ast.Binary:
			if isComparison(e.Op) {
				s.visitCompared(e.L, e.R)
				s.visitCompared(e.R, e.L)
			}
		}
	}
}

// isComparison leaves out the operators of patterns, whose text decides which keys they can use.
func isComparison(op string) bool {
	switch op {
	case "=", "<>", "<", "<=", ">", ">=", "@>", "<@", "&&":
		return true
	}
	return false
}

// visitCompared collects the literals of the values with which x is compared.
func (s *shape) visitCompared(x ast.Expr, values ...ast.Expr) {
	_, isConstant := x.(*ast.Const)
	for _, v := range values {
		if _, isQuery := v.(*ast.Subquery); isQuery || !isConstant {
			s.visitValues(v)
		}
	}
}

// visitValues collects the literals of the expressions that are subqueries or that visitValue accepts.
func (s *shape) visitValues(values ...ast.Expr) {
	for _, v := range values {
		switch e := v.(type) {
		case *ast.Subquery:
			s.visitQuery(e.Query)
		case *ast.ArrayQuery:
			s.visitQuery(e.Query)
		default:
			if before := len(s.literals); !s.visitValue(v) {
				clear(s.literals[before:])
				s.literals = s.literals[:before]
			}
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
		if _, isLiteral := e.R.(*ast.Const); isLiteral && (e.Op == "/" || e.Op == "%") {
			return s.visitValue(e.L) // the plan relies on knowing that the divisor is not 0
		}
		return slices.Contains([]string{"+", "-", "*", "/", "%", "||"}, e.Op) && s.visitValue(e.L) && s.visitValue(e.R)
	case *ast.Array:
		return s.visitArguments(e.Elems...)
	case *ast.Row:
		return s.visitArguments(e.Elems...)
	case *ast.FuncCall:
		return e.JSON == nil && !slices.ContainsFunc(e.Args, func(a ast.Arg) bool { return !s.visitArguments(a.Expr) })
	}
	return false
}

// visitArguments is visitValue for the parts of a value, which the planner may fold into one constant.
func (s *shape) visitArguments(values ...ast.Expr) bool {
	before := len(s.literals)
	if slices.ContainsFunc(values, func(v ast.Expr) bool { return !s.visitValue(v) }) {
		return false
	}
	s.arguments = append(s.arguments, s.literals[before:]...)
	return true
}
