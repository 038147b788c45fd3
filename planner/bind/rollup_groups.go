package bind

import (
	"cmp"
	"slices"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/bound"
	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
)

// This file binds what a continuous aggregate needs to follow changes of its joined tables: the
// statements that find and compute the stale groups, and the part of a read that replaces them.

// maxNamingColumns bounds the columns by which stale groups are named, since each adds to every read's plan.
const maxNamingColumns = 4

// EqualsBytewise reports whether two values of a type are equal exactly if their vector.Datums are.
func EqualsBytewise(t types.ID) bool {
	switch t {
	case types.Bool, types.Int2, types.Int4, types.Int8, types.Text, types.Varchar, types.UUID, types.Date, types.Timestamp, types.Timestamptz:
		return true
	default:
		return false
	}
}

// namingColumns returns the ordinals of the result columns by which stale groups can be named.
func namingColumns(query result) (ordinals []int) {
	for i, c := range query.cols {
		_, key := groupKeyOf(query.node, c.ID)
		if _, isPlain := key.(expr.Column); isPlain && EqualsBytewise(c.T.ID) && len(ordinals) < maxNamingColumns {
			ordinals = append(ordinals, i)
		}
	}
	return ordinals
}

// hasJoins reports whether a continuous aggregate, or one below it, joins a table.
func (b *Binder) hasJoins(o *schema.Object) bool {
	return o.Rollup() != nil && (len(b.View().JoinedBy(o)) > 0 || b.hasJoins(b.View().ObjectByID(o.Rollup().Source)))
}

// patchParts binds the two branches of a read for a range in which only some groups are stale: the
// stored rows of the other groups, and the computed rows of those. It adds the columns that describe
// such a range to the call of function.RollupRanges.
func (b *Binder) patchParts(o *schema.Object, ranges *logical.SetCall, groups []int) ([]result, error) {
	addColumn := func(name string, t types.Type) expr.Expr {
		ranges.Out = append(ranges.Out, b.col(name, t))
		return ranges.Out[len(ranges.Out)-1].Ref()
	}
	rows := b.View().TableByID(o.Rollup().Rows)
	stored := b.scan(rows, false, o.Name, false)
	bucket := stored.Out[rows.Time]
	from, to := addColumn("patched_from", bucket.T), addColumn("patched_to", bucket.T)
	conds, err := b.within(bucket.Ref(), from, to)
	if err != nil {
		return nil, err
	}
	for _, ordinal := range groups {
		x := stored.Out[ordinal].Ref()
		equal, err := function.Resolve("=", []types.Type{x.Type(), x.Type()})
		if err != nil {
			return nil, err
		}
		values, hasNull := addColumn("stale_groups", x.Type().Plain().Array()), addColumn("stale_null", expr.Bool)
		operator := expr.Const{Value: vector.StringDatum(string(equal.ID)), T: types.Of(types.Text)}
		isListed := expr.Call{Func: "fasti_any(text,any,any)", Args: []expr.Expr{operator, x, values}, T: expr.Bool}
		isStale := expr.Or{Args: []expr.Expr{isListed, expr.And{Args: []expr.Expr{hasNull, expr.IsNull{X: x}}}}}
		conds = append(conds, expr.Or{Args: []expr.Expr{expr.IsNull{X: values}, expr.IsTruth{X: isStale, Want: true, Not: true}}})
	}
	patch := logical.SetCall{Func: function.RollupPatch, Args: []expr.Expr{objectID(o.ID), from, to}}
	for _, c := range rows.Columns {
		patch.Out = append(patch.Out, b.col(c.Name, c.Type))
	}
	return []result{
		{&logical.Filter{Input: stored, Conds: conds}, stored.Out},
		{&logical.ProjectSet{Input: oneRow(), Calls: []logical.SetCall{patch}}, patch.Out},
	}, nil
}

// RollupShape binds the query of a continuous aggregate for an analysis of its joins, with a source that
// is a plain scan. It also returns the call of time_bucket, and the columns that can name stale groups.
func (b *Binder) RollupShape(o *schema.Object) (st *bound.Statement, bucket expr.Call, groups []int, err error) {
	r, err := b.inRollupAnalysis(false).rollupBetweenParams(o)
	if err != nil {
		return nil, bucket, nil, err
	}
	_, key := groupKeyOf(r.node, r.cols[b.View().TableByID(o.Rollup().Rows).Time].ID)
	bucket, _ = key.(expr.Call) // rollupPart has checked that
	return &bound.Statement{Root: r.node, Out: r.cols}, bucket, namingColumns(r), nil
}

// Match is the condition that a column has one of some values, or that it is NULL if there are none.
type Match struct {
	Column int
	Values []vector.Datum
}

// matching returns the rows of r that satisfy all matches.
func (b *Binder) matching(r result, matches []Match) (result, error) {
	var conds []expr.Expr
	for _, m := range matches {
		x := r.cols[m.Column].Ref()
		if len(m.Values) == 0 {
			conds = append(conds, expr.IsNull{X: x})
			continue
		}
		var list []expr.Expr
		for _, v := range slices.SortedFunc(slices.Values(m.Values), func(a, b vector.Datum) int { return cmp.Compare(a.I, b.I) }) {
			list = append(list, expr.Const{Value: v, T: x.Type().Plain()})
		}
		// The bounds let a scan skip morsels. They usually skip all of them if the values are new serial numbers.
		if t := x.Type().ID; len(list) > 1 && (t == types.Int4 || t == types.Int8) {
			bounds, err := b.within(x, list[0], list[len(list)-1])
			if err != nil {
				return r, err
			}
			conds = append(conds, bounds...)
		}
		in, err := b.inList(x, list, &scope{}, false, -1, func(int) int { return -1 })
		if err != nil {
			return r, err
		}
		conds = append(conds, in)
	}
	if len(conds) > 0 {
		r.node = &logical.Filter{Input: r.node, Conds: conds}
	}
	return r, nil
}

// RollupGroups binds the query for some groups of a continuous aggregate, and for the times from $1 to
// $2. It returns the columns of the stored rows.
func (b *Binder) RollupGroups(o *schema.Object, groups []Match) (*bound.Statement, error) {
	r, err := b.rollupBetweenParams(o)
	if err == nil {
		r, err = b.matching(r, groups)
	}
	return &bound.Statement{Root: r.node, Out: r.cols}, err
}

// Lookup asks for the distinct values of some columns in the matching rows of a table.
type Lookup struct {
	// Table may store a continuous aggregate, which is then read through its view.
	Table   *schema.Table
	Matches []Match
	Columns []int
	// Bucket is set for the source of a continuous aggregate. The lookup then reads the times from $1 to
	// $2, and returns their buckets if Columns is empty.
	Bucket *expr.Call
}

// RollupLookup binds a Lookup.
func (b *Binder) RollupLookup(l Lookup) (_ *bound.Statement, err error) {
	if l.Bucket != nil {
		b = b.betweenTimes(b.timeParams(l.Table))
	}
	scan := b.scan(l.Table, false, l.Table.Name, false)
	r := result{scan, scan.Out}
	if l.Table.StoresRollup() {
		o := b.View().ObjectByID(l.Table.RollupID())
		if r, err = b.rollupQuery(o, o.View.Columns, &scope{}); err != nil {
			return nil, err
		}
	}
	if r, err = b.matching(r, l.Matches); err != nil {
		return nil, err
	}
	distinct := &logical.Aggregate{Input: r.node}
	for _, ordinal := range l.Columns {
		distinct.Keys = append(distinct.Keys, r.cols[ordinal].Ref())
	}
	if l.Bucket != nil {
		time := r.cols[l.Table.Time].Ref()
		conds, err := b.within(time, b.rollupBounds[0], b.rollupBounds[1])
		if err != nil {
			return nil, err
		}
		if distinct.Input = (&logical.Filter{Input: r.node, Conds: conds}); len(l.Columns) == 0 {
			bucket := *l.Bucket
			bucket.Args = slices.Clone(bucket.Args)
			bucket.Args[1] = time
			distinct.Keys = []expr.Expr{bucket}
		}
	}
	for _, key := range distinct.Keys {
		distinct.KeyCols = append(distinct.KeyCols, b.col("value", key.Type()))
	}
	return &bound.Statement{Root: distinct, Out: distinct.KeyCols}, nil
}
