package executor

import (
	"slices"

	"github.com/dejaq/fasti/executor/limit"
	"github.com/dejaq/fasti/executor/op"
	"github.com/dejaq/fasti/kv/vector"
	"github.com/dejaq/fasti/planner/estimate"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
)

// This file corrects the size of the first batch below a LIMIT whose count the planner had to guess.

// guessedLimit is such a LIMIT, and a node below it that has the size of a first batch.
type guessedLimit struct {
	limit  *physical.Limit
	reader physical.Node
}

// noteLimit records the nodes that read only as far as n wants, if its count is a guess.
func (b *builder) noteLimit(n *physical.Limit) {
	if _, isKnown := n.Count.(expr.Const); isKnown || n.Count == nil || n.Offset != nil ||
		expr.VolatilityOf(n.Count) == function.Volatile || expr.EffectOf(n.Count) >= expr.Raises {
		return
	}
	if slices.ContainsFunc(b.limits, func(g guessedLimit) bool { return g.limit == n }) { // a nested loop builds it again
		return
	}
	var readers []guessedLimit
	var leaps bool
	var follow func(below physical.Node)
	follow = func(below physical.Node) {
		switch x := below.(type) {
		case *physical.Scan:
			readers, leaps = append(readers, guessedLimit{n, x}), leaps || x.Order.Groups > 0
		case *physical.Chunked:
			readers = append(readers, guessedLimit{n, x})
			follow(x.Input)
		case *physical.Sort:
			if x.Presorted > 0 {
				follow(x.Input)
			}
		case *physical.Choose:
			for _, branch := range x.Branches {
				follow(branch)
			}
		case *physical.Append:
			for _, branch := range x.All {
				follow(branch)
			}
		case *physical.Apply:
			follow(x.Left)
		case *physical.Join:
			follow(x.Left)
		case *physical.Filter, *physical.Project, *physical.Lock:
			follow(below.Inputs()[0])
		}
	}
	// A scan that seeks each group starts from a smaller guess of its own, which must not be scaled down again.
	if follow(n.Input); !leaps {
		b.limits = slices.Concat(b.limits, readers)
	}
}

// firstRowsOf returns a function that scales the first batch of a node to the actual LIMIT, or nil if that is as planned.
func (b *builder) firstRowsOf(n physical.Node) op.Resizer {
	i := slices.IndexFunc(b.limits, func(g guessedLimit) bool { return g.reader == n })
	if i < 0 {
		return nil
	}
	count := b.limits[i].limit.Count
	return func(q *op.Context, planned int) int {
		actual, err := limit.Wanted(q, count, nil)
		if err != nil || planned == 0 { // the Limit reports the error
			return planned
		}
		scaled := (int64(planned)*min(actual, vector.MaxRows) + estimate.LimitRows - 1) / estimate.LimitRows
		return int(min(max(scaled, 1), vector.MaxRows))
	}
}
