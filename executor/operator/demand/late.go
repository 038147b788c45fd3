package demand

import (
	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/kv/column/vector"
)

// OpenLate returns an operator that opens its input only when the first row is asked for.
func OpenLate(input op.Operator) op.Operator { return &late{Operator: input} }

type late struct {
	op.Operator
	// pending is the context with which the input has yet to be opened, or nil.
	pending *op.Context
}

func (l *late) Open(q *op.Context) error {
	l.pending = q
	return nil
}

func (l *late) Next() (*vector.Batch, error) {
	if q := l.pending; q != nil {
		l.pending = nil
		if err := l.Operator.Open(q); err != nil {
			return nil, err
		}
	}
	return l.Operator.Next()
}

func (l *late) Reusable() bool { return op.CanReuse(l.Operator) }

func (l *late) Close() error {
	if l.pending != nil {
		return nil
	}
	return l.Operator.Close()
}
