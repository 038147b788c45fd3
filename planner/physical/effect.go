package physical

import (
	"github.com/dejaq/fasti/sql/expr"
)

// OwnEffect returns the effect of a query's node, without those of its inputs.
func OwnEffect(n Node) expr.Effect {
	effect := expr.Pure
	add := func(all ...expr.Expr) { effect = max(effect, expr.EffectOf(all...)) }
	switch n := n.(type) {
	case *Lock:
		return expr.Acts
	case *SingleRow:
		return expr.Fails
	case *Scan:
		add(n.Filter...)
	case *Filter:
		add(n.Conds...)
	case *Project:
		add(n.Exprs...)
	case *Values:
		for _, row := range n.Rows {
			add(row...)
		}
	case *ProjectSet:
		for _, c := range n.Calls {
			add(expr.Call{Func: c.Func, Args: c.Args})
		}
	case *Join:
		add(n.LeftKeys...)
		add(n.RightKeys...)
		add(n.Residual...)
	case *AsofSearch:
		return OwnEffect(&n.Join)
	case *Apply:
		add(n.Residual...)
	case *Aggregate:
		add(n.Keys...)
		for _, a := range n.Aggs {
			add(a.Args...)
			add(a.Filter)
		}
	case *Window:
		for _, c := range n.Calls {
			add(c.Args...)
		}
	}
	return effect
}
