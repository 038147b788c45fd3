package piece

import (
	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/kv/column/vector"
)

// input reads the scanned rows one batch ahead. As an operator, it returns the rows of one piece.
type input struct {
	rows op.Operator // the Worker opens and closes it
	next *vector.Batch
	seq  uint64 // of the piece
}

// peek returns the next batch without consuming it, or nil at the end.
func (in *input) peek() (_ *vector.Batch, err error) {
	if in.next == nil {
		in.next, err = in.rows.Next()
	}
	return in.next, err
}

// take consumes the result of peek.
func (in *input) take() (b *vector.Batch) {
	b, in.next = in.next, nil
	return b
}

func (in *input) Open(*op.Context) error {
	in.seq = in.next.Seq
	return nil
}

func (in *input) Next() (*vector.Batch, error) {
	if b, err := in.peek(); b == nil || err != nil || b.Seq != in.seq {
		return nil, err
	}
	return in.take(), nil
}

func (in *input) Close() error { return nil }
