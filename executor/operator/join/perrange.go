package join

import (
	"context"
	"errors"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/planner/physical"
)

// PerRange is the operator of a physical.Apply with PerRange set. It has few left rows, each with
// many right rows, so it passes the right side's batches on instead of copying them.
type PerRange struct {
	node  *physical.Apply
	left  op.Operator
	make  func(params []vector.Datum) (op.Operator, error)
	kinds []vector.Kind // of the left columns

	q        *op.Context
	child    *op.Context // with the parameters
	right    op.Operator // nil while none is open
	batch    *vector.Batch
	todo     []uint16 // the rows of batch that have not been started
	out      vector.Batch
	guard    func(last bool) error // see GuardRanges; nil for none
	attached any                   // see AttachToRanges
}

// perRangeKey is the context key of the innermost PerRange.
type perRangeKey struct{}

// GuardRanges lets the function that returns the ranges of a PerRange, and runs with q, check that
// they still hold. check is called before each batch is passed on, and a last time when no more rows
// are read. Its error fails the statement.
func GuardRanges(q *op.Context, check func(last bool) error) {
	if p, ok := q.Go.Value(perRangeKey{}).(*PerRange); ok {
		p.guard = check
	}
}

// AttachToRanges lets the function that returns the ranges of a PerRange pass a value to the functions
// of its right side.
func AttachToRanges(q *op.Context, value any) {
	if p, ok := q.Go.Value(perRangeKey{}).(*PerRange); ok {
		p.attached = value
	}
}

// AttachedToRanges returns the value of AttachToRanges, or nil.
func AttachedToRanges(q *op.Context) any {
	if p, ok := q.Go.Value(perRangeKey{}).(*PerRange); ok {
		return p.attached
	}
	return nil
}

func (p *PerRange) checkRanges(last bool) error {
	check := p.guard
	if last {
		p.guard = nil
	}
	if check == nil {
		return nil
	}
	return check(last)
}

// NewPerRange returns the operator of n over left; right makes the operators of its right side
// for the parameters that they will run with.
func NewPerRange(left op.Operator, right func(params []vector.Datum) (op.Operator, error), n *physical.Apply) *PerRange {
	return &PerRange{node: n, left: left, make: right, kinds: vector.KindsOf(fieldTypes(n.Left))}
}

// Open opens the left side.
func (p *PerRange) Open(q *op.Context) error {
	p.q, p.child = q, q.Child(context.WithValue(q.Go, perRangeKey{}, p))
	p.child.Params = make([]vector.Datum, max(len(q.Params), p.node.First-1+len(p.node.Params)))
	copy(p.child.Params, q.Params)
	return p.left.Open(p.child)
}

// Next returns the next batch of the right side, after the current left row as constants.
func (p *PerRange) Next() (*vector.Batch, error) {
	b, err := p.nextBatch()
	if err == nil {
		err = p.checkRanges(b == nil)
	}
	if err != nil {
		p.guard = nil
		return nil, err
	}
	return b, nil
}

func (p *PerRange) nextBatch() (*vector.Batch, error) {
	for {
		if p.right == nil {
			if more, err := p.openRight(); !more || err != nil {
				return nil, err
			}
		}
		b, err := p.right.Next()
		if err != nil {
			return nil, err
		}
		if b != nil && p.node.RightOnly {
			return b, nil
		}
		if b != nil {
			left := p.out.Cols[:len(p.kinds)]
			for _, v := range left {
				v.Len = b.Len
			}
			p.out = vector.Batch{Len: b.Len, Sel: b.Sel, Cols: append(left, b.Cols...)}
			return &p.out, nil
		}
		err = p.right.Close()
		if p.right = nil; err != nil {
			return nil, err
		}
	}
}

// openRight starts the right side for the next left row, and reports whether there was one.
func (p *PerRange) openRight() (more bool, err error) {
	if err := p.q.Check(); err != nil {
		return false, err
	}
	for len(p.todo) == 0 {
		if p.batch, err = p.left.Next(); p.batch == nil || err != nil {
			return false, err
		}
		p.todo = append(p.todo, p.batch.Rows().Selection()...)
	}
	row := int(p.todo[0])
	p.todo, p.out.Cols = p.todo[1:], p.out.Cols[:0]
	for i, v := range p.batch.Cols {
		p.out.Cols = append(p.out.Cols, vector.ConstOf(p.kinds[i], vector.At(v, row), 0))
	}
	for i, column := range p.node.Params {
		p.child.Params[p.node.First-1+i] = vector.At(p.batch.Cols[column], row)
	}
	if p.right, err = p.make(p.child.Params); err != nil {
		return false, err
	}
	return true, p.right.Open(p.child)
}

// Close closes the left side, and the right one if it is open.
func (p *PerRange) Close() (err error) {
	if p.right != nil {
		err = p.right.Close()
		p.right = nil
	}
	if p.guard != nil && p.q.Go.Err() == nil { // a LIMIT has ended the read
		err = errors.Join(err, p.checkRanges(true))
	}
	err, p.guard, p.attached = errors.Join(err, p.left.Close()), nil, nil
	if p.child != nil {
		p.child.Close()
	}
	return err
}
