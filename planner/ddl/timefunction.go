package ddl

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/planner/resolve"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/ast"
	"github.com/dejaq/fasti/sql/syntax/format"
	"github.com/dejaq/fasti/sql/syntax/parse"
	"github.com/dejaq/fasti/sql/value"
)

// A hypertable can take its time from a function of a column. The storage cannot call a user's
// function, so such a table keeps its layout, and a chunk is the rows whose times share a bucket.
//
// The dimension is stored as CHECK (time_bucket(width, function(column)) IS NOT NULL). So every write
// checks that its row has a time, and dependencies, renames, dumps and backups need no code of their own.

// timeConstraint is the name of that constraint.
const timeConstraint = "fasti_time_dimension"

// TimeFunction is the time dimension of a hypertable that has a partitioning function.
type TimeFunction struct {
	Function *schema.Object
	// Chunked describes the table as if its column held the function's results, and were its time
	// column. It serves to compute and name chunks, and must never reach the storage.
	Chunked *schema.Table
}

// Call returns the SQL for the time of a row.
func (f *TimeFunction) Call() string {
	return fmt.Sprintf("%s.%s(%s)", format.Ident(f.Function.Namespace), format.Ident(f.Function.Name), format.Ident(f.Chunked.Columns[f.Chunked.Time].Name))
}

func isTimeConstraint(k schema.Check) bool { return k.Name == timeConstraint }

// HasTimeFunction reports whether t was declared with a partitioning function.
func HasTimeFunction(t *schema.Table) bool { return slices.ContainsFunc(t.Checks, isTimeConstraint) }

// RefuseTimeFunction returns 0A000 (feature_not_supported) if t has a partitioning function.
func (c *Call) RefuseTimeFunction(t *schema.Table) error {
	if HasTimeFunction(t) {
		return sqlerr.NotSupported("%s on a hypertable with a time partitioning function", c.Sig.Name)
	}
	return nil
}

// newTimeFunction returns a dimension without a width, or nil if o cannot compute a time from the column.
func newTimeFunction(t *schema.Table, column int, o *schema.Object) *TimeFunction {
	if o == nil || o.Function == nil || o.Function.Volatility != 'i' || o.Function.ReturnsSet || o.Function.Aggregate != nil || schema.TemporaryNamespace(o.Namespace) {
		return nil
	}
	// With any other type, Call could choose another function of the name.
	if inputs := o.Function.Inputs(); len(inputs) != 1 || inputs[0].Type.OID() != t.Columns[column].Type.OID() {
		return nil
	}
	n := t.Clone()
	n.Time, n.Columns[column].Type, n.PartitionBy = column, o.Function.Result, nil
	n.TimeUnit, n.UnitUnknown, n.Origin = 0, false, -vector.EpochUnixMicro
	if logical.IsInteger(o.Function.Result.ID) {
		n.TimeUnit, n.UnitUnknown, n.Origin = 1, true, 0
	}
	if checkChunkInterval(n.Columns[column], nil) != nil {
		return nil
	}
	return &TimeFunction{o, n}
}

// TimeFunctionOf returns the dimension of t. It returns nil if t has no partitioning function, or if
// a user has written or changed the constraint so that it describes none.
func TimeFunctionOf(view *catalog.View, t *schema.Table) *TimeFunction {
	i := slices.IndexFunc(t.Checks, isTimeConstraint)
	if i < 0 || len(t.Checks[i].Columns) != 1 || len(t.Checks[i].Depends) != 1 || t.Partitioning != nil {
		return nil
	}
	k := &t.Checks[i]
	f := newTimeFunction(t, t.ColumnByID(k.Columns[0]), view.ObjectByID(k.Depends[0].ID))
	tree, _ := parse.Expr(k.Text) // an invalid text is no test
	test, isTest := tree.(*ast.IsTest)
	if f == nil || !isTest {
		return nil
	}
	bucket, isCall := test.X.(*ast.FuncCall)
	if !isCall || len(bucket.Args) < 2 {
		return nil
	}
	width, _ := optionValue(ast.Option{Value: bucket.Args[0].Expr})
	if width == nil {
		return nil
	}
	width.num = f.Chunked.TimeUnit != 0
	var err error
	if f.Chunked.Width, err = durationIn(value.Default(), f.Chunked, "slice", width); err != nil || f.Chunked.Width > schema.MaxWidth {
		return nil
	}
	return f
}

// addTimeFunction makes a hypertable of a table, for a dimension that names a function.
func (b *binder) addTimeFunction(c *Call, r *alterRows, d dimension) error {
	t := r.table
	column, err := namedColumn(t, d.Column)
	switch {
	case err != nil:
		return err
	case c.Given("partitioning_column") || c.Given("number_partitions"):
		return sqlerr.NotSupported("a hash dimension together with a time partitioning function")
	case t.Materialized != nil || t.Partitioning != nil || IsTimeSeries(t):
		return sqlerr.NotSupported("a time partitioning function for a materialized view, a partitioned table or a table with options about time")
	}
	var f *TimeFunction
	if name := (ast.Name{Parts: resolve.SplitName(d.Function)}); len(name.Parts) > 0 {
		if err := b.CheckSchemaUsage(name); err != nil {
			return err
		}
		f = newTimeFunction(t, column, b.FindFunction(name, []types.Type{t.Columns[column].Type}))
	}
	if f == nil {
		return sqlerr.New(sqlerr.InvalidFunctionDefinition, "invalid partitioning function").
			WithHint("The function must be user-defined and IMMUTABLE, take the column's type, and return an integer, timestamp or date.")
	}
	bucket, err := b.chunkExpression(f, d.size())
	if err != nil {
		return err
	}
	tree, err := parse.Expr(bucket + " IS NOT NULL")
	if err != nil {
		return err
	}
	cond, err := b.addCheck(t, ast.Constraint{Name: timeConstraint, Expr: tree})
	if err != nil {
		return resolve.WithoutPosition(err)
	}
	markNotNull(t, column)
	r.noNulls(column)
	r.holds(timeConstraint, cond)
	return nil
}

// chunkExpression returns the SQL for the start of a row's chunk. interval may be nil.
func (b *binder) chunkExpression(f *TimeFunction, interval *option) (string, error) {
	t := f.Chunked
	result := t.Columns[t.Time].Type.Base()
	err := cmp.Or(checkChunkInterval(t.Columns[t.Time], interval), b.makeHypertable(t, &options{slice: interval}))
	if err == nil && interval != nil {
		t.Width, err = b.duration(t, "chunk_time_interval", interval)
	}
	switch {
	case err != nil:
		return "", err
	case t.Width > schema.MaxWidth, t.TimeUnit != 0 && interval != nil && !interval.num, result.ID == types.Date && t.Width%day != 0:
		return "", sqlerr.New(sqlerr.InvalidParameterValue, "invalid interval for a dimension of type %s", result)
	case t.TimeUnit != 0:
		return fmt.Sprintf("pg_catalog.time_bucket('%d'::bigint, %s::bigint)", t.Width, f.Call()), nil
	}
	return fmt.Sprintf("pg_catalog.time_bucket('%d days %s'::interval, %s, 'epoch'::%s)", t.Width/day, intervalText(t.Width%day), f.Call(), result), nil
}

// functionName returns the function that an argument names, by text or as a regproc, or "" for NULL.
func (c *Call) functionName(view *catalog.View, param string) string {
	if c.Given(param) && !c.Arg(param).T.IsString() {
		if o := view.ObjectByID(schema.ObjectID(c.Int(param))); o != nil {
			return format.Ident(o.Namespace) + "." + format.Ident(o.Name)
		}
		return strconv.FormatInt(c.Int(param), 10)
	}
	return c.Text(param)
}
