package colscan

import (
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/scan/read"
	"github.com/dejaq/fasti/kv/storage/segment"
)

// morsel presents a window as a read.Morsel.
type morsel struct {
	*read.Origin
	window window
}

func (m *morsel) Rows() int { return m.window.rows }

func (m *morsel) Sorted() bool { return m.window.sorted }

func (m *morsel) inSegment() bool { return m.inRowGroup() || m.window.extent.kind == fromSeries }

func (m *morsel) inRowGroup() bool { return m.window.extent.kind == fromSegment }

func (m *morsel) Segment() (id segment.ID, ok bool) {
	return m.window.extent.id, m.inSegment() && m.window.extent.run == nil
}

func (m *morsel) Times() (lo, hi int64, ok bool) {
	if w := &m.window; m.inSegment() {
		lo, hi, ok = read.ShardTimes(m.Table, w.first, w.last)
		if t := &w.source.entered.Times; ok && m.inRowGroup() && t.IsKnown && w.first == w.last {
			lo, hi = t.Min, t.Max+1
		}
		return lo, hi, ok
	}
	return read.ShardTimes(m.Table, m.First, m.Last)
}

func (m *morsel) Bounds(col int) (lo, hi vector.Datum, ok bool, err error) {
	w := &m.window
	if !m.inRowGroup() || m.isNewer(col) {
		return lo, hi, false, nil
	}
	ch, err := w.chunk(col)
	if err != nil {
		return lo, hi, false, m.Explain(err)
	}
	to := w.from + w.rows + len(w.hidden)
	if w.picked != nil {
		to = int(w.picked[w.rows-1]) + 1
	}
	lo, hi, ok = ch.Bounds(w.from, to)
	return lo, hi, ok, nil
}

func (m *morsel) Dictionary(col int) (*vector.Dictionary, error) {
	if !m.inRowGroup() || m.isNewer(col) {
		return nil, nil
	}
	// A search has found these series already, and their dictionary would have to be read from the store.
	if s := &m.window.source.seeker; col == s.column && s.leads != nil && m.window.sorted && m.window.rows < OwnMorselRows {
		return nil, nil
	}
	d, err := m.window.dictionary(col)
	return d, m.Explain(err)
}

func (m *morsel) Decode(col, from, to int, out *vector.Vector) error {
	if m.isNewer(col) {
		m.fillMissing(col, to-from, out)
		return nil
	}
	return m.Explain(m.window.decode(col, from, to, out))
}

func (m *morsel) DecodeSel(col int, rows []uint16, out *vector.Vector) error {
	if m.isNewer(col) {
		m.fillMissing(col, len(rows), out)
		return nil
	}
	return m.Explain(m.window.decodeSel(col, rows, out))
}

// isNewer reports whether the rows are in a segment that was written before a column was added.
func (m *morsel) isNewer(col int) bool {
	if !m.inSegment() {
		return false
	}
	c, h := m.window.source, m.window.extent.header
	s := &c.slots[col]
	if s.checked != h {
		_, isStored := h.Column(c.scan.columnID(col))
		s.checked, s.isNewer = h, !isStored
	}
	return s.isNewer
}

// fillMissing sets out to so many rows of a column for which isNewer holds.
func (m *morsel) fillMissing(col, rows int, out *vector.Vector) {
	s := &m.window.source.scan
	o := s.Spec.Columns[col]
	*out = *vector.ConstOf(vector.KindOf(s.Spec.Table.Columns[o].Type), s.Codec.Missing(o), rows)
}
