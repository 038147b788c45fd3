package agg

import (
	"cmp"
	"math"
	"math/bits"
	"math/rand/v2"
	"slices"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/executor/eval/compute"
	"github.com/dejaq/fasti/executor/operator/sort"
	"github.com/dejaq/fasti/kv/column/nested"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
)

// selection holds the values of percentiles over numbers or times (physical.Agg.Selects). The calls with
// the same argument and filter share one. It finds the few values that they need without sorting the
// others. Values that do not fit in memory go to a file, and are sorted after all.
type selection struct {
	q     *op.Context
	calls []*quantile
	// words has the values as integers in the same order.
	words   groupLists[int64]
	outside outside
	sizes   []int // the number of values in the file, by group

	// wanted has the positions that the calls need in the current group, ascending, and found their values.
	wanted []int
	found  []int64
}

// quantile is the state of one call of a selection. Only the first call receives the rows.
type quantile struct {
	*selection
	percentile
	call physical.Agg

	isEvaluated bool
	list        []vector.Datum // the fractions; nil if the argument is NULL
	array       nested.Array   // the same, if they came as an array
	// results has a value for each fraction of each group in the current batch of results.
	results column
	isEmpty []bool // by group of that batch
}

// newQuantile returns the state of g. shared is nil for the first call.
func newQuantile(g physical.Agg, shared *selection) *quantile {
	sig := function.ByID(g.Func)
	c := &quantile{selection: cmp.Or(shared, new(selection)), call: g}
	c.percentile = percentile{between: sig.Name == "percentile_cont", many: sig.Args[0].IsArray(), kind: vector.KindOf(g.Args[0].Type())}
	c.calls = append(c.calls, c)
	return c
}

// sharesValues reports whether two calls can share a selection.
func sharesValues(a, b physical.Agg) bool {
	isSameFilter := a.Filter == nil && b.Filter == nil || a.Filter != nil && b.Filter != nil && expr.Equal(a.Filter, b.Filter)
	return a.Selects() && b.Selects() && isSameFilter && expr.Equal(a.Args[0], b.Args[0])
}

func (s *selection) resize(groups int) { s.words.groups = groups }

func (s *selection) update(gids []uint32, args []*vector.Vector, sel []uint16) error {
	for _, c := range s.calls {
		if err := c.evaluate(); err != nil {
			return err
		}
	}
	if err := vector.GrowLong(&s.words.elements, len(sel), s.q.Check); err != nil {
		return err
	}
	switch v, out := args[0], s.words.extend(gids, sel, 1); v.Kind {
	case vector.Int32:
		for i, r := range sel {
			out[i] = int64(v.I32[r])
		}
	case vector.Int64:
		for i, r := range sel {
			out[i] = v.I64[r]
		}
	default:
		for i, r := range sel {
			if out[i] = flipNegative(int64(math.Float64bits(v.F64[r]))); math.IsNaN(v.F64[r]) {
				out[i] = int64(math.Float64bits(math.NaN())) // a NaN may have its sign set, but sorts last
			}
		}
	}
	return nil
}

// flipNegative converts the bits of a float to an integer in the order of floats, and back.
func flipNegative(x int64) int64 { return x ^ x>>63&math.MaxInt64 }

func floatOfWord(word int64) float64 { return math.Float64frombits(uint64(flipNegative(word))) }

// evaluate computes and checks the fractions, once.
func (c *quantile) evaluate() error {
	if c.isEvaluated {
		return nil
	}
	c.isEvaluated = true
	d, err := compute.Eval(c.q, c.call.Direct[0])
	if err != nil || d.Null {
		return err
	}
	if c.list = []vector.Datum{d}; c.many {
		if c.array, err = nested.OpenArray([]byte(d.S)); err != nil {
			return err
		}
		c.list = make([]vector.Datum, c.array.Len())
		for i := range c.list {
			if c.list[i].Null = c.array.IsNull(i); !c.list[i].Null {
				c.list[i].F = c.array.Float(i)
			}
		}
	}
	for _, f := range c.list {
		err = cmp.Or(err, checkFraction(f.F))
	}
	return err
}

// The partial state is that of a collected.
func (s *selection) partials() []vector.Kind    { return nil }
func (s *selection) partial(int, int, []column) {}

func (s *selection) merge([]uint32, []*vector.Vector, []uint16) error { return misuse("merge") }

func (c *quantile) bytes() int64 {
	if c != c.calls[0] {
		return 0
	}
	n := c.words.bytes(8) + size(c.sizes, 8)
	if c.outside.file != nil {
		n += c.outside.file.Memory()
	}
	return n
}

func (c *quantile) final(from, to int, out *column) error {
	if c == c.calls[0] {
		if err := c.pickAll(from, to); err != nil {
			return err
		}
	}
	for i, isEmpty := range c.isEmpty {
		switch {
		case isEmpty || c.list == nil:
			out.setNull(i)
		case c.many:
			c.to.Reset(c.kind)
			for k := range c.list {
				c.to.AppendRow(&c.results.v, i*len(c.list)+k)
			}
			out.setText(i, c.to.AppendTo(out.arena(), c.array.Dims()...))
		default:
			out.copy(i, &c.results.v, i)
		}
	}
	return nil
}

// neighbours returns the positions, among n ascending values, of the two between which a fraction lies.
func (c *quantile) neighbours(fraction float64, n int) (first, second int, part float64) {
	place := c.place(fraction, n)
	first, second = int(place), int(math.Ceil(place))
	if part = place - float64(first); c.call.Order[0].Desc {
		return n - 1 - first, n - 1 - second, part
	}
	return first, second, part
}

// pickAll computes the results of all calls for the groups [from, to).
func (s *selection) pickAll(from, to int) error {
	if s.outside.file != nil && s.outside.sort == nil {
		if err := s.spill(); err != nil {
			return err
		}
		columns := []types.Type{types.Of(types.Int4), types.Of(types.Int8)}
		if err := s.outside.start(s.q, columns, []sort.Key{{Column: groupColumn, T: columns[0]}, {Column: firstArg, T: columns[1]}}); err != nil {
			return err
		}
	}
	for _, c := range s.calls {
		c.results.reset(c.kind, (to-from)*len(c.list))
		c.isEmpty = c.isEmpty[:0]
	}
	for g := from; g < to; g++ {
		n, err := s.find(g)
		if err != nil {
			return err
		}
		for _, c := range s.calls {
			if c.isEmpty = append(c.isEmpty, n == 0); n > 0 {
				c.setResults((g-from)*len(c.list), n)
			}
		}
	}
	return nil
}

// find sets wanted and found for a group, and returns its number of values.
func (s *selection) find(group int) (n int, err error) {
	words := s.words.of(group)
	if n = len(words); s.outside.file != nil {
		n = s.sizes[group]
	}
	if n == 0 {
		return 0, nil
	}
	s.wanted, s.found = s.wanted[:0], s.found[:0]
	for _, c := range s.calls {
		for _, f := range c.list {
			first, second, _ := c.neighbours(f.F, n)
			s.wanted = append(s.wanted, first, second)
		}
	}
	slices.Sort(s.wanted)
	if s.wanted = slices.Compact(s.wanted); s.outside.file != nil {
		return n, s.findOutside(group)
	}
	err = selectPositions(words, 0, n, s.wanted, s.q.Check)
	for _, at := range s.wanted {
		s.found = append(s.found, words[at])
	}
	return n, err
}

func (s *selection) findOutside(group int) error {
	for read := 0; ; {
		b, err := s.outside.take(group+1, vector.MaxRows)
		if b == nil || err != nil {
			return err
		}
		for len(s.found) < len(s.wanted) && s.wanted[len(s.found)] < read+b.Len {
			s.found = append(s.found, b.Cols[firstArg].I64[s.wanted[len(s.found)]-read])
		}
		read += b.Len
	}
}

// setResults writes the results for a group of n values, after find.
func (c *quantile) setResults(row, n int) {
	word := func(position int) int64 {
		i, _ := slices.BinarySearch(c.wanted, position)
		return c.found[i]
	}
	for k, f := range c.list {
		switch first, second, part := c.neighbours(f.F, n); {
		case f.Null:
			c.results.setNull(row + k)
		case c.kind == vector.Int32:
			c.results.v.I32[row+k] = int32(word(first))
		case c.kind == vector.Int64:
			c.results.v.I64[row+k] = word(first)
		default:
			x := floatOfWord(word(first))
			if first != second {
				x += float64(part * (floatOfWord(word(second)) - x))
			}
			c.results.v.F64[row+k] = x
		}
	}
}

// selectPositions reorders words[from:to] so that each wanted position, in ascending order, has the word
// that a sort would put there. It is a quickselect, with random pivots so that no input is slow.
func selectPositions(words []int64, from, to int, wanted []int, check func() error) error {
	const fewWords = 8
	for len(wanted) > 0 {
		part := words[from:to]
		if len(part) <= fewWords {
			slices.Sort(part)
			return nil
		}
		if len(part) >= op.CheckRows {
			if err := check(); err != nil {
				return err
			}
		}
		pivot := part[rand.IntN(len(part))]
		split := from + moveLessFirst(part, pivot)
		isLeast := split == from
		if isLeast { // the words that equal the pivot are split off instead, and are in order
			if pivot == math.MaxInt64 {
				return nil
			}
			split += moveLessFirst(part, pivot+1)
		}
		below, _ := slices.BinarySearch(wanted, split)
		if !isLeast {
			if err := selectPositions(words, from, split, wanted[:below], check); err != nil {
				return err
			}
		}
		from, wanted = split, wanted[below:]
	}
	return nil
}

// moveLessFirst moves the words below a pivot to the front, and returns their number. It swaps every
// word, because a processor cannot predict which ones are smaller.
func moveLessFirst(words []int64, pivot int64) (n int) {
	for i, w := range words {
		words[i], words[n] = words[n], w
		_, isLess := bits.Sub64(uint64(w)^1<<63, uint64(pivot)^1<<63, 0)
		n += int(isLess)
	}
	return n
}

// spill moves the values in memory to the file.
func (s *selection) spill() error {
	if s.outside.file == nil {
		s.outside.file = s.q.Spool.File(vector.Int32, vector.Int64)
	}
	s.sizes = grow(s.sizes, s.words.groups)
	runs, at := s.words.runs, 0
	var groups []int32
	for words := range slices.Chunk(s.words.elements, vector.MaxRows) {
		for groups = groups[:0]; len(groups) < len(words); at++ {
			if at == runs[0].end {
				runs = runs[1:]
			}
			groups = append(groups, int32(runs[0].group))
			s.sizes[runs[0].group]++
		}
		n := len(words)
		cols := []*vector.Vector{{Kind: vector.Int32, Len: n, I32: groups}, {Kind: vector.Int64, Len: n, I64: words}}
		if err := cmp.Or(s.q.Check(), s.outside.file.Append(&vector.Batch{Len: n, Cols: cols})); err != nil {
			return err
		}
	}
	s.words = groupLists[int64]{groups: s.words.groups}
	return nil
}
