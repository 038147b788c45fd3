package executor

import (
	"slices"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/executor/operator/limit"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/planner/estimate"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
)

// This file corrects the size of the first batch below a LIMIT whose count the planner had to guess,
// and in a WITH query that is scanned under a LIMIT.

// guessedLimit is such a LIMIT, and a node below it that has the size of a first batch.
type guessedLimit struct {
	limit  *physical.Limit
	reader physical.Node
	// isBound says that the LIMIT is above the only scan of the reader's WITH query. The planner has
	// sized the reader by other guesses, so the count bounds its first batch instead of scaling it.
	isBound bool
}

// hasPlainCount reports whether n has a count that may be computed an extra time, and no offset.
func hasPlainCount(n *physical.Limit) bool {
	return n.Count != nil && n.Offset == nil && expr.VolatilityOf(n.Count) != function.Volatile && expr.EffectOf(n.Count) < expr.Raises
}

// noteLimit records the nodes that read only as far as n wants, if its count is a guess.
func (b *builder) noteLimit(n *physical.Limit) {
	if _, isKnown := n.Count.(expr.Const); !isKnown && hasPlainCount(n) {
		b.noteReaders(guessedLimit{limit: n}, n.Input)
	}
}

// noteLimitOfQuery is noteLimit for a WITH query, which runs only as far as it is scanned.
func (b *builder) noteLimitOfQuery(n *physical.With) {
	var limits []*physical.Limit // one for each scan; nil if that reads all rows
	var find func(below physical.Node, above *physical.Limit, mayLimit bool)
	find = func(below physical.Node, above *physical.Limit, mayLimit bool) {
		switch x := below.(type) {
		case *physical.CTEScan:
			if x.ID == n.ID {
				limits = append(limits, above)
			}
		case *physical.Limit:
			if above = nil; mayLimit && hasPlainCount(x) {
				above = x
			}
		case *physical.Filter, *physical.Project, *physical.Lock:
		case *physical.Apply, *physical.Precompute: // a count may have parameters that the query lacks
			above, mayLimit = nil, false
		default:
			above = nil
		}
		for _, in := range below.Inputs() {
			find(in, above, mayLimit)
		}
	}
	if find(n.Input, nil, true); len(limits) != 1 || limits[0] == nil {
		return
	}
	b.noteReaders(guessedLimit{limit: limits[0], isBound: true}, n.Query)
}

// noteReaders records a copy of g for each node that returns the first rows of top without reading all.
func (b *builder) noteReaders(g guessedLimit, top physical.Node) {
	// A nested loop builds the LIMIT again.
	if slices.ContainsFunc(b.limits, func(old guessedLimit) bool { return old.limit == g.limit && old.isBound == g.isBound }) {
		return
	}
	var readers []guessedLimit
	var leaps bool
	var follow func(below physical.Node)
	follow = func(below physical.Node) {
		switch x := below.(type) {
		case *physical.Scan:
			readers, leaps = append(readers, guessedLimit{g.limit, x, g.isBound}), leaps || x.Order.Groups > 0
		case *physical.Chunked:
			readers = append(readers, guessedLimit{g.limit, x, g.isBound})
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
		case *physical.Limit:
			if g.isBound && x.Offset == nil {
				follow(x.Input)
			}
		case *physical.Filter, *physical.Project, *physical.Lock:
			follow(below.Inputs()[0])
		}
	}
	// A scan that seeks each group starts from a smaller guess of its own, which must not be scaled down again.
	if follow(top); !leaps {
		b.limits = slices.Concat(b.limits, readers)
	}
}

// firstRowsOf returns a function that fits the first batch of a node to the actual LIMIT, or nil if that is as planned.
func (b *builder) firstRowsOf(n physical.Node) op.Resizer {
	var own []guessedLimit
	for _, g := range b.limits {
		if g.reader == n {
			own = append(own, g)
		}
	}
	if own == nil {
		return nil
	}
	return func(q *op.Context, planned int) int {
		rows := int64(planned)
		// A WITH query's own LIMIT is recorded last, and scales the rows before that of its scan bounds them.
		for _, g := range slices.Backward(own) {
			actual, err := limit.Wanted(q, g.limit.Count, nil)
			switch {
			case err != nil || planned == 0: // the Limit reports the error
				return planned
			case g.isBound:
				rows = min(rows, actual)
			default:
				rows = (rows*min(actual, vector.MaxRows) + estimate.LimitRows - 1) / estimate.LimitRows
			}
		}
		return int(min(max(rows, 1), vector.MaxRows))
	}
}
