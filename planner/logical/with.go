package logical

import (
	"github.com/dejaq/fasti/sql/expr"
)

type (
	// With gives the rows of Input, in which CTEScan ID stands for those of Query.
	// It stands above all else in a statement.
	With struct {
		ID    int
		Name  string
		Query Node
		Out   []Col // of Query, in the order written
		Input Node
		// IsOpen says that Query may leave out the rows which no scan wants. MATERIALIZED forbids that.
		IsOpen bool
	}
	// CTEScan reads the rows of the With with its ID. Out are the columns of its
	// Query in order; those of one scan may have the same ids.
	CTEScan struct {
		ID          int
		Name, Alias string
		Out         []Col
		// Effect is that of the query, which runs as far as it is scanned.
		Effect expr.Effect
		// HasAtMostOneRow is set if the form of the query shows that.
		HasAtMostOneRow bool
		// IsRead says which of Out were needed when the plan was last pruned. It is nil before that.
		IsRead []bool
		// IsSubquery says that the planner has made the query of an uncorrelated subquery. That runs once, at its first use.
		IsSubquery bool
	}
)

func (n *With) Cols() []Col    { return n.Input.Cols() }
func (n *CTEScan) Cols() []Col { return n.Out }

func (n *With) Inputs() []Node    { return []Node{n.Query, n.Input} }
func (n *CTEScan) Inputs() []Node { return nil }

func (n *With) With(in []Node) Node { c := *n; c.Query, c.Input = in[0], in[1]; return &c }
func (n *CTEScan) With([]Node) Node { return n }
