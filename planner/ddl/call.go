package ddl

import (
	"cmp"
	"slices"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/bind"
	"github.com/dejaq/fasti/planner/bound"
	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/ast"
	"github.com/dejaq/fasti/sql/value"
)

// calls has the binder of each function that changes definitions. The signatures are in
// sql/function/timescale.go.
var calls = map[string]func(*binder, *Call) (*bound.Statement, error){
	"create_hypertable":         (*binder).createHypertable,
	"add_dimension":             (*binder).addDimension,
	"set_chunk_time_interval":   (*binder).setChunkInterval,
	"set_partitioning_interval": (*binder).setChunkInterval,
	"set_number_partitions":     (*binder).setNumberPartitions,
	"enable_chunk_skipping":     (*binder).enableChunkSkipping,
	"archive_slices":            (*binder).archiveSlices,

	"add_retention_policy":               (*binder).addRetentionPolicy,
	"remove_retention_policy":            removePolicy(schema.JobRetention),
	"add_compression_policy":             (*binder).addCompressionPolicy,
	"remove_compression_policy":          removePolicy(schema.JobCompression),
	"add_columnstore_policy":             (*binder).addCompressionPolicy,
	"remove_columnstore_policy":          removePolicy(schema.JobCompression),
	"add_reorder_policy":                 (*binder).addReorderPolicy,
	"remove_reorder_policy":              removePolicy(schema.JobReorder),
	"add_continuous_aggregate_policy":    (*binder).addRefreshPolicy,
	"remove_continuous_aggregate_policy": removePolicy(schema.JobRefreshPolicy),
	"set_integer_now_func":               (*binder).setIntegerNowFunc,
	"add_job":                            (*binder).addJob,
	"alter_job":                          (*binder).alterJob,
	"delete_job":                         (*binder).deleteJob,
}

// Call is one call of a function that manages tables, with its arguments evaluated. A query makes
// such calls while it runs, so the session binds and runs each as a statement within that query.
type Call struct {
	Sig *function.Signature
	// Args has a value for each parameter of Sig.
	Args []expr.Const
	// TimeUnit is the option time_unit that the session has found for set_integer_now_func, or "".
	TimeUnit string
	// Folder is the path that the session has claimed for archive_slices, and Origin marks the files that the table writes there.
	Folder, Origin string
}

// BindCall binds a call as a statement that changes definitions and returns the call's result as
// its one row. The caller must pass the statement to expressions.Finish.
func BindCall(expressions *bind.Binder, c *Call) (*bound.Statement, error) {
	bindCall := calls[c.Sig.Name]
	if bindCall == nil {
		return nil, sqlerr.NotSupported("function %s", c.Sig.Name)
	}
	return bindCall(&binder{Binder: expressions}, c)
}

// Arg returns the argument of a parameter. It returns NULL if the signature has no such parameter,
// so that overloads can share their code.
func (c *Call) Arg(name string) expr.Const {
	if i := slices.Index(c.Sig.Names, name); i >= 0 {
		return c.Args[i]
	}
	return expr.Const{Value: vector.NullDatum, T: types.Of(types.Text)}
}

// Given reports whether an argument is not NULL.
func (c *Call) Given(name string) bool { return !c.Arg(name).Value.Null }

// Bool returns a boolean argument, false for NULL.
func (c *Call) Bool(name string) bool { return c.Int(name) != 0 }

// Int returns an integer argument, 0 for NULL.
func (c *Call) Int(name string) int64 {
	if !c.Given(name) {
		return 0
	}
	return c.Arg(name).Value.I
}

// Text returns the text form of an argument, "" for NULL.
func (c *Call) Text(name string) string {
	a := c.Arg(name)
	if a.Value.Null {
		return ""
	}
	return value.Text(a.T, a.Value, value.Default())
}

// Refuse returns 0A000 (feature_not_supported) if one of the arguments is not NULL.
func (c *Call) Refuse(names ...string) error {
	if i := slices.IndexFunc(names, c.Given); i >= 0 {
		return sqlerr.NotSupported("argument \"%s\" of %s", names[i], c.Sig.Name)
	}
	return nil
}

// Table returns the table that a regclass argument names. For a continuous aggregate it returns the
// table that stores the aggregate's rows.
func (c *Call) Table(view *catalog.View, name string) (*schema.Table, error) {
	if !c.Given(name) {
		return nil, sqlerr.New(sqlerr.InvalidParameterValue, "%s cannot be NULL", name)
	}
	id := uint32(c.Int(name))
	if t := view.TableByID(schema.TableID(id)); t != nil && t.Kept == nil {
		return t, nil
	}
	o := view.ObjectByID(schema.ObjectID(id))
	if o == nil {
		return nil, sqlerr.New(sqlerr.WrongObjectType, "relation with OID %d is not a user table", id)
	}
	if r := o.Rollup(); r != nil {
		return view.TableByID(r.Rows), nil
	}
	return nil, sqlerr.New(sqlerr.WrongObjectType, "\"%s\" is not a table", o.Name)
}

// ownTable returns the table that an argument names, which the current role must own.
func (b *binder) ownTable(c *Call, name string) (*schema.Table, error) {
	t, err := c.Table(b.View(), name)
	if err != nil {
		return nil, err
	}
	return t, b.CheckOwner("table", t.Name, t.Owner)
}

// option returns an argument as the value of a table option, nil for NULL.
func (c *Call) option(name string) *option {
	if !c.Given(name) {
		return nil
	}
	id := c.Arg(name).T.ID
	return &option{text: c.Text(name), num: logical.IsInteger(id) || id == types.Numeric || id == types.Float4 || id == types.Float8, pos: -1}
}

// answer returns the statement that makes the change and returns row. A void function passes no row.
func (c *Call) answer(change *bound.Change, row ...vector.Datum) *bound.Statement {
	if len(row) == 0 {
		row = []vector.Datum{vector.StringDatum("")}
	}
	for i, col := range c.Sig.Columns(types.Of(c.Sig.Result)) {
		change.Plan.Answer = append(change.Plan.Answer, expr.Const{Value: row[i], T: col.Type})
		change.Plan.Out = append(change.Plan.Out, physical.Field{Name: col.Name, Type: col.Type})
	}
	return change.Statement(c.Sig.Name + "()")
}

// callProcedure binds CALL. A built-in procedure becomes a query that calls it and sends no row.
func (b *binder) callProcedure(s *ast.Call) (*bound.Statement, error) {
	if st, err := b.CallStatement(s); st != nil || err != nil {
		return st, err
	}
	st, err := b.SelectStatement(&ast.Select{Targets: []ast.Target{{Expr: s.Func}}})
	if err != nil {
		return nil, err
	}
	name := s.Func.Name.Parts[len(s.Func.Name.Parts)-1]
	if !function.IsProcedure(name) {
		return nil, sqlerr.New(sqlerr.WrongObjectType, "%s is not a procedure", name).
			WithHint("To call a function, use SELECT.").At(s.Func.Pos)
	}
	st.Tag, st.Rows = "CALL", false
	if name == "run_job" || name == "refresh_continuous_aggregate" && b.Options.Variables != nil {
		b.OnlyArguments(st)
	}
	return st, nil
}

// loneCreateHypertable binds SELECT create_hypertable(…) with a result of type text instead of
// record, because programs scan it into a string. It returns nil for any other query.
func (b *binder) loneCreateHypertable(q ast.Query) (*bound.Statement, error) {
	s, ok := q.(*ast.Select)
	if !ok || len(s.Targets) != 1 || len(s.From) > 0 || s.Into != nil {
		return nil, nil
	}
	target := s.Targets[0]
	f, ok := target.Expr.(*ast.FuncCall)
	if !ok || f.Name.Parts[len(f.Name.Parts)-1] != "create_hypertable" {
		return nil, nil
	}
	target.Alias = cmp.Or(target.Alias, "create_hypertable")
	target.Expr = &ast.Cast{X: f, Type: ast.TypeName{Name: ast.Name{Parts: []string{"pg_catalog", "text"}}}}
	asText := *s
	asText.Targets = []ast.Target{target}
	return b.SelectStatement(&asText)
}
