package rules

import (
	"slices"

	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/expr"
)

// DropUnreadJoins removes the subqueries whose values nothing reads, such as those in the other columns of a
// view. Prune does the work, but comes too late: by then OrderJoins has mixed these joins with the others.
func DropUnreadJoins(root logical.Node, need logical.Set) logical.Node {
	if before := countAddingJoins(root); before > 0 {
		// The rules that follow find more orders and keys among all columns of a scan.
		if pruned := Prune(root, need); countAddingJoins(pruned) < before {
			return pruned
		}
	}
	return root
}

func countAddingJoins(n logical.Node) (joins int) {
	if j, ok := n.(*logical.Join); ok && onlyAddsColumns(j) {
		joins++
	}
	logical.MapInputs(n, func(in logical.Node) logical.Node {
		joins += countAddingJoins(in)
		return in
	})
	return joins
}

// onlyAddsColumns reports whether j returns each left row once, together with its right columns.
func onlyAddsColumns(j *logical.Join) bool {
	return j.Kind == physical.Inner && len(j.On) == 0 && logical.IsOneRow(j.Right) || keepsLeftRows(j)
}

// isUnread reports whether j may be replaced by its left side if only some columns are needed. As in PostgreSQL,
// a subquery that locks rows or calls a volatile function still runs.
func isUnread(j *logical.Join, need logical.Set) bool {
	return !j.Filters() && !logical.Columns(j.Right).Meets(need) && onlyAddsColumns(j) && !isVolatile(j) &&
		logical.EffectOf(j.Right) < expr.Acts && (j.IsSubquery || !callsInFrom(j.Right))
}

// callsInFrom reports whether n has a function in FROM that may raise an error.
func callsInFrom(n logical.Node) bool {
	switch n := n.(type) {
	case *logical.ProjectSet:
		if logical.EffectOf(n) >= expr.Raises {
			return true
		}
	case *logical.Project:
		for i := range n.Out {
			if n.Out[i].IsFromFunction && n.MustCompute(i) {
				return true
			}
		}
	}
	return slices.ContainsFunc(n.Inputs(), callsInFrom)
}
