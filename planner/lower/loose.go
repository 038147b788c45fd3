package lower

import (
	"slices"

	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/planner/span"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
)

// loosen tells the scan below an aggregation which of its columns need not come as they
// are: those that nobody reads, floats that are only summed, times of which only the
// bucket counts, and the first of the table's order where it is only a key.
func loosen(a *physical.Aggregate) {
	s, ok := a.Input.(*physical.Scan)
	if !ok {
		return
	}
	var others []expr.Expr
	var summed []int
	time := -1
	if t := s.Table.Time; t >= 0 && span.Instants(s.Table.Columns[t].Type.ID) {
		time = slices.Index(s.Columns, t)
	}
	var coarse []expr.Expr
	lead := -1
	for _, k := range a.Keys {
		if buckets(k, time) {
			coarse = append(coarse, k)
		} else if c, ok := k.(expr.Column); ok && c.Index != time && len(s.Table.SortedBy()) > 0 && s.Columns[c.Index] == s.Table.SortedBy()[0] {
			lead = c.Index
		} else {
			others = append(others, k)
		}
	}
	for _, g := range a.Aggs {
		others = append(others, g.Direct...)
		if g.Filter != nil {
			others = append(others, g.Filter)
		}
		others = append(others, physical.KeyExprs(g.Order)...)
		for _, e := range g.Args {
			if c, ok := e.(expr.Column); ok && sums(g) {
				summed = append(summed, c.Index)
			} else {
				others = append(others, e)
			}
		}
	}
	read := expr.Columns(others...)
	if lead >= 0 {
		if a.Mode == physical.Partial && !slices.Contains(read, lead) && !slices.Contains(summed, lead) {
			s.Runs = []int{lead}
		}
		read = append(read, lead)
	}
	slices.Sort(summed)
	for _, i := range slices.Compact(summed) {
		if a.Mode == physical.Partial && !slices.Contains(read, i) { // it never puts rows into files
			s.Decimals = append(s.Decimals, i)
		}
	}
	if !slices.Contains(read, time) {
		s.Coarse = coarse
	}
	for i := range s.Out {
		if !slices.Contains(read, i) && !slices.Contains(summed, i) && (i != time || coarse == nil) {
			s.Unread = append(s.Unread, i)
		}
	}
}

// sums reports whether a call is the sum or the average of floats.
func sums(g physical.Agg) bool {
	sig := function.ByID(g.Func)
	return sig != nil && (sig.Name == "sum" || sig.Name == "avg") && !g.Distinct && len(g.Order) == 0 &&
		(sig.Args[0] == types.Float8 || sig.Args[0] == types.Float4)
}

// buckets reports whether e does not decrease with the time column, while the session's zone
// has one offset, and reads no other.
func buckets(e expr.Expr, time int) bool {
	call, ok := e.(expr.Call)
	if !ok || len(call.Args) < 2 || !span.Instants(call.T.ID) {
		return false
	}
	switch function.ByID(call.Func).Name {
	case "time_bucket", "date_trunc", "date_bin":
	default:
		return false
	}
	for i, a := range call.Args {
		if i == 1 {
			if c, ok := a.(expr.Column); !ok || c.Index != time {
				return false
			}
		} else if !logical.Constant(a) || i > 1 && !span.MovesAlike(a) {
			return false
		}
	}
	return true
}
