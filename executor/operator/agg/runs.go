package agg

import (
	"math"
	"slices"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// UnfitRuns is the SQLSTATE of an aggregation by runs whose rows must be sorted after all. A physical.Attempt catches it.
const UnfitRuns = "XX0F1"

func unfitRuns() error {
	return sqlerr.New(UnfitRuns, "the rows of a series are not stored in the order of time")
}

// runs wraps the state of a call that is physical.Agg.ByRuns, and verifies that each group gets its input in the
// order of time. A partial state is that of inner, and then the first and the last time.
type runs struct {
	inner       state
	time        int     // the position of that argument
	first, last []int64 // first is greater in a group without rows
	gids        []uint32
}

// newRuns returns the state of a call by runs, which is a runs or a weights.
func newRuns(g physical.Agg, ts []types.Type) (_ state, strict bool, err error) {
	if g.T.ID == types.TimeWeightSummary {
		return new(weights), true, nil
	}
	inner, strict, err := newState(g.Func, ts, g.T)
	return &runs{inner: inner, time: at(g.Args, g.Order[0].Expr)}, strict, err
}

func (s *runs) resize(groups int) {
	for len(s.first) < groups {
		s.first, s.last = append(s.first, math.MaxInt64), append(s.last, math.MinInt64)
	}
	s.inner.resize(groups)
}

// follows notes some times of a group, and reports whether they are not before its earlier ones.
func (s *runs) follows(g uint32, first, last int64) bool {
	ok := first >= s.last[g]
	s.first[g], s.last[g] = min(s.first[g], first), last
	return ok
}

func (s *runs) update(gids []uint32, args []*vector.Vector, sel []uint16) error {
	for _, r := range sel {
		if time := args[s.time].I64[r]; !s.follows(group(gids, r), time, time) {
			return unfitRuns()
		}
	}
	return s.inner.update(gids, args, sel)
}

func (s *runs) updateOne(g uint32, args []*vector.Vector, sel []uint16, n int) error {
	times := stretch(args[s.time].I64, sel)
	if one, ok := s.inner.(oneState); ok && times != nil {
		last := times[0]
		for _, time := range times {
			if time < last {
				return unfitRuns()
			}
			last = time
		}
		if !s.follows(g, times[0], last) {
			return unfitRuns()
		}
		return one.updateOne(g, args, sel, n)
	}
	s.gids = grow(s.gids, int(sel[len(sel)-1])+1)
	for _, r := range sel {
		s.gids[r] = g
	}
	return s.update(s.gids, args, sel)
}

func (s *runs) partials() []vector.Kind {
	return append(slices.Clip(s.inner.partials()), vector.Int64, vector.Int64)
}

func (s *runs) partial(from, to int, out []column) {
	n := len(out) - 2
	s.inner.partial(from, to, out[:n])
	copy(out[n].v.I64, s.first[from:to])
	copy(out[n+1].v.I64, s.last[from:to])
}

func (s *runs) merge(gids []uint32, in []*vector.Vector, sel []uint16) error {
	n := len(in) - 2
	for _, r := range sel {
		if first, last := in[n].I64[r], in[n+1].I64[r]; first <= last && !s.follows(group(gids, r), first, last) {
			return unfitRuns()
		}
	}
	return s.inner.merge(gids, in[:n], sel)
}

func (s *runs) final(from, to int, out *column) error { return s.inner.final(from, to, out) }

func (s *runs) bytes() int64 { return s.inner.bytes() + 2*size(s.first, 8) }

// sortedRuns is the state of such a call in the final step. It sorts the partial states as if they were rows.
type sortedRuns struct{ *sorted }

// mergesRuns takes the rows that a sortedRuns has sorted.
type mergesRuns struct{ state }

func (s mergesRuns) update(gids []uint32, in []*vector.Vector, sel []uint16) error {
	return s.merge(gids, in, sel)
}

func newSortedRuns(g physical.Agg, ts []types.Type) (*sorted, error) {
	one, _, err := newRuns(g, ts)
	if err != nil {
		return nil, err
	}
	var states physical.Agg
	var columns []types.Type
	for i, kind := range one.partials() {
		states.Args, columns = append(states.Args, expr.Column{Index: i, T: typeOf[kind]}), append(columns, typeOf[kind])
	}
	for _, time := range states.Args[len(columns)-2:] {
		states.Order = append(states.Order, physical.SortKey{Expr: time})
	}
	s, _, err := newSorted(states, columns, func(*op.Context) (state, bool, error) {
		r, strict, err := newRuns(g, ts)
		return mergesRuns{r}, strict, err
	})
	return s, err
}

func (s sortedRuns) partials() []vector.Kind { return s.inner.partials() }

func (s sortedRuns) merge(gids []uint32, in []*vector.Vector, sel []uint16) error {
	return s.update(gids, in, sel)
}

// runSplitter ends the runs of a partial step after each batch, because other workers may have the rows that follow.
// The number of the batch is a further, hidden key, so that the runs of many batches can be returned together.
type runSplitter struct {
	batches int32
	keys    []*vector.Vector
	// runs and rows are totals. runs does not count the groups that have yet to be returned.
	runs, rows int
}

func (s *runSplitter) withBatchNumber(keys []*vector.Vector, rows int) []*vector.Vector {
	s.batches++
	s.keys = append(append(s.keys[:0], keys...), vector.ConstOf(vector.Int32, vector.IntDatum(int64(s.batches)), rows))
	return s.keys
}

// endsRuns reports whether a partial step by runs must return its groups after a batch of so many rows. It gives
// up if the runs are so short that sorting the rows is cheaper.
func (a *Aggregate) endsRuns(rows int) (bool, error) {
	const runsAtOnce, trialRuns, leastRun = 1 << 10, 16 << 10, 4
	s := a.splitter
	if s == nil {
		return false, nil
	}
	if s.rows += rows; a.table != nil && a.groups < runsAtOnce {
		return false, nil
	}
	if s.runs += a.groups; s.runs > trialRuns && s.rows < leastRun*s.runs {
		return false, unfitRuns()
	}
	return true, nil
}
