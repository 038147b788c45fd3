package lower

import (
	"slices"

	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/planner/physical"
)

// readsRanges reports whether n passes on the rows of a continuous aggregate, one by one, or those
// of partitions that are chosen when the statement runs.
func readsRanges(n logical.Node) bool {
	switch n := n.(type) {
	case *logical.Join:
		return n.PerRange && len(n.On) == 0
	case *logical.Append:
		return n.Order == nil && (n.Pruning != nil || slices.ContainsFunc(n.All, readsRanges))
	case *logical.Project, *logical.Filter:
		return slices.ContainsFunc(n.Inputs(), readsRanges)
	}
	return false
}

// rangeAggregation lowers an aggregation over a continuous aggregate. It puts the first half of the
// aggregation into each branch of the read. The workers that scan the stored rows then aggregate
// them too, instead of copying them to a single goroutine, or to the coordinator of a cluster.
type rangeAggregation struct {
	node *logical.Aggregate
	// first is the first half in the first branch. All have the same keys, calls and output.
	first *physical.Aggregate
}

func lowerRangeAggregation(n *logical.Aggregate) rel {
	a := &rangeAggregation{node: n}
	states := a.states(n.Input, func(rows logical.Node) logical.Node { return rows }, false)
	return finalize(n, a.first, states)
}

// states returns the plan of the partial states for the rows of n. above puts the nodes that were
// between n and the aggregation on top of a branch. inRange says that n is below the join with the ranges.
func (a *rangeAggregation) states(n logical.Node, above func(logical.Node) logical.Node, inRange bool) physical.Node {
	if _, splits := n.(*logical.Append); !readsRanges(n) && (!inRange || !splits && !projectsAppend(n)) {
		return a.branch(above(n))
	}
	switch n := n.(type) {
	case *logical.Append:
		all := &physical.Append{Pruning: n.Pruning}
		for i, branch := range n.All {
			rename := logical.Project{Out: n.Out}
			for k, id := range n.In[i] {
				rename.Exprs = append(rename.Exprs, logical.Col{ID: id, T: n.Out[k].T}.Ref())
			}
			all.All = append(all.All, a.states(branch, func(rows logical.Node) logical.Node {
				p := rename
				p.Input = rows
				return above(&p)
			}, inRange))
		}
		all.Out = a.first.Out
		return all
	case *logical.Join:
		apply, _ := applyOver(n, logical.Set{})
		apply.Right, apply.RightOnly = a.states(n.Right, above, true), true
		apply.Out = a.first.Out
		return apply
	default: // a Project or a Filter
		return a.states(n.Inputs()[0], func(rows logical.Node) logical.Node {
			return above(logical.MapInputs(n, func(logical.Node) logical.Node { return rows }))
		}, inRange)
	}
}

// projectsAppend reports whether only projections and filters are between n and an Append.
func projectsAppend(n logical.Node) bool {
	switch n.(type) {
	case *logical.Project, *logical.Filter:
		_, found := n.Inputs()[0].(*logical.Append)
		return found || projectsAppend(n.Inputs()[0])
	}
	return false
}

// branch returns the plan of the partial states for rows.
func (a *rangeAggregation) branch(rows logical.Node) physical.Node {
	in := lower(rows, neededBy(a.node))
	half := partialOver(a.node, in)
	if a.first == nil {
		a.first = half
	}
	if in.chain {
		return &physical.Gather{Input: half}
	}
	return half
}
