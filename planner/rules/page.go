package rules

import (
	"slices"

	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/estimate"
	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
)

// rewriteUp applies f to every node of a tree, inputs first. It copies only what changes.
func rewriteUp(n logical.Node, f func(logical.Node) logical.Node) logical.Node {
	return f(logical.MapInputs(n, func(in logical.Node) logical.Node { return rewriteUp(in, f) }))
}

// LimitEarly moves a LIMIT below the joins that add the value of a subquery to each row, so that
// the subquery is needed only for the rows of the page:
//
//	SELECT id, (SELECT count(*) FROM orders WHERE customer = c.id) FROM customers c ORDER BY id LIMIT 20
//
// The sort is copied below the joins too. It also stays above them, because a join may reorder rows.
func LimitEarly(root logical.Node) logical.Node {
	return rewriteUp(root, func(n logical.Node) logical.Node {
		if l, ok := n.(*logical.Limit); ok && l.Count != nil && len(l.Ties) == 0 {
			if moved := limitBelowJoin(l.Input, l, nil); moved != nil {
				return moved
			}
		}
		return n
	})
}

// limitBelowJoin returns n with the limit applied below at least one of its joins, or nil if that
// is impossible. order is the order in which the limit counts the rows of n.
func limitBelowJoin(n logical.Node, limit *logical.Limit, order []physical.SortKey) logical.Node {
	var input logical.Node
	switch n := n.(type) {
	case *logical.Sort:
		if order != nil || n.Limit >= 0 || n.Count != nil {
			return nil
		}
		input = limitBelowJoin(n.Input, limit, n.Keys)
	case *logical.Project:
		if !addsColumns(n.Input) {
			return nil
		}
		inliner := logical.NewInliner(n.Out, n.Exprs)
		order = slices.Clone(order)
		for i := range order {
			var ok bool
			if order[i].Expr, ok = inliner.Inline(order[i].Expr); !ok {
				return nil
			}
		}
		input = limitBelowJoin(n.Input, limit, order)
	case *logical.Join:
		left := logical.Columns(n.Left)
		if !keepsLeftRows(n) || slices.ContainsFunc(order, func(k physical.SortKey) bool { return !left.Covers(k.Expr) }) || !mayComputeBelow(n, order) {
			return nil
		}
		if logical.Volatile(n.Right) || isVolatile(n) {
			return nil
		}
		if input = limitBelowJoin(n.Left, limit, order); input == nil {
			if input = n.Left; order != nil {
				input = &logical.Sort{Input: input, Keys: order, Limit: -1}
			}
			input = limit.With([]logical.Node{input})
		}
		return n.With([]logical.Node{input, n.Right})
	}
	// A volatile function must still run for the rows that OFFSET skips.
	if input == nil || isVolatile(n) {
		return nil
	}
	return n.With([]logical.Node{input})
}

// addsColumns reports whether n is a join below sorts and projections. It spares the common query
// without a join the work of inlining.
func addsColumns(n logical.Node) bool {
	switch n := n.(type) {
	case *logical.Sort:
		return addsColumns(n.Input)
	case *logical.Project:
		return addsColumns(n.Input)
	}
	_, ok := n.(*logical.Join)
	return ok
}

// isVolatile reports whether n itself, apart from its inputs, calls a volatile function.
func isVolatile(n logical.Node) (is bool) {
	logical.Exprs(n, func(e expr.Expr) { is = is || expr.VolatilityOf(e) == function.Volatile })
	return is
}

// keepsLeftRows reports whether j returns each left row exactly once.
func keepsLeftRows(j *logical.Join) bool {
	if j.Asof || j.Kind != physical.Left && (j.Kind != physical.Inner || len(j.On) > 0) {
		return false
	}
	// fixed holds the right columns that have one value for each left row.
	fixed := logical.Set{}
	on := estimate.SplitCondition(j.On, logical.Columns(j.Left), logical.Columns(j.Right))
	for i, k := range on.RightKeys {
		// A comparison across types could find two different keys equal to one value.
		if c, ok := k.(expr.Column); ok && comparesExactly(c, on.LeftKeys[i]) {
			fixed.Add(c.Index)
		}
	}
	for n := j.Right; ; {
		switch x := n.(type) {
		case *logical.SingleRow:
			return true
		case *logical.Aggregate:
			return !slices.ContainsFunc(x.KeyCols, func(c logical.Col) bool { return !fixed.Has(c.ID) })
		case *logical.DistinctOn:
			return j.Kind == physical.Left && !slices.ContainsFunc(x.Keys, func(k expr.Expr) bool {
				c, ok := k.(expr.Column)
				return !ok || !fixed.Has(c.Index)
			})
		case *logical.Project:
			below := logical.Set{}
			for i, e := range x.Exprs {
				if c, ok := e.(expr.Column); ok && fixed.Has(x.Out[i].ID) {
					below.Add(c.Index)
				}
			}
			n, fixed = x.Input, below
		default:
			return false
		}
	}
}

// comparesExactly reports whether a and b are compared without a conversion that can lose information.
func comparesExactly(a, b expr.Expr) bool {
	integer := func(e expr.Expr) bool {
		t := e.Type().ID
		return t == types.Int2 || t == types.Int4 || t == types.Int8
	}
	return a.Type().ID == b.Type().ID || integer(a) && integer(b) || a.Type().IsString() && b.Type().IsString()
}

// The costs of looking rows up, in units of one row that a scan reads and aggregates. They are guesses.
const (
	lookupCost       = 1000  // starting the operators for one key
	slicedLookupCost = 10000 // the same in a time-partitioned table, which has many shards
	indexRowCost     = 20    // fetching one row that an index names
)

// asLookups returns a left join as a lateral join whose right side has the conditions, or nil if that
// is unsafe. share is the estimated fraction of the right rows that one left row asks for.
func (s estimator) asLookups(j *logical.Join, next *int) (lateral *logical.Join, share float64) {
	if j.Kind != physical.Left || j.Lateral || j.Asof || isVolatile(j) || logical.Volatile(j.Right) {
		return nil, 0
	}
	// The left keys move into the scan, which must not be the place where they fail.
	on := estimate.SplitCondition(j.On, logical.Columns(j.Left), logical.Columns(j.Right))
	if on.Others > 0 || slices.ContainsFunc(on.LeftKeys, func(k expr.Expr) bool { return !expr.IsTotal(k) }) {
		return nil, 0
	}
	lateral = &logical.Join{Kind: physical.Left, Lateral: true, Left: j.Left, Right: filter(j.Right, j.On)}
	lateral = Parametrize(lateral, next).(*logical.Join) //nolint:errcheck // it keeps the kind of the node
	lateral.Right = PushDown(Normalize(lateral.Right))
	return lateral, estimate.PairShare(s.Of(j.Left), s.Of(j.Right), on)
}

func lookupStartCost(scan *logical.Scan) float64 {
	if scan.Table.Sliced() {
		return slicedLookupCost
	}
	return lookupCost
}

// lookupRowCost returns the cost of finding one row by a column that scan fixes and whole does not.
// It returns 0 if the table cannot find rows by such a column.
func lookupRowCost(scan, whole *logical.Scan) float64 {
	isKey := func(ordinal int) bool {
		i := slices.Index(scan.Ordinals, ordinal)
		return ordinal >= 0 && i >= 0 && fixes(scan.Filter, scan.Out[i].ID) && !fixes(whole.Filter, scan.Out[i].ID)
	}
	t := scan.Table
	if len(t.Key) > 0 && isKey(t.Key[0]) || len(t.OrderBy) > 0 && isKey(t.OrderBy[0]) {
		return 1
	}
	for i := range t.Indexes {
		if x := &t.Indexes[i]; x.State == schema.IndexReady && !x.Inverted && x.Predicate == "" && isKey(x.Keys[0].Column) {
			return indexRowCost
		}
	}
	return 0
}

// mayComputeBelow reports whether all keys of an order may be computed below n.
func mayComputeBelow(n logical.Node, order []physical.SortKey) bool {
	return len(logical.MovableKeys(n, order)) == len(order)
}
