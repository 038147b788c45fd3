package read

import (
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/storage/segment"
)

// Morsel is a run of 1 to vector.MaxRows rows. It is valid until the Reader's next call. Columns are
// named by their position in Spec.Columns. Corruption is reported as a *DamagedError.
type Morsel interface {
	// Rows returns the number of rows.
	Rows() int
	// Seq numbers the morsels of a scan in the order of shard and row key. If the table has several
	// partitions, that holds within each group. In SliceOrder, Seq numbers the scan windows instead.
	// See also PieceScan.
	Seq() uint64
	// Times returns bounds [lo, hi) of the time column in all rows, in µs since 2000-01-01 UTC.
	// ok is false if none are known.
	Times() (lo, hi int64, ok bool)
	// Bounds returns bounds of the values that are not NULL in a column of integers or floats.
	// ok is false if none are known.
	Bounds(col int) (lo, hi vector.Datum, ok bool, err error)
	// Segment returns the segment that stores the rows. ok is false if they are stored elsewhere.
	Segment() (id segment.ID, ok bool)
	// Sorted reports whether the rows are of one shard and are sorted by Table.SortedBy.
	Sorted() bool
	// Dictionary returns a dictionary that has the values of a column in all rows. It returns nil if
	// that would require reading the rows, or if some values are NULL.
	Dictionary(col int) (*vector.Dictionary, error)
	// Decode sets out to rows [from, to) of a column, and reuses its memory. Text may alias the morsel.
	Decode(col, from, to int, out *vector.Vector) error
	// DecodeSel is Decode of selected rows: row rows[i] becomes row i of out.
	DecodeSel(col int, rows []uint16, out *vector.Vector) error
}

// NoSummary is embedded by morsels that know nothing about their rows without decoding them.
type NoSummary struct{}

// Times implements Morsel.
func (NoSummary) Times() (lo, hi int64, ok bool) { return 0, 0, false }

// Bounds implements Morsel.
func (NoSummary) Bounds(int) (lo, hi vector.Datum, ok bool, err error) { return lo, hi, false, nil }

// Segment implements Morsel.
func (NoSummary) Segment() (id segment.ID, ok bool) { return id, false }

// Sorted implements Morsel.
func (NoSummary) Sorted() bool { return false }

// Dictionary implements Morsel.
func (NoSummary) Dictionary(int) (*vector.Dictionary, error) { return nil, nil }

// BatchMorsel is a Morsel of rows that are already decoded, such as those from another node.
type BatchMorsel struct {
	NoSummary
	batch   *vector.Batch
	scratch []vector.Scratch // by column
}

// Reset makes m a morsel of all rows of b, with the number b.Seq.
func (m *BatchMorsel) Reset(b *vector.Batch) { m.batch = b }

// scratchOf returns the memory for a part of a column. Most short scans never need it.
func (m *BatchMorsel) scratchOf(col int) *vector.Scratch {
	if len(m.scratch) < len(m.batch.Cols) {
		m.scratch = make([]vector.Scratch, len(m.batch.Cols))
	}
	return &m.scratch[col]
}

// Rows implements Morsel.
func (m *BatchMorsel) Rows() int { return m.batch.Len }

// Seq implements Morsel.
func (m *BatchMorsel) Seq() uint64 { return m.batch.Seq }

// Decode implements Morsel.
func (m *BatchMorsel) Decode(col, from, to int, out *vector.Vector) error {
	v, scratch := m.batch.Cols[col], new(vector.Scratch)
	if v.Nulls != nil || v.Kind == vector.Bool { // a slice shares everything but bits
		scratch = m.scratchOf(col)
	}
	*out = *scratch.Slice(v, from, to)
	return nil
}

// DecodeSel implements Morsel.
func (m *BatchMorsel) DecodeSel(col int, rows []uint16, out *vector.Vector) error {
	*out = *m.scratchOf(col).Select(m.batch.Cols[col], rows)
	return nil
}
