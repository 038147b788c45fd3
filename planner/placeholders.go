package planner

import (
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/planner/resolve"
	"github.com/dejaq/fasti/sql/expr"
)

// findDecisive sets p.Decisive to the placeholders whose values might let a scan below n use a partial
// index, or an index of a condition.
func findDecisive(n logical.Node, p *resolve.Placeholders) {
	logical.MapInputs(n, func(input logical.Node) logical.Node {
		findDecisive(input, p)
		return input
	})
	scan, ok := n.(*logical.Scan)
	if !ok {
		return
	}
	tested := logical.Set{}
	for _, derived := range scan.Derived {
		if derived == nil || derived.Type().ID != types.Bool {
			continue
		}
		for _, cond := range logical.Conjuncts(nil, derived) {
			if _, isNullTest := cond.(expr.IsNull); !isNullTest { // no literal is NULL
				tested.AddExpr(cond)
			}
		}
	}
	for _, cond := range scan.Filter {
		columns := logical.Set{}
		if columns.AddExpr(cond); !columns.Meets(tested) {
			continue
		}
		expr.Walk(cond, func(e expr.Expr) bool {
			if param, ok := e.(expr.Param); ok {
				if slot, ok := p.SlotOf(param); ok {
					p.Decisive = append(p.Decisive, slot)
				}
			}
			return true
		})
	}
}
