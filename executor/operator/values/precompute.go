package values

import (
	"slices"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/executor/eval/compute"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// Precompute is the operator of a physical.Precompute.
type Precompute struct {
	// Operator is that of the node's Input or of its Otherwise. It is nil before Open.
	op.Operator
	node  *physical.Precompute
	build func(physical.Node) (op.Operator, error)
	built physical.Node // the node of Operator
}

// NewPrecompute returns the operator of n. It calls build for the input that it turns out to need.
func NewPrecompute(n *physical.Precompute, build func(physical.Node) (op.Operator, error)) *Precompute {
	return &Precompute{node: n, build: build}
}

// Open adds the parameters to q, and opens an input.
func (p *Precompute) Open(q *op.Context) error {
	input := p.node.Input
	if err := AddParams(q, p.node); err != nil {
		// Conflicts, cancellations and the lack of resources have nothing to do with the value.
		if class := sqlerr.Code(err)[:2]; slices.Contains([]string{"40", "53", "57", "58", "XX"}, class) {
			return err
		}
		input = p.node.Otherwise
	}
	if p.built != input {
		o, err := p.build(input)
		if err != nil {
			return err
		}
		p.Operator, p.built = o, input
	}
	return p.Operator.Open(q)
}

// Close closes the input.
func (p *Precompute) Close() error {
	if p.Operator == nil {
		return nil
	}
	return p.Operator.Close()
}

// AddParams computes the values of n and adds them to the parameters of q. Nothing else may be using q.
func AddParams(q *op.Context, n *physical.Precompute) (err error) {
	params := make([]vector.Datum, max(len(q.Params), n.First-1+len(n.Values)))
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
