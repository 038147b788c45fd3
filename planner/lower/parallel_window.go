package lower

import (
	"math"
	"slices"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
)

// overSortedRows rewrites a Window or a DistinctOn, together with those below it that rely on the same sort.
func (p *parallelizer) overSortedRows(top physical.Node, keepsOrder bool) physical.Node {
	input, shared := p.sharedSort(top)
	s, ok := (*input).(*physical.Sort)
	if !ok || !sortsAllRows(s) {
		*input = p.rewrite(*input, true)
		return top
	}
	s.Input = p.rewrite(s.Input, false)
	isDirect := input == inputOf(top)
	if d, ok := top.(*physical.DistinctOn); ok && isDirect {
		if d.Sorted && shared < len(s.Keys) && p.isLarge(s.Input) {
			one := expr.Const{Value: vector.IntDatum(1), T: types.Of(types.Int8)}
			p.addPartitionTop(s, &physical.PartitionTop{Partition: d.Keys, Order: s.Keys[shared], Count: one})
		}
		// Without buckets, each site sends only one row for each key.
		if !p.isLarge(d) {
			return top
		}
	}
	w, isWindow := top.(*physical.Window)
	ranks := isWindow && isDirect && len(w.Order) > 0 && w.RanksOnly()
	if keepsOrder || shared == 0 && !ranks || !p.mayBeLarge(s.Input) || !p.hasWorkers(&s.Input) {
		*input = p.sortByRanges(s)
		return top
	}
	buckets := &physical.Repartition{Input: s.Input}
	buckets.Keys = append(buckets.Keys, physical.KeyExprs(s.Keys[:shared])...)
	if s.Input = buckets; shared == 0 {
		buckets.Range = new(s.Keys[0])
	}
	g := p.gather(top)
	if isWindow && isDirect {
		p.considerPieces(g, w, s, buckets)
	}
	return g
}

// sharedSort descends from top through the nodes that keep the order of their rows, and returns the input
// of the lowest. If that is a sort, rows that differ in its first keys have no effect on each other.
func (p *parallelizer) sharedSort(top physical.Node) (input *physical.Node, keys int) {
	// Lowering has made sure that the partitions of each node are a prefix of the sort's keys.
	distinct := func(columns []expr.Expr) int { return len(plus(nil, columns...)) }
	for input, keys = &top, math.MaxInt; ; input = inputOf(*input) {
		switch n := (*input).(type) {
		case *physical.Window:
			keys = min(keys, distinct(n.Partition))
		case *physical.DistinctOn:
			if keys = min(keys, distinct(n.Keys)); !n.Sorted {
				keys = 0
			}
		case *physical.Filter:
			p.dropLaterRows(n)
		case *physical.Project:
		default:
			return input, keys
		}
	}
}

// dropLaterRows serves a condition such as row_number() OVER (…) <= 3. Workers and sites drop the rows that
// cannot satisfy it, and the unchanged window runs over the rest.
func (p *parallelizer) dropLaterRows(f *physical.Filter) {
	w, ok := f.Input.(*physical.Window)
	if !ok || len(w.Order) == 0 || slices.ContainsFunc(w.Calls, func(c physical.WindowCall) bool {
		_, ahead := new(logical.WindowCall(c)).Reach()
		return !ahead.IsNone()
	}) {
		return
	}
	s, ok := w.Input.(*physical.Sort)
	if !ok || !sortsAllRows(s) {
		return
	}
	for i, cond := range f.Conds {
		top := rankBound(w, cond)
		if top == nil {
			continue
		}
		if skips := p.skipLaterRows(s.Input, top); p.mayBeLarge(s.Input) && p.addPartitionTop(s, top) || skips {
			// The calls have wrong results for the later rows that remain, so no other condition may see those.
			f.Conds = slices.Insert(slices.Delete(f.Conds, i, i+1), 0, cond)
			return
		}
	}
}

// rankBound returns the PartitionTop that a condition on the output of w allows, or nil.
func rankBound(w *physical.Window, cond expr.Expr) *physical.PartitionTop {
	call, ok := logical.ColumnLeft(cond).(expr.Call)
	if !ok || len(call.Args) != 2 || !expr.IsConstant(call.Args[1]) || !logical.IsInteger(call.Args[1].Type().ID) {
		return nil
	}
	column, ok := call.Args[0].(expr.Column)
	at := column.Index - len(w.Input.Fields())
	if !ok || at < 0 || !slices.Contains([]string{"<", "<=", "="}, function.ByID(call.Func).Name) {
		return nil
	}
	name := function.ByID(w.Calls[at].Func).Name
	if name != "row_number" && name != "rank" && name != "dense_rank" {
		return nil
	}
	return &physical.PartitionTop{Partition: w.Partition, Order: w.Order[0], Count: call.Args[1], IsDense: name == "dense_rank"}
}

// addPartitionTop puts top into the workers below a sort, and reports whether it could.
func (p *parallelizer) addPartitionTop(s *physical.Sort, top *physical.PartitionTop) bool {
	if _, isColumn := top.Order.Expr.(expr.Column); !isColumn {
		return false
	}
	g := p.workersOf(&s.Input)
	if g != nil {
		top.Input, g.Input = g.Input, top
	}
	return g != nil
}
