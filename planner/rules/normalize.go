package rules

import (
	"slices"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
)

// Normalize brings conditions into a form in which other rules find what they
// look for: NOT stands on leaves only, ANDs are lists of conjuncts, each once,
// TRUE is left out. What all arms of an OR demand stands beside it. A column stands left of a constant in a comparison.
func Normalize(n logical.Node) logical.Node {
	n = logical.MapInputs(n, Normalize)
	switch n := n.(type) {
	case *logical.Scan:
		if len(n.Derived) > 0 {
			c := *n
			c.Derived = each(n.Derived, positive)
			return &c
		}
	case *logical.Filter:
		c := *n
		c.Conds = normalizeAll(n.Conds)
		if len(c.Conds) == 0 {
			return c.Input
		}
		return &c
	case *logical.Join:
		c := *n
		c.On = normalizeAll(n.On)
		return &c
	}
	return n
}

func normalizeAll(conds []expr.Expr) []expr.Expr {
	var out condList
	for _, c := range conds {
		out.add(logical.Conjuncts(nil, positive(logical.Uncast(c)))...)
	}
	return out.conds
}

// condList is a list of conjuncts without TRUE and without repetitions. Rules that derive
// conditions at every join rely on it, because the list would otherwise double each time.
type condList struct {
	conds []expr.Expr
	keys  map[string]bool // of conds; nil while there are at most fewConds
}

// fewConds is the number of conditions up to which comparing each pair costs less than a map.
const fewConds = 6

// repeats reports whether the list has c already. If not, the caller must append c.
func (l *condList) repeats(c expr.Expr) bool {
	if len(l.conds) <= fewConds {
		return slices.ContainsFunc(l.conds, func(have expr.Expr) bool { return expr.Equal(have, c) })
	}
	if l.keys == nil {
		l.keys = map[string]bool{}
		for _, have := range l.conds {
			l.keys[expr.Key(have)] = true
		}
	}
	key := expr.Key(c)
	known := l.keys[key]
	l.keys[key] = true
	return known
}

func (l *condList) add(conds ...expr.Expr) {
	for _, c := range conds {
		if isTrue(c) {
			continue
		}
		if len(l.conds) > 0 && expr.VolatilityOf(c) != function.Volatile && l.repeats(c) {
			continue
		}
		l.conds = append(l.conds, c)
	}
}

func isTrue(e expr.Expr) bool {
	c, ok := e.(expr.Const)
	return ok && c.T.ID == types.Bool && !c.Value.Null && c.Value.I != 0
}

// isNever reports whether a condition is the constant FALSE or NULL.
func isNever(e expr.Expr) bool {
	c, ok := e.(expr.Const)
	return ok && c.T.ID == types.Bool && (c.Value.Null || c.Value.I == 0)
}

// positive pushes NOT down to the leaves of a boolean expression.
func positive(e expr.Expr) expr.Expr {
	switch e := e.(type) {
	case expr.And:
		return expr.And{Args: each(e.Args, positive)}
	case expr.Or:
		return logical.Either(each(e.Args, positive))
	case expr.Not:
		return negative(e.X)
	case expr.Call:
		if comparisons, ok := rangeAsComparisons(e); ok {
			return comparisons
		}
		return logical.ColumnLeft(e)
	}
	return e
}

// negative returns NOT e with the NOT pushed down.
func negative(e expr.Expr) expr.Expr {
	switch e := e.(type) {
	case expr.And:
		return logical.Either(each(e.Args, negative))
	case expr.Or:
		return expr.And{Args: each(e.Args, negative)}
	case expr.Not:
		return positive(e.X)
	case expr.IsNull:
		e.Not = !e.Not
		return e
	case expr.IsTruth:
		e.Not = !e.Not
		return e
	case expr.Distinct:
		e.Not = !e.Not
		return e
	case expr.In:
		e.Not = !e.Not
		return e
	case expr.Const:
		if e.T.ID == types.Bool {
			if !e.Value.Null {
				e.Value = vector.BoolDatum(e.Value.I == 0)
			}
			return e
		}
	case expr.Call:
		if sig := function.ByID(e.Func); sig != nil {
			if neg := function.ByID(function.MakeID(negator(sig.Name), sig.Args, false)); neg != nil {
				e.Func = neg.ID
				return logical.ColumnLeft(e)
			}
		}
	}
	return expr.Not{X: e}
}

func each(list []expr.Expr, f func(expr.Expr) expr.Expr) []expr.Expr {
	out := make([]expr.Expr, len(list))
	for i, e := range list {
		out[i] = f(e)
	}
	return out
}

// negator is the operator that is TRUE where op is FALSE; "" for none.
func negator(op string) string {
	switch op {
	case "=":
		return "<>"
	case "<>":
		return "="
	case "<":
		return ">="
	case "<=":
		return ">"
	case ">":
		return "<="
	case ">=":
		return "<"
	case "~~":
		return "!~~"
	case "!~~":
		return "~~"
	case "~~*":
		return "!~~*"
	case "!~~*":
		return "~~*"
	}
	return ""
}
