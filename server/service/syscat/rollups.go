package syscat

import (
	"slices"
	"strings"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/ddl"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// pg_dump dumps a continuous aggregate as a view with options. That loses the rows whose source has
// been dropped, because pg_dump dumps no rows of a view. It does dump the rows of an extension's
// "configuration table". So while there are continuous aggregates, the catalogs list the extension
// RollupExtension with the table pg_catalog.FrozenRows, and the session implements COPY for it.
//
// With --schema or --table, pg_dump passes over the configuration tables that it has not selected. It is therefore
// shown one such table beside each continuous aggregate, under the same name. The options of pg_dump and of
// pg_restore thus select or exclude the two together.
const (
	RollupExtension = "fasti_rollups"
	FrozenRows      = "fasti_frozen_rows"

	// Each frozen range has one row without values, and one with the texts of each of its rows. The
	// ends of the range are the integers by which the bucket's type is stored.
	frozenColumns = "view_schema text, view_name text, range_first int8, range_last int8, row_values _text"
)

// DumpPhase says what pg_dump is doing.
type DumpPhase uint8

const (
	// NoDump is any other client.
	NoDump DumpPhase = iota
	// DumpSearches means that it looks up the patterns of its options.
	DumpSearches
	// DumpReads means that it reads the catalogs and the rows.
	DumpReads
)

// Find is Table, but shows pg_dump the frozen rows under the name of a continuous aggregate. Only FROM ONLY gets that far.
func (t *Tables) Find(view *catalog.View, namespace, table string, isDump bool) *schema.Table {
	if isDump && view.Object(schema.ViewObject, namespace, table).Rollup() != nil {
		return t.Table(pgCatalog, FrozenRows)
	}
	return t.Table(namespace, table)
}

// IsFrozenRows reports whether a name is FrozenRows, or the name that earlier dumps have for those of one view.
func IsFrozenRows(name string) bool {
	return name == FrozenRows || strings.HasPrefix(name, FrozenRows+"_")
}

// addFrozenRows adds the table FrozenRows.
func (t *Tables) addFrozenRows() {
	def := define(pgCatalog, FrozenRows, frozenColumns)
	def.ID = oidFrozenRows
	t.relations[name{pgCatalog, FrozenRows}] = &relation{kind: 'r', def: def, source: source{rows: (*Reader).refuseFrozenRows, live: true}}
}

// refuseFrozenRows keeps pg_dump --inserts, which reads tables with SELECT, from silently losing rows.
func (r *Reader) refuseFrozenRows(*emitter) error {
	if frozen, err := r.session.HasFrozenRows(r.q.Go); err != nil || !frozen {
		return err
	}
	return sqlerr.NotSupported("reading %s other than with COPY", FrozenRows).
		WithHint("Run pg_dump without --inserts, or with --exclude-table-data='*.%s'.", FrozenRows)
}

// frozenTables returns the tables of frozen rows that the catalogs list.
func (r *Reader) frozenTables() (tables []*schema.Table) {
	def := r.Table(pgCatalog, FrozenRows)
	for _, o := range r.view.Objects(schema.ViewObject) {
		named := func(name string) *schema.Table {
			t := new(*def)
			t.Namespace, t.Name, t.ID = o.Namespace, name, schema.TableID(derived(uint32(o.Rollup().State), partRule, 0))
			return t
		}
		switch {
		case o.Rollup() == nil:
		case r.dump == DumpSearches:
			tables = append(tables, named(o.Name), named(FrozenRows))
		case r.dump == DumpReads:
			tables = append(tables, named(o.Name))
		default:
			return []*schema.Table{def}
		}
	}
	return tables
}

// ownRelations returns the system tables that PostgreSQL does not have and that the catalogs list.
func (r *Reader) ownRelations() []*schema.Table {
	list := slices.Concat(r.own, r.frozenTables())
	if r.hasProcedureJobs() {
		list = append(list, r.Table(pgCatalog, DumpedJobs))
	}
	return list
}

// rollupViews are TimescaleDB's views about continuous aggregates.
func rollupViews() []fastiTable {
	return []fastiTable{{
		name{catalog.Timescale, "continuous_aggregates"}, withoutCounts((*Reader).rollupRows), "hypertable_schema name, hypertable_name name, " +
			"view_schema name, view_name name, view_owner name, materialized_only bool, compression_enabled bool, " +
			"materialization_hypertable_schema name, materialization_hypertable_name name, view_definition text, finalized bool",
	}}
}

// rollupRows names each view as its own materialization hypertable, because statements cannot name
// the hidden table, and the functions for hypertables take the view in its place.
func (r *Reader) rollupRows() (rows [][]vector.Datum) {
	for _, o := range r.view.Objects(schema.ViewObject) {
		if o.Rollup() == nil {
			continue
		}
		var namespace, source string
		if below := r.view.ObjectByID(o.Rollup().Source); below != nil {
			namespace, source = below.Namespace, below.Name
		} else {
			t := r.view.RollupSource(o)
			namespace, source = t.Namespace, t.Name
		}
		rows = append(rows, []vector.Datum{
			text(namespace), text(source), text(o.Namespace), text(o.Name), text(r.roleName(owner(o.Owner))),
			vector.BoolDatum(o.Rollup().MaterializedOnly), vector.BoolDatum(true), text(o.Namespace), text(o.Name),
			text(r.viewText(uint32(o.ID), false)), vector.BoolDatum(true),
		})
	}
	return rows
}

// viewOptions returns the reloptions of a view.
func (r *Reader) viewOptions(o *schema.Object) []string {
	switch {
	case o.Rollup() != nil:
		return ddl.RollupOptions(o, r.view.TableByID(o.Rollup().Rows), r.view.RollupSource(o))
	case o.View.Check != "":
		return append(slices.Clone(o.View.Options), "check_option="+o.View.Check)
	}
	return o.View.Options
}
