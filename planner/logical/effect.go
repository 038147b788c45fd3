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
