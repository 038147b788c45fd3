package agg

import (
	"slices"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/executor/operator/sort"
	"github.com/dejaq/fasti/kv/base/invariants"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
)

// inputs returns what a call evaluates for each row: the arguments, the keys of
// its order that are none of these, the direct arguments.
func inputs(g physical.Agg) []expr.Expr {
	all := g.Args[:len(g.Args):len(g.Args)]
	if g.Selects() {
		return all
	}
	for _, k := range g.Order {
		if at(all, k.Expr) < 0 {
			all = append(all, k.Expr)
		}
	}
	return append(all, g.Direct...)
}

// at returns the place of e in list, -1 for none.
func at(list []expr.Expr, e expr.Expr) int {
	return slices.IndexFunc(list, func(x expr.Expr) bool { return expr.Equal(x, e) })
}

// sorted is the state of a call whose rows have an order: they are kept, and
// sorted by group and order when the first result is asked for. Then they go to
// an ordinary state, or an ordered-set aggregate picks from them. There is no
// partial state. Rows that do not fit in memory go to a file (see outside).
type sorted struct {
	q        *op.Context
	grown    func() error // Aggregate's
	account  *op.Account  // of what sorting takes
	ts       []types.Type // of the arguments
	newInner func(*op.Context) (_ state, strict bool, _ error)
	inner    state      // of an ordinary aggregate
	set      orderedSet // else
	keys     []sort.Key
	direct   int // first column of the direct arguments
	flag     int // column of hypothetical, -1 for none

	groups int
	rows   *vector.Builder // group, inputs, the flag
	types  []types.Type    // of its columns
	gids   vector.Vector
	flags  vector.Vector
	cols   []*vector.Vector

	sizes []int    // the number of rows in each group
	new   []uint16 // rows that are the first of their group

	done   bool
	order  []uint32 // the rows
	starts []uint32 // of each group in order, then the end

	outside outside
}

// orderedSet computes an ordered-set aggregate.
type orderedSet interface {
	// pick writes the result for one group to row i of out.
	pick(rows *groupRows, i int, out *column) error
}

// groupColumn and firstArg are places in sorted.rows.
const (
	groupColumn = 0
	firstArg    = 1
)

// sortBytes is what sorting takes for each row, in bytes.
const sortBytes = 36

// newSorted returns the state of g. Unless that is an ordered-set aggregate, newInner makes the states for its sorted rows.
func newSorted(g physical.Agg, ts []types.Type, newInner func(*op.Context) (state, bool, error)) (s *sorted, strict bool, err error) {
	s = &sorted{newInner: newInner, ts: ts, flag: -1, gids: vector.Vector{Kind: vector.Int32}, flags: vector.Vector{Kind: vector.Int32}}
	sig := function.ByID(g.Func)
	if sig != nil && sig.Kind == function.OrderedSet {
		strict = sig.Strict
		s.set, err = newOrderedSet(sig, ts, g.T)
	} else {
		s.inner, strict, err = newInner(nil)
	}
	if err != nil {
		return nil, false, err
	}
	all := inputs(g)
	s.keys = []sort.Key{{Column: groupColumn, T: types.Of(types.Int4)}}
	for _, k := range g.Order {
		s.keys = append(s.keys, sort.Key{Column: firstArg + at(all, k.Expr), T: k.Expr.Type(), Desc: k.Desc, NullsFirst: k.NullsFirst})
	}
	s.types = []types.Type{types.Of(types.Int4)}
	s.types = append(s.types, expr.Types(all)...)
	s.direct = len(s.types) - len(g.Direct)
	if _, ok := s.set.(*hypothetical); ok {
		s.flag = len(s.types)
		s.keys = append(s.keys, sort.Key{Column: s.flag, T: types.Of(types.Int4)})
		s.types = append(s.types, types.Of(types.Int4))
	}
	s.rows = s.builder()
	s.cols = make([]*vector.Vector, len(s.types))
	return s, strict, nil
}

// builder returns an empty builder of the columns that are kept.
func (s *sorted) builder() *vector.Builder {
	return vector.NewBuilder(vector.KindsOf(s.types)...)
}

func (s *sorted) resize(groups int) {
	s.groups, s.sizes = groups, grow(s.sizes, groups)
}

func (s *sorted) update(gids []uint32, args []*vector.Vector, sel []uint16) error {
	n := args[0].Len
	s.gids.Len, s.gids.I32 = n, zeros(s.gids.I32, n)
	s.new = s.new[:0]
	for _, r := range sel {
		g := group(gids, r)
		s.gids.I32[r] = int32(g)
		if s.sizes[g]++; s.flag >= 0 && s.sizes[g] == 1 {
			s.sizes[g]++
			s.new = append(s.new, r)
		}
	}
	s.cols[groupColumn] = &s.gids
	copy(s.cols[firstArg:], args)
	if s.flag >= 0 {
		s.flags.Len, s.flags.I32 = n, zeros(s.flags.I32, n)
		s.cols[s.flag] = &s.flags
	}
	step := s.atOnce(args, int(sel[0]))
	for rest := sel; len(rest) > 0; {
		part := rest[:min(step, len(rest))]
		rest = rest[len(part):]
		if err := s.rows.AppendChecked(&vector.Batch{Len: n, Sel: part, Cols: s.cols}, s.q.Check); err != nil {
			return err
		}
		if len(rest) > 0 && s.grown != nil {
			if err := s.grown(); err != nil {
				return err
			}
		}
	}
	if len(s.new) == 0 {
		return nil
	}
	// The hypothetical row of each group that is new.
	copy(s.cols[firstArg:firstArg+len(s.ts)], args[s.direct-firstArg:])
	for _, r := range s.new {
		s.flags.I32[r] = s.set.(*hypothetical).flag()
	}
	return s.rows.Append(&vector.Batch{Len: n, Sel: s.new, Cols: s.cols})
}

// atOnce returns how many rows to keep at once: few where a long constant goes with each.
// sample must be a selected row, because the others may hold anything.
func (s *sorted) atOnce(args []*vector.Vector, sample int) int {
	width := 1
	for _, a := range args {
		if a.Kind == vector.Bytes && !a.IsNull(sample) {
			width = max(width, len(a.Bytes(sample)))
		}
	}
	return max(1, s.q.TextBudget/width)
}

func (s *sorted) partials() []vector.Kind { return nil }

func (s *sorted) partial(int, int, []column) {
	invariants.Check(false, "partial state of an ordered aggregate")
}

func (s *sorted) merge([]uint32, []*vector.Vector, []uint16) error {
	invariants.Check(false, "merge of an ordered aggregate")
	return nil
}

func (s *sorted) final(from, to int, out *column) error {
	if !s.done {
		s.done = true
		if err := s.finish(); err != nil {
			return err
		}
	}
	if s.set != nil {
		return s.pickAll(from, to, out)
	}
	if s.outside.file != nil {
		return s.finalOutside(from, to, out)
	}
	return s.inner.final(from, to, out)
}

// finish sorts the rows, and gives them to the inner state; outside memory they are
// sorted and given group by group.
func (s *sorted) finish() error {
	s.account = s.q.Memory.Child("ordered aggregate")
	defer func() { s.account.Close() }()
	spill, err := s.q.Keep(s.account, sortBytes*int64(s.rows.Len()))
	if err != nil {
		return err
	}
	if spill || s.outside.file != nil {
		return s.startOutside()
	}
	n := s.rows.Len()
	cols := s.rows.Columns()
	if s.order, err = sort.Rows(s.q, cols, n, s.keys); err != nil {
		return err
	}
	s.starts = make([]uint32, s.groups+1)
	for g, size := range s.sizes {
		s.starts[g+1] = s.starts[g] + uint32(size)
	}
	if s.inner == nil {
		return nil
	}
	s.inner.resize(s.groups)
	gids := make([]uint32, min(n, vector.MaxRows))
	var w vector.Window
	var args arguments
	for from := 0; from < n; from += vector.MaxRows {
		if err := s.q.Check(); err != nil {
			return err
		}
		to := min(from+vector.MaxRows, n)
		b := w.Gather(cols[:firstArg+len(s.ts)], s.order[from:to])
		for i, g := range b.Cols[groupColumn].I32[:b.Len] {
			gids[i] = uint32(g)
		}
		args.reset()
		flat, sel := args.flat(b.Cols[firstArg:], b.Rows(), 0, false)
		if err := s.inner.update(gids[:b.Len], flat, sel); err != nil {
			return err
		}
	}
	s.rows, s.order = vector.NewBuilder(), nil
	return nil
}

func (s *sorted) bytes() int64 {
	n := s.rows.Bytes() + size(s.order, 4) + size(s.starts, 4) + size(s.sizes, 8)
	if s.outside.file != nil {
		n += s.outside.file.Memory()
	}
	if s.inner != nil {
		n += s.inner.bytes()
	}
	return n
}
