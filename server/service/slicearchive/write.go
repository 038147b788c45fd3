package slicearchive

import (
	"bytes"
	"context"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/storage/layout"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/ddl"
	"github.com/dejaq/fasti/server/protocol/parquetenc"
	"github.com/dejaq/fasti/server/service/slicearchive/shelf"
)

// copiesOfFile is how often a file is in memory at most: as pages, as a whole, and as it was read back.
const copiesOfFile = 3

// fileWriter writes some files of a piece, one after the other. It belongs to one goroutine.
type fileWriter struct {
	*pieceWriter
	memory *op.Account

	layout      layout.Layout
	fields      []parquetenc.Field
	types       []types.Type
	description shelf.Description

	// out is nil between two files.
	out  *parquetenc.Writer
	data bytes.Buffer
	file shelf.File

	selected []uint16
	window   vector.Window
	flat     vector.Scratch
}

// describe derives the columns and the metadata of the files from t.
func (w *fileWriter) describe(t *schema.Table) {
	w.layout = layout.Of(t)
	for _, c := range t.Columns {
		base := c.Type.Base()
		w.types = append(w.types, base)
		w.fields = append(w.fields, parquetenc.Field{Name: c.Name, OID: base.OID(), Type: base.String(), ID: int(c.ID), NotNull: c.NotNull, AsDeltas: true})
	}
	d := shelf.Description{
		Origin: w.folder.origin(t), Snapshot: w.piece.Snapshot,
		TimeColumn: t.Time, TimeUnit: t.TimeUnit, Options: map[string]string{}, Conversions: map[int][]schema.Conversion{},
		Keys: map[schema.ColumnID]string{},
	}
	for i, c := range t.Columns {
		if c.ArchiveKey != "" {
			d.Keys[c.ID] = c.ArchiveKey
		}
		if len(c.Conversions) > 0 {
			d.Conversions[i] = c.Conversions
		}
	}
	if t.Columns[t.Time].Type.ID == types.Date {
		d.TimeUnit = (24 * time.Hour).Microseconds()
	} else if t.TimeUnit == 0 {
		d.TimeUnit = 1
	}
	for _, option := range ddl.TableOptions(t) {
		if name, value, _ := strings.Cut(option, "="); name == "slice" || name == "time_unit" {
			d.Options[name] = value
		}
	}
	w.description = d
}

// copyBatch writes those rows of b that belong to some slices.
func (w *fileWriter) copyBatch(ctx context.Context, b *vector.Batch, starts []int64) error {
	first, last := w.selectRows(b, starts)
	if len(w.selected) == 0 {
		return nil
	}
	if len(w.selected) < b.Len {
		b = w.window.Select(b, w.selected)
	}
	return w.add(ctx, b, unixMicros(w.layout.Table, first), unixMicros(w.layout.Table, last))
}

// selectRows selects the rows of b that lie in some slices and have not expired, and returns the bounds of
// their times. A scan also returns other rows of a merged shard.
func (w *fileWriter) selectRows(b *vector.Batch, starts []int64) (first, last int64) {
	t := w.layout.Table
	times := w.flat.Flatten(b.Cols[t.Time], b.Rows())
	ttl, expires := t.TTL()
	w.selected, first, last = w.selected[:0], math.MaxInt64, math.MinInt64
	isTimestamp := t.TimeUnit == 0 && times.Kind == vector.Int64
	// The last row has been in the slice [from, before), which is wanted if isWanted.
	var from, before int64
	isWanted := false
	for row := range b.Len {
		var us int64
		switch {
		case times.IsNull(row):
			continue
		case isTimestamp:
			us = times.I64[row]
		default:
			us = w.layout.Micros(times.Int(row))
		}
		if us < from || us >= before {
			from = t.SliceStart(us)
			before = t.SliceEnd(from)
			_, isWanted = slices.BinarySearch(starts, from)
		}
		if !isWanted || expires && !b.Cols[ttl.Column].IsNull(row) && b.Cols[ttl.Column].Int(row) <= ttl.Reached(w.piece.Begun.UnixMicro()) {
			continue
		}
		w.selected, first, last = append(w.selected, uint16(row)), min(first, us), max(last, us)
	}
	return first, last
}

// add writes a batch, whose times lie in [first, last].
func (w *fileWriter) add(ctx context.Context, b *vector.Batch, first, last int64) error {
	// A numeric that needs another type begins a new file, which spares a first pass over all rows.
	hasChanged, err := parquetenc.Measure(w.fields, b)
	if err == nil && hasChanged {
		err = w.finishFile(ctx)
	}
	if err == nil && w.out == nil {
		w.data.Reset()
		w.file = shelf.File{Piece: w.piece.ID, First: first, Last: last}
		w.out, err = parquetenc.NewWriter(&w.data, w.fields)
	}
	if err == nil {
		err = w.out.WriteBatch(b, w.types)
	}
	if err != nil {
		return err
	}
	w.file.First, w.file.Last, w.file.Rows = min(w.file.First, first), max(w.file.Last, last), w.file.Rows+int64(b.Len)
	size := w.out.Size()
	if err := w.memory.Set(max(w.memory.Used(), copiesOfFile*size)); err != nil || size < w.fileBytes {
		return err
	}
	return w.finishFile(ctx)
}

// finishFile stores the current file, if there is one.
func (w *fileWriter) finishFile(ctx context.Context) error {
	out := w.out
	if w.out = nil; out == nil {
		return nil
	}
	if err := out.SetMetadata(shelf.DescriptionKey, w.description); err != nil {
		return err
	}
	if err := out.Close(); err != nil {
		return err
	}
	return w.store(ctx, w.file, w.data.Bytes())
}
