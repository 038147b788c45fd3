package bind

import (
	"slices"

	"github.com/dejaq/fasti/kv/vector"
	"github.com/dejaq/fasti/meta/types"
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
	later := slices.Concat(sc.windows.columns(), sc.sets.columns())
	if sc.gaps != nil {
		later = append(later, sc.gaps.out...)
	}
	return askable(conds, later, sc.level)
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
	all := expr.Case{Else: logical.True(), T: expr.Bool} // AND would not keep their order
	for _, c := range a.guards {
		c, err := fix(c)
		if err != nil {
			return err
		}
		refused := expr.IsTruth{X: c, Want: true, Not: true}
		all.Whens = append(all.Whens, expr.When{Cond: refused, Then: expr.Const{Value: vector.BoolDatum(false), T: expr.Bool}})
	}
	own := logical.Columns(a.node)
	for i, c := range j.On { // it is evaluated once for all rows, which look their keys up
		sides := slices.Clone(expr.Children(c))
		for k, x := range sides {
			if !own.Covers(x) && !expr.IsTotal(x) {
				sides[k] = onlyIf(all, x)
			}
		}
		j.On[i] = expr.WithChildren(c, sides)
	}
	// One that is the same for all rows is cheaper without, and a volatile one has to stay so.
	// But a subquery that changes a table must not run where its guards do not hold.
	if a.on == nil && !harmless(a.node) && (!a.of(nil, sc) || mayFail(a.node) && !logical.Volatile(a.node) || changesTables(a.node)) {
		j.Kind, j.On, j.Lateral, j.Guard = physical.Left, []expr.Expr{all}, true, a.asked
	}
	return nil
}

// changesTables reports whether n's tree calls a function such as create_hypertable.
func changesTables(n logical.Node) (is bool) {
	changes := func(id function.ID) bool {
		sig := function.ByID(id)
		return sig != nil && sig.ChangesTables
	}
	if set, ok := n.(*logical.ProjectSet); ok {
		is = slices.ContainsFunc(set.Calls, func(c logical.SetCall) bool { return changes(c.Func) })
	}
	logical.Exprs(n, func(e expr.Expr) {
		is = is || expr.Any(e, func(e expr.Expr) bool {
			c, ok := e.(expr.Call)
			return ok && changes(c.Func)
		})
	})
	return is || slices.ContainsFunc(n.Inputs(), changesTables)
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

// mayFail reports whether n's tree has a partial function, or a subquery that may give a
// row too many.
func mayFail(n logical.Node) bool {
	s, is := n.(*logical.SingleRow)
	is = is && !atMostOne(s.Input)
	logical.Exprs(n, func(e expr.Expr) { is = is || partial(e) })
	return is || slices.ContainsFunc(n.Inputs(), mayFail)
}

// partial reports whether e calls a function that refuses ordinary values, which statements
// take care to keep from it. Not being total says too little: sums overflow and texts grow
// too long, but a subquery with one is not worth evaluating row by row.
func partial(e expr.Expr) bool {
	return expr.Any(e, func(e expr.Expr) bool {
		c, _ := e.(expr.Call)
		sig := function.ByID(c.Func)
		if sig == nil || sig.Total {
			return false
		}
		switch sig.Name {
		case "cast":
			return c.Args[0].Type().IsString() && !c.T.IsString() || sig.Args[0] == types.JSONB
		case "/", "%", "div", "mod":
			return !logical.Constant(c.Args[1]) || logical.Constant(c.Args[0])
		case "sqrt", "ln", "log", "log10", "asin", "acos", "to_date", "to_number", "json_array_length", "jsonb_array_length":
			return true
		}
		return false
	})
}

// atMostOne reports whether n gives no second row by its form: it ends in LIMIT 1, or asks
// a table for one primary key.
func atMostOne(n logical.Node) bool {
	switch n := n.(type) {
	case *logical.Project:
		return atMostOne(n.Input)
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
