package physical

import (
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
)

type (
	// AsofSearch computes an ASOF Join from its left side. It keeps a chunk of the left rows, and runs Right for
	// the ranges of time in which their partners may be. It keeps the order of the left rows. The values of the
	// Join's Feed are among its LeftKeys, and go to the scans of Right.
	AsofSearch struct {
		Join
		// First and First+1 are the parameters with the least and the greatest RightTime that a run of Right must
		// return. If First is 0, each run returns all rows.
		First int
		// Within, if not nil, is a constant that limits the distance between partners. Residual says so too.
		Within expr.Expr `plan:"optional"`
		// IsLimited is as in Apply.
		IsLimited bool
	}

	// Attempt returns the rows of Input, which is an aggregation whose partial step has calls that are ByRuns.
	// If their runs turn out to be unfit, it returns the rows of Otherwise instead.
	Attempt struct{ Input, Otherwise Node }
)

// Traits implements Node.
func (n *AsofSearch) Traits() Traits { return RerunsInput | RepeatsValues }

// Fields implements Node.
func (n *Attempt) Fields() []Field { return n.Input.Fields() }

// Inputs implements Node.
func (n *Attempt) Inputs() []Node { return []Node{n.Input, n.Otherwise} }

// Traits implements Node.
func (n *Attempt) Traits() Traits { return RerunsInput }

// ByRuns reports whether a call needs its rows in the order of time, and can be split nevertheless. Its partial
// step then summarizes each run, which is a group's rows in one batch. The final step sorts those summaries.
func (g Agg) ByRuns() bool {
	sig := function.ByID(g.Func)
	if sig == nil || g.Distinct || len(g.Order) != 1 || g.Order[0].Desc || len(g.Args) < 2 {
		return false
	}
	return sig.SummarizesSeries() || sig.ByTime() && expr.Equal(g.Order[0].Expr, g.Args[1])
}
