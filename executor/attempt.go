package executor

import (
	"errors"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/executor/operator/agg"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// attempt is the operator of a physical.Attempt. It keeps all rows of the input before it returns one, because
// the last group may show that the runs are unfit.
type attempt struct {
	builder *builder
	node    *physical.Attempt
	q       *op.Context
	rows    op.Operator // nil until the first call of Next
}

func (a *attempt) Open(q *op.Context) error {
	a.q = q
	return nil
}

func (a *attempt) Next() (*vector.Batch, error) {
	if a.rows == nil {
		rows, err := a.try()
		if e, ok := errors.AsType[*sqlerr.Error](err); ok && e.Code == agg.UnfitRuns {
			rows, err = a.builder.build(a.node.Otherwise)
		}
		if err != nil {
			return nil, err
		}
		a.rows = rows
		if err := rows.Open(a.q); err != nil {
			return nil, err
		}
	}
	return a.rows.Next()
}

// try runs the input to its end, and returns an operator with its rows.
func (a *attempt) try() (op.Operator, error) {
	in, err := a.builder.build(a.node.Input)
	if err != nil {
		return nil, err
	}
	file := a.q.Spool.File(vector.KindsOf(physical.Types(a.node.Fields()))...)
	for err = in.Open(a.q); err == nil; {
		var b *vector.Batch
		if b, err = in.Next(); b == nil {
			break
		}
		err = file.Append(b)
	}
	if err = errors.Join(err, in.Close()); err == nil {
		err = file.Finish()
	}
	if err != nil {
		return nil, errors.Join(err, file.Close())
	}
	return op.NewFile(file), nil
}

func (a *attempt) Close() error {
	rows := a.rows
	if a.rows = nil; rows == nil {
		return nil
	}
	return rows.Close()
}
