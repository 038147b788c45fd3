package path

import (
	"slices"

	"github.com/dejaq/fasti/internal/optimization"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/planner/span"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
)

// maxBuiltRows is the size up to which the right side of an ASOF join is built for a larger left side, whose
// workers then share it.
const maxBuiltRows = 1 << 20

// asofSearch plans an ASOF join as a physical.AsofSearch. ok is false if a hash join is better, or if bounds on
// the right time would not let the scans read less.
func (c *chooser) asofSearch(n *logical.Join, g goal) (_ plan, ok bool) {
	leftColumns, rightColumns := logical.Columns(n.Left), logical.Columns(n.Right)
	var keys []expr.Expr
	var time expr.Column
	for _, cond := range n.On {
		if op := logical.Between(cond, leftColumns, rightColumns); op == "=" {
			keys = append(keys, cond)
		} else if by, _, right := logical.Nearest(cond, leftColumns, rightColumns); by != physical.NotAsof {
			time, _ = right.(expr.Column)
			break
		}
	}
	if t := time.T.ID; !span.Instants(t) && t != types.Int4 && t != types.Int8 {
		return plan{}, false
	}
	rightRows, leftRows := c.rows(n.Right), min(c.rows(n.Left), g.rows)
	if rightRows <= smallRows || rightRows < min(leftRows, maxBuiltRows) || !c.Off.Allows(optimization.AsofSearches) ||
		!c.isInert(n.Right) || slices.ContainsFunc(n.On, c.isUnrepeatable) || !c.mayTry() {
		return plan{}, false
	}

	j := *n
	j.SearchParam = c.Params + 1
	c.Params += 2
	bound := func(op string, param int) expr.Expr {
		return expr.Call{Func: function.Operator(op, time.T.ID, time.T.ID).ID, Args: []expr.Expr{time, expr.Param{N: param, T: time.T}}, T: types.Of(types.Bool)}
	}
	probed, f := c.probe(keys, n.Left, withFilter(n.Right, []expr.Expr{bound(">=", j.SearchParam), bound("<=", j.SearchParam+1)}), min(leftRows, fewFedRows))
	right := c.plan(probed, allRows())
	if reads(right.node, func(leaf logical.Node) bool { return !seeksByParam(leaf, j.SearchParam) }) {
		return plan{}, false
	}
	optimization.AsofSearches.Count()

	left := c.whole(n.Left)
	if g = g.withKeys(keysOver(g.keys, leftColumns)); g.isLimited() {
		if p := c.plan(n.Left, g); len(g.keys) == 0 || p.isOrdered() {
			left, j.IsLimited = c.sorted(p, n.Left, g), true
		}
	}
	j.Left, j.Right, j.Feed = left.node, right.node, f.take(&right)
	p := combined(&j, leftRows*hashRowCost, left, right)
	p.keys = left.keys
	return p, true
}

// seeksByParam reports whether a leaf is a scan whose path has a condition with a parameter.
func seeksByParam(leaf logical.Node, param int) (seeks bool) {
	if s, ok := leaf.(*logical.Scan); ok {
		s.Path.Conds(func(c *physical.KeyCond) {
			seeks = seeks || slices.ContainsFunc(c.Values, func(v expr.Expr) bool {
				p, ok := v.(expr.Param)
				return ok && p.N == param
			})
		})
	}
	return seeks
}
