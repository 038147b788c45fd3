package rules

import (
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/sql/function"
)

// pruneWindow drops the calls that nobody reads, unless their arguments are volatile. As in PostgreSQL, the
// volatile keys of the window are computed even if no call is left.
func pruneWindow(n *logical.Window, need logical.Set) logical.Node {
	c := *n
	c.Calls, c.Out = nil, nil
	below := logical.Set{}
	for id := range need {
		below.Add(id)
	}
	for i, o := range n.Out {
		delete(below, o.ID)
		if need.Has(o.ID) || isVolatile(&logical.Window{Calls: n.Calls[i : i+1]}) {
			c.Calls, c.Out = append(c.Calls, n.Calls[i]), append(c.Out, o)
		}
	}
	if len(c.Calls) == 0 && !isVolatile(&c) {
		return Prune(n.Input, below)
	}
	if len(c.Calls) == 0 {
		// This call cannot fail, and nothing reads the column whose ID it takes.
		c.Calls = []logical.WindowCall{{Func: function.MakeID("row_number", nil, false), T: types.Of(types.Int8)}}
		c.Out = []logical.Col{{ID: n.Out[0].ID, Name: n.Out[0].Name, T: types.Of(types.Int8)}}
	}
	logical.Exprs(&c, below.AddExpr)
	c.Input = Prune(n.Input, below)
	return &c
}
