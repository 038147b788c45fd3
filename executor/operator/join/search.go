package join

import (
	"errors"
	"math"
	"slices"

	"github.com/dejaq/fasti/executor/base/hash"
	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/executor/eval/compute"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/expr"
)

// Search is the operator of a physical.AsofSearch. It reads a chunk of left rows, lets partners find their right
// rows, and returns the pairs in the order of the left rows.
type Search struct {
	node  *physical.AsofSearch
	left  op.Operator
	right func() (op.Operator, error)
	// keys computes the keys and then the time of the left rows.
	keys *compute.Program
	// residual is over the left columns, and tolerance over those of both sides. Either may be nil.
	residual, tolerance *compute.Program

	q       *op.Context
	account *op.Account
	within  uint64 // the greatest distance between partners
	step    uint64 // the width of the first range of the next chunk
	batches int    // the most that the next chunk may have, if IsLimited
	isDone  bool   // the left side has ended

	rows     *vector.Builder // the chunk
	partners partners
	matched  []uint32 // for each row of the chunk, its row in partners.found or NoRow
	// The rows of the chunk before sent have been returned, and those from there to decided have their partners.
	// That is the whole chunk, unless its partners were too wide. Then at most portion rows are decided at a time.
	sent, decided, portion int
	open                   []uint32 // by key, the end of its slots that are still open

	pairs         pairWindow
	ids           []uint32
	some, kept    []uint16
	lefts, rights []uint32
}

// CanSearch reports whether a Search can compute an ASOF join.
func CanSearch(n *physical.Join) bool {
	return n.Asof != physical.NotAsof && slices.Contains([]vector.Kind{vector.Int32, vector.Int64, vector.Float64}, vector.KindOf(n.RightTime.Type()))
}

// NewSearch returns the operator of n over left. right makes the operators for one run of the right side.
func NewSearch(left op.Operator, right func() (op.Operator, error), n *physical.AsofSearch) (_ *Search, err error) {
	l, r := fieldTypes(n.Left), fieldTypes(n.Right)
	s := &Search{node: n, left: left, right: right, pairs: newPairWindow(l, r)}
	if s.residual, s.tolerance, err = compileResiduals(&n.Join, l, slices.Concat(l, r)); err != nil {
		return nil, err
	}
	s.keys, err = compute.Compile(append(slices.Clip(n.LeftKeys), n.LeftTime), l)
	return s, err
}

// Open opens the left side.
func (s *Search) Open(q *op.Context) error {
	s.q, s.account = q, q.Memory.Child("ASOF join")
	s.rows, s.ids = vector.NewBuilder(vector.KindsOf(fieldTypes(s.node.Left))...), make([]uint32, vector.MaxRows)
	s.within, s.step, s.batches = s.distanceLimit(), s.firstStep(), 1
	s.isDone, s.matched, s.sent, s.portion = false, nil, 0, math.MaxInt
	return s.left.Open(q)
}

// Next returns the next pairs.
func (s *Search) Next() (*vector.Batch, error) {
	for s.sent < len(s.matched) || !s.isDone {
		err := s.q.Check()
		if err == nil && s.sent == len(s.matched) {
			err = s.readChunk()
			s.matched, s.sent, s.decided = slices.Repeat([]uint32{vector.NoRow}, s.rows.Len()), 0, 0
		}
		if err == nil && s.sent == s.decided {
			err = s.findPartners()
		}
		if err != nil {
			return nil, s.q.Explain(err)
		}
		if b, err := s.nextPairs(); b != nil || err != nil {
			return b, err
		}
	}
	return nil, nil
}

// readChunk reads as many left rows as fit in memory together with their partners.
func (s *Search) readChunk() error {
	keyTypes := expr.Types(s.node.LeftKeys)
	s.rows.Reset()
	s.partners.reset(keyTypes, vector.KindsOf(fieldTypes(s.node.Right)), s.node.Asof)
	for batches := 0; !s.node.IsLimited || batches < s.batches; batches++ {
		b, err := s.left.Next()
		if s.isDone = b == nil; s.isDone || err != nil {
			return err
		}
		if err := s.take(b); err != nil {
			return err
		}
		bytes := s.rows.Bytes() + s.partners.expectedBytes()
		if err := s.account.Set(bytes); err != nil || bytes > s.q.OperatorMemory()/2 {
			return err
		}
	}
	s.batches *= 4
	return nil
}

// take adds a batch to the chunk.
func (s *Search) take(b *vector.Batch) error {
	cols, err := s.keys.Run(s.q, b)
	if err != nil {
		return err
	}
	rows, first := b.Rows(), s.rows.Len()
	if s.residual != nil {
		if s.kept, err = s.residual.Filter(s.q, b, s.kept[:0]); err != nil {
			return err
		}
		if rows.Sel = s.kept; len(s.kept) == 0 {
			return s.rows.Append(b)
		}
	}
	if rows.Sel = notNull(cols, rows, &s.some); len(rows.Sel) == 0 {
		return s.rows.Append(b)
	}
	keys, time, p := cols[:len(cols)-1], cols[len(cols)-1], &s.partners
	if p.keys != nil {
		if err := p.keys.Map(s.ids, keys, rows); err != nil {
			return err
		}
	}
	for i, r := range b.Rows().Selection() {
		if len(rows.Sel) > 0 && rows.Sel[0] == r {
			p.add(s.ids[r], instant(time, r), uint32(first+i))
			rows.Sel = rows.Sel[1:]
		}
	}
	return s.rows.Append(b)
}

// nextPairs returns the result for the next rows of the chunk, or nil if they have none.
func (s *Search) nextPairs() (_ *vector.Batch, err error) {
	from, to := s.sent, min(s.sent+s.q.BatchRows, s.decided)
	s.sent = to
	gather := func(keepsUnmatched bool) *vector.Batch {
		s.lefts, s.rights = s.lefts[:0], s.rights[:0]
		for i := from; i < to; i++ {
			if keepsUnmatched || s.matched[i] != vector.NoRow {
				s.lefts, s.rights = append(s.lefts, uint32(i)), append(s.rights, s.matched[i])
			}
		}
		if len(s.lefts) == 0 {
			return nil
		}
		return s.pairs.gather(s.rows.Columns(), s.lefts, s.partners.found.Columns(), s.rights)
	}
	if s.tolerance != nil {
		if pairs := gather(false); pairs != nil {
			if s.kept, err = s.tolerance.Filter(s.q, pairs, s.kept[:0]); err != nil {
				return nil, err
			}
			for _, row := range s.lefts {
				s.matched[row] = vector.NoRow
			}
			for _, pair := range s.kept {
				s.matched[s.lefts[pair]] = s.rights[pair]
			}
		}
	}
	return gather(s.node.Kind == physical.Left), nil
}

// run passes the right rows with times in [from, to] to the partners, and returns how many there were.
func (s *Search) run(from, to int64) (rows int, err error) {
	q := s.q.Child(s.q.Go)
	defer q.Close()
	q.Params = s.parameters(from, to)
	right, err := s.right()
	if err != nil {
		return 0, err
	}
	p := &s.partners
	p.offered = 0
	if err = right.Open(q); err == nil {
		err = op.Drain(q, right, func() (op.Sink, error) {
			keys, err := compute.Compile(append([]expr.Expr{s.node.RightTime}, s.node.RightKeys...), fieldTypes(s.node.Right))
			w := &offerer{partners: p, from: from, to: to}
			if p.keys != nil {
				w.keys = p.keys.FinderIn(new(hash.Table))
			}
			return func(q *op.Context, b *vector.Batch) error {
				cols, err := keys.Run(q, b)
				if err != nil {
					return err
				}
				return w.offer(b, cols, s.grown)
			}, err
		})
	}
	err = errors.Join(err, right.Close())
	return p.offered, err
}

// grown accounts for the right rows that the partners have kept, and notes if they are too large.
func (s *Search) grown() error {
	// Below these sizes, further runs would cost much and save little.
	const leastSlots, leastBytes = 256, 4 << 20
	p := &s.partners
	p.isFull = len(p.slots) > leastSlots && p.found.Bytes() > max(s.q.OperatorMemory()/2, leastBytes)
	return s.account.Set(s.rows.Bytes() + p.bytes())
}

// Close closes the left side.
func (s *Search) Close() error {
	s.account.Close()
	s.rows, s.partners, s.matched = nil, partners{}, nil
	return s.left.Close()
}
