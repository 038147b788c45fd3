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
