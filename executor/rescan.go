package executor

import (
	"github.com/dejaq/fasti/executor/op"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/function"
)

// An Apply runs its right side for each left row. Over a small table in memory, building the operators
// costs more than running them, so the builder keeps them from one row to the next.

// keep remembers the operator of n if the next run of an Apply's right side may use it again.
func (b *builder) keep(n physical.Node, o op.Operator) {
	if b.kept != nil && readsWithQuery(n) {
		b.kept[n] = o
	}
}

// readsWithQuery reports whether one scan of a WITH query is the only source of n's rows.
func readsWithQuery(n physical.Node) bool {
	if in := n.Inputs(); len(in) == 1 {
		return readsWithQuery(in[0])
	}
	_, ok := n.(*physical.CTEScan)
	return ok
}

// onlyCounts reports whether n is a plain count(*).
func onlyCounts(n *physical.Aggregate) bool {
	return n.Mode == physical.Single && len(n.Keys) == 0 && len(n.Aggs) == 1 && len(n.Aggs[0].Args) == 0 &&
		n.Aggs[0].Filter == nil && function.ByID(n.Aggs[0].Func).Name == "count"
}
