// Package project computes columns from the columns of its input.
package project

import (
	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/executor/eval/compute"
	"github.com/dejaq/fasti/executor/operator/demand"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
)

// Project is the operator. A column of the input that it passes on is shared,
// not copied.
type Project struct {
	input op.Operator
	exprs *compute.Program
	// passed has, for each result column, the input column that it repeats, or -1. It is nil if an
	// expression is volatile, because leaving rows out would then change what is called.
	passed []int
	q      *op.Context
	out    vector.Batch
}

// New returns a Project over input, whose columns have the types in.
func New(input op.Operator, in []types.Type, exprs []expr.Expr) (*Project, error) {
	p, err := compute.Compile(exprs, in)
	if err != nil {
		return nil, err
	}
	if p.TakesSingleRows() {
		// One row that is selected of a long batch would cost as much as that batch, here and in the operators above.
		input = demand.Pace(input, new(op.Demand))
	}
	return &Project{input: input, exprs: p, passed: passedColumns(exprs)}, nil
}

func passedColumns(exprs []expr.Expr) []int {
	passed := make([]int, len(exprs))
	for i, e := range exprs {
		passed[i] = -1
		if c, ok := e.(expr.Column); ok {
			passed[i] = c.Index
		} else if expr.VolatilityOf(e) == function.Volatile {
			return nil
		}
	}
	return passed
}

// Choose implements op.Lazy for a column that repeats one of the input.
func (p *Project) Choose(column int, keep op.Keep) {
	if p.passed != nil && p.passed[column] >= 0 {
		op.Choose(p.input, p.passed[column], keep)
	}
}

// DeferErrors makes p return the rows before a failing row, and the error only after them.
func (p *Project) DeferErrors() { p.exprs.DeferErrors() }

// Open opens the input.
func (p *Project) Open(q *op.Context) error {
	p.q = q
	p.exprs.Feed(nil) // what a LIMIT has left of the last run
	return p.input.Open(q)
}

// Next computes the columns of the input's next batch, on the rows that count; or
// of a part of it, when they have much text.
func (p *Project) Next() (*vector.Batch, error) {
	for {
		b, cols, err := p.exprs.Next(p.q)
		if err != nil {
			return nil, err
		}
		if b != nil {
			p.out = vector.Batch{Len: b.Len, Sel: b.Sel, Cols: cols, Seq: b.Seq}
			if err := p.q.Check(); err != nil {
				return nil, err
			}
			return &p.out, nil
		}
		if b, err = p.input.Next(); b == nil || err != nil {
			return nil, err
		}
		p.exprs.Feed(b)
	}
}

// Apart reports whether the texts of the last batch lie apart from each other, but for those
// that the input has given.
func (p *Project) Apart() bool { return p.exprs.Apart() }

// Reusable reports whether the input is, and the expressions keep little.
func (p *Project) Reusable() bool { return p.exprs.Text() <= op.ReusedBytes && op.CanReuse(p.input) }

// Close closes the input.
func (p *Project) Close() error { return p.input.Close() }
