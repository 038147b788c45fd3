package rules

import (
	"slices"

	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/expr"
)

// This file lets a query for the first or last buckets of a continuous aggregate seek them. A read of a
// continuous aggregate is a lateral join, which runs a UNION ALL of stored and computed rows for each of a
// few ranges of time. LastRowsOfJoins deals with the last bucket of each series.

// readsRollup reports whether j is that join, and passes all rows of its right side on.
func readsRollup(j *logical.Join) bool { return j.PerRange && len(j.On) == 0 }

// storedRows returns n as if the continuous aggregate that it filters and projects had only its stored
// rows, so that the tests for a table apply. The result is not a plan to run. It is n if n reads anything else.
func storedRows(n logical.Node) logical.Node {
	switch x := n.(type) {
	case *logical.Project, *logical.Filter:
		return logical.MapInputs(n, storedRows)
	case *logical.Append: // the other branch has the bucket of the rows without a time
		if in := storedRows(x.All[0]); in != x.All[0] {
			return asBranch(x, in)
		}
	case *logical.Join:
		if all, ok := belowProjects(x.Right).(*logical.Append); ok && readsRollup(x) {
			return withInnermost(x.Right, asBranch(all, all.All[0]))
		}
	}
	return n
}

// asBranch returns the rows of in, which has the columns of the first branch of n, under the columns of n.
func asBranch(n *logical.Append, in logical.Node) logical.Node {
	p, rename := &logical.Project{Input: in, Out: n.Out}, renamer(n, 0)
	for _, c := range n.Out {
		p.Exprs = append(p.Exprs, rename(c.Ref()))
	}
	return p
}

// withInnermost returns n with in below its projections.
func withInnermost(n, in logical.Node) logical.Node {
	if p, ok := n.(*logical.Project); ok {
		return p.With([]logical.Node{withInnermost(p.Input, in)})
	}
	return in
}

// LateralLastBuckets is the rewrite of lateralLastRows for continuous aggregates. It has to run before
// PushDown, which copies the condition on the series into all branches of the read.
func LateralLastBuckets(root logical.Node) logical.Node {
	return rewriteUp(root, func(n logical.Node) logical.Node {
		if j, ok := n.(*logical.Join); ok && j.Lateral && hasRollup(j.Right) {
			return lateralLastRows(j)
		}
		return n
	})
}

func hasRollup(n logical.Node) bool {
	j, ok := n.(*logical.Join)
	return ok && readsRollup(j) || slices.ContainsFunc(n.Inputs(), hasRollup)
}

// FirstBuckets copies a sort by the bucket that keeps only its first rows into each branch of the read of
// a continuous aggregate. The scans of the stored rows and of the source can then stop early.
func FirstBuckets(root logical.Node) logical.Node {
	return rewriteUp(root, func(n logical.Node) logical.Node {
		if s, ok := n.(*logical.Sort); ok && (s.Limit >= 0 || s.Count != nil) {
			if in := limitRanges(s.Input, *s); in != nil {
				return s.With([]logical.Node{in})
			}
		}
		return n
	})
}

// limitRanges returns n with only those rows of each range that top could keep. It returns nil unless n
// projects a continuous aggregate, and top sorts by its bucket first.
func limitRanges(n logical.Node, top logical.Sort) logical.Node {
	// A volatile key would be computed once for each copy of the sort.
	if len(top.Keys) == 0 || isVolatile(&top) {
		return nil
	}
	bucket, isColumn := top.Keys[0].Expr.(expr.Column)
	if stored := storedRows(n); !isColumn || stored == n || !inSlices(stored, bucket.Index) {
		return nil
	}
	return limitBranches(n, top)
}

// limitBranches applies top below the projections, unions and ranges that n begins with.
func limitBranches(n logical.Node, top logical.Sort) logical.Node {
	if _, isJoin := n.(*logical.Join); isJoin || mayComputeBelow(n, top.Keys) {
		switch x := n.(type) {
		case *logical.Project:
			if keys := x.KeysBelow(top.Keys); len(keys) == len(top.Keys) && !isVolatile(x) {
				top.Keys = keys
				return x.With([]logical.Node{limitBranches(x.Input, top)})
			}
		case *logical.Append:
			branches := make([]logical.Node, len(x.All))
			for i, in := range x.All {
				own := top
				own.Keys = mapKeys(top.Keys, renamer(x, i))
				branches[i] = limitBranches(in, own)
			}
			return x.With(branches)
		case *logical.Join:
			if readsRollup(x) {
				return x.With([]logical.Node{x.Left, limitBranches(x.Right, top)})
			}
		}
	}
	return top.With([]logical.Node{n})
}

// mapKeys returns a copy of an order with f applied to each expression.
func mapKeys(order []physical.SortKey, f func(expr.Expr) expr.Expr) []physical.SortKey {
	order = slices.Clone(order)
	for i := range order {
		order[i].Expr = f(order[i].Expr)
	}
	return order
}
