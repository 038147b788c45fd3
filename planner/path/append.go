package path

import (
	"slices"

	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/expr"
)

// append plans UNION ALL and the partitions of a table. For the first rows of an order, it merges the
// branches if that is cheaper than sorting all their rows.
func (c *chooser) append(n *logical.Append, g goal) plan {
	if len(g.keys) == 0 {
		return c.concatenate(n, g.scaled(1))
	}
	usual := c.concatenate(n, allRows())
	keys := keysOver(g.keys, logical.Columns(n))
	if !g.isLimited() || len(keys) == 0 {
		return usual
	}
	g = g.withKeys(keys).scaled(1)
	branches, isOrdered := make([]plan, len(n.All)), false
	for i, in := range n.All {
		own := g
		own.keys = logical.InlineKeys(keys, n.Out, branchColumns(n, i))
		if len(own.keys) < len(keys) {
			return usual
		}
		p := c.plan(in, own)
		branches[i], isOrdered = c.sorted(p, in, own), isOrdered || p.isOrdered()
	}
	merged := withBranches(n, branches, keys)
	if !isOrdered || merged.cost > c.total(usual, n, g) {
		return usual
	}
	return merged
}

// concatenate plans the branches of n for a goal without an order.
func (c *chooser) concatenate(n *logical.Append, g goal) plan {
	branches := make([]plan, len(n.All))
	for i, in := range n.All {
		if g.isLimited() {
			branches[i] = c.plan(in, g)
		} else {
			branches[i] = c.whole(in)
		}
	}
	return withBranches(n, branches, nil)
}

// withBranches returns the plan of n over branches that are all in an order, which may be none.
func withBranches(n *logical.Append, branches []plan, order []physical.SortKey) plan {
	a := *n
	a.All, a.Order = make([]logical.Node, len(branches)), order
	for i := range branches {
		a.All[i] = branches[i].node
	}
	p := combined(&a, 0, branches...)
	if p.keys = len(order); !slices.ContainsFunc(branches, func(b plan) bool { return b.rows.Likely == 0 }) {
		for _, b := range branches {
			p.rows.Likely += b.rows.Likely
		}
	}
	return p
}

// branchColumns returns the columns of a branch that become those of n.
func branchColumns(n *logical.Append, branch int) []expr.Expr {
	columns := make([]expr.Expr, len(n.Out))
	for k, c := range n.Out {
		columns[k] = expr.Column{Index: n.In[branch][k], T: c.T}
	}
	return columns
}
