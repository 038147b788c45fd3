package logical

import (
	"slices"

	"github.com/dejaq/fasti/kv/base/invariants"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
)

// This file takes the conditions of an ASOF join apart.

// Nearest splits the inequality of an ASOF join into a left and a right time of
// one type; NotAsof when c is none.
func Nearest(c expr.Expr, left, right Set) (by physical.Asof, l, r expr.Expr) {
	op := Between(c, left, right)
	by = map[string]physical.Asof{
		">=": physical.AtOrBefore, ">": physical.Before, "<=": physical.AtOrAfter, "<": physical.After,
	}[op]
	if by == physical.NotAsof {
		return by, nil, nil
	}
	if _, l, r = BinaryCall(c); !left.Covers(l) { // 5 > 3 is 3 < 5
		l, r = r, l
		by = map[physical.Asof]physical.Asof{
			physical.AtOrBefore: physical.AtOrAfter, physical.Before: physical.After,
			physical.AtOrAfter: physical.AtOrBefore, physical.After: physical.Before,
		}[by]
	}
	l, r, ok := SameType(l, r)
	// As "=", every other comparison is over one type or one family of widest.
	invariants.Check(ok, "%v cannot be ordered with %v", l, r)
	return by, l, r
}

// BinaryCall returns the name and the operands of a call with two arguments; the name is "" if e is
// anything else.
func BinaryCall(e expr.Expr) (name string, l, r expr.Expr) {
	if c, ok := e.(expr.Call); ok && len(c.Args) == 2 {
		if sig := function.ByID(c.Func); sig != nil {
			return sig.Name, c.Args[0], c.Args[1]
		}
	}
	return "", nil, nil
}

// Ordered returns the smaller and the greater operand of an inequality.
func Ordered(c expr.Expr) (small, big expr.Expr, ok bool) {
	switch op, l, r := BinaryCall(c); op {
	case "<", "<=":
		return l, r, true
	case ">", ">=":
		return r, l, true
	}
	return nil, nil, false
}

// DistanceLimit returns the limit if c is an upper limit on the distance between the operands of the inequality
// time, and otherwise nil. If the nearest right row fails such a condition, so do all others. The join can
// therefore test it after it has chosen the row.
func DistanceLimit(c, time expr.Expr, right Set) (limit expr.Expr) {
	earlier, later, _ := Ordered(time)
	small, big, ok := Ordered(c)
	if !ok {
		return nil
	}
	if op, l, r := BinaryCall(small); op == "-" && expr.Equal(l, later) {
		if expr.Equal(r, earlier) { // later - earlier <= limit
			limit = big
		} else if expr.Equal(big, earlier) { // later - limit <= earlier
			limit = r
		}
	} else if op, l, r := BinaryCall(big); op == "+" && expr.Equal(small, later) && expr.Equal(l, earlier) { // later <= earlier + limit
		limit = r
	}
	if limit == nil || slices.ContainsFunc(expr.Columns(limit), right.Has) {
		return nil
	}
	return limit
}
