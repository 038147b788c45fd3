package lower

import (
	"slices"

	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
)

// This file passes ORDER BY … LIMIT down to a scan, which then reads only the first time buckets
// (bucketlimit.go) or series (serieslimit.go). Such a scan also returns some rows of later groups.
// Nothing that can fail may be computed for those incomplete groups: 1 / sum(x) could divide by zero
// although the sum of the whole group is not zero.

// limitScan passes the limit of a top-n sort down. If projections that can fail are in the way, it
// adds the same sort below them, which drops the incomplete groups.
func limitScan(sort *physical.Sort) {
	var above *physical.Project
	for !limitBuckets(sort) && !limitSeries(sort) {
		var ok bool
		if above, ok = sort.Input.(*physical.Project); !ok {
			return
		}
		sort = new(*sort)
		sort.Input, sort.Keys = above.Input, slices.Clone(sort.Keys)
		for i, k := range sort.Keys {
			column, ok := k.Expr.(expr.Column)
			if !ok || expr.VolatilityOf(above.Exprs[column.Index]) == function.Volatile {
				return
			}
			sort.Keys[i].Expr = above.Exprs[column.Index]
		}
	}
	if above != nil {
		above.Input = sort
	}
}

// keySource says where the first key of a sort comes from.
type keySource struct {
	scan *physical.Scan
	// key is an expression over the columns of the scan.
	key expr.Expr
	// isAggregated and isDistinct say that an Aggregate or a DistinctOn groups the rows by the key.
	isAggregated, isDistinct bool
}

// traceKey follows the first key of a sort down to a scan. Each node on the way must keep at least one
// row for every value of the key, which rules out HAVING and joins.
func traceKey(sort *physical.Sort) (s keySource, ok bool) {
	if len(sort.Keys) == 0 {
		return s, false
	}
	s.key = sort.Keys[0].Expr
	mayFail := keysMayFail(sort)
	for n := sort.Input; ; n = n.Inputs()[0] {
		column, isColumn := sortedColumn(s.key)
		switch n := n.(type) {
		case *physical.Scan:
			s.scan = n
			return s, true
		case *physical.Gather:
			ok = true
		case *physical.Sort:
			ok, mayFail = n.Limit < 0 && n.Count == nil, mayFail || keysMayFail(n)
		case *physical.Project:
			if ok = isColumn; ok {
				s.key, mayFail = n.Exprs[column.Index], mayFail || slices.ContainsFunc(n.Exprs, canFail)
			}
		case *physical.Aggregate:
			if ok = isColumn && !mayFail && column.Index < len(n.Keys); ok {
				s.key, s.isAggregated, mayFail = n.Keys[column.Index], true, aggregationMayFail(n)
			}
		case *physical.DistinctOn:
			ok = !mayFail && slices.ContainsFunc(n.Keys, func(k expr.Expr) bool { return expr.Equal(k, s.key) })
			s.isDistinct, mayFail = true, slices.ContainsFunc(n.Keys, canFail)
		default:
			ok = false
		}
		if !ok {
			return s, false
		}
	}
}

// sortedColumn returns the column that has the same order as e.
func sortedColumn(e expr.Expr) (column expr.Column, ok bool) {
	if call, isCall := e.(expr.Call); isCall && call.Func == "cast(varchar,text)" {
		e = call.Args[0]
	}
	column, ok = e.(expr.Column)
	return column, ok
}

func canFail(e expr.Expr) bool { return e != nil && !expr.IsTotal(e) }

func keysMayFail(sort *physical.Sort) bool { return slices.ContainsFunc(sort.Keys, keyCanFail) }

func keyCanFail(k physical.SortKey) bool { return canFail(k.Expr) }

// aggregationMayFail reports whether an aggregation can reject its input rows. For example, array_agg rejects
// arrays of different lengths.
func aggregationMayFail(a *physical.Aggregate) bool {
	if a.Mode == physical.Final { // it reads only states
		return false
	}
	return slices.ContainsFunc(a.Keys, canFail) || slices.ContainsFunc(a.Aggs, func(g physical.Agg) bool {
		sig := function.ByID(g.Func)
		isPlain := sig != nil && sig.Routine == 0 && slices.Contains([]string{"count", "min", "max", "sum", "avg", "first", "last"}, sig.Name)
		return !isPlain || canFail(g.Filter) || slices.ContainsFunc(g.Args, canFail) || slices.ContainsFunc(g.Order, keyCanFail)
	})
}
