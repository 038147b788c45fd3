package lower

import (
	"slices"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
)

// searchable lists the types for which a join may search sorted right rows.
var searchable = []types.ID{
	types.Int2, types.Int4, types.Int8, types.Float4, types.Float8, types.Numeric,
	types.Date, types.Time, types.Timestamp, types.Timestamptz, types.Interval, types.Text, types.Varchar,
}

// inequalities chooses the conditions by which a join searches its right rows; see
// physical.Join.Inequalities. The results still use column IDs.
func inequalities(conds []expr.Expr, left, right logical.Set) []physical.Inequality {
	var all []physical.Inequality
	for _, c := range conds {
		op := slices.Index([]string{"<", "<=", "", ">=", ">"}, logical.Between(c, left, right))
		if op < 0 || physical.KeyOp(op) == physical.KeyEqual || expr.VolatilityOf(c) == function.Volatile {
			continue
		}
		args := c.(expr.Call).Args //nolint:errcheck // only a call has a comparison operator
		x := physical.Inequality{Right: args[0], Op: physical.KeyOp(op), Left: args[1]}
		if left.Covers(x.Right) {
			x = physical.Inequality{Right: args[1], Op: physical.KeyGreater - x.Op, Left: args[0]}
		}
		var ok bool
		x.Left, x.Right, ok = logical.SameType(x.Left, x.Right)
		if ok && slices.Contains(searchable, x.Right.Type().ID) && vector.KindOf(x.Left.Type()) == vector.KindOf(x.Right.Type()) {
			all = append(all, x)
		}
	}
	// Two bounds of one value are the most likely to leave few rows.
	for i, a := range all {
		for _, b := range all[i+1:] {
			if a.IsLowerBound() != b.IsLowerBound() && expr.Equal(a.Right, b.Right) {
				return []physical.Inequality{a, b}
			}
		}
	}
	// The start and the end of an interval are next.
	for _, b := range all {
		if b.IsLowerBound() != all[0].IsLowerBound() {
			return []physical.Inequality{all[0], b}
		}
	}
	return all[:min(len(all), physical.MaxInequalities)]
}

// nullAwareKeys turns an anti join without keys into a null-aware one, if a condition has the form
// (a = x AND b = y) IS NOT FALSE. The binder writes NOT IN that way when it has several columns or
// is correlated. The result is the equalities as keys, and the other conditions.
func nullAwareKeys(conds []expr.Expr, left, right logical.Set) (leftKeys, rightKeys, others []expr.Expr) {
	for _, c := range conds {
		if _, _, ok := hashKeys(c, left, right, false); ok {
			return nil, nil, conds // a plain hash join can spill to disk
		}
	}
	for i, c := range conds {
		test, ok := c.(expr.IsTruth)
		// Keys are computed for all rows, also for those that another condition would reject.
		if !ok || test.Want || !test.Not || expr.VolatilityOf(c) == function.Volatile || len(conds) > 1 && !expr.IsTotal(c) {
			continue
		}
		equalities := logical.Conjuncts(nil, test.X)
		leftKeys, rightKeys = nil, nil
		for _, e := range equalities {
			if l, r, ok := hashKeys(e, left, right, true); ok {
				leftKeys, rightKeys = append(leftKeys, l), append(rightKeys, r)
			}
		}
		if len(leftKeys) == len(equalities) {
			return leftKeys, rightKeys, slices.Delete(slices.Clone(conds), i, i+1)
		}
	}
	return nil, nil, conds
}
