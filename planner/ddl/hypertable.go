package ddl

import (
	"cmp"
	"math"
	"slices"
	"strconv"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/bound"
	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/ast"
)

// TimescaleDB's SQLSTATEs.
const (
	codeNoHypertable       = "TS001"
	codeNoDimension        = "TS002"
	codeHypertableExists   = "TS110"
	codeDuplicateDimension = "TS160"
)

// defaultChunkWidth is the default width of a hypertable's slices, in µs.
const defaultChunkWidth = 7 * day

// createHypertable binds both signatures of create_hypertable. It lays the table out again, as
// ALTER TABLE does.
func (b *binder) createHypertable(c *Call) (*bound.Statement, error) {
	t, err := b.ownTable(c, "relation")
	if err != nil {
		return nil, err
	}
	d, err := timeDimension(c)
	if err != nil {
		return nil, err
	}
	d.Function = cmp.Or(d.Function, c.functionName(b.View(), "time_partitioning_func"))
	change := bound.NewChange(b.View())
	answer := func(created bool) *bound.Statement {
		id := vector.IntDatum(int64(t.ID))
		if c.Given("dimension") {
			return c.answer(change, id, vector.BoolDatum(created))
		}
		return c.answer(change, id, vector.StringDatum(t.Namespace), vector.StringDatum(t.Name), vector.BoolDatum(created))
	}
	switch {
	case c.Bool("if_not_exists") && (t.FixedOrigin || HasTimeFunction(t) || b.mayBeOlderHypertable(c, t, d)):
		st := answer(false)
		st.Notice("table \"%s\" is already a hypertable, skipping", t.Name)
		st.Notices[0].Code = codeHypertableExists
		return st, nil
	case t.FixedOrigin || HasTimeFunction(t) || t.RollupID() != 0:
		return nil, sqlerr.New(codeHypertableExists, "table \"%s\" is already a hypertable", t.Name)
	}

	r := newAlterRows(change, t)
	r.anew = d.Function == ""
	if !c.Bool("migrate_data") {
		r.none(expr.Const{Value: vector.BoolDatum(true), T: expr.Bool},
			sqlerr.New(sqlerr.FeatureNotSupported, "table \"%s\" is not empty", t.Name).
				WithHint("You can migrate data by specifying 'migrate_data => true' when calling this function."))
	}
	if d.Function != "" {
		err = b.addTimeFunction(c, r, d)
	} else if err = b.layOutHypertable(c, r.table, d); err == nil && c.Bool("migrate_data") && !t.Columns[r.table.Time].NotNull {
		r.noNulls(r.table.Time)
	}
	if err != nil {
		return nil, err
	}
	return answer(true), b.alterRows(change, r)
}

// timeDimension returns the first dimension that a call of create_hypertable asks for.
func timeDimension(c *Call) (dimension, error) {
	// The other arguments name or size TimescaleDB's chunk tables, which changes no result.
	if err := c.Refuse("partitioning_func", "data_nodes"); err != nil {
		return dimension{}, err
	}
	if c.Bool("distributed") || c.Given("replication_factor") && c.Text("replication_factor") != "0" {
		return dimension{}, sqlerr.NotSupported("a distributed hypertable").
			WithHint("A cluster distributes and replicates every table. Leave out \"distributed\" and \"replication_factor\".")
	}
	d, err := dimensionOf(c, "time_column_name")
	if err == nil && d.Hash {
		err = sqlerr.New(sqlerr.WrongObjectType, "cannot partition using a closed dimension on primary column").
			WithHint("Use range partitioning on the primary column.")
	}
	return d, err
}

// mayBeOlderHypertable reports whether create_hypertable of an earlier release may have made t.
// Those releases left no mark, and an application that repeats the call at each start must go on
// finding its hypertable. With the default width, such a table looks like any other that has rows.
func (b *binder) mayBeOlderHypertable(c *Call, t *schema.Table, d dimension) bool {
	switch {
	case !t.Sliced() || d.Function != "" || t.Columns[t.Time].Name != d.Column:
		return false
	case t.Width != defaultWidth:
		return true
	case c.Bool("migrate_data") || b.isUnwritten(t):
		return false
	case d.size() == nil:
		return true
	}
	width, err := b.duration(t, "slice", d.size())
	return err == nil && width == t.Width
}

// layOutHypertable gives t the layout that a call of create_hypertable asks for.
func (b *binder) layOutHypertable(c *Call, t *schema.Table, d dimension) error {
	column, err := namedColumn(t, d.Column)
	if err != nil {
		return err
	}
	o := options{replicas: t.Replicas, timeColumn: &d.Column, slice: d.size(), hypertable: true}
	if err := checkChunkInterval(t.Columns[column], o.slice); err != nil {
		return err
	}
	if column == t.Time && t.TimeUnit != 0 && !t.UnitUnknown {
		o.timeUnit = unitNames[t.TimeUnit]
	}
	if t.MaxRows != 0 {
		o.maxRows = new(t.MaxRows)
	}
	if c.Given("partitioning_column") {
		o.partitionBy = []string{c.Text("partitioning_column")}
		if _, err := namedColumn(t, o.partitionBy[0]); err != nil {
			return err
		}
	}
	if c.Given("number_partitions") {
		if err := o.set("partitions", c.option("number_partitions")); err != nil {
			return err
		}
	}
	order, source := slices.Clone(t.OrderBy), t.OrderSource
	if err := b.applyOptions(t, &o); err != nil {
		return err
	}
	t.OrderBy, t.OrderSource, t.OrderedKeys = order, source, false
	b.recordTimeChoice(t, true)
	t.SettleIndexes()
	return checkRetentionUnit(t)
}

// namedColumn returns the ordinal of a column that a call names.
func namedColumn(t *schema.Table, name string) (int, error) {
	i := t.Column(name)
	if i < 0 {
		return 0, sqlerr.New(sqlerr.UndefinedColumn, "column \"%s\" does not exist", name)
	}
	return i, nil
}

// integerLimits has the largest value of each integer type, and integerChunks TimescaleDB's default
// chunk interval for it.
var (
	integerLimits = map[types.ID]int64{types.Int2: math.MaxInt16, types.Int4: math.MaxInt32, types.Int8: math.MaxInt64}
	integerChunks = map[types.ID]int64{types.Int2: 10_000, types.Int4: 100_000, types.Int8: 1_000_000}
)

// checkChunkInterval checks that a column can be a range dimension with the interval, which may be nil.
func checkChunkInterval(col schema.Column, interval *option) error {
	id := col.Type.ID
	if !logical.IsInteger(id) && id != types.Date && id != types.Timestamp && id != types.Timestamptz {
		return sqlerr.New(sqlerr.WrongObjectType, "invalid type for dimension \"%s\"", col.Name).
			WithHint("Use an integer, timestamp, or date type.")
	}
	if interval == nil || !interval.num {
		return nil
	}
	limit := int64(math.MaxInt64)
	if logical.IsInteger(id) {
		limit = integerLimits[id]
	}
	if n, err := strconv.ParseInt(interval.text, 10, 64); err != nil || n < 1 || n > limit {
		return sqlerr.New(sqlerr.InvalidParameterValue, "invalid interval: must be between 1 and %d", limit)
	}
	return nil
}

// makeHypertable gives t, whose time column is chosen, what TimescaleDB gives a hypertable: a time
// column that is NOT NULL, its default width, and slices that are counted from 1970, or from 0 for
// an integer column.
func (b *binder) makeHypertable(t *schema.Table, o *options) (err error) {
	col := &t.Columns[t.Time]
	markNotNull(t, t.Time)
	switch {
	case o.slice != nil:
	case t.UnitUnknown:
		t.Width = integerChunks[col.Type.ID]
	default:
		if t.Width, err = b.defaultChunkInterval(t); err != nil {
			return err
		}
	}
	if t.TimeUnit != 0 {
		setOrigin(t, 0)
	} else {
		setOrigin(t, -vector.EpochUnixMicro)
	}
	return nil
}

// defaultChunkInterval returns the width of a hypertable's slices when the statement names none.
func (b *binder) defaultChunkInterval(t *schema.Table) (int64, error) {
	const parameter = "timescaledb.default_chunk_time_interval"
	if b.Options.Setting != nil {
		if text, _ := b.Options.Setting(parameter); text != "" {
			return b.duration(t, parameter, &option{text: text, pos: -1})
		}
	}
	return defaultChunkWidth, nil
}

// CheckHypertable returns TimescaleDB's error for a table that has no time column.
func CheckHypertable(t *schema.Table) error {
	if t.Sliced() {
		return nil
	}
	return sqlerr.New(codeNoHypertable, "table \"%s\" is not a hypertable", t.Name).
		WithHint("Only a table with a time column has chunks.")
}

// namesDefaultIndex reports whether TimescaleDB would have given this name to an index of a hypertable that the
// user may change: the one on the time column, or one on a hash dimension and the time column.
func (b *binder) namesDefaultIndex(n ast.Name) bool {
	name, namespaces := n.Parts[len(n.Parts)-1], b.SearchedNamespaces(n.Parts)
	return slices.ContainsFunc(b.View().Tables(), func(t *schema.Table) bool {
		if !t.Sliced() || !t.FixedOrigin || !slices.Contains(namespaces, t.Namespace) || b.CheckDrop("index", name, t.Namespace, t.Owner) != nil {
			return false
		}
		timeColumn := t.Columns[t.Time].Name
		return name == joinNames(t.Name, timeColumn, "idx") ||
			slices.ContainsFunc(t.PartitionBy, func(o int) bool { return name == joinNames(t.Name, t.Columns[o].Name+"_"+timeColumn, "idx") })
	})
}
