package rules

import (
	"slices"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/expr"
)

// sortRowCost is the cost of sorting one row, in the units of lookupCost.
const sortRowCost = 4

// LookUpFirstRows makes a left join with the first row of each key fetch that row for each left row,
// if that is cheaper than sorting the table. The binder makes such a join of a subquery like this:
//
//	SELECT (SELECT state FROM states WHERE entity = e.id AND at < $1 ORDER BY at DESC LIMIT 1) FROM entities e
//
// next is the next free parameter number.
func (s estimator) LookUpFirstRows(root logical.Node, next *int) logical.Node {
	return rewriteUp(root, func(n logical.Node) logical.Node {
		j, ok := n.(*logical.Join)
		if !ok {
			return n
		}
		all, ok := firstRowsOfTable(j.Right)
		if !ok || !keepsLeftRows(j) || all.seeks() {
			return n
		}
		unused := *next
		lateral, share := s.asLookups(j, &unused)
		if lateral == nil {
			return n
		}
		// The shape is the same only if all conditions of the join have moved into the scan.
		one, ok := firstRowsOfTable(lateral.Right)
		if !ok {
			return n
		}
		// Conditions that the index does not decide may reject every row of a key.
		rowCost, rows := lookupRowCost(one.scan, all.scan), s.table(all.scan)*share
		if one.stopsEarly() {
			rows = 1
		}
		if rowCost == 0 || s.of(j.Left)*(lookupStartCost(one.scan)+rows*rowCost) >= s.of(all.scan)*(1+sortRowCost) {
			return n
		}
		*next, lateral.Right = unused, distinctToLimit(lateral.Right)
		return lateral
	})
}

// firstRowsQuery has the nodes of a tree that returns the first row of each key of one table.
type firstRowsQuery struct {
	distinct *logical.DistinctOn
	sort     *logical.Sort // nil if any row will do
	scan     *logical.Scan
}

func firstRowsOfTable(n logical.Node) (q firstRowsQuery, ok bool) {
	if q.distinct, ok = belowProjects(n).(*logical.DistinctOn); !ok {
		return q, false
	}
	n = q.distinct.Input
	if sort, ok := n.(*logical.Sort); ok && sort.Limit < 0 && sort.Count == nil && len(sort.Keys) > 0 {
		q.sort, n = sort, sort.Input
	}
	q.scan, ok = belowProjects(n).(*logical.Scan)
	return q, ok && !q.scan.Virtual && q.scan.Sample == nil
}

func belowProjects(n logical.Node) logical.Node {
	if p, ok := n.(*logical.Project); ok {
		return belowProjects(p.Input)
	}
	return n
}

// seeks reports whether one scan can seek the rows of all keys, which is faster than a scan for each.
func (q firstRowsQuery) seeks() bool {
	if q.sort == nil || len(q.distinct.Keys) != 1 {
		return false
	}
	within := q.sort.Keys[q.distinct.LeadingKeys(q.sort):]
	return len(within) > 0 && seeksSeries(q.sort.Input, q.distinct.Keys[0], within[0].Expr)
}

// stopsEarly reports whether the first entry that the scan finds in an index, or in the primary key,
// is the wanted row.
func (q firstRowsQuery) stopsEarly() bool {
	scan := q.scan
	var order []physical.SortKey
	if q.sort != nil {
		order = q.sort.Keys
		for n := q.sort.Input; n != logical.Node(scan); n = n.Inputs()[0] {
			order = n.(*logical.Project).KeysBelow(order) //nolint:errcheck // only projections are above the scan
		}
		if len(order) == 0 {
			return false
		}
	}
	primary := make([]schema.IndexKey, len(scan.Table.Key))
	for i, o := range scan.Table.Key {
		primary[i].Column = o
	}
	return decidesScan(primary, scan, order) || slices.ContainsFunc(scan.Table.Indexes, func(x schema.Index) bool {
		return x.State == schema.IndexReady && !x.Inverted && x.Predicate == "" && decidesScan(x.Keys, scan, order)
	})
}

// decidesScan reports whether an index with these keys decides all conditions of a scan, and returns
// the rows in the order of the first sort key.
func decidesScan(keys []schema.IndexKey, scan *logical.Scan, order []physical.SortKey) bool {
	decided, ordered := logical.Set{}, len(order) == 0
	for _, k := range keys {
		i := slices.Index(scan.Ordinals, k.Column)
		if i < 0 || k.Column < 0 {
			break
		}
		c := scan.Out[i]
		if decided.Add(c.ID); fixes(scan.Filter, c.ID) {
			continue
		}
		if !ordered && expr.Equal(order[0].Expr, c.Ref()) {
			want := order[0]
			noNulls := scan.Table.Columns[k.Column].NotNull || slices.Contains(expr.Columns(scan.Filter...), c.ID)
			ordered = noNulls || (want.Desc == k.Desc) == (want.NullsFirst == k.NullsFirst)
		}
		break
	}
	return ordered && !slices.ContainsFunc(scan.Filter, func(c expr.Expr) bool {
		_, testsNull := c.(expr.IsNull)
		return !decided.Covers(c) || !testsNull && !simpleComparison(c)
	})
}

// distinctToLimit replaces the DISTINCT ON of a firstRowsQuery that has only one key left by LIMIT 1.
func distinctToLimit(n logical.Node) logical.Node {
	if d, ok := n.(*logical.DistinctOn); ok {
		return &logical.Limit{Input: d.Input, Count: expr.Const{Value: vector.IntDatum(1), T: types.Of(types.Int8)}}
	}
	return logical.MapInputs(n, distinctToLimit)
}
