package bind

import (
	"slices"

	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/ast"
)

// asof gives an ASOF join the conjuncts of its ON clause: equalities between the sides, one
// inequality between them, at most one more that limits its distance, and conditions over one side,
// which say what rows there are to match.
func (b *Binder) asof(j *logical.Join, conds []expr.Expr, pos int) error {
	left, right := logical.Columns(j.Left), logical.Columns(j.Right)
	var ofLeft, ofRight, others []expr.Expr
	for _, c := range conds {
		switch {
		case left.Covers(c):
			ofLeft = append(ofLeft, c)
		case right.Covers(c):
			ofRight = append(ofRight, c)
		case logical.Between(c, left, right) == "=":
			j.On = append(j.On, c)
		default:
			others = append(others, c)
		}
	}
	isTime := func(c expr.Expr) bool {
		_, _, ok := logical.Ordered(c)
		return ok && logical.Between(c, left, right) != ""
	}
	limited := func() bool {
		return len(others) == 2 && isTime(others[0]) && logical.DistanceLimit(others[1], others[0], right) != nil
	}
	if !limited() {
		slices.Reverse(others) // the limit may have been written first
	}
	switch {
	case limited():
	case slices.ContainsFunc(others, func(c expr.Expr) bool { return !isTime(c) }):
		return sqlerr.NotSupported("condition of an ASOF JOIN over both sides that is not one of =, <, <=, >, >=").At(pos)
	case len(others) != 1:
		return sqlerr.NotSupported("ASOF JOIN with %d inequalities between its sides, not one,", len(others)).
			WithHint("To limit the distance between the rows, use TOLERANCE.").At(pos)
	}
	j.On = append(j.On, others...)
	if len(ofRight) > 0 {
		j.Right = &logical.Filter{Input: j.Right, Conds: ofRight}
	}
	switch {
	case j.Kind == physical.Left: // a left row on which they fail stays, without a partner
		j.On = append(j.On, ofLeft...)
	case len(ofLeft) > 0:
		j.Left = &logical.Filter{Input: j.Left, Conds: ofLeft}
	}
	return nil
}

// reads reports whether e reads one of cols.
func reads(e expr.Expr, cols logical.Set) bool {
	used := logical.Set{}
	used.AddExpr(e)
	return used.Meets(cols)
}

// asofTolerance adds the condition of a TOLERANCE clause to j, which has its other conditions.
func (b *Binder) asofTolerance(j *logical.Join, e ast.Expr, on *scope) error {
	pos := loc(e)
	var subs []attachment
	on.scalars = &subs
	limit, err := b.bind(e, on)
	if err != nil {
		return err
	}
	left, right := logical.Columns(j.Left), logical.Columns(j.Right)
	if limit = clean(limit, on.level); len(subs) > 0 || reads(limit, right) {
		return sqlerr.NotSupported("TOLERANCE with a subquery or a column of the right side").At(pos)
	}
	earlier, later, _ := logical.Ordered(j.On[slices.IndexFunc(j.On, func(c expr.Expr) bool {
		return logical.Between(c, left, right) != "=" && !left.Covers(c)
	})])
	if limit.Type().ID == types.Unknown {
		t := types.Of(types.Interval)
		if later.Type().IsNumber() {
			t = later.Type().Plain()
		}
		if limit, err = b.known(limit, t, pos); err != nil {
			return err
		}
	}
	cond, err := b.withinDistance(earlier, later, limit, pos)
	if err != nil {
		return err
	}
	j.On = append(j.On, cond)
	return nil
}

// withinDistance returns the condition that later is at most limit after earlier. It prefers
// later - limit <= earlier, because the difference of two times fails if one is infinite.
func (b *Binder) withinDistance(earlier, later, limit expr.Expr, pos int) (_ expr.Expr, err error) {
	switch later.Type().ID {
	case types.Time: // a time of day minus an interval wraps around at midnight
		earlier, limit = limit, earlier
	case types.Int2, types.Int4: // the difference must not overflow
		if later, err = b.cast(later, types.Of(types.Int8), pos); err != nil {
			return nil, err
		}
	default:
	}
	difference, err := b.call("-", []expr.Expr{later, limit}, pos)
	if err != nil {
		return nil, err
	}
	return b.call("<=", []expr.Expr{difference, earlier}, pos)
}
