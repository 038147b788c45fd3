package bind

import (
	"cmp"
	"slices"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/planner/resolve"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/ast"
	"github.com/dejaq/fasti/sql/value"
)

// RollupDefinition is what AnalyzeRollup finds in the query of a continuous aggregate.
type RollupDefinition struct {
	// Source and Bucket are as in schema.Rollup.
	Source schema.ObjectID
	Bucket schema.Bucket
	// BucketColumn is the ordinal of the bucket among the view's columns, and GroupColumns are those
	// of the other grouping keys.
	BucketColumn int
	GroupColumns []int
	// HiddenBucket is set if the view does not select its bucket. It is a further column for the stored
	// rows, and BucketColumn is its ordinal.
	HiddenBucket *schema.Column
	// Types are those of the query's columns.
	Types []types.Type
	// call is that of time_bucket.
	call expr.Call
}

func invalidRollup(detail string, args ...any) *sqlerr.Error {
	return sqlerr.New(sqlerr.FeatureNotSupported, "invalid continuous aggregate query").WithDetail(detail, args...)
}

// AnalyzeRollup checks that the recorded view o, whose query is q, can be a continuous aggregate.
// The rows of a bucket must depend only on the source's rows in that bucket and on other tables.
// Otherwise a stored row could become wrong without a change that anybody tracks.
//
// A dump must restore what an existing continuous aggregate may have gained later, so isDumped allows
// a ttl_column in its tables and any constraint in its domains.
func (b *Binder) AnalyzeRollup(o *schema.Object, q ast.Query, isDumped bool) (def RollupDefinition, err error) {
	if err := checkRollupClauses(q); err != nil {
		return def, err
	}
	return b.analyzeRollupQuery(o, isDumped)
}

func (b *Binder) analyzeRollupQuery(o *schema.Object, isDumped bool) (def RollupDefinition, err error) {
	// A continuous aggregate in FROM is bound as its table, so that both kinds of source look alike.
	b = b.inRollupAnalysis(isDumped)
	r, err := b.viewQuery(o, nil, &scope{})
	if err != nil {
		return def, resolve.WithoutPosition(err)
	}
	if err := checkRepeatable(r.node, rollupCalls{b.Options.Evaluate}); err != nil {
		return def, err
	}
	var bucket expr.Call
	for i, c := range r.cols {
		def.Types = append(def.Types, b.DeclaredType(c))
		agg, key := groupKeyOf(r.node, c.ID)
		if call, ok := key.(expr.Call); ok && def.Source == 0 {
			if def.Source = bucketedRelation(agg, call); def.Source != 0 {
				def.BucketColumn, bucket = i, call
				continue
			}
		}
		if key != nil {
			def.GroupColumns = append(def.GroupColumns, i)
		}
	}
	if def.Source == 0 {
		if c, key, ok := exposeBucket(r.node); ok {
			agg, _ := groupKeyOf(r.node, c.ID)
			def.Source, def.BucketColumn, bucket = bucketedRelation(agg, key), len(r.cols), key
			def.HiddenBucket = &schema.Column{ID: schema.ColumnID(len(r.cols) + 1), Type: c.T}
		}
	}
	if err := b.checkRollupRelations(o, def.Source); err != nil {
		return def, err
	}
	if def.Source == 0 {
		return def, sqlerr.New(sqlerr.FeatureNotSupported, "continuous aggregate view must include a valid time bucket function").
			WithHint("Group by time_bucket of a time-partitioned table's time column. That table must not be on the optional side of an outer join.")
	}
	def.call = bucket
	def.Bucket, err = b.bucketArguments(bucket)
	return def, err
}

// CheckNestedBuckets refuses a continuous aggregate on another if a bucket of that one can lie in two of its own.
// The later bucket would then lose rows to the earlier, as March does to February in the week that they share.
func (b *Binder) CheckNestedBuckets(def RollupDefinition) error {
	o := b.View().ObjectByID(def.Source)
	if o == nil || b.Options.Evaluate == nil {
		return nil
	}
	below, err := b.analyzeRollupQuery(o, true)
	if err != nil {
		return err
	}
	startOf := func(call expr.Call, at vector.Datum) (vector.Datum, error) {
		call.Args = slices.Clone(call.Args)
		call.Args[1] = expr.Const{Value: at, T: call.T}
		return b.Options.Evaluate(call)
	}
	// The probes are about 37 days apart, and so meet every month, weekday, hour and season of the years from 2020.
	first, step := int64(0), int64(257)
	switch def.call.T.ID {
	case types.Date:
		first, step = 7305, 37
	case types.Timestamp, types.Timestamptz:
		first, step = 7305*value.Day, 37*value.Day+3_987_654_321
	case types.Int4, types.Int8:
		step = max(step, min(def.Bucket.Width.Micros, 1<<24))
	default:
	}
	for i := range int64(100) {
		upper, err := startOf(def.call, vector.IntDatum(first+i*step))
		if err != nil {
			continue // no row can have such a time
		}
		if lower, err := startOf(below.call, upper); err == nil && lower != upper {
			return invalidRollup("Each of its buckets must begin where a bucket of \"%s\" begins.", o.Name).
				WithHint("Build it on buckets that divide its own, in the same time zone: for example, months on days instead of weeks.")
		}
	}
	return nil
}

// checkRollupClauses refuses the clauses that make the rows of one bucket depend on other buckets.
func checkRollupClauses(q ast.Query) (err error) {
	s, ok := q.(*ast.Select)
	switch {
	case !ok:
		return invalidRollup("UNION, INTERSECT, EXCEPT and VALUES are not supported.")
	case s.Distinct:
		return invalidRollup("DISTINCT and DISTINCT ON are not supported.")
	case s.Tail.Limit != nil || s.Tail.Offset != nil:
		return invalidRollup("LIMIT and OFFSET are not supported.").WithHint("Use them in queries of the continuous aggregate instead.")
	case s.Latest != nil:
		return invalidRollup("LATEST ON is not supported.")
	case len(s.GroupBy) == 0:
		return invalidRollup("The query must have a GROUP BY clause with a time_bucket.")
	}
	ast.Walk(q, func(n any) bool {
		switch n.(type) {
		case *ast.With:
			err = invalidRollup("WITH is not supported.")
		case *ast.Grouping:
			err = invalidRollup("GROUPING SETS, ROLLUP and CUBE are not supported.")
		}
		return err == nil
	})
	return err
}

// checkRollupRelations refuses the relations of the view o whose changes cannot be tracked. source is
// the relation whose time is divided into buckets, or 0 if there is none.
func (b *Binder) checkRollupRelations(o *schema.Object, source schema.ObjectID) error {
	sourceSeen := false
	for _, ref := range o.View.Refs {
		if ref.ID == source && sourceSeen {
			return invalidRollup("It must read the relation that it divides into buckets only once.")
		}
		sourceSeen = sourceSeen || ref.ID == source
		t := b.View().TableByID(schema.TableID(ref.ID))
		if t == nil {
			// The text also refers to types, which have no rows.
			other := b.View().ObjectByID(ref.ID)
			if other != nil && other.View != nil && (other.Rollup() == nil || source != 0 && ref.ID != source) {
				return invalidRollup("It reads %s, which is neither a table nor the continuous aggregate that it divides into buckets.", b.DescribeObject(other))
			}
			continue
		}
		switch _, expires := t.TTL(); {
		case t.Temporary != 0:
			return invalidRollup("It reads the temporary table \"%s\".", t.Name)
		case expires && !b.dumpedRollup:
			return invalidRollup("It reads the table \"%s\", whose rows expire by a ttl_column.", t.Name)
		}
	}
	return nil
}

// checkRepeatable refuses everything in n that can return other rows although no table has changed.
func checkRepeatable(n logical.Node, calls rollupCalls) (err error) {
	check := func(id function.ID, args []expr.Expr) { err = cmp.Or(err, calls.check(id, args)) }
	switch n := n.(type) {
	case *logical.Scan:
		if n.Virtual {
			return invalidRollup("It reads the system table \"%s\".", n.Table.Name)
		}
		if n.Table.Partitioning != nil {
			return invalidRollup("It reads the partitioned table \"%s\".", n.Table.Name)
		}
		if n.Sample != nil {
			return invalidRollup("TABLESAMPLE is not supported.")
		}
		return nil
	case *logical.Window:
		return invalidRollup("Window functions are not supported.").WithHint("Use them in queries of the continuous aggregate instead.")
	case *logical.GapFill:
		return invalidRollup("time_bucket_gapfill is not supported.").WithHint("Use it in queries of the continuous aggregate instead.")
	case *logical.Lock:
		return invalidRollup("FOR UPDATE and FOR SHARE are not supported.")
	case *logical.ProjectSet:
		for _, c := range n.Calls {
			check(c.Func, c.Args)
		}
	case *logical.Aggregate:
		for _, a := range n.Aggs {
			check(a.Func, a.Args)
		}
	}
	logical.Exprs(n, func(e expr.Expr) {
		expr.Walk(e, func(x expr.Expr) bool {
			if call, ok := x.(expr.Call); ok {
				call = appliedCall(call)
				check(call.Func, call.Args)
			}
			return err == nil
		})
	})
	for _, in := range n.Inputs() {
		if err == nil {
			err = checkRepeatable(in, calls)
		}
	}
	return err
}

// bucketedRelation returns the table or continuous aggregate whose time column key, a grouping
// expression of agg, passes to time_bucket. It returns 0 for any other key.
func bucketedRelation(agg *logical.Aggregate, key expr.Call) schema.ObjectID {
	if sig := function.ByID(key.Func); sig == nil || sig.Name != "time_bucket" {
		return 0
	}
	time, ok := key.Args[1].(expr.Column)
	if !ok {
		return 0
	}
	n, id := producerOf(agg.Input, time.Index)
	s, ok := n.(*logical.Scan)
	if !ok || !s.Table.Sliced() || s.Out[slices.Index(s.Ordinals, s.Table.Time)].ID != id {
		return 0
	}
	return cmp.Or(s.Table.RollupID(), schema.ObjectID(s.Table.ID))
}

// bucketArguments reads the constants of a call of time_bucket.
func (b *Binder) bucketArguments(call expr.Call) (bucket schema.Bucket, err error) {
	for i, arg := range call.Args {
		if i == 1 {
			continue // the time
		}
		value, ok := rollupCalls{b.Options.Evaluate}.constant(arg)
		switch t := arg.Type().ID; {
		case !ok:
			return bucket, invalidRollup("The width, origin, offset and time zone of time_bucket must be constants.")
		case value.Null && i > 2: // the optional arguments after a time zone
		case value.Null:
			return bucket, invalidRollup("The arguments of time_bucket must not be NULL.")
		case t == types.Text:
			bucket.Zone = value.S
			if _, err := b.Options.Values.Zones.Lookup(value.S); err != nil {
				return bucket, err
			}
		case t == types.Date || t == types.Timestamp || t == types.Timestamptz:
			bucket.Origin, bucket.HasOrigin = value.I, true
		default:
			length := schema.Interval{Micros: value.I}
			if t == types.Interval {
				iv := vector.IntervalOf(value.W)
				length = schema.Interval{Months: iv.Months, Days: iv.Days, Micros: iv.Micros}
			}
			if i == 0 {
				bucket.Width = length
			} else {
				bucket.Offset = length
			}
		}
	}
	return bucket, checkBucket(bucket, call.T.ID)
}

// checkBucket refuses arguments with which time_bucket fails, and those with which a bucket would
// not be a range of times that begins at the bucket's value.
func checkBucket(bucket schema.Bucket, t types.ID) error {
	const day = 24 * 3600 * 1_000_000
	w := bucket.Width
	infinite := bucket.Origin == vector.TimeInfinity || bucket.Origin == vector.TimeNegInfinity ||
		t == types.Date && (bucket.Origin == vector.DateInfinity || bucket.Origin == vector.DateNegInfinity)
	switch {
	case w.Months != 0 && (w.Days != 0 || w.Micros != 0):
		return sqlerr.New(sqlerr.FeatureNotSupported, "month intervals cannot have day or time component")
	case w.Months < 0, w.Months == 0 && float64(float64(w.Days)*day)+float64(w.Micros) <= 0:
		return sqlerr.New(sqlerr.InvalidParameterValue, "period must be greater than 0")
	case infinite:
		return sqlerr.New(sqlerr.InvalidParameterValue, "invalid origin value: infinity")
	case t == types.Date && (w.Micros%day != 0 || bucket.Offset.Micros%day != 0):
		return sqlerr.New(sqlerr.FeatureNotSupported, "interval must not have sub-day precision")
	case bucket.Offset.Months != 0 && (w.Months == 0 || bucket.Offset.Days != 0 || bucket.Offset.Micros != 0):
		return invalidRollup("An offset of months needs a width of months, and cannot have days or a time.")
	}
	return nil
}
