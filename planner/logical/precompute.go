package logical

import (
	"github.com/dejaq/fasti/sql/expr"
)

// Precompute is a physical.Precompute below the top of a plan. Input and Otherwise
// have the same column IDs.
type Precompute struct {
	Input, Otherwise Node
	First            int
	Values           []expr.Expr
}

// Cols implements Node.
func (n *Precompute) Cols() []Col { return n.Input.Cols() }

// Inputs implements Node.
func (n *Precompute) Inputs() []Node { return []Node{n.Input, n.Otherwise} }

// With implements Node.
func (n *Precompute) With(in []Node) Node {
	c := *n
	c.Input, c.Otherwise = in[0], in[1]
	return &c
}

// LastBoundParam returns the highest number of a parameter that a lateral join in n binds, or 0.
func LastBoundParam(n Node) (last int) {
	if j, ok := n.(*Join); ok {
		for _, b := range j.Binds {
			last = max(last, b.N)
		}
	}
	for _, in := range n.Inputs() {
		last = max(last, LastBoundParam(in))
	}
	return last
}
