package limit

import (
	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/kv/column/vector"
)

// Count returns one row with the number of its input's rows. It serves EXISTS in an expression, which
// runs for each outer row and would spend most of its time on setting up a general aggregation.
type Count struct {
	input op.Operator
	done  bool
	out   vector.Batch
}

// NewCount returns a Count over input.
func NewCount(input op.Operator) *Count {
	column := &vector.Vector{Kind: vector.Int64, Len: 1, I64: make([]int64, 1)}
	return &Count{input: input, out: vector.Batch{Len: 1, Cols: []*vector.Vector{column}}}
}

// Open opens the input.
func (c *Count) Open(q *op.Context) error {
	c.done = false
	return c.input.Open(q)
}

// Next reads the whole input the first time.
func (c *Count) Next() (*vector.Batch, error) {
	for rows := int64(0); !c.done; {
		b, err := c.input.Next()
		if err != nil {
			return nil, err
		}
		if b == nil {
			c.done, c.out.Cols[0].I64[0] = true, rows
			return &c.out, nil
		}
		rows += int64(b.Count())
	}
	return nil, nil
}

// Reusable reports whether the input is.
func (c *Count) Reusable() bool { return op.CanReuse(c.input) }

// Close closes the input.
func (c *Count) Close() error { return c.input.Close() }
