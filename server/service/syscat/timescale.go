package syscat

import (
	"context"
	"math"
	"slices"
	"strconv"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/ddl"
	"github.com/dejaq/fasti/server/service/monitor"
	"github.com/dejaq/fasti/sql/value"
)

// timescaleViews are TimescaleDB's views about its tables, with the columns of its manual: a
// hypertable is a table that was declared a time series, a chunk one of its slices.
func timescaleViews() []fastiTable {
	return []fastiTable{
		{
			name{catalog.Timescale, "hypertables"}, withoutCounts((*Reader).hypertableRows), "hypertable_schema name, hypertable_name name, owner name, " +
				"num_dimensions int2, num_chunks int8, compression_enabled bool, tablespaces _name, primary_dimension name, primary_dimension_type regtype",
		},
		{
			name{catalog.Timescale, "chunks"}, (*Reader).chunkRows, "hypertable_schema name, hypertable_name name, chunk_schema name, " +
				"chunk_name text, primary_dimension name, primary_dimension_type regtype, range_start timestamptz, range_end timestamptz, " +
				"range_start_integer int8, range_end_integer int8, is_compressed bool, chunk_tablespace name, chunk_creation_time timestamptz",
		},
		{
			name{catalog.Timescale, "dimensions"}, withoutCounts((*Reader).dimensionRows), "hypertable_schema name, hypertable_name name, dimension_number int8, " +
				"column_name name, column_type regtype, dimension_type text, time_interval interval, integer_interval int8, integer_now_func name, num_partitions int2",
		},
	}
}

// hypertables returns the tables that were declared as time series. For a table with a partitioning
// function, it returns ddl.TimeFunction.Chunked.
func (r *Reader) hypertables() (tables []*schema.Table) {
	for _, t := range r.view.Tables() {
		if f := ddl.TimeFunctionOf(r.view, t); f != nil {
			tables = append(tables, f.Chunked)
		} else if ddl.IsTimeSeries(t) && t.RollupID() == 0 {
			tables = append(tables, t)
		}
	}
	return tables
}

// chunks returns the starts of a table's slices, in order.
func (r *Reader) chunks(t *schema.Table) []int64 {
	if ddl.HasTimeFunction(t) { // only a scan finds its chunks
		return nil
	}
	var starts []int64
	for _, id := range r.cluster.View().Slices(t, math.MinInt64, math.MaxInt64) {
		if r.session == nil || !r.session.DropsSlice(t, id.Start) {
			starts = append(starts, id.Start)
		}
	}
	slices.Sort(starts)
	return slices.Compact(starts)
}

// columnTypeOf returns the declared type of a hypertable's column.
func (r *Reader) columnTypeOf(t *schema.Table, column int) vector.Datum {
	return vector.IntDatum(int64(int32(r.view.TableByID(t.ID).Columns[column].Type.OID())))
}

func (r *Reader) hypertableRows() [][]vector.Datum {
	var rows [][]vector.Datum
	for _, t := range r.hypertables() {
		dimensions := 1
		if len(t.PartitionBy) > 0 {
			dimensions++
		}
		rows = append(rows, []vector.Datum{
			text(t.Namespace), text(t.Name), text(r.roleName(owner(t.Owner))), number(dimensions), orNull(ddl.HasTimeFunction(t), number(len(r.chunks(t)))),
			vector.BoolDatum(true), vector.NullDatum, text(t.Columns[t.Time].Name), r.columnTypeOf(t, t.Time),
		})
	}
	return rows
}

// chunkRows leaves is_compressed and the creation time NULL from the first table on whose groups do not answer, so that the
// chunks can also be listed during an outage or an upgrade.
func (r *Reader) chunkRows(ts schema.Timestamp) ([][]vector.Datum, error) {
	var rows [][]vector.Datum
	var figures map[int64]monitor.Slice
	var unknown error
	for _, t := range r.hypertables() {
		if !r.maySeeShards(t) {
			continue
		}
		if unknown == nil {
			figures, unknown = r.monitor.Slices(r.q.Go, t.Storage(), ts, false)
		}
		integers, starts := t.TimeUnit != 0, r.chunks(t)
		var times cluster.CreationTimes
		if unknown == nil && len(starts) > 0 {
			times, unknown = r.cluster.CreationTimes(r.q.Go, t)
		}
		for _, start := range starts {
			end, created := start+t.Width, times.Of(start)
			rows = append(rows, []vector.Datum{
				text(t.Namespace), text(t.Name), text(t.Namespace), text(ChunkName(t, start, r.q.Values)), text(t.Columns[t.Time].Name), r.columnTypeOf(t, t.Time),
				orNull(integers, number(start)), orNull(integers, number(end)),
				orNull(!integers, number(inUnits(t, start))), orNull(!integers, number(inUnits(t, end))),
				orNull(unknown != nil, vector.BoolDatum(figures[start].Compressed())), vector.NullDatum,
				orNull(created.Earliest != created.Latest, number(created.Latest-vector.EpochUnixMicro)),
			})
		}
	}
	return rows, context.Cause(r.q.Go)
}

func (r *Reader) dimensionRows() [][]vector.Datum {
	const day = 24 * 3600e6
	var rows [][]vector.Datum
	for _, t := range r.hypertables() {
		integers := t.TimeUnit != 0
		width := vector.Interval{Days: int32(t.Width / day), Micros: t.Width % day}
		rows = append(rows, []vector.Datum{
			text(t.Namespace), text(t.Name), number(1), text(t.Columns[t.Time].Name), r.columnTypeOf(t, t.Time), text("Time"),
			orNull(integers, vector.WordDatum(width.Word())), orNull(!integers, number(inUnits(t, t.Width))), vector.NullDatum, vector.NullDatum,
		})
		if len(t.PartitionBy) > 0 {
			// The hash is of all these columns together; the type is that of the first.
			rows = append(rows, []vector.Datum{
				text(t.Namespace), text(t.Name), number(2), ddl.ColumnNames(t, t.PartitionBy), r.columnTypeOf(t, t.PartitionBy[0]), text("Space"),
				vector.NullDatum, vector.NullDatum, vector.NullDatum, number(t.Partitions),
			})
		}
	}
	return rows
}

// inUnits returns µs as an integer time column counts them.
func inUnits(t *schema.Table, us int64) int64 {
	switch {
	case t.TimeUnit < 0:
		return us * -t.TimeUnit
	case t.TimeUnit > 0:
		return us / t.TimeUnit
	}
	return us
}

// ChunkName names a slice of a table by its start, as the time column shows it.
func ChunkName(t *schema.Table, start int64, v *value.Settings) string {
	if t.TimeUnit != 0 {
		return t.Name + " " + strconv.FormatInt(inUnits(t, start), 10)
	}
	typ := t.Columns[t.Time].Type
	if typ.ID == types.Date {
		typ = types.Of(types.Timestamp)
	}
	return t.Name + " " + value.Text(typ, vector.IntDatum(start), v)
}

// timescaleCatalog is the schema of TimescaleDB's own tables. The catalogs do not list it, so that no
// tool takes Fasti for a server whose chunks are tables.
const timescaleCatalog = "_timescaledb_catalog"

// addTimescaleCatalog adds the table in which programs look whether a table is a hypertable.
func (t *Tables) addTimescaleCatalog() {
	def := define(timescaleCatalog, "hypertable", "id int4, schema_name name, table_name name, num_dimensions int2")
	def.ID = oidHypertables
	t.relations[name{def.Namespace, def.Name}] = &relation{kind: 'v', def: def, source: source{rows: func(r *Reader, e *emitter) error {
		for _, h := range r.hypertables() {
			e.add(tableOID(h), h.Namespace, h.Name, 1+min(len(h.PartitionBy), 1))
		}
		return nil
	}}}
}
