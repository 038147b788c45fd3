package ddl

import (
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/acl"
	"github.com/dejaq/fasti/planner/bind"
	"github.com/dejaq/fasti/planner/bound"
	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/planner/privilege"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/ast"
)

// bucketsPerSlice is how many buckets a slice of a continuous aggregate's table holds at least.
// Narrower slices would have too few rows to be scanned quickly.
const bucketsPerSlice = 100

// timescaleOption returns the name of one of TimescaleDB's options without its prefix, else "".
func timescaleOption(name string) string {
	for _, prefix := range []string{"timescaledb.", "tsdb."} {
		if rest, ok := strings.CutPrefix(name, prefix); ok {
			return rest
		}
	}
	return ""
}

// booleanOption returns the value of an option that is true when it has no value.
func booleanOption(w ast.Option) (bool, error) {
	v, err := optionValue(w)
	if err != nil {
		return false, err
	}
	return v.boolean(w.Name)
}

// isContinuous reports whether CREATE MATERIALIZED VIEW asks for a continuous aggregate. An invalid
// value counts as true, so that createRollup reports it.
func isContinuous(s *ast.CreateMaterializedView) bool {
	return slices.ContainsFunc(s.Options, func(w ast.Option) bool {
		yes, err := booleanOption(w)
		return timescaleOption(w.Name) == "continuous" && (yes || err != nil)
	})
}

// createRollup binds CREATE MATERIALIZED VIEW … WITH (timescaledb.continuous). It creates the view
// and its two tables, which are empty: a read computes every bucket that is not stored.
func (b *binder) createRollup(s *ast.CreateMaterializedView, isDumped bool) (*bound.Statement, error) {
	if _, into := bind.WithoutInto(s.Query); into != nil {
		return nil, sqlerr.New(sqlerr.FeatureNotSupported, "views must not contain SELECT INTO")
	}
	cols, err := b.ViewOutputs(s.Query)
	if err != nil {
		return nil, err
	}
	ns, name, err := b.CreationName(s.Name)
	if err != nil {
		return nil, err
	}
	c := bound.NewChange(b.View())
	st := c.Statement("CREATE MATERIALIZED VIEW")
	switch exists := b.relationExists(ns, name); {
	case b.IsTemporary(ns):
		return nil, sqlerr.NotSupported("a temporary continuous aggregate")
	case exists && s.Replace:
		return st, b.replaceRollup(c, st, b.View().Object(schema.ViewObject, ns, name), s, cols)
	case exists && !s.IfNotExists:
		return nil, sqlerr.New(sqlerr.DuplicateTable, "relation \"%s\" already exists", name)
	case exists:
		st.Notice("continuous aggregate \"%s\" already exists, skipping", name)
		st.Notices[0].Code = sqlerr.DuplicateTable
		return st, nil
	}
	o := &schema.Object{Kind: schema.ViewObject, Namespace: ns, Name: name, Owner: b.User(), ACL: acl.Default(b.Resolver, "TABLES", b.User(), ns), View: &schema.View{}}
	def, err := b.defineRollup(o, s, cols, isDumped)
	if err != nil {
		return nil, err
	}
	if err := b.lockRollupSource(c, def.Source); err != nil {
		return nil, err
	}
	if !isDumped { // one that exists already must restore
		if err := b.CheckNestedBuckets(def); err != nil {
			return nil, err
		}
	}
	o.View.Rollup = &schema.Rollup{Source: def.Source, Bucket: def.Bucket}
	o = c.AddObject(o)
	rows, err := b.rollupRows(o, def)
	if err != nil {
		return nil, err
	}
	if !isDumped { // a dump names the zone, if there is one
		rows.Zone = b.View().RollupSource(o).Zone
	}
	rows = addRollupTable(c, o, rows)
	state := addRollupTable(c, o, &schema.Table{
		Time: -1, Partitions: 1, Key: []int{0},
		Columns: []schema.Column{{ID: 1, Name: "id", Type: types.Of(types.Int4), NotNull: true}, {ID: 2, Name: "state", Type: types.Of(types.Bytea)}},
	})
	o.Rollup().Rows, o.Rollup().State = rows.ID, state.ID
	if s.WithData {
		st.Populate = []string{ns, name}
	}
	b.altered = &alterRows{old: rows.Clone(), table: rows} // it has no rows to rewrite
	err = b.setRollupOptions(c, st, o, s.Options, true)
	state.History = rows.History
	return st, err
}

// defineRollup checks the query of s, which has the given outputs, and stores it in the empty view o.
func (b *binder) defineRollup(o *schema.Object, s *ast.CreateMaterializedView, cols []logical.Col, isDumped bool) (def bind.RollupDefinition, err error) {
	if err := b.viewColumns(o.View, cols, s.Cols); err != nil {
		return def, err
	}
	if err := b.checkUsageOfTypes(o.View.Columns); err != nil {
		return def, err
	}
	// The statement keeps the privileges that its query needs, because a continuous aggregate,
	// unlike a view, reads its tables in the background.
	needed := b.Access
	if err := b.RecordView(o, s.Query); err != nil {
		return def, err
	}
	if err := b.checkNoRowSecurity(o); err != nil {
		return def, err
	}
	var used []bind.UsedFunction
	def, err = b.CollectingFunctions(&used).AnalyzeRollup(o, s.Query, isDumped)
	if err != nil {
		return def, err
	}
	o.Depends = withCalls(o.Depends, used)
	if isDumped {
		// A dump grants privileges last, so the owner of a continuous aggregate below this one may not
		// have them yet. Every read and refresh checks them.
		needed = slices.DeleteFunc(needed, func(a *privilege.Access) bool { return a.As != 0 })
	}
	b.Access = needed
	for _, a := range needed { // a dump fills its materialized views last
		a.Unpopulated = a.Unpopulated && s.WithData
	}
	return def, nil
}

// lockRollupSource puts the table whose slices a new continuous aggregate reads into the change. That
// locks it, so no slices are being dropped unnoticed. It takes the owner, because the continuous
// aggregate will delay the table's retention.
func (b *binder) lockRollupSource(c *bound.Change, source schema.ObjectID) error {
	if o := b.View().ObjectByID(source); o != nil {
		c.Table(b.View().TableByID(o.Rollup().Rows))
		return b.CheckOwner("continuous aggregate", o.Name, o.Owner)
	}
	t := c.Table(b.View().TableByID(schema.TableID(source)))
	return b.CheckOwner("hypertable", t.Name, t.Owner)
}

// rollupRows returns the descriptor of the table for the rows of the continuous aggregate o.
func (b *binder) rollupRows(o *schema.Object, def bind.RollupDefinition) (*schema.Table, error) {
	source := b.View().RollupSource(o)
	t := &schema.Table{
		Columns: slices.Clone(o.View.Columns), Time: def.BucketColumn, TimeUnit: source.TimeUnit, UnitUnknown: source.UnitUnknown,
		Origin: source.Origin, FixedOrigin: source.FixedOrigin, MaxRows: defaultMaxRows, Partitions: 1, History: source.History,
	}
	for _, c := range t.Columns {
		if c.Type.IsPseudo() {
			return nil, sqlerr.New(sqlerr.InvalidTableDefinition, "column \"%s\" has pseudo-type %s", c.Name, c.Type)
		}
	}
	if def.HiddenBucket != nil {
		t.Columns = append(t.Columns, *def.HiddenBucket)
		nameRollupColumns(t, o.View)
	}
	w := def.Bucket.Width
	bucket := float64(float64(w.Months)*schema.NominalMonth) + float64(w.Days)*schema.NominalMonth/30 + float64(w.Micros)
	if t.TimeUnit != 0 {
		bucket = float64(t.IntegerTime(w.Micros))
	}
	sourceSlices := max(1, math.Ceil(bucketsPerSlice*bucket/float64(source.Width)))
	t.Width = int64(min(sourceSlices, float64(schema.MaxWidth/source.Width/2+1))) * source.Width
	// Sorting by series lets a query for one series skip the others.
	for _, i := range def.GroupColumns {
		if slices.Contains([]types.ID{types.Text, types.Varchar, types.Int2, types.Int4, types.Int8, types.UUID}, t.Columns[i].Type.ID) {
			t.OrderBy = append(t.OrderBy, i)
		}
	}
	if len(t.OrderBy) > 0 {
		t.OrderBy, t.OrderSource = append(t.OrderBy, t.Time), schema.OrderFromSegmentBy
	}
	return t, nil
}

// nameRollupColumns names the columns of a continuous aggregate's table as in its view. A bucket that
// the view does not select gets a name that is free.
func nameRollupColumns(rows *schema.Table, view *schema.View) {
	for i, c := range view.Columns {
		rows.Columns[i].Name = c.Name
	}
	for n := 1; rows.Time == len(view.Columns); n++ {
		name := "bucket_" + strconv.Itoa(n)
		if rows.Columns[rows.Time].Name = name; rows.Column(name) == rows.Time {
			return
		}
	}
}

// addRollupTable adds t to the change as a part of the continuous aggregate o. The catalog names it.
func addRollupTable(c *bound.Change, o *schema.Object, t *schema.Table) *schema.Table {
	t.ID = schema.TableID(c.NextID)
	c.NextID++
	t.Namespace, t.Name, t.Owner, t.Replicas = schema.RollupNamespace, o.Name, o.Owner, defaultReplicas
	t.Depends = []schema.Dependency{{ID: o.ID}}
	return c.Table(t)
}

// setRollupOptions applies the options of CREATE or ALTER to the change's copy of a continuous
// aggregate, and to its table in b.altered.
func (b *binder) setRollupOptions(c *bound.Change, st *bound.Statement, o *schema.Object, list []ast.Option, creating bool) error {
	rows := b.altered.table
	var ofTable []ast.Option
	// A width depends on the unit, so the two are set together.
	namesUnit := slices.ContainsFunc(list, func(w ast.Option) bool { return w.Name == "time_unit" })
	for _, w := range list {
		v, err := optionValue(w)
		if err != nil {
			return err
		}
		switch name := timescaleOption(w.Name); {
		case name == "materialized_only":
			o.Rollup().MaterializedOnly, err = v.boolean(w.Name)
		case name == "continuous" || name == "create_group_indexes" || name == "finalized":
			// The last two choose between ways to store the rows, and change no result.
			if _, err = v.boolean(w.Name); !creating {
				err = sqlerr.New(sqlerr.FeatureNotSupported, "cannot alter option \"%s\" of a continuous aggregate", w.Name)
			}
		case creating && v != nil && (name == "chunk_interval" || w.Name == "slice") && !namesUnit:
			rows.Width, err = b.duration(rows, "slice", v)
		case compressionOption(w.Name) != "" || optionNamed(w.Name).ofRollups:
			ofTable = append(ofTable, w)
		case name == "chunk_interval":
			w.Name = "slice"
			ofTable = append(ofTable, w)
		default:
			err = sqlerr.New(sqlerr.InvalidParameterValue, "unrecognized parameter \"%s\"", w.Name).At(w.Pos)
		}
		if err != nil {
			return err
		}
	}
	if len(ofTable) == 0 {
		return nil
	}
	return b.alterTable(c, st, rows, &ast.AlterAction{Kind: "SET", Options: ofTable})
}

// rollupRowsOf begins to alter the table of the continuous aggregate o.
func rollupRowsOf(c *bound.Change, o *schema.Object) *alterRows {
	old := c.View.TableByID(o.Rollup().Rows)
	return &alterRows{old: old, table: c.Table(old), values: map[schema.ColumnID]expr.Expr{}}
}

// alterRollup applies the actions of ALTER MATERIALIZED VIEW to a continuous aggregate.
func (b *binder) alterRollup(c *bound.Change, st *bound.Statement, o *schema.Object, actions []ast.AlterAction) error {
	b.altered = rollupRowsOf(c, o)
	return b.alterRollupWith(c, st, c.Object(o), actions)
}

// alterRollupWith is alterRollup for the change's copy of the view, whose table is in b.altered.
func (b *binder) alterRollupWith(c *bound.Change, st *bound.Statement, view *schema.Object, actions []ast.AlterAction) error {
	o, rows := b.View().ObjectByID(view.ID), b.altered.table
	for i, a := range actions {
		var err error
		switch a.Kind {
		case "SET":
			err = b.setRollupOptions(c, st, view, a.Options, false)
		case "ADD COLUMN":
			err = b.addRollupColumn(st, view, &a)
		case "RESET":
			others := slices.DeleteFunc(slices.Clone(a.Options), func(w ast.Option) bool { return timescaleOption(w.Name) == "materialized_only" })
			if len(others) < len(a.Options) {
				view.Rollup().MaterializedOnly = false
			}
			a.Options = others
			err = b.alterTable(c, st, rows, &a)
		default:
			err = b.alterOther(c, o, actions[i:i+1])
		}
		if err != nil {
			return err
		}
	}
	nameRollupColumns(rows, view.View)
	state := c.Table(b.View().TableByID(o.Rollup().State))
	rows.Owner, state.Owner, state.History = view.Owner, view.Owner, rows.History
	return b.alterRows(c, b.altered)
}

// indexRollup binds CREATE INDEX on a continuous aggregate. Scripts for TimescaleDB have such
// statements, so a valid one is accepted with a notice although no index is built.
func (b *binder) indexRollup(o *schema.Object, s *ast.CreateIndex) (*bound.Statement, error) {
	if err := b.CheckOwner("continuous aggregate", o.Name, o.Owner); err != nil {
		return nil, err
	}
	x, _, _, err := b.newIndex(b.View().TableByID(o.Rollup().Rows), s)
	if err != nil {
		return nil, err
	}
	if x.Unique {
		return nil, sqlerr.NotSupported("a unique index on a continuous aggregate")
	}
	st := bound.NewChange(b.View()).Statement("CREATE INDEX")
	st.Notice("no index is created on continuous aggregate \"%s\", whose rows are sorted by group and bucket", o.Name)
	return st, nil
}

// checkRollupsKeepTime refuses to give a table another time column, or none, while continuous
// aggregates track its changes by that column.
func (b *binder) checkRollupsKeepTime(old, t *schema.Table) error {
	if !old.Sliced() || t.Sliced() && t.Columns[t.Time].ID == old.Columns[old.Time].ID {
		return nil
	}
	if rollups := b.View().RollupsOn(schema.ObjectID(old.ID)); len(rollups) > 0 {
		return sqlerr.NotSupported("changing the time column of a table with the continuous aggregate \"%s\"", rollups[0].Name)
	}
	return nil
}
