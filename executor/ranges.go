package executor

import (
	"slices"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
)

// missingBounds lists the numbers of the parameters that are NULL for one range of a continuous
// aggregate. Such a range lacks its stored part or its stale part. The branch for that part would
// return no rows, so the builder saves the time to make its operators.
type missingBounds []int

// missingBoundsOf returns the parameters that n sets and that are NULL in params.
func missingBoundsOf(n *physical.Apply, params []vector.Datum) (missing missingBounds) {
	for i := range n.Params {
		if number := n.First + i; params[number-1].Null {
			missing = append(missing, number)
		}
	}
	return missing
}

// prune returns the branches of a UNION ALL that may return rows.
func (m missingBounds) prune(branches []physical.Node) []physical.Node {
	if len(m) == 0 {
		return branches
	}
	return slices.DeleteFunc(slices.Clone(branches), m.isEmpty)
}

// isEmpty reports whether n certainly returns no rows.
func (m missingBounds) isEmpty(n physical.Node) bool {
	switch n := n.(type) {
	case *physical.Scan:
		return slices.ContainsFunc(n.Filter, m.rejectsAll)
	case *physical.Aggregate:
		return len(n.Keys) > 0 && m.isEmpty(n.Input) // without keys it always returns a row
	case *physical.Join:
		needsBoth := n.Kind == physical.Inner || n.Kind == physical.Semi
		return (needsBoth || n.Kind == physical.Left) && m.isEmpty(n.Left) || (needsBoth || n.Kind == physical.Right) && m.isEmpty(n.Right)
	case *physical.ProjectSet:
		return len(n.Calls) == 1 && n.Calls[0].Func == function.RollupPatch && m.includesAny(n.Calls[0].Args)
	case *physical.Filter, *physical.Project, *physical.Gather, *physical.Choose, *physical.Sort, *physical.DistinctOn:
		return m.isEmpty(n.Inputs()[0])
	}
	return false
}

// rejectsAll reports whether a condition compares with a missing bound, and so is never true.
func (m missingBounds) rejectsAll(cond expr.Expr) bool {
	call, ok := cond.(expr.Call)
	if !ok {
		return false
	}
	if sig := function.ByID(call.Func); sig == nil || sig.Name != ">=" && sig.Name != "<=" {
		return false
	}
	return m.includesAny(call.Args)
}

func (m missingBounds) includesAny(args []expr.Expr) bool {
	return slices.ContainsFunc(args, func(arg expr.Expr) bool {
		p, ok := arg.(expr.Param)
		return ok && slices.Contains(m, p.N)
	})
}
