package slicearchive

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/scan/read"
	"github.com/dejaq/fasti/kv/storage/layout"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/ddl"
	"github.com/dejaq/fasti/server/protocol/parquetenc"
	"github.com/dejaq/fasti/server/service/slicearchive/shelf"
)

const (
	// A file is kept in memory, and ends at maxFileBytes or at this fraction of the memory for statements.
	maxFileBytes, fileShare = 32 << 20, 16
	// copiesOfFile is how often a file is in memory at most: as pages, as a whole, and as it was read back.
	copiesOfFile = 3
	// pieceTime is how long a piece takes further slices. It bounds the work that a crash or a late
	// row wastes, and how long a snapshot holds up garbage collection.
	pieceTime = 30 * time.Second
)

// writePiece archives the first of some slices, and perhaps further ones. It returns the rest.
func (s *Service) writePiece(ctx context.Context, f *folder, t *schema.Table, starts []int64) (rest []int64, _ error) {
	p := piece{ID: newID(), Storage: t.Storage(), Begun: s.Clock()}
	position := func(r *record) int {
		return slices.IndexFunc(r.Pending, func(other piece) bool { return other.ID == p.ID })
	}
	if err := s.update(ctx, f.record, func(r *record) error {
		if position(r) < 0 && !r.isAbandoned(p.ID) {
			r.Pending = append(r.Pending, p)
		}
		return nil
	}); err != nil {
		return nil, err
	}
	w := &pieceWriter{folder: f, piece: p.ID, now: p.Begun, memory: s.Memory.Child("archive")}
	w.fileBytes = min(maxFileBytes, s.Memory.Limit()/fileShare)
	defer w.memory.Close()
	if err := s.atSnapshot(ctx, func(tx *txn.Txn) (err error) {
		if t, err = s.renew(t); err != nil {
			return err
		}
		p.Snapshot, rest = tx.Snapshot.ReadTS(), starts
		w.describe(t, p.Snapshot)
		for end := time.Now().Add(pieceTime); len(rest) > 0 && time.Now().Before(end); {
			// The slices of a merged shard are read together, because each scan reads the whole shard.
			n := 1
			if merged := s.Cluster.View().Merged(t.Storage()).At(rest[0]); merged != nil {
				n, _ = slices.BinarySearch(rest, merged.End)
			}
			if err := w.copySlices(ctx, tx, rest[:n]); err != nil {
				return err
			}
			rest = rest[n:]
		}
		return nil
	}); err != nil {
		return nil, err
	}
	if err := w.finishFile(ctx); err != nil {
		return nil, err
	}
	done := starts[:len(starts)-len(rest)]
	p.From, p.Before, p.Digest, p.Files = done[0], endOf(t, done), digestOf(done), w.files
	s.Logger.Info("archived slices", slog.String("table", t.Name), slog.String("piece", p.ID), slog.Int("slices", len(done)), slog.Int("files", p.Files))
	return rest, s.update(ctx, f.record, func(r *record) error {
		i := position(r)
		if i < 0 {
			return errReplaced
		}
		if r.Pending[i].Snapshot == 0 { // a repeated attempt must not take a flag back
			r.Pending[i] = p
		}
		return nil
	})
}

// pieceWriter writes the files of one piece.
type pieceWriter struct {
	folder *folder
	piece  string
	// now is the instant by which rows with a ttl_column are judged.
	now       time.Time
	memory    *op.Account
	fileBytes int64

	layout      layout.Layout
	fields      []parquetenc.Field
	types       []types.Type
	description shelf.Description

	// files counts the finished files. out is nil between two files.
	files int
	out   *parquetenc.Writer
	data  bytes.Buffer
	file  shelf.File

	selected []uint16
	window   vector.Window
	flat     vector.Scratch
}

// describe derives the columns and the metadata of the files from t.
func (w *pieceWriter) describe(t *schema.Table, snapshot schema.Timestamp) {
	w.layout = layout.Of(t)
	for _, c := range t.Columns {
		base := c.Type.Base()
		w.types = append(w.types, base)
		w.fields = append(w.fields, parquetenc.Field{Name: c.Name, OID: base.OID(), Type: base.String(), ID: int(c.ID), NotNull: c.NotNull, AsDeltas: true})
	}
	d := shelf.Description{
		Origin: fmt.Sprint(w.folder.Token, "-", t.ID), Snapshot: snapshot,
		TimeColumn: t.Time, TimeUnit: t.TimeUnit, Options: map[string]string{},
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

// copySlices writes the rows of some slices. It reads the storage itself, so row security hides none.
func (w *pieceWriter) copySlices(ctx context.Context, tx *txn.Txn, starts []int64) error {
	t := w.layout.Table
	spec := read.Whole(t)
	spec.Lo, spec.Hi, spec.Nulls = starts[0], endOf(t, starts), false
	return read.EachBatch(ctx, tx, spec, func(b *vector.Batch) error {
		first, last := w.selectRows(b, starts)
		if len(w.selected) == 0 {
			return nil
		}
		if len(w.selected) < b.Len {
			b = w.window.Select(b, w.selected)
		}
		return w.add(ctx, b, unixMicros(t, first), unixMicros(t, last))
	})
}

// selectRows selects the rows of b that lie in some slices and have not expired, and returns the bounds of
// their times. A scan also returns other rows of a merged shard.
func (w *pieceWriter) selectRows(b *vector.Batch, starts []int64) (first, last int64) {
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
		if !isWanted || expires && !b.Cols[ttl.Column].IsNull(row) && b.Cols[ttl.Column].Int(row) <= ttl.Reached(w.now.UnixMicro()) {
			continue
		}
		w.selected, first, last = append(w.selected, uint16(row)), min(first, us), max(last, us)
	}
	return first, last
}

// add writes a batch, whose times lie in [first, last].
func (w *pieceWriter) add(ctx context.Context, b *vector.Batch, first, last int64) error {
	// A numeric that needs another type begins a new file, which spares a first pass over all rows.
	hasChanged, err := parquetenc.Measure(w.fields, b)
	if err == nil && hasChanged {
		err = w.finishFile(ctx)
	}
	if err == nil && w.out == nil {
		w.data.Reset()
		w.file = shelf.File{Piece: w.piece, First: first, Last: last}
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

// finishFile stores the current file, if there is one, and reads it back.
func (w *pieceWriter) finishFile(ctx context.Context) error {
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
	data := w.data.Bytes()
	name := w.folder.Folder + "/" + shelf.NameOf(w.file, w.files, data)
	if err := w.folder.Put(ctx, name, data); err != nil {
		return err
	}
	w.files++
	stored, err := w.folder.Get(ctx, name, int64(len(data)))
	if err == nil && !bytes.Equal(stored, data) {
		err = fmt.Errorf("the place has not stored %s as it was written", name)
	}
	return err
}
