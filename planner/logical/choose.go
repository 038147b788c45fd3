package logical

import (
	"slices"

	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/expr"
)

// Choose runs one of its Branches, which have the same column IDs; see physical.Choose.
type Choose struct {
	Branches, Probes []Node
	Most, Otherwise  int
	Feed             *physical.Feed
	Order            []physical.SortKey
	GivesWay         bool
	// On, if not nil, leaves the rest to package path. It equates a column of the first branch with the only column of
	// the only probe. The consumer needs only the rows that have such a partner, and the second branch has them too.
	On expr.Expr
}

// Cols returns those of the Otherwise branch.
func (n *Choose) Cols() []Col { return n.Branches[n.Otherwise].Cols() }

// Inputs returns the branches and then the probes.
func (n *Choose) Inputs() []Node { return slices.Concat(n.Branches, n.Probes) }

// With implements Node.
func (n *Choose) With(in []Node) Node {
	c := *n
	c.Branches, c.Probes = in[:len(n.Branches)], in[len(n.Branches):]
	return &c
}
