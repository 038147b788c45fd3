package syscat

import (
	"context"
	"strings"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/policy"
	"github.com/dejaq/fasti/server/service/monitor"
	"github.com/dejaq/fasti/sql/syntax/format"
)

// This file has TimescaleDB's views and functions about compression and sizes.

// compressionViews show the order in which Fasti really stores a table's rows, wherever that order
// comes from.
func compressionViews() []fastiTable {
	const (
		ofTables = "hypertable regclass, segmentby text, orderby text, compress_interval_length text, index jsonb"
		ofChunks = "hypertable regclass, chunk text, segmentby text, orderby text, index jsonb"
	)
	return []fastiTable{
		{
			name{catalog.Timescale, "compression_settings"}, withoutCounts((*Reader).columnSettingRows), "hypertable_schema name, hypertable_name name, " +
				"attname name, segmentby_column_index int2, orderby_column_index int2, orderby_asc bool, orderby_nullsfirst bool",
		},
		{name{catalog.Timescale, "hypertable_compression_settings"}, withoutCounts((*Reader).tableSettingRows), ofTables},
		{name{catalog.Timescale, "hypertable_columnstore_settings"}, withoutCounts((*Reader).tableSettingRows), ofTables},
		{name{catalog.Timescale, "chunk_compression_settings"}, (*Reader).chunkSettingRows, ofChunks},
		{name{catalog.Timescale, "chunk_columnstore_settings"}, (*Reader).chunkSettingRows, ofChunks},
	}
}

// storedOrder cuts the order of a table's packed rows in two: the columns that name a series, and
// the others. Those begin with the columns of the option orderby, or else with the time column.
func storedOrder(t *schema.Table) (segmentBy, orderBy []int) {
	order := t.OrderBy
	if len(t.Key) > 0 {
		order = t.Key
	}
	for i, o := range order {
		if o == t.Time {
			if asked, within := t.AsDeclared().CompressionOrder(); len(asked)+len(within) > 0 {
				i = min(i, len(asked))
			}
			return order[:i], order[i:]
		}
	}
	return order, nil
}

func quotedColumns(t *schema.Table, ordinals []int) vector.Datum {
	names := make([]string, len(ordinals))
	for i, o := range ordinals {
		names[i] = format.Ident(t.Columns[o].Name)
	}
	return orNull(len(names) == 0, text(strings.Join(names, ",")))
}

func (r *Reader) columnSettingRows() (rows [][]vector.Datum) {
	null := vector.NullDatum
	for _, t := range r.hypertables() {
		segmentBy, orderBy := storedOrder(t)
		for i, o := range segmentBy {
			rows = append(rows, []vector.Datum{text(t.Namespace), text(t.Name), text(t.Columns[o].Name), number(i + 1), null, null, null})
		}
		for i, o := range orderBy {
			rows = append(rows, []vector.Datum{
				text(t.Namespace), text(t.Name), text(t.Columns[o].Name), null, number(i + 1), vector.BoolDatum(true), vector.BoolDatum(false),
			})
		}
	}
	return rows
}

func (r *Reader) tableSettingRows() (rows [][]vector.Datum) {
	for _, t := range r.hypertables() {
		segmentBy, orderBy := storedOrder(t)
		rows = append(rows, []vector.Datum{number(t.ID), quotedColumns(t, segmentBy), quotedColumns(t, orderBy), vector.NullDatum, vector.NullDatum})
	}
	return rows
}

func (r *Reader) chunkSettingRows(ts schema.Timestamp) (rows [][]vector.Datum, _ error) {
	for _, t := range r.hypertables() {
		if !r.maySeeShards(t) {
			continue
		}
		figures, err := r.monitor.Slices(r.q.Go, t.Storage(), ts, false)
		if err != nil {
			return nil, err
		}
		segmentBy, orderBy := storedOrder(t)
		for _, start := range r.chunks(t) {
			if figures[start].Compressed() {
				rows = append(rows, []vector.Datum{
					number(t.ID), text(t.Namespace + "." + ChunkName(t, start, r.q.Values)),
					quotedColumns(t, segmentBy), quotedColumns(t, orderBy), vector.NullDatum,
				})
			}
		}
	}
	return rows, nil
}

// SliceFigures returns the figures of a table's slices, with every commit that has been acknowledged.
func (t *Tables) SliceFigures(q *op.Context, table *schema.Table, sizes bool) (map[int64]monitor.Slice, error) {
	ts, err := t.catchUp(q.Go)
	if err != nil {
		return nil, err
	}
	return t.monitor.Slices(q.Go, table.Storage(), ts, sizes)
}

// catchUp returns a timestamp after every acknowledged commit, once this node knows their shards.
func (t *Tables) catchUp(ctx context.Context) (schema.Timestamp, error) {
	ts, rev, err := t.oracle.Now(ctx, 1)
	if err == nil {
		_, err = t.cluster.WaitRev(ctx, rev)
	}
	return ts, err
}

// slicedTable returns the table that stores the rows of a hypertable or a continuous aggregate, and
// nil for any other relation.
func (r *Reader) slicedTable(oid uint32) *schema.Table {
	if t := policy.StorageOf(r.view, schema.ObjectID(oid)); t != nil && t.Sliced() {
		return t
	}
	return nil
}

// chunkFigures returns the code of chunks_detailed_size and of the functions that end in _stats.
func (r *Reader) chunkFigures(function string) func(*op.Context, []vector.Datum, func([]vector.Datum) error) error {
	return func(q *op.Context, args []vector.Datum, add func([]vector.Datum) error) error {
		r := r.with(q)
		t := r.slicedTable(uint32(args[0].I))
		whole := strings.HasPrefix(function, "hypertable")
		if t == nil || !whole && !r.maySeeShards(t) { // the names of chunks tell the times of rows
			return nil
		}
		figures, err := r.SliceFigures(q, t, true)
		var sizes map[int64]footprint
		if err == nil && function == "chunks_detailed_size" {
			sizes, err = r.chunkFootprints(t, figures)
		}
		if err != nil {
			return err
		}
		starts := r.chunks(t)
		var compressed int
		var before, after int64
		for _, start := range starts {
			s := figures[start]
			row := []vector.Datum{text(t.Namespace), text(ChunkName(t, start, q.Values))}
			switch {
			case sizes != nil:
				row = appendFootprint(row, sizes[start])
			case s.Compressed():
				compressed, before, after = compressed+1, before+s.Written, after+s.Packed
				row = appendSizes(appendSizes(append(row, text("Compressed")), s.Written, true), s.Packed, true)
			default:
				row = appendSizes(appendSizes(append(row, text("Uncompressed")), 0, false), 0, false)
			}
			if whole {
				continue
			}
			if err := add(append(row, vector.NullDatum)); err != nil {
				return err
			}
		}
		if !whole || len(starts) == 0 {
			return nil
		}
		row := []vector.Datum{number(len(starts)), number(compressed)}
		return add(append(appendSizes(appendSizes(row, before, compressed > 0), after, compressed > 0), vector.NullDatum))
	}
}

// appendFootprint appends TimescaleDB's four columns of a size: table, indexes, TOAST and total. Fasti has no TOAST.
func appendFootprint(row []vector.Datum, f footprint) []vector.Datum {
	return append(row, number(f.total-f.indexes), number(f.indexes), number(0), number(f.total))
}

// appendSizes is appendFootprint for the statistics of compression, which do not tell indexes apart.
func appendSizes(row []vector.Datum, size int64, known bool) []vector.Datum {
	all, none := orNull(!known, number(size)), orNull(!known, number(0))
	return append(row, all, none, none, all)
}

// approximateRowCount is approximate_row_count. It adds up the counters of the shards, so it reads
// no rows. A partitioned table has those of its partitions. It is 0 for other relations that store none.
func (c *call) approximateRowCount() (vector.Datum, error) {
	t := policy.StorageOf(c.view, schema.ObjectID(c.oid(0)))
	if t == nil {
		return number(0), nil
	}
	ts, err := c.catchUp(c.q.Go)
	if err != nil {
		return vector.NullDatum, err
	}
	var rows int64
	for _, part := range c.view.WithPartitions(t) {
		usage, err := c.monitor.Usage(c.q.Go, monitor.Query{Storage: part.Storage(), After: ts})
		if err != nil {
			return vector.NullDatum, err
		}
		rows += usage.Tables[part.Storage()].Rows
	}
	return number(rows), nil
}
