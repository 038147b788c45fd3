package logical

import (
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/expr"
)

// GapFill adds the rows of missing buckets; see physical.GapFill. The input's
// columns pass under their ids, as those of the nullable side of an outer join.
type GapFill struct {
	Input Node
	Time  Col // of the input
	Keys  []Col
	// Bucket is the call of time_bucket over the column with index 0. Rewrites leave it alone:
	// lowering replaces its width by Step and its time zone by Zone.
	Bucket expr.Expr
	// Step, Zone, Start and Finish read only columns of enclosing queries. Zone may be nil.
	Step, Zone    expr.Expr
	Start, Finish expr.Expr
	Present       expr.Expr       // a column of the input, or nil
	Fills         []physical.Fill // over the input's columns
	Out           []Col           // of Fills
}

// Cols returns the input's columns and those of the fills.
func (n *GapFill) Cols() []Col {
	in := n.Input.Cols()
	return append(append(make([]Col, 0, len(in)+len(n.Out)), in...), n.Out...)
}

// Inputs returns the input.
func (n *GapFill) Inputs() []Node { return []Node{n.Input} }

// With returns n over another input.
func (n *GapFill) With(in []Node) Node { c := *n; c.Input = in[0]; return &c }

// exprs calls f with every expression over the input.
func (n *GapFill) exprs(f func(expr.Expr)) {
	f(n.Time.Ref())
	for _, k := range n.Keys {
		f(k.Ref())
	}
	for _, e := range []expr.Expr{n.Step, n.Zone, n.Start, n.Finish, n.Present} {
		if e != nil {
			f(e)
		}
	}
	for _, x := range n.Fills {
		f(x.Value)
		for _, e := range x.Outside() {
			if *e != nil {
				f(*e)
			}
		}
	}
}
