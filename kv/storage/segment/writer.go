package segment

import (
	"bytes"
	"errors"
	"math"
	"slices"

	"github.com/dejaq/fasti/kv/column/encoding"
	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
)

// GroupRows is how many rows make a row group; the last may have a quarter more, so
// that no tiny one is left.
const GroupRows = 16 << 10

// groupBytes bounds the values of a row group, in memory: one of wide rows has fewer. The store copies
// a chunk many times while it flushes and compacts.
const groupBytes = 12 << 20

// A column whose values average longValueBytes gets chunks of longChunkBytes. A compaction holds a chunk for
// each overlapping file, and there are dozens after a load. Shorter values keep full row groups, which Copy can reuse.
const longValueBytes, longChunkBytes = groupBytes / (GroupRows / 2), 2 << 20

const (
	// A lookup of one row reads a whole chunk for each column. So once a chunk has had more than
	// fetchedChunkBytes, a Writer with IsFetched makes its row groups smaller by fetchedShare.
	fetchedChunkBytes, fetchedShare = 320 << 10, 4
	// maxSmallGroups leaves most of the numbers of row groups to those of the usual size.
	maxSmallGroups = 4096
)

// MaxRows returns how many rows fit into a segment even if rewrites leave its row groups half full.
func MaxRows(groupRows int) int64 { return (math.MaxUint16 - maxSmallGroups) * int64(groupRows) / 2 }

// ErrTooLarge is returned for more rows than row groups can be numbered.
var ErrTooLarge = errors.New("segment: too many rows")

// Writer writes one segment. It belongs to one goroutine.
type Writer struct {
	// GroupRows, 2 at least, may be changed before the first rows come.
	GroupRows int
	// CompactIDs allows encoding.Encoder.AppendIDs for RowIDs, which earlier releases cannot read.
	CompactIDs bool
	// IsFetched says that index entries point to the rows.
	IsFetched bool

	store  *store.Store
	apply  Apply
	id     ID
	header Header
	number uint16 // of the next row group that it writes
	old    *Header
	// Of old: where it has the columns of the header, -1 for nowhere, and whether both have the same.
	places   []int
	same     bool
	defaults []vector.Datum
	reader   *Reader // of Copy
	chunks   []Chunk // of the row group read last, by column
	read     int     // its number in old, -1 for none
	parts    []vector.Vector
	rows     *vector.Builder
	spare    *vector.Builder // takes their place when a row group is written
	window   vector.Window
	scaled   *vector.Builder // numerics of one row group
	// domains has those of the columns of text; nil for others, and where values are too many or NULL.
	domains []*domain
	taken   bool // row groups of old have been taken over
	isWide  bool // a chunk has had more than fetchedChunkBytes
	written int  // bytes of the last row group
	chunk   []byte
	key     []byte
	encoder encoding.Encoder
}

// Apply applies a batch to the store of a Writer, or refuses it.
type Apply func(*store.Batch) error

// NewWriter returns the writer of a new generation of a segment, with the columns of
// table t and, unless it has a primary key, RowIDs. The caller closes it. A damaged segment is
// left as it is: it may be the only one that has its rows.
func NewWriter(s *store.Store, apply Apply, id ID, t *schema.Table) (*Writer, error) {
	w := &Writer{GroupRows: GroupRows, store: s, apply: apply, id: id, read: -1}
	var err error
	if w.old, err = Find(s.Reader(), id); err != nil {
		return nil, err
	}
	if w.old != nil {
		w.header.Generation = w.old.Generation + 1
	}
	var kinds []vector.Kind
	for _, c := range t.Columns {
		w.header.Columns = append(w.header.Columns, Column{c.ID, c.Type.ID})
		kinds = append(kinds, vector.KindOf(c.Type))
		var d *domain
		if kinds[len(kinds)-1] == vector.Bytes && c.Type.ID != types.Numeric {
			d = &domain{values: map[string]struct{}{}}
		}
		w.domains = append(w.domains, d)
	}
	if len(t.Key) == 0 {
		w.header.Columns, kinds = append(w.header.Columns, RowIDs), append(kinds, vector.Int64)
	}
	order := t.KeyOrder()
	if len(order) == 0 {
		order = t.OrderBy
	}
	for _, o := range order {
		w.header.Order = append(w.header.Order, t.Columns[o].ID)
	}
	w.rows, w.spare = vector.RecycledBuilder(kinds...), vector.RecycledBuilder(kinds...)
	if w.old != nil {
		w.same = len(w.old.Columns) == len(w.header.Columns)
		for _, c := range w.header.Columns {
			at := slices.IndexFunc(w.old.Columns, func(o Column) bool { return o.ID == c.ID })
			w.places, w.same = append(w.places, at), w.same && at >= 0
		}
	}
	if w.reader, err = NewReader(s.Reader()); err != nil {
		return nil, err
	}
	if err := w.removeLeft(); err != nil {
		return nil, errors.Join(err, w.Close())
	}
	return w, nil
}

// removeLeft removes what a writer before left of this generation without a header. Mostly that is nothing, and
// an empty range costs the store's readers as much as a full one.
func (w *Writer) removeLeft() error {
	from, to := keys.ColumnBounds(w.id.Group, w.id.Table, w.id.Block, w.header.Generation, math.MaxUint32)
	if it := w.reader.it; (!it.SeekGE(from) || bytes.Compare(it.Key(), to) >= 0) && it.Error() == nil {
		return nil
	}
	batch := w.store.NewBatch()
	defer func() { _ = batch.Close() }()
	if err := batch.DeleteRange(from, to, nil); err != nil {
		return err
	}
	return w.apply(batch)
}

// Close releases the Writer, once.
func (w *Writer) Close() error {
	w.rows.Recycle()
	w.spare.Recycle()
	w.rows, w.spare = nil, nil
	return w.reader.Close()
}

// SetDefaults gives the value that each column of the table has in rows that are older than the
// column. Without it, that value is NULL.
func (w *Writer) SetDefaults(values []vector.Datum) {
	w.defaults, w.header.HasDefaults = values, true
}

// noteOldRows clears HasDefaults if rows that are taken from Old may have NULL in place of a default.
func (w *Writer) noteOldRows() {
	for i, d := range w.defaults {
		if !d.Null && w.places[i] >= 0 && !w.old.HasDefaults {
			w.header.HasDefaults = false
		}
	}
}

// AllowWordDictionaries sets encoding.Encoder.WordDictionaries for the segment's chunks.
func (w *Writer) AllowWordDictionaries() { w.encoder.WordDictionaries = true }

// Old returns the header of the segment as it is, nil when there is none.
func (w *Writer) Old() *Header { return w.old }

// Copy adds rows [from, to) of Old, with the defaults of columns that it does not have. Row groups
// that lie in them are not written again, unless small ones would be left beside them or the columns
// are others.
func (w *Writer) Copy(from, to int) error {
	w.noteOldRows()
	for from < to {
		g, first := w.old.Group(from)
		group := w.old.Groups[g]
		end := first + int(group.Rows)
		least := w.groupRows(true) / 2
		if n := w.rows.Len(); w.same && from == first && end <= to && int(group.Rows) >= least && (n == 0 || n >= least) {
			if err := w.flush(n); err != nil {
				return err
			}
			if !w.taken {
				w.taken = true
				if err := w.takeDomains(); err != nil {
					return err
				}
			}
			if err := w.add(group); err != nil {
				return err
			}
			from = end
			continue
		}
		end = min(end, to)
		if err := w.ReadOld(from, end, w.Append); err != nil {
			return err
		}
		from = end
	}
	return nil
}

// ReadOld passes rows [from, to) of Old to visit, with the columns of the new segment. Columns that
// Old does not have get their defaults. A batch is valid until visit returns.
func (w *Writer) ReadOld(from, to int, visit func(*vector.Batch) error) error {
	w.noteOldRows()
	for from < to {
		g, first := w.old.Group(from)
		if w.read != g {
			if w.chunks == nil {
				w.chunks, w.parts = make([]Chunk, len(w.old.Columns)), make([]vector.Vector, len(w.old.Columns))
			}
			w.read = -1
			for i, c := range w.old.Columns {
				if err := w.reader.Read(w.id, w.old, c.ID, g, &w.chunks[i]); err != nil {
					return err
				}
			}
			w.read = g
		}
		end := min(first+int(w.old.Groups[g].Rows), to, from+vector.MaxRows)
		b := vector.Batch{Len: end - from}
		for i := range w.chunks {
			w.chunks[i].DecodeDecimals(from-first, end-first, &w.parts[i])
		}
		for i, at := range w.places {
			if at < 0 {
				value := vector.NullDatum
				if i < len(w.defaults) {
					value = w.defaults[i]
				}
				b.Cols = append(b.Cols, vector.ConstOf(w.rows.Columns()[i].Kind, value, b.Len))
			} else {
				b.Cols = append(b.Cols, &w.parts[at])
			}
		}
		if err := visit(&b); err != nil {
			return err
		}
		from = end
	}
	return nil
}

// add makes a row group the next one of the segment.
func (w *Writer) add(g RowGroup) error {
	if len(w.header.Groups) == math.MaxUint16 {
		return ErrTooLarge
	}
	w.header.Groups = append(w.header.Groups, g)
	return nil
}

// Shard ends the rows of a shard: the rows appended since the last call.
func (w *Writer) Shard(s Shard) { w.header.Shards = append(w.header.Shards, s) }

// OldShard is Shard for one of Old whose rows have been copied.
func (w *Writer) OldShard(s Shard) {
	s.Sorted = s.Sorted && slices.Equal(w.old.Order, w.header.Order)
	w.Shard(s)
}

// Append adds rows, all columns of the segment. Floats may be in Form Scaled.
func (w *Writer) Append(b *vector.Batch) error {
	if err := w.rows.Append(b); err != nil {
		return err
	}
	return w.flushFull()
}

// AppendRows is Append of the named rows of cols, at most vector.MaxRows, in their order.
func (w *Writer) AppendRows(cols []*vector.Vector, rows []uint32) error {
	if err := w.rows.AppendRows(cols, rows); err != nil {
		return err
	}
	return w.flushFull()
}

// groupRows returns the size of the next row group.
func (w *Writer) groupRows(isWide bool) int {
	if isWide && w.IsFetched && len(w.header.Groups) < maxSmallGroups {
		return max(w.GroupRows/fetchedShare, 2)
	}
	return w.GroupRows
}

// flushFull writes the row groups that are complete.
func (w *Writer) flushFull() error {
	for n := w.groupRows(w.isWide); w.rows.Len() >= n+n/4; n = w.groupRows(w.isWide) {
		if err := w.flush(n); err != nil {
			return err
		}
	}
	for len(w.header.Groups) < maxSmallGroups {
		size := 0
		for _, column := range w.rows.Columns() {
			size = max(size, len(column.Arena))
		}
		if w.rows.Len() == 0 || size < longChunkBytes || size < w.rows.Len()*longValueBytes {
			break
		}
		// Each flush copies the remaining rows, so a huge batch is cut into larger pieces.
		if err := w.flush(max(w.rows.Len()/min(size/longChunkBytes, 16), 1)); err != nil {
			return err
		}
	}
	if w.rows.Used() >= groupBytes {
		return w.flush(w.rows.Len())
	}
	return nil
}

// flush writes the first n rows, if any, as a row group.
func (w *Writer) flush(n int) error {
	if n == 0 {
		return nil
	}
	group := RowGroup{uint32(n), w.header.Generation, w.number}
	w.number++
	if err := w.add(group); err != nil {
		return err
	}
	batch := w.store.NewBatchSize(w.written + w.written/8)
	defer func() { _ = batch.Close() }()
	cols := w.window.Slice(w.rows.Columns(), 0, n).Cols
	for i, v := range cols {
		if w.header.Columns[i].Type == types.Numeric {
			var err error
			if v, err = w.scale(v); err != nil {
				return err
			}
		}
		if w.CompactIDs && w.header.Columns[i] == RowIDs {
			w.chunk = w.encoder.AppendIDs(w.chunk[:0], v)
		} else {
			w.chunk = w.encoder.Append(w.chunk[:0], v)
		}
		w.isWide = w.isWide || len(w.chunk) > fetchedChunkBytes
		w.key = w.id.appendChunk(w.key[:0], group, w.header.Columns[i].ID)
		if err := batch.Set(w.key, w.chunk, nil); err != nil {
			return err
		}
		if i < len(w.domains) && w.domains[i] != nil && !w.domains[i].add(w.chunk) {
			w.domains[i] = nil
		}
	}
	w.written = batch.Len()
	if err := w.apply(batch); err != nil {
		return err
	}
	w.rows, w.spare = w.spare, w.rows
	w.rows.Reset()
	full := w.spare
	for ; n < full.Len(); n += vector.MaxRows {
		if err := w.rows.Append(w.window.Slice(full.Columns(), n, min(n+vector.MaxRows, full.Len()))); err != nil {
			return err
		}
	}
	return nil
}

// scale returns the numerics of v in Form Scaled when they all have one scale, as those of a
// column numeric(p,s) do; else v. It is valid until the next call.
func (w *Writer) scale(v *vector.Vector) (*vector.Vector, error) {
	if w.scaled == nil {
		w.scaled = vector.NewBuilder(vector.Bytes)
	}
	w.scaled.Reset()
	var cut, ints vector.Scratch
	for from := 0; from < v.Len; from += vector.MaxRows {
		part := cut.Slice(v, from, min(from+vector.MaxRows, v.Len))
		part = ints.Scale(part, vector.Rows{N: part.Len})
		if part == nil {
			return v, nil
		}
		if err := w.scaled.Append(&vector.Batch{Len: part.Len, Cols: []*vector.Vector{part}}); err != nil {
			return nil, err
		}
	}
	return w.scaled.Columns()[0], nil
}

// Finish makes the segment what readers find.
func (w *Writer) Finish() (*Header, error) {
	if err := w.flush(w.rows.Len()); err != nil {
		return nil, err
	}
	batch := w.store.NewBatch()
	defer func() { _ = batch.Close() }()
	if err := w.clean(batch); err != nil {
		return nil, err
	}
	if err := w.writeDomains(batch); err != nil {
		return nil, err
	}
	if err := batch.Set(keys.Segment(w.id.Group, w.id.Table, w.id.Block), w.header.encode(), nil); err != nil {
		return nil, err
	}
	header := w.header // the caller keeps it for long, and a pointer into w would keep all buffers too
	return &header, w.apply(batch)
}

// clean removes the chunks of older generations that the segment has not taken over.
func (w *Writer) clean(b *store.Batch) error {
	if w.old == nil {
		return nil
	}
	kept := map[RowGroup]bool{}
	for _, g := range w.header.Groups {
		if g.Generation != w.header.Generation {
			kept[g] = true
		}
	}
	if len(kept) == 0 {
		from, to := keys.ColumnBounds(w.id.Group, w.id.Table, w.id.Block, 0, w.header.Generation)
		return b.DeleteRange(from, to, nil)
	}
	for _, c := range w.old.Columns {
		w.key = w.id.appendDomain(w.key[:0], w.old, c.ID)
		if err := b.Delete(w.key, nil); err != nil {
			return err
		}
	}
	for _, g := range w.old.Groups {
		if kept[g] {
			continue
		}
		for _, c := range w.old.Columns {
			w.key = w.id.appendChunk(w.key[:0], g, c.ID)
			if err := b.Delete(w.key, nil); err != nil {
				return err
			}
		}
	}
	return nil
}

// appendChunk appends the key of a column of a row group.
func (id *ID) appendChunk(dst []byte, g RowGroup, c schema.ColumnID) []byte {
	return keys.AppendColumn(dst, id.Group, id.Table, id.Block, g.Generation, c, g.Number)
}

// Delete removes a segment, if there is one: no shard may have rows in it.
func Delete(s *store.Store, apply Apply, id ID) error {
	batch := s.NewBatch()
	defer func() { _ = batch.Close() }()
	from, to := keys.ColumnBounds(id.Group, id.Table, id.Block, 0, math.MaxUint32)
	if err := batch.DeleteRange(from, to, nil); err != nil {
		return err
	}
	if err := batch.Delete(keys.Segment(id.Group, id.Table, id.Block), nil); err != nil {
		return err
	}
	return apply(batch)
}
