package path

import (
	"slices"

	"github.com/dejaq/fasti/planner/estimate"
	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
)

// mergeGain is how many times more it costs to read a row in the order of its key. A guess.
const mergeGain = 10

// mergeJoin plans a merge join, if the rows are wanted in the order of the join's keys and both sides can
// be read in it. Such a join keeps neither side in memory, and a LIMIT ends it early.
func (c *chooser) mergeJoin(n *logical.Join, g goal) (_ plan, ok bool) {
	j := *n
	switch j.BuildLeft = false; {
	case len(g.keys) == 0, n.Kind == physical.Full, n.Kind >= physical.Anti:
		return plan{}, false
	case n.Kind == physical.Right: // the rules may have turned it
		j.Kind, j.Left, j.Right = physical.Left, n.Right, n.Left
	}
	ordered := setMergeOrder(&j, g.keys)
	if ordered == 0 {
		return plan{}, false
	}
	// A side that begins in the middle of its key would have to wait until the other has been read up to there.
	isCut := func(side logical.Node, order []physical.SortKey) bool { return filtersBy(side, order[0].Expr) }
	if left, right := isCut(j.Left, j.LeftOrder), isCut(j.Right, j.RightOrder); g.isLimited() && left != right && (left || j.Kind != physical.Left) {
		return plan{}, false
	}
	// The reading may go on for long if conditions keep few rows, or one side has few.
	l, r := c.rows(j.Left), c.rows(j.Right)
	if few, many := min(l, r), max(l, r); c.passing(&j) <= estimate.EqualShare || many > estimate.UnknownRows && g.rows*many/few > few/mergeGain || !c.mayTry() {
		return plan{}, false
	}
	leftGoal, rightGoal := goal{keys: j.LeftOrder, rows: g.rows * max(1, l/r)}, goal{keys: j.RightOrder, rows: g.rows * max(1, r/l)}
	left, right := c.plan(j.Left, leftGoal), c.plan(j.Right, rightGoal)
	if !left.isOrdered() || !right.isOrdered() {
		return plan{}, false
	}
	left, right = c.sorted(left, j.Left, leftGoal), c.sorted(right, j.Right, rightGoal)
	j.Left, j.Right = left.node, right.node
	p := combined(&j, 0, left, right)
	p.keys = ordered
	return p, true
}

// setMergeOrder sets the orders in which the sides of j can be merged. It returns how many of the wanted
// keys then order the result, which is 0 if a merge is of no use.
func setMergeOrder(j *logical.Join, keys []physical.SortKey) (ordered int) {
	left, right, rest := logical.Columns(j.Left), logical.Columns(j.Right), slices.Clone(j.On)
	add := func(at int, k physical.SortKey) {
		l, r, _ := equalColumns(rest[at], left, right)
		rest = slices.Delete(rest, at, at+1)
		j.LeftOrder = append(j.LeftOrder, physical.SortKey{Expr: l, Desc: k.Desc, NullsFirst: k.NullsFirst})
		j.RightOrder = append(j.RightOrder, physical.SortKey{Expr: r, Desc: k.Desc, NullsFirst: k.NullsFirst})
	}
	for _, k := range keys {
		at := slices.IndexFunc(rest, func(cond expr.Expr) bool {
			l, r, ok := equalColumns(cond, left, right)
			return ok && (expr.Equal(l, k.Expr) || expr.Equal(r, k.Expr) && j.Kind == physical.Inner)
		})
		if at < 0 || k.Desc != keys[0].Desc {
			break
		}
		add(at, k)
		ordered++
	}
	// The other equalities order what is equal so far, so that few pairs are looked at in vain.
	for i := 0; i < len(rest) && ordered > 0; {
		switch _, _, ok := equalColumns(rest[i], left, right); {
		case ok:
			add(i, keys[ordered-1])
		case isEquality(rest[i]):
			return 0
		default:
			i++
		}
	}
	if j.Kind == physical.Left && len(rest) > 0 {
		return 0 // rows that find no partner for such a reason come late
	}
	return ordered
}

// filtersBy reports whether a scan below n has a condition on a column of n.
func filtersBy(n logical.Node, column expr.Expr) (found bool) {
	restrict(n, []expr.Expr{expr.IsNull{X: column}}, logical.AsSearch, func(s *logical.Scan, conds []expr.Expr) logical.Node {
		filtered := expr.Columns(s.Filter...)
		for i := range s.Probes {
			filtered = append(filtered, expr.Columns(s.Probes[i].Conds...)...)
		}
		found = found || slices.ContainsFunc(expr.Columns(conds...), func(id int) bool { return slices.Contains(filtered, id) })
		return s
	})
	return found
}

// passing returns which fraction of the rows that n reads its conditions keep. Where it is small, the rows
// that find a partner may be anywhere.
func (c *chooser) passing(n logical.Node) float64 {
	share := 1.0
	switch n := n.(type) {
	case *logical.Scan:
		if !n.Virtual {
			share = c.est.Table(n, assumedRows).Share(n.Filter)
		}
	case *logical.Filter:
		share = c.est.Of(n.Input).Share(n.Conds)
	}
	for _, in := range n.Inputs() {
		share *= c.passing(in)
	}
	return share
}

// equalColumns returns the columns of one type, a left and a right one, that e finds equal.
func equalColumns(e expr.Expr, left, right logical.Set) (l, r expr.Expr, ok bool) {
	call, _ := e.(expr.Call)
	if !isEquality(e) {
		return nil, nil, false
	}
	a, isLeftPlain := call.Args[0].(expr.Column)
	b, isRightPlain := call.Args[1].(expr.Column)
	if !left.Covers(a) {
		a, b = b, a
	}
	return a, b, isLeftPlain && isRightPlain && a.T.ID == b.T.ID && left.Covers(a) && right.Covers(b)
}

func isEquality(e expr.Expr) bool {
	call, ok := e.(expr.Call)
	sig := function.ByID(call.Func)
	return ok && len(call.Args) == 2 && sig != nil && sig.Name == "="
}
