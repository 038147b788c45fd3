package txn

import (
	"math"

	"github.com/dejaq/fasti/kv/mvcc"
	"github.com/dejaq/fasti/kv/segment"
	"github.com/dejaq/fasti/kv/vector"
	"github.com/dejaq/fasti/meta/schema"
)

// Morsel is a run of at most vector.MaxRows rows. It is valid until the Reader's
// next call. What is damaged is a *DamagedError.
type Morsel struct {
	reader  *Reader
	rows    mvcc.Morsel
	window  window     // of a segment, instead of rows
	entries *entryRows // of an index, instead of rows; nil without
	// batch has rows that came from a site, instead of rows; slots are what Decode returns of it.
	batch   *vector.Batch
	slots   []vector.Scratch
	columns []int
	seq     uint64

	// The rows lie in shards from first to last; table is nil when that is not known.
	table       *schema.Table
	first, last schema.ShardID
}

// Rows returns the number of rows, 1 … vector.MaxRows.
func (m *Morsel) Rows() int {
	if m.window.columnar != nil {
		return m.window.rows
	}
	if m.entries != nil {
		return m.entries.rows.Len()
	}
	if m.batch != nil {
		return m.batch.Len
	}
	return m.rows.Rows()
}

// Seq numbers the morsels of a scan: in the order of shard and row key, if the table
// has one partition; else in that order within each group. In SliceOrder it is the
// number of the morsel's stretch.
func (m *Morsel) Seq() uint64 { return m.seq }

// Times returns what bounds the time column in all rows: [lo, hi), µs since 2000-01-01 UTC. ok
// is false when nothing is known.
func (m *Morsel) Times() (lo, hi int64, ok bool) {
	t := m.table
	if t == nil || !t.Sliced() {
		return 0, 0, false
	}
	null := schema.ShardID{Table: t.Storage(), Partition: schema.NullPartition}
	last := null
	last.Sequence = math.MaxUint16
	lo, hi = m.first.Start, t.SliceEnd(m.last.Start)
	return lo, hi, lo != math.MinInt64 && hi != math.MaxInt64 && (last.Compare(m.first) < 0 || m.last.Compare(null) < 0)
}

// Sorted reports whether the rows are of one shard and come sorted by Table.SortedBy.
func (m *Morsel) Sorted() bool { return m.window.columnar != nil && m.window.sorted }

// Segment returns the segment that has the rows; ok is false if they lie elsewhere.
func (m *Morsel) Segment() (id segment.ID, ok bool) {
	return m.window.source.id, m.window.columnar != nil && m.window.source.kind == fromSegment
}

// Bounds returns values between which those of column col lie in all rows where it is not NULL; ok
// is false when none are known. It is for integers and floats.
func (m *Morsel) Bounds(col int) (lo, hi vector.Datum, ok bool, err error) {
	w := &m.window
	if w.columnar == nil || w.source.kind != fromSegment {
		return lo, hi, false, nil
	}
	ch, err := w.chunk(col)
	if err != nil {
		return lo, hi, false, m.damaged(err)
	}
	to := w.from + w.rows + len(w.hidden)
	if w.picked != nil {
		to = int(w.picked[w.rows-1]) + 1
	}
	lo, hi, ok = ch.Bounds(w.from, to)
	return lo, hi, ok, nil
}

// Dictionary returns one that has the values of column col in all rows; nil when that is not
// known without reading them, or some are NULL.
func (m *Morsel) Dictionary(col int) (*vector.Dictionary, error) {
	if m.window.columnar == nil || m.window.source.kind != fromSegment {
		return nil, nil
	}
	d, err := m.window.dictionary(col)
	return d, m.damaged(err)
}

// Decode gives rows [from, to) of column col (an index into Spec.Columns) in out,
// whose memory it uses again. Text may alias the morsel.
func (m *Morsel) Decode(col, from, to int, out *vector.Vector) error {
	if m.window.columnar != nil {
		return m.damaged(m.window.decode(col, from, to, out))
	}
	if m.entries != nil {
		*out = *m.entries.slots[col].Slice(m.entries.rows.Columns()[col], from, to)
		return nil
	}
	if m.batch != nil {
		*out = *m.slots[col].Slice(m.batch.Cols[col], from, to)
		return nil
	}
	return m.damaged(m.rows.Decode(m.columns[col], from, to, out))
}

// DecodeSel is Decode of the named rows: row rows[i] becomes row i of out.
func (m *Morsel) DecodeSel(col int, rows []uint16, out *vector.Vector) error {
	if m.window.columnar != nil {
		return m.damaged(m.window.decodeSel(col, rows, out))
	}
	if m.entries != nil {
		*out = *m.entries.slots[col].Select(m.entries.rows.Columns()[col], rows)
		return nil
	}
	if m.batch != nil {
		*out = *m.slots[col].Select(m.batch.Cols[col], rows)
		return nil
	}
	return m.damaged(m.rows.DecodeSel(m.columns[col], rows, out))
}
