package sort

import (
	"errors"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/executor/eval/compute"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/expr"
)

// Incremental sorts an input that comes in pieces, each before the next in the
// order wanted: it sorts one after the other, so that it reads no further than the
// piece of the row it gives and keeps no more than one. Its batches have the Seq of
// their piece.
type Incremental struct {
	sort   *Sort
	pieces pieces
	given  int64 // rows, of the piece
	batch  top
	// missing is the result of Missing.
	missing int64
}

// NewIncremental returns the operator of n, which says how its input is cut.
func NewIncremental(input op.Operator, in []types.Type, n *physical.Sort) (*Incremental, error) {
	s := &Incremental{pieces: pieces{input: input, readsScan: isScan(n.Input)}}
	var prefix []expr.Expr
	for _, k := range n.Keys[:n.Presorted] {
		prefix = append(prefix, k.Expr)
		key := newKey(k.Expr.Type(), k.Desc, k.NullsFirst)
		key.column = len(s.pieces.keys)
		s.pieces.keys = append(s.pieces.keys, key)
		s.pieces.values = append(s.pieces.values, vector.NewBuilder(vector.KindOf(k.Expr.Type())))
		s.pieces.last = append(s.pieces.last, vector.NewBuilder(vector.KindOf(k.Expr.Type())))
	}
	var err error
	if s.pieces.prefix, err = compute.Compile(prefix, in); err != nil {
		return nil, err
	}
	s.sort, err = newSort(&s.pieces, in, n)
	if err == nil {
		s.sort.choose(s)
	}
	return s, err
}

func isScan(n physical.Node) bool {
	if g, ok := n.(*physical.Gather); ok {
		n = g.Input
	}
	_, ok := n.(*physical.Scan)
	return ok
}

// windowError is the error of a scan that has returned its last window whole, but lacks the next one.
type windowError interface {
	error
	FollowsWholeWindow()
}

// Wanted implements op.Keep. It judges each batch alone: it may be of the next piece, whose first one is read
// before this has been sorted. If none of that were wanted, the input would go on to its end.
func (s *Incremental) Wanted(v *vector.Vector, rows vector.Rows) vector.Rows {
	s.batch.some = false
	rows = s.batch.first(&s.sort.keys[0], v, rows, s.sort.limit)
	if s.missing > 0 {
		s.missing = max(0, s.missing-int64(rows.Count()))
	}
	return rows
}

// Missing implements op.Keep.
func (s *Incremental) Missing() int64 { return s.missing }

// Open opens the input.
func (s *Incremental) Open(q *op.Context) error {
	err := s.sort.Open(q)
	s.given, s.missing = 0, s.sort.limit
	return err
}

// Reusable reports whether the input is reusable and all pieces have had few rows.
func (s *Incremental) Reusable() bool { return s.sort.Reusable() }

// Next returns the next rows in order.
func (s *Incremental) Next() (*vector.Batch, error) {
	for {
		b, err := s.sort.Next()
		switch {
		case err != nil:
			return nil, err
		case b != nil:
			s.given += int64(b.Count())
			b.Seq = s.pieces.seq
			return b, nil
		}
		if s.sort.limit >= 0 {
			s.sort.limit -= s.given
		}
		if s.pieces.ended || s.sort.limit == 0 {
			return nil, nil
		}
		s.given = 0
		if err := s.sort.again(); err != nil {
			return nil, err
		}
	}
}

// Figures returns those of the sort.
func (s *Incremental) Figures() []op.Figure { return s.sort.Figures() }

// Close closes the input and forgets the rows.
func (s *Incremental) Close() error { return s.sort.Close() }

// again makes s ready for another piece of its input.
func (s *Sort) again() error {
	s.resetRows()
	err := s.runs.file.Close()
	s.runs, s.merge, s.merged = runs{}, nil, 0
	return errors.Join(err, s.account.Set(s.bytes(0)))
}

// pieces is an operator that ends at the end of each piece of its input, and then
// gives the next one. A piece is what has one Seq or, with keys, whole runs of rows
// that are equal in them.
type pieces struct {
	input op.Operator
	ended bool   // the input is at its end
	seq   uint64 // of the piece
	// readsScan says that no operator holds rows back between a scan and this one. A windowError is then
	// put off until the rows of the last piece have not sufficed.
	readsScan bool
	putOff    error

	next   *vector.Batch // begins the next piece; nil when it has not been read
	begun  bool          // a row of the piece has been given
	cut    bool          // the piece ends with what was given last
	q      *op.Context
	prefix *compute.Program
	keys   []key
	values []*vector.Builder // of prefix, for the rows of a batch, as keys compare them
	last   []*vector.Builder // the last row's
	whole  vector.Batch      // the rows of a batch that end a piece, and
	rest   vector.Batch      // those that begin the next one
	sel    []uint16
}

// Open opens the input.
func (p *pieces) Open(q *op.Context) error {
	p.q, p.next, p.ended, p.begun, p.cut, p.seq = q, nil, false, false, false, 0
	p.putOff = nil
	return p.input.Open(q)
}

// Reusable reports whether the input is reusable, if pieces are cut by Seq. Keys may hold long text.
func (p *pieces) Reusable() bool { return len(p.keys) == 0 && op.CanReuse(p.input) }

// Next returns the next rows of the piece, nil at its end.
func (p *pieces) Next() (*vector.Batch, error) {
	if p.cut {
		p.cut, p.begun = false, false
		return nil, nil
	}
	b := p.next
	p.next = nil
	if b == nil {
		if p.ended || p.putOff != nil {
			return nil, p.putOff
		}
		var err error
		if b, err = p.input.Next(); err != nil {
			if _, ok := errors.AsType[windowError](err); ok && p.readsScan && len(p.keys) == 0 {
				p.putOff = err
				return nil, nil
			}
			return nil, err
		}
		if b == nil {
			p.ended = true
			return nil, nil
		}
		if len(p.keys) > 0 {
			return p.split(b)
		}
		if p.begun && b.Seq != p.seq {
			p.next, p.begun = b, false
			return nil, nil
		}
	}
	p.begun, p.seq = true, b.Seq
	return b, nil
}

// split returns the rows of b that belong to the piece; the others, or all when there
// are none such, begin the next one.
func (p *pieces) split(b *vector.Batch) (*vector.Batch, error) {
	values, err := p.prefix.Run(p.q, b)
	if err != nil {
		return nil, err
	}
	p.sel = append(p.sel[:0], b.Rows().Selection()...)
	for i := range p.keys {
		p.values[i].Reset()
		if err := p.keys[i].keep(p.values[i], values[i], b.Len, p.sel); err != nil {
			return nil, err
		}
	}
	n := len(p.sel)
	from := n - 1 // the run of rows that are equal to the last one
	for from > 0 && p.equal(p.values, from-1, n-1) {
		from--
	}
	follows := p.begun && from == 0 && !p.equal(p.last, 0, n-1)
	for i := range p.keys {
		p.last[i].Reset()
		if err := p.last[i].AppendRows(p.values[i].Columns(), []uint32{uint32(n - 1)}); err != nil {
			return nil, err
		}
	}
	switch {
	case follows:
		p.next, p.begun = b, false
		return nil, nil
	case from > 0:
		p.whole = vector.Batch{Len: b.Len, Sel: p.sel[:from:from], Cols: b.Cols, Seq: b.Seq}
		p.rest = vector.Batch{Len: b.Len, Sel: p.sel[from:], Cols: b.Cols, Seq: b.Seq}
		p.next, p.cut = &p.rest, true
		return &p.whole, nil
	}
	p.begun = true
	return b, nil
}

// equal compares row i of a with row j of the batch.
func (p *pieces) equal(a []*vector.Builder, i, j int) bool {
	for c := range p.keys {
		if p.keys[c].compare(a[c].Columns()[0], i, p.values[c].Columns()[0], j) != 0 {
			return false
		}
	}
	return true
}

// Choose passes the question on.
func (p *pieces) Choose(column int, keep op.Keep) { op.Choose(p.input, column, keep) }

// Close closes the input.
func (p *pieces) Close() error { return p.input.Close() }
