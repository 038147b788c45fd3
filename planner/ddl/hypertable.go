package ddl

import (
	"cmp"
	"slices"

	"github.com/dejaq/fasti/kv/vector"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/bind"
	"github.com/dejaq/fasti/planner/bound"
	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/planner/resolve"
	"github.com/dejaq/fasti/sql/ast"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// tableCall is a statement that calls one of TimescaleDB's functions that change a table, and
// does nothing else.
type tableCall struct {
	*ast.FuncCall
	function string
	name     string // of the output column
	from     bool   // SELECT * FROM create_hypertable(…): the result as columns
}

// tableCallOf recognises SELECT f(…) and SELECT * FROM f(…); nil for anything else.
func tableCallOf(s *ast.Select) *tableCall {
	is := func(e ast.Expr) *tableCall {
		f, ok := e.(*ast.FuncCall)
		if !ok {
			return nil
		}
		if name := f.Name.Parts[len(f.Name.Parts)-1]; bind.IsDDLFunction(name) {
			return &tableCall{FuncCall: f, function: name, name: name}
		}
		return nil
	}
	if s.With != nil || len(s.Targets) != 1 || s.Where != nil || len(s.GroupBy) > 0 || s.Having != nil {
		return nil
	}
	switch len(s.From) {
	case 0:
		if f := is(s.Targets[0].Expr); f != nil {
			f.name = cmp.Or(s.Targets[0].Alias, f.name)
			return f
		}
	case 1:
		r, ok := s.From[0].(*ast.FuncRef)
		if !ok || len(r.Funcs) != 1 {
			return nil
		}
		if star, ok := s.Targets[0].Expr.(*ast.Star); !ok || star.Of != nil {
			return nil
		}
		if f := is(r.Funcs[0]); f != nil {
			f.from = true
			return f
		}
	}
	return nil
}

// arguments returns the arguments by the names of the parameters, of which params may be
// given by position.
func (f *tableCall) arguments(params ...string) (map[string]ast.Expr, error) {
	named := map[string]ast.Expr{}
	for i, a := range f.Args {
		name := a.Name
		if name == "" {
			if i >= len(params) {
				return nil, sqlerr.NotSupported("argument %d of %s by position", i+1, f.function).At(a.Expr.Offset())
			}
			name = params[i]
		}
		named[name] = a.Expr
	}
	return named, nil
}

// ownTable returns the table that the call is about, and that the user must own.
func (b *binder) ownTable(f *tableCall, e ast.Expr) (*schema.Table, error) {
	rel, err := f.text("relation", e)
	if err != nil {
		return nil, err
	}
	t, err := b.LookupWritableTable(ast.Name{Pos: e.Offset(), Parts: resolve.SplitName(rel)})
	if err == nil {
		err = b.CheckOwner("table", t.Name, t.Owner)
	}
	return t, err
}

// hypertable binds create_hypertable: both TimescaleDB's first signature
// (relation, time_column_name, partitioning_column, number_partitions, …) and
// the one with dimensions (relation, by_range(…)).
func (b *binder) hypertable(f *tableCall) (*bound.Statement, error) {
	params := []string{"relation", "time_column_name", "partitioning_column", "number_partitions"}
	ranged := slices.ContainsFunc(f.Args, func(a ast.Arg) bool { return a.Name == "dimension" })
	if len(f.Args) > 1 && f.Args[1].Name == "" {
		_, call := f.Args[1].Expr.(*ast.FuncCall)
		ranged = ranged || call
	}
	if ranged {
		params = []string{"relation", "dimension"}
	}
	named, err := f.arguments(params...)
	if err != nil {
		return nil, err
	}
	t, err := b.ownTable(f, named["relation"])
	if err != nil {
		return nil, err
	}
	o := options{replicas: t.Replicas}
	if t.MaxRows != 0 {
		o.maxRows = &t.MaxRows
	}
	plan := &physical.CreateHypertable{}
	for name, e := range named {
		if err := o.hypertable(f, name, e, plan); err != nil {
			return nil, err
		}
	}
	if o.timeColumn == nil {
		return nil, sqlerr.New(sqlerr.InvalidParameterValue, "time_column_name cannot be NULL").At(f.Pos)
	}
	c := *t.Clone()
	c.Partitions, c.PartitionBy, c.OrderedKeys = 0, nil, false
	if i := c.Column(*o.timeColumn); i < 0 {
		return nil, sqlerr.New(sqlerr.UndefinedColumn, "column \"%s\" does not exist", *o.timeColumn)
	} else if id := c.Columns[i].Type.ID; id >= types.Int2 && id <= types.Int8 && o.timeUnit == "" {
		// TimescaleDB leaves the unit of an integer column open.
		o.timeUnit = unknownUnit
	}
	if err := b.applyOptions(&c, &o); err != nil {
		return nil, err
	}
	if err := checkRetentionUnit(&c); err != nil {
		return nil, err
	}
	c.OrderBy, c.OrderSource = slices.Clone(t.OrderBy), t.OrderSource
	c.SettleIndexes()
	plan.Old, plan.Table = t, &c
	if o.migrate {
		m := bound.NewChange(b.View())
		n := m.Table(&c)
		w, err := b.rewrite(&alterRows{old: t, table: n})
		if err != nil {
			return nil, err
		}
		m.Plan.Rewrites = []physical.Rewrite{w}
		plan.Migrate = []physical.Node{&m.Plan}
	}
	text := types.Of(types.Text)
	switch {
	case !f.from:
		plan.Out = []physical.Field{{Name: f.name, Type: text}}
	case ranged:
		plan.Out = []physical.Field{{Name: "hypertable_id", Type: types.Of(types.Int4)}, {Name: "created", Type: types.Of(types.Bool)}}
	default:
		plan.Out = []physical.Field{
			{Name: "hypertable_id", Type: types.Of(types.Int4)},
			{Name: "schema_name", Type: types.Of(types.Name)},
			{Name: "table_name", Type: types.Of(types.Name)},
			{Name: "created", Type: types.Of(types.Bool)},
		}
	}
	st := &bound.Statement{Plan: plan, Tag: "SELECT", Rows: true, Writes: true}
	for _, x := range plan.Out {
		st.Out = append(st.Out, logical.Col{Name: x.Name, T: x.Type})
	}
	return st, nil
}

// hypertable takes one argument of create_hypertable.
func (o *options) hypertable(f *tableCall, name string, e ast.Expr, plan *physical.CreateHypertable) error {
	if c, ok := e.(*ast.Const); ok && c.Kind == ast.Null {
		return nil
	}
	v, err := optionValue(ast.Option{Pos: e.Offset(), Name: name, Value: e})
	if name != "dimension" && err != nil {
		return err
	}
	switch name {
	case "relation", "create_default_indexes":
	case "time_column_name":
		s := v.text
		o.timeColumn = &s
	case "chunk_time_interval":
		o.slice = v
	case "partitioning_column":
		o.partitionBy = []string{v.text}
	case "number_partitions":
		return o.set("partitions", v)
	case "if_not_exists":
		plan.IfNotExists, err = v.boolean(name)
	case "migrate_data":
		o.migrate, err = v.boolean(name)
	case "dimension":
		return o.dimension(f, e)
	default:
		return sqlerr.NotSupported("argument \"%s\" of create_hypertable", name).At(e.Offset())
	}
	return err
}

// dimension takes by_range(column, interval) or by_hash(column, number).
func (o *options) dimension(call *tableCall, e ast.Expr) error {
	f, ok := e.(*ast.FuncCall)
	if !ok || len(f.Args) < 1 || len(f.Args) > 3 {
		return sqlerr.New(sqlerr.InvalidParameterValue, "invalid dimension").At(e.Offset())
	}
	col, err := call.text("column_name", f.Args[0].Expr)
	if err != nil {
		return err
	}
	switch name := f.Name.Parts[len(f.Name.Parts)-1]; name {
	case "by_range":
		o.timeColumn = &col
		for _, a := range f.Args[1:] {
			if a.Name == "partition_func" || len(f.Args) > 2 {
				return sqlerr.NotSupported("partition_func in by_range").At(f.Pos)
			}
			v, err := optionValue(ast.Option{Pos: f.Pos, Name: "partition_interval", Value: a.Expr})
			if err != nil {
				return err
			}
			o.slice = v
		}
		return nil
	case "by_hash":
		return sqlerr.NotSupported("by_hash as the first dimension of create_hypertable").At(f.Pos)
	}
	return sqlerr.New(sqlerr.InvalidParameterValue, "invalid dimension").At(e.Offset())
}

// chunkInterval binds set_chunk_time_interval(hypertable, chunk_time_interval): ALTER TABLE SET (slice).
// Unlike TimescaleDB's it cuts the rows that are there anew, since all slices of a table are equally long.
func (b *binder) chunkInterval(f *tableCall) (*bound.Statement, error) {
	params := []string{"hypertable", "chunk_time_interval"}
	named, err := f.arguments(params...)
	if err != nil {
		return nil, err
	}
	for name, e := range named {
		if !slices.Contains(params, name) {
			return nil, sqlerr.NotSupported("argument \"%s\" of %s", name, f.function).At(e.Offset())
		}
	}
	t, err := b.ownTable(f, named["hypertable"])
	if err != nil {
		return nil, err
	}
	c := bound.NewChange(b.View())
	r := &alterRows{old: t, table: c.Table(t)}
	if err := b.setLayout(r, []ast.Option{{Pos: f.Pos, Name: "slice", Value: named["chunk_time_interval"]}}, false); err != nil {
		return nil, err
	}
	st := c.Statement("SELECT")
	f.answer(c, st, void())
	return st, b.alterRows(c, r)
}

// answer makes v the result of st, which makes the change c.
func (f *tableCall) answer(c *bound.Change, st *bound.Statement, v expr.Const) {
	c.Plan.Answer, c.Plan.Out = []expr.Expr{v}, []physical.Field{{Name: f.name, Type: v.T}}
	st.Rows, st.Out = true, []logical.Col{{Name: f.name, T: v.T}}
}

func void() expr.Const { return expr.Const{Value: vector.StringDatum(""), T: types.Of(types.Void)} }

// text returns an argument that has to be a string literal.
func (f *tableCall) text(name string, e ast.Expr) (string, error) {
	if c, ok := e.(*ast.Cast); ok {
		e = c.X
	}
	if c, ok := e.(*ast.Const); ok && c.Kind == ast.String {
		return c.Raw, nil
	}
	pos := f.Pos
	if e != nil {
		pos = e.Offset()
	}
	return "", sqlerr.New(sqlerr.InvalidParameterValue, "%s of %s must be a string literal", name, f.function).At(pos)
}
