package logical

import (
	"github.com/dejaq/fasti/sql/expr"
)

// EffectOf returns the greatest effect of reading the rows of n. Locking rows counts as expr.Acts.
func EffectOf(n Node) expr.Effect {
	effect := expr.Pure
	switch n := n.(type) {
	case *Lock:
		return expr.Acts
	case *CTEScan:
		return n.Effect
	case *ProjectSet:
		for _, c := range n.Calls {
			effect = max(effect, expr.EffectOf(expr.Call{Func: c.Func}))
		}
	}
	effect = max(effect, expr.EffectOf(foldSteps(n)...))
	Exprs(n, func(e expr.Expr) { effect = max(effect, expr.EffectOf(e)) })
	var buf [2]Node
	for _, in := range inputsIn(&buf, n) {
		effect = max(effect, EffectOf(in))
	}
	return effect
}

// MustCompute reports whether column i has to be computed even if nothing reads it. As in PostgreSQL, that holds for
// a volatile call, and for a function in FROM, with which programs raise errors.
func (n *Project) MustCompute(i int) bool {
	return isVolatile(n.Exprs[i]) || n.Out[i].IsFromFunction && !expr.IsTotal(n.Exprs[i])
}

// foldSteps returns the transitions of the user-defined aggregates of n. Exprs leaves them out, because
// their columns are not those of the plan.
func foldSteps(n Node) (steps []expr.Expr) {
	switch n := n.(type) {
	case *Aggregate:
		for _, a := range n.Aggs {
			if a.Fold != nil {
				steps = append(steps, a.Fold.Step)
			}
		}
	case *Window:
		for _, c := range n.Calls {
			if c.Fold != nil {
				steps = append(steps, c.Fold.Step)
			}
		}
	}
	return steps
}
