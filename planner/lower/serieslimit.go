package lower

import (
	"slices"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/planner/span"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
)

// This file finds the scans of which only the first few series are needed; see physical.SeriesLimit.
// An index on (series, time) usually has no entries, so it cannot return the series in order.

// limitSeries serves `ORDER BY series … LIMIT n`, and reports whether the sort is of that kind.
func limitSeries(sort *physical.Sort) bool {
	limit := physical.SeriesLimit{Count: sort.Count, Offset: sort.Offset}
	if sort.Limit > 0 && sort.Limit <= physical.MaxSeriesLimit {
		limit = physical.SeriesLimit{Count: expr.Const{Value: vector.IntDatum(sort.Limit), T: types.Of(types.Int8)}}
	}
	source, ok := traceKey(sort)
	if !ok || limit.Count == nil {
		return false
	}
	column, ok := sortedColumn(source.key)
	if !ok || !seeksSeries(source.scan, column.Index) || sort.Keys[0].NullsFirst && !lacksNulls(source.scan, column.Index) {
		return false
	}
	limit.Desc, limit.IsDistinct = sort.Keys[0].Desc, source.isAggregated || source.isDistinct
	source.scan.SeriesLimit = &limit
	return true
}

// limitDistinctSeries serves `DISTINCT ON (series) … LIMIT n`, whose sort is below the DistinctOn and so
// has no limit of its own.
func limitDistinctSeries(input physical.Node, l *logical.Limit) {
	switch n := input.(type) {
	case *physical.Project:
		if !slices.ContainsFunc(n.Exprs, canFail) {
			limitDistinctSeries(n.Input, l)
		}
	case *physical.DistinctOn:
		if sort, ok := n.Input.(*physical.Sort); ok && l.Foreseen() && len(l.Ties) == 0 {
			limitSeries(&physical.Sort{Input: n, Keys: sort.Keys, Limit: -1, Count: l.Count, Offset: l.Offset})
		}
	}
}

// limitToExtreme serves min(series) and max(series).
func limitToExtreme(a *physical.Aggregate) {
	if len(a.Keys) > 0 || len(a.Aggs) != 1 || a.Aggs[0].Filter != nil {
		return
	}
	if sig := function.ByID(a.Aggs[0].Func); sig != nil && sig.Routine == 0 && (sig.Name == "min" || sig.Name == "max") {
		limitSeries(&physical.Sort{Input: a.Input, Keys: []physical.SortKey{{Expr: a.Aggs[0].Args[0], Desc: sig.Name == "max"}}, Limit: 1})
	}
}

// seeksSeries reports whether a scan can skip to a range of values of the column at a position.
func seeksSeries(s *physical.Scan, at int) bool {
	t := s.Table
	if !t.Sliced() || !t.Searched() || s.Columns[at] != t.SortedBy()[0] || s.Columns[at] == t.Time {
		return false
	}
	seekable := []types.ID{types.Int2, types.Int4, types.Int8, types.Text, types.Varchar, types.UUID, types.Inet, types.Cidr, types.Numeric}
	return slices.Contains(seekable, s.Out[at].Type.ID) &&
		s.Index == 0 && s.Lead == nil && s.Locators == nil && s.Order.By != physical.KeyOrder
}

// lacksNulls reports whether a scan never returns NULL in the column at a position.
func lacksNulls(s *physical.Scan, at int) bool {
	stored := &s.Table.Columns[s.Columns[at]]
	conds := span.Conditions{Filter: s.Filter}.On(span.Column{Expr: expr.Column{Index: at, T: s.Out[at].Type}, Type: stored.Type}, 0)
	return stored.NotNull || slices.ContainsFunc(conds, func(c physical.KeyCond) bool {
		return c.Op <= physical.KeyGreater || c.Op == physical.KeyNotNull || c.Op.IsPattern()
	})
}
