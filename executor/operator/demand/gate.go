package demand

import (
	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/executor/eval/compute"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/sql/expr"
)

// Gate returns the rows of input if all conditions are true, and otherwise does not even open it.
// The conditions must read no columns.
func Gate(input op.Operator, conds []expr.Expr) op.Operator { return &gate{input: input, conds: conds} }

type gate struct {
	input  op.Operator
	conds  []expr.Expr
	q      *op.Context // nil once the conditions have been tested
	isOpen bool
	// isClosed says that the input has been closed, and not opened since.
	isClosed bool
}

func (g *gate) Open(q *op.Context) error {
	g.q, g.isOpen = q, false
	return nil
}

func (g *gate) Next() (*vector.Batch, error) {
	if q := g.q; q != nil {
		g.q = nil
		for _, c := range g.conds {
			if d, err := compute.Eval(q, c); err != nil || d.Null || d.I == 0 {
				return nil, err
			}
		}
		g.isClosed = false
		if err := g.input.Open(q); err != nil {
			return nil, err
		}
		g.isOpen = true
	}
	if !g.isOpen {
		return nil, nil
	}
	return g.input.Next()
}

func (g *gate) Reusable() bool { return op.CanReuse(g.input) }

func (g *gate) Close() error {
	if g.q = nil; g.isClosed {
		return nil
	}
	g.isClosed = true
	return g.input.Close()
}
