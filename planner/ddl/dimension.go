package ddl

import (
	"cmp"
	"encoding/json"
	"slices"
	"strconv"
	"strings"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/bound"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/ast"
	"github.com/dejaq/fasti/sql/syntax/format"
)

// dimension is a way to divide a hypertable. by_range and by_hash return it as JSON.
type dimension struct {
	Column string `json:"column"`
	Hash   bool   `json:"hash,omitempty"`
	// Size is the number of partitions of a hash dimension, or the interval of a range dimension.
	// It is empty if the call gave none.
	Size string `json:"size,omitempty"`
	// Numeric says that Size is a number and not an interval.
	Numeric bool `json:"numeric,omitempty"`
	// Function names the function that computes the time from the column, or is empty.
	Function string `json:"function,omitempty"`
}

// newDimension returns a dimension of the given size, which may be nil.
func newDimension(column string, hash bool, size *option) dimension {
	d := dimension{Column: column, Hash: hash}
	if size != nil {
		d.Size, d.Numeric = size.text, size.num
	}
	return d
}

// size returns Size as the value of an option, nil if there is none.
func (d dimension) size() *option {
	if d.Size == "" {
		return nil
	}
	return &option{text: d.Size, num: d.Numeric, pos: -1}
}

// Dimension computes by_range and by_hash.
func Dimension(view *catalog.View, c *Call) (vector.Datum, error) {
	if !c.Given("column_name") {
		return vector.Datum{}, sqlerr.New(sqlerr.InvalidParameterValue, "column_name cannot be NULL")
	}
	size := cmp.Or(c.option("partition_interval"), c.option("number_partitions"))
	d := newDimension(c.Text("column_name"), c.Sig.Name == "by_hash", size)
	d.Function = c.functionName(view, "partition_func")
	text, err := json.Marshal(d)
	if d.Hash {
		err = cmp.Or(err, c.Refuse("partition_func"))
	}
	return vector.StringDatum(string(text)), err
}

// dimensionOf returns a call's argument "dimension". The older signatures have none. For those it
// returns a range dimension on the column that the parameter columnParam names.
func dimensionOf(c *Call, columnParam string) (d dimension, err error) {
	switch {
	case c.Given("dimension"):
		if json.Unmarshal([]byte(c.Text("dimension")), &d) != nil || d.Column == "" {
			err = sqlerr.New(sqlerr.InvalidParameterValue, "invalid dimension").WithHint("Use by_range or by_hash.")
		}
		return d, err
	case !c.Given(columnParam):
		return d, sqlerr.New(sqlerr.InvalidParameterValue, "partition column cannot be NULL")
	}
	return newDimension(c.Text(columnParam), false, c.option("chunk_time_interval")), nil
}

// ownHypertable returns the table in the argument "hypertable", which must have a time column.
func (b *binder) ownHypertable(c *Call) (*schema.Table, error) {
	t, err := b.ownTable(c, "hypertable")
	if err != nil {
		return nil, err
	}
	return t, cmp.Or(c.RefuseTimeFunction(t), CheckHypertable(t))
}

// addDimension binds both signatures of add_dimension. A table has one hash over all its partition
// columns, so a further hash dimension adds its column and multiplies the number of partitions.
func (b *binder) addDimension(c *Call) (*bound.Statement, error) {
	t, err := b.ownHypertable(c)
	if err != nil {
		return nil, err
	}
	if t.RollupID() != 0 {
		return nil, sqlerr.NotSupported("add_dimension on a continuous aggregate")
	}
	d, err := addedDimension(c)
	if err != nil {
		return nil, err
	}
	column, err := namedColumn(t, d.Column)
	if err != nil {
		return nil, err
	}
	change := bound.NewChange(b.View())
	dimensions := append([]int{t.Time}, t.PartitionBy...)
	answer := func(index int, created bool) *bound.Statement {
		number := vector.IntDatum(int64(index + 1))
		if c.Given("dimension") {
			return c.answer(change, number, vector.BoolDatum(created))
		}
		return c.answer(change, number, vector.StringDatum(t.Namespace), vector.StringDatum(t.Name),
			vector.StringDatum(d.Column), vector.BoolDatum(created))
	}
	if i := slices.Index(dimensions, column); i >= 0 {
		if !c.Bool("if_not_exists") {
			return nil, sqlerr.New(codeDuplicateDimension, "column \"%s\" is already a dimension", d.Column)
		}
		st := answer(i, false)
		st.Notice("column \"%s\" is already a dimension, skipping", d.Column)
		return st, nil
	}
	if !d.Hash {
		// A further range dimension only tunes TimescaleDB's storage, like a storage parameter.
		st := answer(len(dimensions), false)
		st.Notice("range dimension \"%s\" has no effect: a table has only one range dimension", d.Column)
		return st, checkChunkInterval(t.Columns[column], d.size())
	}
	n, err := d.size().integer("number_partitions", 1, maxPartitions)
	if err != nil {
		return nil, err
	}
	var names []string
	for _, o := range append(dimensions[1:], column) {
		names = append(names, format.Ident(t.Columns[o].Name))
	}
	partitions := min(n*int64(t.Partitions), maxPartitions)
	return answer(len(dimensions), true), b.changeLayout(change, t,
		textOption("partition_by", strings.Join(names, ",")), textOption("partitions", strconv.FormatInt(partitions, 10)))
}

// addedDimension returns the dimension that a call of add_dimension asks for.
func addedDimension(c *Call) (dimension, error) {
	d, err := dimensionOf(c, "column_name")
	switch {
	case err != nil:
		return d, err
	case d.Function != "":
		return d, sqlerr.NotSupported("a partitioning function for a further dimension")
	case c.Given("number_partitions") && d.size() != nil:
		return d, sqlerr.New(sqlerr.InvalidParameterValue, "cannot specify both the number of partitions and an interval")
	case c.Given("number_partitions"):
		d = newDimension(d.Column, true, c.option("number_partitions"))
	case d.size() == nil:
		return d, sqlerr.New(sqlerr.InvalidParameterValue, "must specify either the number of partitions or an interval")
	}
	return d, c.Refuse("partitioning_func")
}

// setChunkInterval binds set_chunk_time_interval and set_partitioning_interval. Unlike TimescaleDB's,
// they rewrite the existing rows, because all slices of a table have the same width.
func (b *binder) setChunkInterval(c *Call) (*bound.Statement, error) {
	t, err := b.ownHypertable(c)
	if err != nil {
		return nil, err
	}
	interval := cmp.Or(c.option("chunk_time_interval"), c.option("partition_interval"))
	switch {
	case interval == nil:
		return nil, sqlerr.New(sqlerr.InvalidParameterValue, "invalid interval: an explicit interval must be specified")
	case c.Given("dimension_name") && t.Column(c.Text("dimension_name")) != t.Time:
		return nil, errNoDimension(t)
	}
	if err := checkChunkInterval(t.Columns[t.Time], interval); err != nil {
		return nil, err
	}
	slice := &ast.Const{Kind: ast.String, Raw: interval.text, Node: ast.Node{Pos: -1}}
	if interval.num {
		slice.Kind = ast.Integer
	}
	change := bound.NewChange(b.View())
	return c.answer(change), b.changeLayout(change, t, ast.Option{Name: "slice", Value: slice})
}

// setNumberPartitions binds set_number_partitions.
func (b *binder) setNumberPartitions(c *Call) (*bound.Statement, error) {
	t, err := b.ownHypertable(c)
	if err != nil {
		return nil, err
	}
	n, err := c.option("number_partitions").integer("number_partitions", 1, maxPartitions)
	named := c.Given("dimension_name")
	switch {
	case err != nil:
		return nil, err
	case len(t.PartitionBy) == 0, named && !slices.Contains(t.PartitionBy, t.Column(c.Text("dimension_name"))):
		return nil, errNoDimension(t)
	case len(t.PartitionBy) > 1 && !named:
		return nil, sqlerr.New(sqlerr.InvalidParameterValue, "hypertable \"%s\" has multiple space dimensions", t.Name).
			WithHint("An explicit dimension name must be specified.")
	}
	change := bound.NewChange(b.View())
	return c.answer(change), b.changeLayout(change, t, textOption("partitions", strconv.FormatInt(n, 10)))
}

// enableChunkSkipping binds enable_chunk_skipping. It has nothing to change, because segments
// always store the bounds of their columns.
func (b *binder) enableChunkSkipping(c *Call) (*bound.Statement, error) {
	t, err := b.ownHypertable(c)
	if err != nil {
		return nil, err
	}
	column, err := namedColumn(t, c.Text("column_name"))
	if err != nil {
		return nil, err
	}
	return c.answer(bound.NewChange(b.View()), vector.IntDatum(int64(t.Columns[column].ID)), vector.BoolDatum(true)), nil
}

func errNoDimension(t *schema.Table) error {
	return sqlerr.New(codeNoDimension, "hypertable \"%s\" does not have a matching dimension", t.Name)
}

func textOption(name, text string) ast.Option {
	return ast.Option{Name: name, Value: &ast.Const{Kind: ast.String, Raw: text, Node: ast.Node{Pos: -1}}}
}

// changeLayout adds ALTER TABLE t SET (list) to a change.
func (b *binder) changeLayout(change *bound.Change, t *schema.Table, list ...ast.Option) error {
	r := newAlterRows(change, t)
	if err := b.setLayout(r, list, false); err != nil {
		return err
	}
	return b.alterRows(change, r)
}
