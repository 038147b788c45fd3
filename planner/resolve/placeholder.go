package resolve

import (
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/syntax/ast"
)

// FirstPlaceholder is the parameter number of slot 0. It is above those of clients and of rules.
const FirstPlaceholder = 1 << 24

// FirstConverted + i is the parameter number of Placeholders.Uses[i] converted to another number type.
const FirstConverted = 2 << 24

// Placeholders names the literals that are bound as parameters, so that the plan does not depend on
// their values. Such a plan cannot run until planner/reuse has put constants in their place.
type Placeholders struct {
	// Slots numbers the literals. Equal literals may share a slot.
	Slots map[*ast.Const]int
	// Literals has the literal of each slot, from which a placeholder takes its type. The literals in
	// the syntax tree have no values meanwhile.
	Literals []ast.Const
	// Bound is filled by the binder, with the literals that it has turned into placeholders.
	Bound []*ast.Const
	// Uses is filled by the binder, with one entry for each type that it gives to a placeholder.
	Uses []expr.Param
	// Decisive is filled by the planner, with the slots whose values could have led to a better plan.
	Decisive []int
}

// SlotOf returns the slot of a parameter. ok is false if it is no placeholder.
func (p *Placeholders) SlotOf(e expr.Param) (slot int, ok bool) {
	for e.N >= FirstConverted {
		e = p.Uses[e.N-FirstConverted]
	}
	return e.N - FirstPlaceholder, e.N >= FirstPlaceholder
}
