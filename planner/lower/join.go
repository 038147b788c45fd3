package lower

import (
	"github.com/dejaq/fasti/kv/base/invariants"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
)

// lowerJoin makes a hash join of the equalities between the sides; what else ON
// says is left to the residual, but for the inequality of an ASOF join. Workers
// that share the left side build the right one once, so a chain stays one, unless
// the right rows have to remember whether they found a partner.
func lowerJoin(n *logical.Join, need logical.Set) rel {
	if n.Lateral {
		return lowerApply(n, need)
	}
	if len(n.LeftOrder) > 0 {
		return lowerMerge(n, need)
	}
	if n.BuildLeft {
		return lowerReversed(n, need)
	}
	in := plus(need, n.On...)
	left := lower(n.Left, in)
	if n.Kind == physical.Right || n.Kind == physical.Full || n.SearchParam != 0 {
		left = gather(left, in)
	}
	left = narrow(left, in)
	right := narrow(gather(lower(n.Right, in), in), in)
	j := &physical.Join{Kind: n.Kind, Left: left.node, Right: right.node}
	lcols, rcols := logical.Columns(n.Left), logical.Columns(n.Right)
	both := beside(left, right)
	conds := n.On
	if !n.Asof { // its first inequality chooses the row, and a later one is a tolerance
		conds = logical.CheapFirst(conds)
	}
	if n.Kind == physical.Anti {
		var l, r []expr.Expr
		if l, r, conds = nullAwareKeys(conds, lcols, rcols); l != nil {
			j.Kind, j.LeftKeys, j.RightKeys = physical.AntiNull, left.exprs(l), right.exprs(r)
		}
	}
	if !n.Asof && j.Kind != physical.AntiNull && !logical.IsAtMostOneRow(n.Right) {
		for _, x := range inequalities(conds, lcols, rcols) {
			j.Inequalities = append(j.Inequalities, physical.Inequality{Right: right.expr(x.Right), Op: x.Op, Left: left.expr(x.Left)})
		}
	}
	var time, within expr.Expr
	for _, c := range conds {
		if l, r, ok := hashKeys(c, lcols, rcols, n.Kind == physical.AntiNull); ok {
			j.LeftKeys = append(j.LeftKeys, left.expr(l))
			j.RightKeys = append(j.RightKeys, right.expr(r))
			continue
		}
		if n.Asof && j.Asof == physical.NotAsof {
			if by, l, r := logical.Nearest(c, lcols, rcols); by != physical.NotAsof {
				time, j.Asof, j.LeftTime, j.RightTime = c, by, left.expr(l), right.expr(r)
				continue
			}
		} else if n.Asof && within == nil && hasOneType(time) {
			within = logical.DistanceLimit(c, time, rcols)
		}
		j.Residual = append(j.Residual, both.expr(c))
	}
	// Every "=" of the function table is over one type or one family of widest.
	invariants.Check(n.Kind != physical.AntiNull || len(j.LeftKeys) == 1, "NOT IN over %v has no key", n.On)
	j.Out = append(j.Out, left.node.Fields()...)
	if n.SearchParam != 0 {
		j.Feed, j.Out = left.feed(n.Feed), append(j.Out, right.node.Fields()...)
		both.node = asofSearch(n, j, within)
		return both
	}
	j.Feed = right.feed(n.Feed)
	if n.Filters() {
		return rel{node: j, pos: left.pos, chain: left.chain}
	}
	j.Out = append(j.Out, right.node.Fields()...)
	both.node, both.chain = j, left.chain
	return both
}

// hasOneType reports whether a comparison needs no time zone, so that distances mean the same on both its sides.
func hasOneType(comparison expr.Expr) bool {
	a, b, _ := logical.Ordered(comparison)
	return a.Type().ID == b.Type().ID || logical.IsInteger(a.Type().ID)
}

// asofSearch returns the search that computes j, the lowered n. within is the limit of its tolerance, or nil.
func asofSearch(n *logical.Join, j *physical.Join, within expr.Expr) *physical.AsofSearch {
	s := &physical.AsofSearch{Join: *j, First: n.SearchParam, IsLimited: n.IsLimited}
	if within != nil && logical.Constant(within) && (within.Type().ID == types.Interval || logical.IsInteger(within.Type().ID)) {
		s.Within = within
	}
	return s
}

// feed lowers a Feed, which may be nil, whose values come from the rows of r.
func (r rel) feed(f *physical.Feed) *physical.Feed {
	if f == nil {
		return nil
	}
	lowered := &physical.Feed{Most: f.Most}
	for _, v := range f.Values {
		lowered.Values = append(lowered.Values, physical.FedValue{Param: v.Param, Value: r.expr(v.Value)})
	}
	return lowered
}

// lowerReversed lowers a semi or anti join that should build its left side.
func lowerReversed(n *logical.Join, need logical.Set) rel {
	r := lowerJoin(&logical.Join{Kind: physical.Right, Left: n.Right, Right: n.Left, On: n.On, Feed: n.Feed}, need)
	j := r.node.(*physical.Join) //nolint:errcheck // a plain right join is lowered to nothing else
	j.Inequalities = nil         // their search needs the lists of rows, from which this join removes the matched ones
	if j.Only = physical.Matched; n.Kind == physical.Anti {
		j.Only = physical.Unmatched
	}
	return r
}

// hashKeys splits an equality into a left and a right key of one type; ok is
// false when it is not one. An equality with a constant is a key only where it
// has to be one: NOT IN compares with keys alone.
func hashKeys(c expr.Expr, left, right logical.Set, constants bool) (l, r expr.Expr, ok bool) {
	call, is := c.(expr.Call)
	if !is || len(call.Args) != 2 {
		return nil, nil, false
	}
	sig := function.ByID(call.Func)
	if sig == nil || sig.Name != "=" {
		return nil, nil, false
	}
	l, r = call.Args[0], call.Args[1]
	if !constants && (logical.Constant(l) || logical.Constant(r)) {
		return nil, nil, false
	}
	if !left.Covers(l) || !right.Covers(r) {
		l, r = r, l
		if !left.Covers(l) || !right.Covers(r) {
			return nil, nil, false
		}
	}
	return logical.SameType(l, r)
}
