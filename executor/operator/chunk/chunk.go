// Package chunk runs a part of a plan for one chunk of an input after the other; see physical.Chunked.
//
// A lookup join and an aggregation under a LIMIT use it. Their bodies are the usual operators, which read
// a whole input before they return a row. The chunks keep that input short at first, and then grow, so the
// work is proportional to the rows that the consumer takes. A chunk is not stored: its rows pass from the
// input to the body, whose operators account for them and spill them.
package chunk

import (
	"errors"
	"slices"

	"github.com/dejaq/fasti/executor/base/hash"
	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/executor/eval/compute"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/expr"
)

// Chunked is the operator of physical.Chunked.
type Chunked struct {
	source    Source
	firstRows int64
	isSteady  bool
	runsOnce  bool
	resize    op.Resizer // may be nil
	unmatched *unmatched // may be nil
	test      Test       // may be nil
	// newBody makes the operators of the body. body is kept between chunks if it is reusable.
	newBody func(*Source) (op.Operator, error)
	body    op.Operator
	isOpen  bool
	rows    int64 // the size of the next chunk
	chunks  int64
}

// New returns the operator of n over its input, whose columns have the types in.
func New(input op.Operator, in []types.Type, n *physical.Chunked, newBody func(*Source) (op.Operator, error)) (*Chunked, error) {
	c := &Chunked{source: Source{input: input}, firstRows: int64(max(n.Rows, 1)), newBody: newBody}
	if len(n.Groups) == 0 {
		return c, nil
	}
	c.source.groupTypes = expr.Types(n.Groups)
	var err error
	c.source.groups, err = compute.Compile(n.Groups, in)
	return c, err
}

// ReadNoRowAhead makes each chunk as short as possible. It is for an input with side effects, which must
// not compute rows that the consumer may not take.
func (c *Chunked) ReadNoRowAhead() { c.firstRows, c.isSteady = 1, true }

// ResizeFirstChunk has each Open correct the size of the first chunk. resize may be nil.
func (c *Chunked) ResizeFirstChunk(resize op.Resizer) { c.resize = resize }

// PassNullKeys lets rows with a NULL key go around the body of n, if that is an anti join.
func (c *Chunked) PassNullKeys(n *physical.Chunked) { c.unmatched = unmatchedOf(n) }

// Test is the subquery of a test in the body, which the first chunk reads for all.
type Test interface {
	// ExcludesAll reports whether it is known that no row can pass.
	ExcludesAll() bool
	// Close follows the last chunk.
	Close() error
}

// Share tells the operator about the Test of its body.
func (c *Chunked) Share(t Test) { c.test = t }

// ForbidReuse is for a body whose rows are valid for only one run of the plan.
func (c *Chunked) ForbidReuse() { c.runsOnce = true }

// Open opens the input.
func (c *Chunked) Open(q *op.Context) error {
	s := &c.source
	c.rows, c.chunks, s.q, s.isEnded, s.err = c.firstRows, 0, q, false, nil
	if c.resize != nil {
		c.rows = int64(c.resize(q, int(c.firstRows)))
	}
	return s.input.Open(q)
}

// Next returns the next rows of the body.
func (c *Chunked) Next() (*vector.Batch, error) {
	for {
		if !c.isOpen {
			if c.test != nil && c.test.ExcludesAll() {
				return nil, nil
			}
			if found, err := c.source.fill(); !found {
				return nil, err
			}
			most := vector.MaxRows
			if c.isSteady {
				most = 1
			}
			if b := c.unmatched.take(&c.source, most); b != nil {
				return b, nil
			}
			if err := c.openBody(); err != nil {
				return nil, err
			}
		}
		if b, err := c.body.Next(); b != nil || err != nil {
			return b, err
		}
		// A body may end without reading its chunk, for example if the other side of its join is empty.
		if err := errors.Join(c.closeBody(), c.source.skipChunk()); err != nil {
			return nil, err
		}
	}
}

func (c *Chunked) openBody() (err error) {
	if c.body == nil {
		if c.body, err = c.newBody(&c.source); err != nil {
			return err
		}
	}
	c.source.begin(c.rows)
	c.chunks++
	// Short chunks double, so that few rows are looked up in vain. A join reads its other side in full for a
	// long chunk, so there should be few of those.
	const shortRows, longGrowth, maxRows = 256, 16, 1 << 50
	switch {
	case c.isSteady:
	case c.rows < shortRows:
		c.rows *= 2
	default:
		c.rows = min(c.rows*longGrowth, maxRows)
	}
	c.isOpen = true
	return c.body.Open(c.source.q)
}

func (c *Chunked) closeBody() error {
	if !c.isOpen {
		return nil
	}
	err := c.body.Close()
	if c.isOpen = false; err != nil || !op.CanReuse(c.body) {
		c.body = nil
	}
	return err
}

// Figures implements op.Measured.
func (c *Chunked) Figures() []op.Figure { return []op.Figure{{Name: "Chunks", Value: c.chunks}} }

// Reusable implements op.Reusable.
func (c *Chunked) Reusable() bool {
	return !c.runsOnce && op.CanReuse(c.source.input) && cap(c.source.numbers.I64) <= op.ReusedRows
}

// Close closes the body and the input.
func (c *Chunked) Close() error {
	err := c.closeBody()
	if c.test != nil {
		if err = errors.Join(err, c.test.Close()); !op.CanReuse(c.body) {
			c.body = nil
		}
	}
	s := &c.source
	s.batch, s.rest, s.lastGroup, s.out = nil, nil, nil, vector.Batch{}
	s.window.Release()
	c.unmatched.release()
	return errors.Join(err, s.input.Close())
}

// Source is the operator of physical.Chunk. It belongs to a Chunked, which opens and closes its input.
type Source struct {
	input op.Operator
	q     *op.Context
	// batch is the input's last batch, and rest has its rows that no chunk has taken yet.
	batch   *vector.Batch
	rest    []uint16
	isEnded bool
	// err is the error that has ended the input.
	err error

	// room is the number of rows that the chunk lacks, and number that of its next row.
	room, number int64
	// groups computes the keys of groups that stay together, or is nil. lastGroup has the key of the last
	// row of a full chunk, until the first row of another group.
	groups     *compute.Program
	groupTypes []types.Type
	lastGroup  *hash.Table
	ids        []uint32

	window  vector.Window
	numbers vector.Vector
	out     vector.Batch
}

func (s *Source) begin(rows int64) { s.room, s.number, s.lastGroup = rows, 0, nil }

// fill makes sure that rest has a row, unless the input has ended.
func (s *Source) fill() (found bool, _ error) {
	if len(s.rest) == 0 && !s.isEnded {
		if s.batch, s.err = s.input.Next(); s.batch == nil || s.err != nil {
			s.isEnded = true
		} else {
			s.rest = s.batch.Rows().Selection()
		}
	}
	return len(s.rest) > 0, s.err
}

// take removes the next rows of the chunk from rest, and returns them. It returns none at the chunk's end.
func (s *Source) take() ([]uint16, error) {
	if s.room == 0 && s.lastGroup == nil {
		return nil, nil
	}
	found, err := s.fill()
	if op.IsRowError(err) && s.groups == nil {
		// The rows before the failing row may satisfy a LIMIT, so the error waits for the next chunk.
		return nil, nil
	}
	if !found {
		return nil, err
	}
	n := int(min(s.room, int64(len(s.rest))))
	if s.room -= int64(n); s.room == 0 && s.groups != nil {
		if n, err = s.endOfGroup(n); err != nil {
			return nil, err
		}
	}
	rows := s.rest[:n:n]
	s.rest = s.rest[n:]
	return rows, nil
}

// endOfGroup returns how many rows of rest belong to a chunk that is full with the first n of them.
func (s *Source) endOfGroup(n int) (int, error) {
	keys, err := s.groups.Run(s.q, s.batch)
	if err != nil {
		return 0, err
	}
	s.ids = slices.Grow(s.ids[:0], s.batch.Len)[:s.batch.Len]
	if n > 0 {
		s.lastGroup = hash.NewNumbers(s.groupTypes)
		if err := s.lastGroup.Map(s.ids, keys, vector.Rows{N: s.batch.Len, Sel: s.rest[n-1 : n]}); err != nil {
			return 0, err
		}
	}
	if err := s.lastGroup.Find(s.ids, keys, vector.Rows{N: s.batch.Len, Sel: s.rest}); err != nil {
		return 0, err
	}
	for ; n < len(s.rest); n++ {
		if s.ids[s.rest[n]] == hash.None {
			s.lastGroup = nil
			break
		}
	}
	return n, nil
}

func (s *Source) skipChunk() error {
	for {
		if rows, err := s.take(); len(rows) == 0 {
			return err
		}
	}
}

// Open implements op.Operator.
func (*Source) Open(*op.Context) error { return nil }

// Next returns the next rows of the chunk, with their numbers as a further column.
func (s *Source) Next() (*vector.Batch, error) {
	rows, err := s.take()
	if len(rows) == 0 {
		return nil, err
	}
	// The rows are made dense, because some kernels compute a whole vector whatever is selected of it.
	b := s.batch
	if len(rows) < b.Len {
		b = s.window.Select(b, rows)
	}
	numbers := s.numbers.I64[:0]
	for range rows {
		numbers, s.number = append(numbers, s.number), s.number+1
	}
	s.numbers = vector.Vector{Kind: vector.Int64, Len: b.Len, I64: numbers}
	s.out = vector.Batch{Len: b.Len, Cols: append(append(s.out.Cols[:0], b.Cols...), &s.numbers)}
	return &s.out, nil
}

// Reusable implements op.Reusable.
func (*Source) Reusable() bool { return true }

// Close implements op.Operator.
func (*Source) Close() error { return nil }
