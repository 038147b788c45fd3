package rules

import (
	"github.com/dejaq/fasti/planner/logical"
)

// pruneWindow drops the calls that nobody reads, unless their arguments or their window are volatile.
func pruneWindow(n *logical.Window, need logical.Set) logical.Node {
	c := *n
	c.Calls, c.Out = nil, nil
	below := logical.Set{}
	for id := range need {
		below.Add(id)
	}
	for i, o := range n.Out {
		delete(below, o.ID)
		if need.Has(o.ID) || isVolatile(&logical.Window{Partition: n.Partition, Order: n.Order, Calls: n.Calls[i : i+1]}) {
			c.Calls, c.Out = append(c.Calls, n.Calls[i]), append(c.Out, o)
		}
	}
	if len(c.Calls) == 0 {
		return Prune(n.Input, below)
	}
	logical.Exprs(&c, below.AddExpr)
	c.Input = Prune(n.Input, below)
	return &c
}
