package values

import (
	"github.com/dejaq/fasti/executor/compute"
	"github.com/dejaq/fasti/executor/op"
	"github.com/dejaq/fasti/kv/vector"
	"github.com/dejaq/fasti/planner/physical"
)

// Precompute is the operator of a physical.Precompute.
type Precompute struct {
	op.Operator
	node *physical.Precompute
}

// NewPrecompute returns the operator of n over its input.
func NewPrecompute(input op.Operator, n *physical.Precompute) *Precompute {
	return &Precompute{Operator: input, node: n}
}

// Open adds the parameters to q, and opens the input.
func (p *Precompute) Open(q *op.Context) error {
	if err := AddParams(q, p.node); err != nil {
		return err
	}
	return p.Operator.Open(q)
}

// AddParams computes the values of n and adds them to the parameters of q. Nothing else may be using q.
func AddParams(q *op.Context, n *physical.Precompute) (err error) {
	params := make([]vector.Datum, n.First-1+len(n.Values))
	copy(params, q.Params)
	for i, e := range n.Values {
		if params[n.First-1+i], err = compute.Eval(q, e); err != nil {
			return err
		}
	}
	q.Params = params
	return nil
}

// RowsAffected returns the number of rows that the input has changed.
func (p *Precompute) RowsAffected() int64 {
	if a, ok := p.Operator.(op.Affected); ok {
		return a.RowsAffected()
	}
	return 0
}

// Reusable reports whether the input is.
func (p *Precompute) Reusable() bool { return op.CanReuse(p.Operator) }
