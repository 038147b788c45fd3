package bind

import (
	"math"
	"slices"
	"strings"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/bound"
	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/planner/privilege"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// rollupQuery binds a read of a continuous aggregate. Which stored rows are current is known only
// when the statement runs, so the plan asks a function for the ranges of time:
//
//	SELECT part.* FROM fasti_rollup_ranges(view, from, to) r, LATERAL (
//	    SELECT * FROM stored_rows WHERE bucket BETWEEN r.stored_from AND r.stored_to
//	    UNION ALL
//	    defining query, with WHERE time BETWEEN r.stale_from AND r.stale_to) part
//
// Each range is a scan of its own, and so reads only its own shards. If the defining query reads
// another continuous aggregate, the stale range becomes that one's from and to. Otherwise each range
// of the upper level would run all ranges of the lower one. A query with joins has two more branches
// (patchParts).
//
// The result has the given columns. For a write those are all of the stored rows, followed by the
// locator, which is NULL for a computed row.
func (b *Binder) rollupQuery(o *schema.Object, columns []schema.Column, sc *scope) (result, error) {
	rows := b.View().TableByID(o.Rollup().Rows)
	stored := b.scan(rows, false, o.Name, false)
	storedCols := stored.Out[:len(columns)]
	if b.analyzingRollup {
		return result{stored, storedCols}, nil
	}
	bucket := stored.Out[rows.Time]
	wanted := b.rollupBounds
	if wanted == nil {
		bigint := types.Of(types.Int8)
		wanted = []expr.Expr{expr.Const{T: bigint, Value: vector.IntDatum(math.MinInt64)}, expr.Const{T: bigint, Value: vector.IntDatum(math.MaxInt64)}}
	}
	ranges, ends := b.rangesOf(function.RollupRanges, o, bucket.T, 4, wanted...)
	current, err := b.within(bucket.Ref(), ends[0], ends[1])
	if err != nil {
		return result{}, err
	}
	stale, err := b.rollupPart(o, sc, ends[2:])
	if err != nil {
		return result{}, err
	}
	parts := []result{{&logical.Filter{Input: stored, Conds: current}, storedCols}, stale}
	// The added argument makes the function heed the conditions on the bucket, which cannot pass notBefore.
	if call := &ranges.Calls[0]; b.hasJoins(o) || o.Rollup().Bucket.Zone != "" {
		groups := namingColumns(stale)
		if len(b.View().JoinedBy(o)) == 0 {
			groups = nil // a change below makes whole buckets stale
		}
		call.Args = append(call.Args, expr.Const{T: types.Of(types.Int4), Value: vector.IntDatum(int64(len(groups)))})
		if len(groups) > 0 {
			patched, err := b.patchParts(o, call, groups)
			if err != nil {
				return result{}, err
			}
			parts = append(parts, patched...)
		}
	}
	all := perRange(ranges, b.appendParts(columns, parts...))
	if source := b.View().RollupSource(o); source.Columns[source.Time].NotNull {
		return all, nil
	}

	// Rows without a time form a bucket that is never stored. The second function returns a row only
	// if the source may have such rows.
	needed, _ := b.rangesOf(function.RollupNulls, o, expr.Bool, 1)
	timeless, err := b.rollupPart(o, sc, nil)
	if err != nil {
		return result{}, err
	}
	return b.appendParts(columns, all, perRange(needed, timeless)), nil
}

// RollupRefresh binds the statement that computes the rows of a continuous aggregate for the times
// from $1 to $2, both included, and inserts them into its table.
func (b *Binder) RollupRefresh(o *schema.Object, groups ...Match) (*bound.Statement, error) {
	query, err := b.RollupGroups(o, groups)
	if err != nil {
		return nil, err
	}
	insert := &logical.Insert{Input: query.Root, Table: b.View().TableByID(o.Rollup().Rows)}
	insert.Row = logical.IDs(query.Out)
	return &bound.Statement{Root: insert, Tag: "INSERT", Writes: true}, nil
}

// timeParams declares $1 and $2 as times of a table, and returns them.
func (b *Binder) timeParams(table *schema.Table) []expr.Expr {
	t := table.Columns[table.Time].Type
	b.params = []types.Type{t, t}
	return []expr.Expr{expr.Param{N: 1, T: t}, expr.Param{N: 2, T: t}}
}

// rollupBetweenParams is rollupPart for the times from $1 to $2.
func (b *Binder) rollupBetweenParams(o *schema.Object) (result, error) {
	return b.rollupPart(o, &scope{}, b.timeParams(b.View().TableByID(o.Rollup().Rows)))
}

// rollupPart binds the defining query of a continuous aggregate for the source rows whose time
// lies between two bounds, both included. Without bounds it takes the rows whose time is NULL.
func (b *Binder) rollupPart(o *schema.Object, sc *scope, bounds []expr.Expr) (result, error) {
	if err := b.countView(); err != nil {
		return result{}, err
	}
	for _, d := range o.Depends {
		if f := b.View().ObjectByID(d.ID); f != nil && f.Function != nil {
			b.Access = append(b.Access, &privilege.Access{Relation: f.ID, Kind: "function", Name: f.Name, As: ViewRole(o), Need: schema.Execute})
		}
	}
	r, err := b.inRollupQuery().betweenTimes(bounds).viewQuery(o, nil, sc)
	if err != nil {
		return result{}, err
	}
	ordinal := b.View().TableByID(o.Rollup().Rows).Time
	if ordinal == len(r.cols) {
		hidden, _, ok := exposeBucket(r.node)
		if !ok {
			return result{}, errNoBucket(o)
		}
		r.cols = append(slices.Clip(r.cols), hidden)
	}
	agg, key := groupKeyOf(r.node, r.cols[ordinal].ID)
	call, ok := key.(expr.Call)
	if !ok || call.Func.IsRoutine() {
		return result{}, errNoBucket(o)
	}
	conds := []expr.Expr{expr.IsNull{X: call.Args[1]}}
	if bounds != nil {
		conds, err = b.within(call.Args[1], bounds[0], bounds[1])
	}
	agg.Input = &logical.Filter{Input: agg.Input, Conds: conds}
	if err != nil || bounds == nil || o.Rollup().Bucket.Zone == "" || b.analyzingRollup {
		return r, err
	}
	return b.notBefore(r, ordinal, bounds[0])
}

// notBefore raises the bucket in the rows of r to at least from. The boundaries of buckets in a time zone can change,
// so a range may begin inside a bucket. Its rows would otherwise be stored among the frozen rows before it.
func (b *Binder) notBefore(r result, bucket int, from expr.Expr) (result, error) {
	t := r.cols[bucket].T
	less, err := function.Resolve("<", []types.Type{t, t})
	if err != nil {
		return result{}, err
	}
	p := &logical.Project{Input: r.node, Out: slices.Clone(r.cols), Exprs: logical.Refs(r.cols)}
	p.Exprs[bucket] = expr.Extreme{Max: true, Args: []expr.Expr{p.Exprs[bucket], from}, Less: less.ID, T: t}
	p.Out[bucket] = b.col(r.cols[bucket].Name, t)
	return result{p, p.Out}, nil
}

func errNoBucket(o *schema.Object) error {
	return sqlerr.New(sqlerr.InternalError, "continuous aggregate \"%s\" has no bucket", o.Name)
}

// exposeBucket makes the query n also return its first grouping key that is a time_bucket of a column.
// It returns that column and the key.
func exposeBucket(n logical.Node) (c logical.Col, key expr.Call, ok bool) {
	switch n := n.(type) {
	case *logical.Aggregate:
		for i, k := range n.Keys {
			if call, isCall := k.(expr.Call); isCall && strings.HasPrefix(string(call.Func), "time_bucket(") {
				if _, ofColumn := call.Args[1].(expr.Column); ofColumn {
					return n.KeyCols[i], call, true
				}
			}
		}
	case *logical.Project:
		if c, key, ok = exposeBucket(n.Input); ok && !logical.Columns(n).Has(c.ID) {
			n.Exprs, n.Out = append(slices.Clip(n.Exprs), c.Ref()), append(slices.Clip(n.Out), c)
		}
	case *logical.Filter, *logical.Sort, *logical.ProjectSet:
		return exposeBucket(n.Inputs()[0])
	}
	return c, key, ok
}

// groupKeyOf returns the grouping expression that the output column id of n passes on, with its
// aggregation. It returns nils for any other column, and if a node above the aggregation lets one
// group affect another.
func groupKeyOf(n logical.Node, id int) (*logical.Aggregate, expr.Expr) {
	n, id = producerOf(n, id)
	if agg, ok := n.(*logical.Aggregate); ok {
		if i := slices.IndexFunc(agg.KeyCols, func(c logical.Col) bool { return c.ID == id }); i >= 0 {
			return agg, agg.Keys[i]
		}
	}
	return nil, nil
}

// producerOf follows the column id down through the nodes that treat each row of it separately. It
// returns the first other node, and the column's ID there. A condition on the column has the same
// effect directly above that node as above n.
func producerOf(n logical.Node, id int) (logical.Node, int) {
	for {
		switch x := n.(type) {
		case *logical.Filter:
			n = x.Input
		case *logical.Sort:
			n = x.Input
		case *logical.ProjectSet:
			if !logical.Columns(x.Input).Has(id) {
				return n, id
			}
			n = x.Input
		case *logical.Project:
			c, ok := x.Exprs[slices.IndexFunc(x.Out, func(c logical.Col) bool { return c.ID == id })].(expr.Column)
			if !ok {
				return n, id
			}
			n, id = x.Input, c.Index
		case *logical.Join:
			// An outer join invents NULLs for its other side, and ASOF picks one of the right rows.
			switch left := logical.Columns(x.Left).Has(id); {
			case left && x.Kind != physical.Right && x.Kind != physical.Full:
				n = x.Left
			case !left && !x.Asof && (x.Kind == physical.Inner || x.Kind == physical.Right):
				n = x.Right
			default:
				return n, id
			}
		default:
			return n, id
		}
	}
}

// rangesOf returns the call of a function that describes o, and its n result columns of type t.
func (b *Binder) rangesOf(f function.ID, o *schema.Object, t types.Type, n int, args ...expr.Expr) (*logical.ProjectSet, []expr.Expr) {
	call := logical.SetCall{Func: f, Args: append([]expr.Expr{objectID(o.ID)}, args...)}
	var refs []expr.Expr
	for _, name := range []string{"stored_from", "stored_to", "stale_from", "stale_to"}[:n] {
		c := b.col(name, t)
		call.Out, refs = append(call.Out, c), append(refs, c.Ref())
	}
	return &logical.ProjectSet{Input: oneRow(), Calls: []logical.SetCall{call}}, refs
}

// within returns the conditions of x BETWEEN from AND to.
func (b *Binder) within(x, from, to expr.Expr) ([]expr.Expr, error) {
	lower, err := b.call(">=", []expr.Expr{x, from}, -1)
	if err != nil {
		return nil, err
	}
	upper, err := b.call("<=", []expr.Expr{x, to}, -1)
	return []expr.Expr{lower, upper}, err
}

// perRange returns the rows of part for each row of ranges.
func perRange(ranges logical.Node, part result) result {
	p := &logical.Project{Input: &logical.Join{Kind: physical.Inner, Left: ranges, Right: part.node, Lateral: true, PerRange: true}, Out: part.cols}
	p.Exprs = logical.Refs(part.cols)
	return result{p, part.cols}
}

// appendParts returns the UNION ALL of results that begin with the given columns. The last may be missing.
func (b *Binder) appendParts(columns []schema.Column, parts ...result) result {
	all := &logical.Append{}
	for _, c := range columns {
		col := b.col(c.Name, c.Type)
		b.setCollation(col.ID, c.Collation)
		all.Out = append(all.Out, col)
	}
	for _, part := range parts {
		if last := len(columns) - 1; len(part.cols) == last {
			p := &logical.Project{Input: part.node, Out: append(slices.Clip(part.cols), b.col(columns[last].Name, columns[last].Type))}
			p.Exprs = logical.Refs(part.cols)
			p.Exprs = append(p.Exprs, expr.Const{T: columns[last].Type, Value: vector.NullDatum})
			part = result{p, p.Out}
		}
		ids := make([]int, len(all.Out))
		for i, c := range part.cols[:len(ids)] { // without a hidden bucket
			ids[i] = c.ID
		}
		all.All, all.In = append(all.All, part.node), append(all.In, ids)
	}
	return result{all, all.Out}
}
