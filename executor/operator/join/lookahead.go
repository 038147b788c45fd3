package join

import (
	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/kv/column/vector"
)

// lookahead lets a join find out whether an input has rows before it consumes them.
type lookahead struct {
	op.Operator
	first *vector.Batch
}

func (l *lookahead) peek() (found bool, err error) {
	l.first, err = l.Operator.Next()
	return l.first != nil, err
}

func (l *lookahead) Next() (*vector.Batch, error) {
	if b := l.first; b != nil {
		l.first = nil
		return b, nil
	}
	return l.Operator.Next()
}

func (l *lookahead) Reusable() bool { return op.CanReuse(l.Operator) }

func (l *lookahead) Close() error {
	l.first = nil
	return l.Operator.Close()
}
