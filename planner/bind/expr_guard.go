package bind

import (
	"slices"

	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
)

// guard is a condition that is TRUE on the rows for which CASE, COALESCE, AND or OR
// evaluate an operand. A subquery in the operand is joined before the expression is
// evaluated, and needs the condition so as not to fail for other rows.
type guard struct {
	cond   expr.Expr // tagged
	before *guard    // what is asked first, nil for nothing
}

// where returns the scope of an operand that is evaluated where cond is TRUE.
func (sc *scope) where(cond expr.Expr) *scope {
	if sc.scalars == nil {
		return sc
	}
	inner := *sc
	inner.guard = &guard{cond, sc.guard}
	return &inner
}

// unless returns the scope of an operand that is evaluated where cond is not truth.
func (sc *scope) unless(cond expr.Expr, truth bool) *scope {
	return sc.where(expr.IsTruth{X: cond, Want: truth, Not: true})
}

// guards returns the conditions of the expression being bound in their order, as far as they can
// be asked where subqueries are joined: before windows, sets and fills are computed.
func (sc *scope) guards() []expr.Expr {
	var conds []expr.Expr
	for g := sc.guard; g != nil; g = g.before {
		conds = append(conds, g.cond)
	}
	slices.Reverse(conds)
	return askable(conds, sc.lateColumns(), sc.level)
}

// lateColumns returns the columns that are computed after the subqueries of the clause.
func (sc *scope) lateColumns() []logical.Col {
	later := slices.Concat(sc.windows.columns(), sc.sets.columns())
	if sc.gaps != nil {
		later = append(later, sc.gaps.out...)
	}
	return later
}

// askable returns guards without those that read one of missing or cannot be asked twice, and
// behind such a one without those that might fail for want of it.
func askable(guards []expr.Expr, missing []logical.Col, level int) (conds []expr.Expr) {
	whole := true
	for _, c := range guards {
		if ReadsAny(clean(c, level), missing) || expr.VolatilityOf(c) == function.Volatile {
			whole = false
		} else if whole || expr.IsTotal(c) {
			conds = append(conds, c)
		}
	}
	return conds
}

// protect spares the left rows of j, the join with a, what may fail of it where a's guards do
// not hold. fix is that of attach.
func (a attachment) protect(j *logical.Join, sc *scope, fix func(expr.Expr) (expr.Expr, error)) error {
	guards := make([]expr.Expr, len(a.guards))
	for i, c := range a.guards {
		var err error
		if guards[i], err = fix(c); err != nil {
			return err
		}
	}
	all := inOrder(guards)
	own := logical.Columns(a.node)
	for i, c := range j.On { // it is evaluated once for all rows, which look their keys up
		sides := slices.Clone(expr.Children(c))
		for k, x := range sides {
			if len(guards) > 0 && !own.Covers(x) && !expr.IsTotal(x) {
				sides[k] = onlyIf(all, x)
			}
		}
		j.On[i] = expr.WithChildren(c, sides)
	}
	if a.needsGuard(sc) {
		j.Kind, j.On, j.Lateral, j.Guard = physical.Left, []expr.Expr{all}, true, a.asked
	}
	return nil
}

// inOrder returns the conjunction of guards. It is a CASE, because AND would not keep their order.
func inOrder(guards []expr.Expr) expr.Expr {
	if len(guards) == 0 {
		return logical.True()
	}
	all := expr.Case{Else: logical.True(), T: expr.Bool}
	for _, c := range guards {
		all.Whens = append(all.Whens, expr.When{Cond: expr.IsTruth{X: c, Want: true, Not: true}, Then: boolean(false)})
	}
	return all
}

// mayReturnTooMany reports whether n's tree has a scalar subquery that may fail with a second row.
func mayReturnTooMany(n logical.Node) bool {
	s, ok := n.(*logical.SingleRow)
	return ok && !atMostOne(s.Input) || slices.ContainsFunc(n.Inputs(), mayReturnTooMany)
}

// harmless reports whether n is a row of expressions that cannot fail, which becomes a projection.
func harmless(n logical.Node) bool {
	p, ok := n.(*logical.Project)
	if !ok {
		return false
	}
	v, ok := p.Input.(*logical.Values)
	return ok && len(v.Out) == 0 && !slices.ContainsFunc(p.Exprs, func(e expr.Expr) bool { return !expr.IsTotal(e) }) && !logical.Volatile(p)
}

// atMostOne reports whether n gives no second row by its form: it ends in LIMIT 1, or asks
// a table for one primary key.
func atMostOne(n logical.Node) bool {
	switch n := n.(type) {
	case *logical.Project:
		return atMostOne(n.Input)
	case *logical.CTEScan:
		return n.HasAtMostOneRow
	case *logical.Lock:
		return atMostOne(n.Input)
	case *logical.Aggregate:
		return len(n.Keys) == 0
	case *logical.Limit:
		c, ok := n.Count.(expr.Const)
		return ok && !c.Value.Null && c.Value.I <= 1 && len(n.Ties) == 0
	case *logical.Filter:
		s, ok := n.Input.(*logical.Scan)
		return ok && len(s.Table.Key) > 0 && !slices.ContainsFunc(s.Table.Key, func(k int) bool {
			key := s.Out[slices.Index(s.Ordinals, k)].Ref()
			return !slices.ContainsFunc(n.Conds, func(e expr.Expr) bool {
				c, _ := e.(expr.Call)
				sig := function.ByID(c.Func)
				return sig != nil && sig.Name == "=" && expr.Equal(c.Args[0], key) && expr.IsConstant(c.Args[1])
			})
		})
	}
	return false
}
