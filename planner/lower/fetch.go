package lower

import (
	"slices"

	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/planner/physical"
)

// lowerFetch puts a Fetch on r, the lowered input of n.
func lowerFetch(r rel, n *logical.Fetch) rel {
	if len(n.Out) == 0 {
		return r
	}
	have := r.node.Fields()
	f := &physical.Fetch{
		Input: r.node, Table: n.Table, Alias: n.Alias, Locator: r.pos[n.Locator.ID],
		Columns: n.Ordinals, Out: slices.Concat(have, fields(n.Out)),
	}
	for i, c := range n.Out {
		r.pos[c.ID] = len(have) + i
	}
	return rel{node: f, pos: r.pos}
}
