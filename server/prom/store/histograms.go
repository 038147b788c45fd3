package store

import (
	"context"
	"slices"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/server/prom/sample"
	"github.com/dejaq/fasti/server/session"
)

// A native histogram is a row of prometheus.samples like any other, so retention, the search for
// duplicates and the removal of series cover it. Its value is its count, and the column histogram has
// the rest. The first histogram of a database adds that column.

// hasHistograms reports whether the samples have the column.
func (l *layout) hasHistograms() bool {
	return l != nil && slices.ContainsFunc(l.samples.Columns, func(c schema.Column) bool { return c.Name == "histogram" && c.Type.ID == types.Bytea })
}

// histogramColumn is the position of the histogram in sampleColumns.
const histogramColumn = 3

// sampleColumns returns the select list for reading samples; see histogramAt.
func sampleColumns(hasHistograms bool) string {
	if hasHistograms {
		return `SELECT series_id, "time", value, histogram`
	}
	return `SELECT series_id, "time", value`
}

// histogramAt returns the histogram in a row of sampleColumns, or nil for a number.
func histogramAt(columns []*vector.Vector, row int) []byte {
	if len(columns) <= histogramColumn || columns[histogramColumn].IsNull(row) {
		return nil
	}
	return columns[histogramColumn].Bytes(row)
}

// numberBits returns seriesindex.Samples.Numbers for a batch of sampleColumns.
func numberBits(columns []*vector.Vector) []uint64 {
	if len(columns) <= histogramColumn {
		return nil
	}
	if nulls := columns[histogramColumn].Nulls; nulls != nil {
		return nulls
	}
	return make([]uint64, (columns[0].Len+63)/64)
}

// ensureHistograms adds the column if the batch needs it. Only the owner may
// alter the table, but any role that may add samples may also add histograms.
func (w *writer) ensureHistograms(ctx context.Context) error {
	l, err := findLayout(w.conn.View())
	if l == nil || l.hasHistograms() || !slices.ContainsFunc(w.batch.Samples, sample.Sample.IsHistogram) {
		return err
	}
	// An empty insert makes the checks of privileges and of read-only roles.
	if err := w.conn.Exec(ctx, `INSERT INTO prometheus.samples (series_id, "time", value) SELECT 0, pg_catalog.now(), 0 WHERE false`); err != nil {
		return err
	}
	return w.store.asOwner(ctx, w.db, func(ctx context.Context, conn *session.Direct) error {
		return conn.Exec(ctx, "ALTER TABLE prometheus.samples ADD COLUMN IF NOT EXISTS histogram bytea")
	})
}

// histogramVector returns the column for rows, or nil if they have no histogram.
func (w *writer) histogramVector(rows []row) *vector.Vector {
	if !slices.ContainsFunc(rows, func(r row) bool { return w.batch.Samples[r.sample].IsHistogram() }) {
		return nil
	}
	n := len(rows)
	v := &vector.Vector{Kind: vector.Bytes, Len: n, Nulls: make([]uint64, (n+63)/64)}
	for i, r := range rows {
		encoded := w.batch.Histogram(w.batch.Samples[r.sample])
		if encoded == nil {
			vector.SetBits(v.Nulls, i, i+1)
		}
		v.Spans, v.Arena = append(v.Spans, vector.Span{Off: uint32(len(v.Arena)), Len: uint32(len(encoded))}), append(v.Arena, encoded...)
	}
	return v
}
