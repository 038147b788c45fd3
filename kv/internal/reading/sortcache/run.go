package sortcache

import (
	"bytes"
	"math"
	"slices"
	"sync"

	"github.com/dejaq/fasti/kv/encoding"
	"github.com/dejaq/fasti/kv/internal/storage/copies"
	"github.com/dejaq/fasti/kv/internal/storage/rowsort"
	"github.com/dejaq/fasti/kv/segment"
	"github.com/dejaq/fasti/kv/vector"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
)

// Run is a sorted copy of the rows in one range of a shard's row IDs. It is immutable.
type Run struct {
	// Header describes the run as a segment with one shard, which may have no rows.
	Header *segment.Header
	// End is the bound of row keys after the range.
	End []byte
	// AsOf was the shard's newest commit when the run was made, and IsFinal says that the shard then had
	// no rows from End on. A scan need not look for such rows until the shard has a newer commit.
	AsOf    schema.Timestamp
	IsFinal bool
	// Series is nil if the run has no index.
	Series *SeriesIndex

	// chunks is indexed by row group, and then like Header.Columns.
	chunks [][]encoding.Chunk
	marks  []mark
	watch  copies.Watch
	// bytes is the run's memory, and plainBytes that of its rows while they are sorted.
	bytes, plainBytes int64
}

// Rows returns the number of rows.
func (r *Run) Rows() int { return int(r.Header.Shards[0].Rows) }

// RowBytes returns the average size of a decoded row, rounded up.
func (r *Run) RowBytes() int { return int(r.plainBytes)/max(r.Rows(), 1) + 1 }

// Chunk makes dst the chunk of one of the run's columns in a row group.
func (r *Run) Chunk(column schema.ColumnID, group int, dst *encoding.Chunk) {
	dst.Share(&r.chunks[group][slices.IndexFunc(r.Header.Columns, func(c segment.Column) bool { return c.ID == column })])
}

// appendTo decodes all rows into a builder with the run's columns.
func (r *Run) appendTo(rows *vector.Builder) error {
	var batch vector.Batch
	for range r.Header.Columns {
		batch.Cols = append(batch.Cols, new(vector.Vector))
	}
	views := make([]encoding.Chunk, len(batch.Cols))
	for _, chunks := range r.chunks {
		for i := range chunks {
			views[i].Share(&chunks[i]) // scans may be decoding the same chunk
		}
		for from, n := 0, chunks[0].Rows(); from < n; from += batch.Len {
			batch.Len = min(n-from, vector.MaxRows)
			for i := range views {
				views[i].Decode(from, from+batch.Len, batch.Cols[i])
			}
			if err := rows.Append(&batch); err != nil {
				return err
			}
		}
	}
	return nil
}

// runWriter sorts rows and encodes them as runs. It reuses its memory.
type runWriter struct {
	table *schema.Table
	// ordinals has the table's columns that the runs get. They include those of its order.
	ordinals  []int
	groupRows int

	sorter  rowsort.Sorter
	order   []uint32
	encoder encoding.Encoder
	encoded []byte
}

var spareWriters = sync.Pool{New: func() any { return new(runWriter) }}

func (w *runWriter) kinds() (kinds []vector.Kind) {
	for _, o := range w.ordinals {
		kinds = append(kinds, vector.KindOf(w.table.Columns[o].Type))
	}
	return kinds
}

func (w *runWriter) columns() (columns []segment.Column) {
	for _, o := range w.ordinals {
		columns = append(columns, segment.Column{ID: w.table.Columns[o].ID, Type: w.table.Columns[o].Type.ID})
	}
	return columns
}

// write returns a run without its End and its watch.
func (w *runWriter) write(shard schema.ShardID, rows *vector.Builder) (*Run, error) {
	const runBytes, chunkBytes = 1024, 1024
	t, all := w.table, rows.Columns()
	h := &segment.Header{
		Shards:  []segment.Shard{{ID: shard, Rows: uint32(rows.Len()), Sorted: true, Times: w.times(rows)}},
		Columns: w.columns(), HasDefaults: true,
	}
	var by []int
	for _, o := range t.OrderBy {
		h.Order, by = append(h.Order, t.Columns[o].ID), append(by, slices.Index(w.ordinals, o))
	}
	w.order = slices.Grow(w.order[:0], rows.Len())
	for row := range rows.Len() {
		w.order = append(w.order, uint32(row))
	}
	if w.sorter.Lead = t.Columns[t.OrderBy[0]].Type; rows.Len() > 0 {
		rowsort.Sort(&w.sorter, all, by, w.order)
	}
	run, group := &Run{Header: h, bytes: runBytes, plainBytes: rows.Used()}, vector.RecycledBuilder(w.kinds()...)
	defer group.Recycle()
	if run.Series = newSeriesIndex(all[by[0]], w.order); run.Series != nil {
		run.bytes += int64(seriesBytes * cap(run.Series.ids))
	}
	for picked := range slices.Chunk(w.order, w.groupRows) {
		group.Reset()
		for some := range slices.Chunk(picked, vector.MaxRows) {
			if err := group.AppendRows(all, some); err != nil {
				return nil, err
			}
		}
		chunks := make([]encoding.Chunk, len(all))
		for i, v := range group.Columns() {
			w.encoded = w.encoder.Append(w.encoded[:0], v)
			if err := chunks[i].Open(bytes.Clone(w.encoded), false); err != nil {
				return nil, err
			}
			run.bytes += int64(chunkBytes + len(w.encoded) + chunks[i].Memory())
		}
		h.Groups, run.chunks = append(h.Groups, segment.RowGroup{Rows: uint32(len(picked))}), append(run.chunks, chunks)
	}
	return run, nil
}

// timeValues returns the rows' times, or nil if there are none or they are not timestamps.
func (w *runWriter) timeValues(rows *vector.Builder) []int64 {
	column, kind := slices.Index(w.ordinals, w.table.Time), w.table.Columns[w.table.Time].Type.ID
	if column < 0 || rows.Len() == 0 || kind != types.Timestamp && kind != types.Timestamptz {
		return nil
	}
	return rows.Columns()[column].I64[:rows.Len()]
}

// times returns the bounds of the rows' times, if those are finite timestamps.
func (w *runWriter) times(rows *vector.Builder) segment.Times {
	values := w.timeValues(rows)
	if values == nil {
		return segment.Times{}
	}
	last := slices.Max(values)
	return segment.Times{Min: slices.Min(values), Max: last, IsKnown: last < math.MaxInt64}
}
