package bind

import (
	"slices"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
)

// regrouping splits an aggregation with several grouping sets in two. The first groups the rows by all keys
// together, on all workers and nodes. Only its groups are then repeated for each set, and the second combines them.
type regrouping struct {
	b             *Binder
	first, second *logical.Aggregate
	err           error
}

// canRegroup reports whether the result of a call can be computed from results for parts of its rows.
func canRegroup(a logical.Agg) bool {
	if a.Distinct || len(a.Order) > 0 {
		return false
	}
	switch function.ByID(a.Func).Name {
	case "count", "min", "max", "bool_and", "bool_or", "every":
		return true
	case "sum", "avg":
		t := a.Args[0].Type().ID
		return logical.IsInteger(t) || t == types.Numeric || t == types.Float8
	}
	return false
}

// groupFirst puts an aggregation by all keys below agg, and makes agg combine its groups. It returns the
// expressions over the columns of agg that give the results of the original calls.
func (b *Binder) groupFirst(agg *logical.Aggregate) ([]expr.Expr, error) {
	first := &logical.Aggregate{Input: agg.Input, Keys: agg.Keys, KeyCols: b.renewed(agg.KeyCols)}
	calls := agg.Aggs
	*agg = logical.Aggregate{Input: first, KeyCols: agg.KeyCols}
	agg.Keys = append(agg.Keys, logical.Refs(first.KeyCols)...)
	r := regrouping{b: b, first: first, second: agg}
	results := make([]expr.Expr, len(calls))
	for i, a := range calls {
		switch name := function.ByID(a.Func).Name; name {
		case "count":
			// The empty grouping set has a row even if there are no groups to add up.
			zero := expr.Const{Value: vector.IntDatum(0), T: a.T}
			results[i] = expr.Coalesce{Args: []expr.Expr{r.combined(a, name, "sum", a.T), zero}, T: a.T}
		case "avg":
			// The sum is NULL where the count is 0.
			operands := []expr.Expr{r.combined(a, "sum", "sum", a.T), r.combined(a, "count", "sum", a.T)}
			if r.err == nil {
				results[i], r.err = b.call("/", operands, -1)
			}
		default:
			results[i] = r.combined(a, name, name, a.T)
		}
	}
	return results, r.err
}

// combined calls the aggregate function part on the rows of a, and the function whole on those results. It
// returns the result of that as a value of type t.
func (r *regrouping) combined(a logical.Agg, part, whole string, t types.Type) expr.Expr {
	parts := r.add(r.first, part, a.Args, a.Filter)
	total := r.add(r.second, whole, []expr.Expr{parts}, nil)
	if r.err == nil && total.Type().ID != t.ID {
		total, r.err = r.b.cast(total, t, -1)
	}
	return total
}

// add adds a call to an aggregation, and returns its result.
func (r *regrouping) add(to *logical.Aggregate, name string, args []expr.Expr, filter expr.Expr) expr.Expr {
	if r.err != nil {
		return nil
	}
	call := logical.Agg{Filter: filter}
	sig, err := function.Resolve(name, expr.Types(args))
	if err == nil {
		call.Func = sig.ID
		call.Args, call.T, err = r.b.arguments(sig, slices.Clone(args), -1)
	}
	col := r.b.col(name, call.T)
	to.Aggs, to.AggCols, r.err = append(to.Aggs, call), append(to.AggCols, col), err
	return col.Ref()
}
