package rules

import (
	"slices"

	"github.com/dejaq/fasti/internal/optimization"
	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
)

// inlineLease returns the input of w with w's query in the place of its only scan, if that query locks
// the rows which an UPDATE or DELETE then changes. The write fetches those rows instead of joining
// them, and so returns them in the query's order. The result is nil for any other WITH query.
//
// The query still runs once, and its LIMIT keeps the write's conditions out of it.
func inlineLease(w *logical.With) logical.Node {
	locked := limitedLock(w.Query)
	if locked == nil {
		return nil
	}
	scans, fetches := 0, false
	var replace func(logical.Node) logical.Node
	replace = func(n logical.Node) logical.Node {
		if s, ok := n.(*logical.CTEScan); ok && s.ID == w.ID {
			scans++
			p := &logical.Project{Input: w.Query, Out: s.Out, Exprs: logical.Refs(w.Out)}
			return p
		}
		before, inputs := scans, slices.Clone(n.Inputs())
		for i := range inputs {
			inputs[i] = replace(inputs[i])
		}
		if scans == before {
			return n
		}
		switch n = n.With(inputs); n.(type) {
		case *logical.Update, *logical.Delete:
			if scans == 1 {
				f := fetchOf(readTargetOnce(MergeProjects(PushDown(Normalize(Decorrelate(n)))), optimization.Set{}).Inputs()[0])
				fetches = f != nil && logical.Columns(locked).Has(f.Locator.ID)
			}
		}
		return n
	}
	if inlined := replace(w.Input); scans == 1 && fetches {
		return inlined
	}
	return nil
}

// limitedLock returns the scan of a query that locks a limited number of rows of one table, or nil.
func limitedLock(n logical.Node) *logical.Scan {
	limits, locks, isVolatile := false, false, logical.Volatile(n)
	filtered := logical.Set{} // the columns that the conditions above n read
	for ; len(n.Inputs()) == 1 || onlyChoosesRows(n); n = n.Inputs()[0] {
		switch n := n.(type) {
		case *logical.Limit:
			limits = true
		case *logical.Lock:
			locks = limits
		case *logical.Project:
			if slices.ContainsFunc(n.Exprs, func(e expr.Expr) bool { return expr.VolatilityOf(e) == function.Volatile }) {
				return nil
			}
		case *logical.Filter:
			if !limits && isVolatile { // the write's conditions would come first, and spare it some calls
				return nil
			}
			for _, cond := range n.Conds {
				filtered.AddExpr(cond)
			}
		case *logical.Join:
			// The write would come between the chunks of a join, and a volatile function could see that. A subquery in
			// the select list has to report its error even if the write does not read its value.
			if isInWhere := n.Filters() || logical.Columns(n.Right).Meets(filtered); !limits || isVolatile || !isInWhere {
				return nil
			}
		case *logical.Sort:
		default:
			return nil
		}
	}
	if s, ok := n.(*logical.Scan); ok && locks {
		return s
	}
	return nil
}

// onlyChoosesRows reports whether n is a join that returns each left row at most once, as that of a subquery in WHERE does.
func onlyChoosesRows(n logical.Node) bool {
	j, ok := n.(*logical.Join)
	return ok && (j.Filters() || j.Kind == physical.Inner && !j.Asof && logical.IsAtMostOneRow(j.Right) || keepsLeftRows(j))
}

// fetchOf returns the Fetch whose rows n only filters and projects, or nil.
func fetchOf(n logical.Node) *logical.Fetch {
	switch n := n.(type) {
	case *logical.Fetch:
		return n
	case *logical.Project, *logical.Filter:
		return fetchOf(n.Inputs()[0])
	}
	return nil
}
