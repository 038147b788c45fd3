package path

import (
	"cmp"
	"math"
	"math/bits"
	"slices"

	"github.com/dejaq/fasti/kv/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/expr"
)

// This file plans the first rows of an order when the estimates cannot choose between two keys. In
//
//	SELECT * FROM jobs WHERE state = $1 ORDER BY id LIMIT 10
//
// the primary key is best for a common state, and the index on the state for a rare one. Either reads the whole
// table if it is the wrong one. So the plan has both, and counts some entries of the index before it starts.

// These bound the number of entries that are counted.
const minCounted, maxCounted = 256, vector.MaxRows

// hedge returns a plan that chooses between the key of usual and the order of another key when it runs. best
// is the choice by the estimates. ok is false if those are good enough, or if there is only one way.
func (s *scanner) hedge(usual, best choice, g goal, options []option) (_ plan, ok bool) {
	narrow := cmp.Or(usual.index, usual.primary)
	// Rows that are locked or changed stay with one scan, which a lease may have to resume.
	if narrow == nil || len(g.keys) == 0 || g.rows > maxCounted || s.n.ColumnID(physical.LocatorColumn) != 0 || !s.isDoubtful(narrow, best) {
		return plan{}, false
	}
	inOrder := best
	if best.order.By == physical.NoOrder {
		inOrder = s.ordered(choice{cost: math.Inf(1), most: usual.most}, g, options)
	}
	switch key := cmp.Or(inOrder.index, inOrder.primary); {
	case inOrder.order.By == physical.SliceOrder && best.order.By == physical.NoOrder:
		// Where the estimates choose the slices, they stay, because operators above make use of their windows.
		inOrder.primary = usual.primary
	case inOrder.keys == 0, key.index == narrow.index, key.uses(narrow):
		return plan{}, false
	}
	most := s.fewMatches(narrow, g)
	counted := s.countEntries(narrow, most)
	s.Params++
	count := expr.Param{N: s.Params, T: counted.node.Cols()[0].T}
	isFew := expr.Call{Func: "<(int8,int8)", Args: []expr.Expr{count, integer(most)}, T: expr.Bool}

	g.keys = g.keys[:max(inOrder.keys, 1)]
	few, many := s.guarded(usual, isFew), s.guarded(inOrder, isNotTrue(isFew))
	// Only one branch returns rows, so they need no merge.
	both := withBranches(unionOf(s.n.Out, 2), []plan{s.sorted(few, few.node, g), s.sorted(many, many.node, g)}, nil)
	join := &logical.Join{
		Kind: physical.Inner, Lateral: true, IsLimited: true, Left: counted.node, Right: both.node,
		Binds: []logical.Bind{{Col: counted.node.Cols()[0], N: count.N}},
	}
	project := &logical.Project{Input: join, Out: s.n.Out}
	for _, col := range s.n.Out {
		project.Exprs = append(project.Exprs, col.Ref())
	}
	p := combined(project, 0, counted, both)
	// The costs of both ways rest on the guess, as do those of the plans that would read all rows. This plan
	// relies on it less than any of them, so it should win.
	p.cost, p.keys = min(best.cost, inOrder.cost, smallCost/margin), len(g.keys)
	return p, true
}

// fewMatches returns the number of entries up to which reading all of an option is better than looking for the
// first rows of a goal in another order.
func (s *scanner) fewMatches(o *option, g goal) int {
	// If the rows that pass all conditions are spread evenly over that order, both cost the same at about this number.
	kept := 1.0
	if len(o.spans) == 1 {
		var others []expr.Expr
		for i, cond := range s.n.Filter {
			if !slices.ContainsFunc(o.spans[0], func(c physical.KeyCond) bool { return c.Cond == i }) {
				others = append(others, cond)
			}
		}
		kept = max(s.table.Share(others), leastKept)
	}
	most := math.Sqrt(g.rows / kept * s.Tables.TableRows(s.n.Table))
	// Rows that have to be looked up cost more than those that the order passes over. But a range is often one of
	// times, whose rows stand together in the order of an ID, perhaps at its far end.
	const lookupFactor = 4
	if isRange := len(o.spans) > 0 && !o.spans[0][len(o.spans[0])-1].Op.Fixes(); !isRange && o.rowCost > versionRowCost {
		most /= lookupFactor
	}
	return 1 << (bits.Len(uint(min(max(most, minCounted), maxCounted))) - 1) // so that slightly different estimates give equal plans
}

// isDoubtful reports whether it is worth counting the entries of an option before following a choice.
func (s *scanner) isDoubtful(o *option, best choice) bool {
	if x := o.index; x != nil && (x.Inverted || s.n.Table.RepeatsOrder(x)) || !o.keepsOrder() || !s.isLarge() {
		return false
	}
	if o.spans == nil { // all entries of a partial index
		return !s.isSampled()
	}
	// The rows of an average value may be so few that sorting them is quick anyway.
	return !o.isKnown && (best.order.By != physical.NoOrder || !o.isSampled || o.entries > maxCounted)
}

// isLarge reports false if a sample has shown that reading the whole table takes little time.
func (s *scanner) isLarge() bool {
	return s.Tables.Statistics == nil || s.Tables.Statistics(s.n.Table) == nil || s.Tables.TableRows(s.n.Table) > maxCounted
}

// guarded returns the plan of a copy of the scan, which follows a choice if a condition without columns holds.
func (s *scanner) guarded(c choice, guard expr.Expr) plan {
	own, n := *s, *s.n
	own.n, own.path.Guards = &n, append(slices.Clip(s.path.Guards), guard)
	n.Filter = append(slices.Clip(n.Filter), guard)
	p := own.finish(c)
	n.IsParallel = false
	return p
}

// countEntries returns the plan of one row with the number of entries that an option has, up to a limit.
func (s *scanner) countEntries(o *option, most int) plan {
	entries := *o
	entries.spans = nil
	for _, span := range o.spans {
		span = slices.Clone(span)
		for i := range span {
			span[i].Cond = -1 // this scan has no filter
		}
		entries.spans = append(entries.spans, span)
	}
	own := *s
	own.n, own.path.Implied = &logical.Scan{Table: s.n.Table, Alias: s.n.Alias, Probes: s.n.Probes}, nil
	// A scan in an order reads in short batches, and so no further than the limit.
	order := physical.ScanOrder{By: physical.IndexOrder, Wanted: most}
	if o.index == nil {
		if order.By = physical.KeyOrder; s.n.Table.Sliced() && !s.MergesSlices {
			order = physical.ScanOrder{}
		}
	}
	p := own.finish(entries.choice(order))
	own.n.IsParallel = false
	s.NextID++
	count := logical.Col{ID: s.NextID - 1, Name: "count", T: types.Of(types.Int8)}
	p.node = &logical.Aggregate{
		Input: &logical.Limit{Input: p.node, Count: integer(most)},
		Aggs:  []logical.Agg{{Func: "count()", T: count.T}}, AggCols: []logical.Col{count},
	}
	return p
}

func integer(n int) expr.Const {
	return expr.Const{Value: vector.IntDatum(int64(n)), T: types.Of(types.Int8)}
}
