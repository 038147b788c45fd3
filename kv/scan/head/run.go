package head

import (
	"bytes"
	"math"
	"slices"
	"sync"

	"github.com/dejaq/fasti/kv/column/encoding"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/storage/rowsort"
	"github.com/dejaq/fasti/kv/storage/segment"
	"github.com/dejaq/fasti/meta/schema"
)

// Run is a frozen layer. It is immutable.
type Run struct {
	// Header describes the run as a segment with one shard, which may have no rows.
	Header *segment.Header
	// Series is nil if the run has no index.
	Series *SeriesIndex

	// chunks is indexed by row group, and then like Header.Columns.
	chunks [][]encoding.Chunk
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

// eachBatch decodes all rows.
func (r *Run) eachBatch(visit func(*vector.Batch) error) error {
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
			if err := visit(&batch); err != nil {
				return err
			}
		}
	}
	return nil
}

// runWriter sorts rows and encodes them as runs. It reuses its memory.
type runWriter struct {
	shape     *shape
	groupRows int

	sorter  rowsort.Sorter
	order   []uint32
	encoder encoding.Encoder
	encoded []byte
}

var spareWriters = sync.Pool{New: func() any { return new(runWriter) }}

func (w *runWriter) write(shard schema.ShardID, rows *vector.Builder) (*Run, error) {
	const runBytes, chunkBytes = 1024, 1024
	t, all := w.shape.codec.Table(), rows.Columns()
	h := &segment.Header{
		Shards:  []segment.Shard{{ID: shard, Rows: uint32(rows.Len()), Sorted: true, Times: w.times(rows)}},
		Columns: w.shape.segmentColumns(), HasDefaults: true,
	}
	var by []int
	for _, o := range t.SortedBy() {
		h.Order, by = append(h.Order, t.Columns[o].ID), append(by, w.shape.position(o))
	}
	w.order = slices.Grow(w.order[:0], rows.Len())
	for row := range rows.Len() {
		w.order = append(w.order, uint32(row))
	}
	if w.sorter.Lead = w.shape.leadType; rows.Len() > 0 {
		rowsort.Sort(&w.sorter, all, by, w.order)
	}
	run, group := &Run{Header: h, bytes: runBytes, plainBytes: rows.Used()}, vector.RecycledBuilder(w.shape.kinds...)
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

// times returns the bounds of the rows' times, if those are finite timestamps.
func (w *runWriter) times(rows *vector.Builder) segment.Times {
	if w.shape.time < 0 || rows.Len() == 0 {
		return segment.Times{}
	}
	values := rows.Columns()[w.shape.time].I64[:rows.Len()]
	last := slices.Max(values)
	return segment.Times{Min: slices.Min(values), Max: last, IsKnown: last < math.MaxInt64}
}
