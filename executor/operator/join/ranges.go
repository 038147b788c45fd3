package join

import (
	"math/bits"

	"github.com/dejaq/fasti/executor/base/hash"
	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/executor/eval/compute"
	"github.com/dejaq/fasti/executor/operator/sort"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/expr"
)

const (
	// minSearchedRows is the number of right rows per key below which trying each is as fast as a search.
	minSearchedRows = 8
	// rangeRowBytes bounds the memory per right row that a rangeIndex needs beside the values.
	rangeRowBytes = 32
)

// rangeIndex finds the right rows that satisfy a join's inequalities (physical.Join.Inequalities).
//
// The rows of each key are sorted by the value of the first inequality, so a binary search turns each
// bound of that value into one end of a span. If the second inequality has another value, such as the
// end of an interval, a tree over the same order skips the rows of the span that fail it.
type rangeIndex struct {
	rows   []uint32 // the right rows without NULL values, by key and first value
	starts []uint32 // the rows of key k are rows[starts[k]:starts[k+1]]
	values []*sort.Values
	// ranks is a binary tree in heap order, or nil if there is one value. Leaf i holds the rank of
	// rows[i] by the second value, from 1, and a higher rank is more likely to pass. An inner node
	// holds the maximum of its children.
	ranks []uint32
}

// indexRanges builds b.ranges. It leaves the join to compare all pairs of a key if the index is not
// worth building, does not fit in memory, or has an expression that fails. The last case matters
// because the failing row may be one that the other conditions never let through.
func (b *Build) indexRanges(q *op.Context) error {
	conds, keys := b.node.Inequalities, 1
	if b.keys != nil {
		keys = b.table.Len()
	}
	if len(conds) == 0 || b.rows.Len() < minSearchedRows*max(1, keys) || b.unique() {
		return nil
	}
	exprs := []expr.Expr{conds[0].Right}
	if last := conds[len(conds)-1].Right; !expr.Equal(last, exprs[0]) {
		exprs = append(exprs, last)
	}
	program, err := compute.Compile(exprs, fieldTypes(b.node.Right))
	if err != nil {
		return err
	}
	x := &rangeIndex{}
	for _, e := range exprs {
		x.values = append(x.values, sort.NewValues(e.Type()))
	}
	rows, ok := b.readRangeValues(q, x, program)
	if !ok {
		b.account.Shrink(max(0, b.account.Used()-b.bytes()))
		return q.Check()
	}
	if len(rows) == 0 { // nothing can match
		b.ranges = x
		return nil
	}
	key := func(value uint32) uint32 {
		if b.keys == nil {
			return 0
		}
		return b.numbers[rows[value]]
	}
	sorted, err := x.values[0].Sort(q)
	if err != nil {
		return err
	}
	sorted, x.starts = sortByNumber(sorted, keys, key)
	x.values[0].Place(sorted)
	x.rows = make([]uint32, len(sorted))
	for i, value := range sorted {
		x.rows[i] = rows[value]
	}
	if len(x.values) > 1 {
		if err := x.rank(q, sorted, conds[1].IsLowerBound()); err != nil {
			return err
		}
	}
	b.ranges = x
	return nil
}

// readRangeValues appends the values of the right rows that can match to x, and returns these rows.
func (b *Build) readRangeValues(q *op.Context, x *rangeIndex, program *compute.Program) (rows []uint32, ok bool) {
	var window vector.Window
	var buf, sel []uint16
	for at, n := 0, b.rows.Len(); at < n; at += vector.MaxRows {
		batch := window.Slice(b.rows.Columns(), at, min(at+vector.MaxRows, n))
		values, err := program.Run(q, batch)
		if err != nil || q.Check() != nil {
			return nil, false
		}
		sel = sel[:0]
		for _, r := range notNull(values, batch.Rows(), &buf) {
			if row := at + int(r); b.keys == nil || b.numbers[row] != hash.None {
				sel, rows = append(sel, r), append(rows, uint32(row))
			}
		}
		bytes := b.bytes() + int64(len(rows))*rangeRowBytes
		for i, v := range x.values {
			if len(sel) > 0 && v.Append(values[i], batch.Len, sel) != nil {
				return nil, false
			}
			bytes += v.Bytes() + v.SortBytes()
		}
		if b.account.Set(bytes) != nil {
			return nil, false
		}
	}
	return rows, true
}

// rank builds the tree of ranks. order lists the values in the order of x.rows.
func (x *rangeIndex) rank(q *op.Context, order []uint32, ascending bool) error {
	sorted, err := x.values[1].Sort(q)
	if err != nil {
		return err
	}
	x.values[1].Place(sorted)
	rank := make([]uint32, len(sorted))
	for i, value := range sorted {
		if rank[value] = uint32(i + 1); !ascending {
			rank[value] = uint32(len(sorted) - i)
		}
	}
	leaves := 1 << bits.Len(uint(len(order)))
	x.ranks = make([]uint32, 2*leaves)
	for i, value := range order {
		x.ranks[leaves+i] = rank[value]
	}
	for i := leaves - 1; i > 0; i-- {
		x.ranks[i] = max(x.ranks[2*i], x.ranks[2*i+1])
	}
	return nil
}

// next returns the first position from at on whose rank is above a limit, or len(x.rows).
func (x *rangeIndex) next(at, above uint32) uint32 {
	leaves := len(x.ranks) / 2
	node := leaves + int(at)
	for x.ranks[node] <= above {
		// Go on with the largest subtree that begins where this one ends.
		node++
		if node >>= bits.TrailingZeros(uint(node)); node == 1 {
			return uint32(len(x.rows))
		}
	}
	for node < leaves {
		if node *= 2; x.ranks[node] <= above {
			node++
		}
	}
	return uint32(node - leaves)
}

func (x *rangeIndex) bytes() (n int64) {
	if x == nil {
		return 0
	}
	for _, v := range x.values {
		n += v.Bytes() + int64(len(x.rows))*4
	}
	return n + int64(len(x.rows)+len(x.starts)+len(x.ranks))*4
}

// sortByNumber is a stable counting sort by a number below n. The items with number k end up in
// sorted[starts[k]:starts[k+1]].
func sortByNumber(items []uint32, n int, number func(uint32) uint32) (sorted, starts []uint32) {
	starts = make([]uint32, n+2)
	for _, item := range items {
		starts[number(item)+2]++
	}
	for k := 2; k < len(starts); k++ {
		starts[k] += starts[k-1]
	}
	sorted = make([]uint32, len(items))
	for _, item := range items {
		next := &starts[number(item)+1]
		sorted[*next] = item
		*next++
	}
	return sorted, starts[:n+1]
}

// rangeSearch is one worker's search of a rangeIndex for the rows of a left batch.
type rangeSearch struct {
	index   *rangeIndex
	conds   []physical.Inequality
	bounds  *compute.Program // the left sides of conds
	finders []*sort.Finder   // one for each of conds
	// active is false for a batch whose bounds could not be computed, which is paired without the index.
	active bool
	spans  []span // of the left rows that have candidates left
	at     int    // the next of spans in this pass
	kept   int    // how many spans this pass has kept for the next one
	quota  int    // the pairs that one left row gets in this pass
	buf    []uint16
}

// span holds the remaining candidates of a left row: the positions in [from, to) of the index whose
// rank is above a limit.
type span struct {
	row             uint16
	from, to, above uint32
}

func newRangeSearch(x *rangeIndex, n *physical.Join) (*rangeSearch, error) {
	s := &rangeSearch{index: x, conds: n.Inequalities}
	var bounds []expr.Expr
	for i, c := range s.conds {
		bounds = append(bounds, c.Left)
		s.finders = append(s.finders, x.values[min(i, len(x.values)-1)].Finder())
	}
	var err error
	s.bounds, err = compute.Compile(bounds, fieldTypes(n.Left))
	return s, err
}

// begin finds the spans of a left batch. keys holds the key number of each row, and is nil in a join
// without keys.
func (s *rangeSearch) begin(q *op.Context, b *vector.Batch, keys []uint32) {
	s.spans, s.at, s.kept, s.quota = s.spans[:0], 0, 0, 1
	bounds, err := s.bounds.Run(q, b)
	if s.active = err == nil; !s.active {
		return
	}
	rows := notNull(bounds, b.Rows(), &s.buf)
	if len(rows) == 0 || len(s.index.rows) == 0 {
		return
	}
	for i, f := range s.finders {
		if s.active = f.Take(bounds[i], b.Len, rows) == nil; !s.active {
			return
		}
	}
	x, all := s.index, uint32(len(s.index.rows))
	for i, r := range rows {
		key := uint32(0)
		if keys != nil {
			if key = keys[r]; key == hash.None {
				continue
			}
		}
		sp := span{row: r, from: x.starts[key], to: x.starts[key+1]}
		for k, c := range s.conds {
			// Equal values come after the boundary if they pass a lower bound or fail an upper one.
			orEqual := c.Op == physical.KeyAtLeast || c.Op == physical.KeyLess
			switch ranked := k > 0 && x.ranks != nil; {
			case ranked && c.IsLowerBound():
				sp.above = s.finders[k].Find(i, 0, all, orEqual)
			case ranked:
				sp.above = all - s.finders[k].Find(i, 0, all, orEqual)
			case c.IsLowerBound():
				sp.from = s.finders[k].Find(i, sp.from, sp.to, orEqual)
			default:
				sp.to = s.finders[k].Find(i, sp.from, sp.to, orEqual)
			}
		}
		if sp.from < sp.to {
			s.spans = append(s.spans, sp)
		}
	}
}

// pair appends up to room of the next pairs to m.
//
// A semi or anti join needs only one match for a left row, and the first candidate usually is one.
// Its rows therefore get one candidate each, and those without a match twice as many in each
// further pass.
func (s *rangeSearch) pair(m *matches, room int) {
	x, oneIsEnough := s.index, m.kind >= physical.Semi
	for len(m.lefts) < room && len(s.spans) > 0 {
		if s.at == len(s.spans) {
			s.spans, s.at, s.kept, s.quota = s.spans[:s.kept], 0, 0, min(2*s.quota, room)
			if len(m.lefts) > 0 {
				return // the next pass must know which of these pairs match
			}
			continue
		}
		sp, limit := &s.spans[s.at], room
		if oneIsEnough {
			if limit = min(room, len(m.lefts)+s.quota); m.seen[sp.row>>6]>>(sp.row&63)&1 != 0 {
				sp.from = sp.to
			}
		}
		for ; sp.from < sp.to && len(m.lefts) < limit; sp.from++ {
			if x.ranks != nil {
				if sp.from = x.next(sp.from, sp.above); sp.from >= sp.to {
					break
				}
			}
			m.lefts, m.rights = append(m.lefts, uint32(sp.row)), append(m.rights, x.rows[sp.from])
		}
		if sp.from < sp.to {
			if !oneIsEnough {
				return
			}
			s.spans[s.kept] = *sp
			s.kept++
		}
		s.at++
	}
}
