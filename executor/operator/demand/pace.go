package demand

import (
	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/kv/column/vector"
)

// Pace returns the rows of input in batches that are no larger than the demand.
func Pace(input op.Operator, d *op.Demand) op.Operator { return &pacer{input: input, wanted: d} }

type pacer struct {
	input  op.Operator
	wanted *op.Demand
	batch  *vector.Batch
	rest   []uint16 // the rows of batch that have not been returned
	window vector.Window
}

func (p *pacer) Open(q *op.Context) error { return p.input.Open(q) }

func (p *pacer) Next() (*vector.Batch, error) {
	if len(p.rest) == 0 {
		b, err := p.input.Next()
		if p.batch = b; b == nil || err != nil || p.wanted.Of(b.Count()) == b.Count() {
			return b, err
		}
		p.rest = b.Rows().Selection()
	}
	// The rows are copied, because some kernels compute a whole vector whatever is selected of it.
	n := p.wanted.Of(len(p.rest))
	part := p.window.Select(p.batch, p.rest[:n])
	p.rest = p.rest[n:]
	return part, nil
}

func (p *pacer) Reusable() bool { return op.CanReuse(p.input) }

func (p *pacer) Close() error {
	p.batch, p.rest = nil, nil
	p.window.Release()
	return p.input.Close()
}
