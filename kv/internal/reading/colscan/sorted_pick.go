package colscan

import (
	"sort"

	"github.com/dejaq/fasti/kv/mvcc"
	"github.com/dejaq/fasti/kv/vector"
)

// This file copies scattered series out of the sorted runs of a unit into one morsel. A run has only a few
// recent rows of each series, and a morsel for each of those would cost more than its rows.

// Longer series, and wider rows, are worth searching by time and decoding in place.
const maxPickedRows, maxPickedRowBytes = 128, 256

// pickRuns takes the first pending extents as long as they are runs with few wanted rows, and makes the
// window those rows. It reports whether there were any.
func (c *Source) pickRuns() (ok bool, err error) {
	s := &c.seeker
	if len(s.ranges) < 2 || s.nulls || s.class != integerLeads || c.runs.end != wholeRuns || c.runs.pieceRows > 0 {
		return false, nil
	}
	rows := 0
	for len(c.pending) > 0 && (rows == 0 || c.joinedBytes() < mvcc.MorselBytes) && c.findInRun(&c.pending[0], vector.MaxRows-rows) {
		if rows, err = c.copySpans(&c.pending[0], rows); err != nil {
			return false, err
		}
		c.pending = c.pending[1:]
	}
	if rows == 0 {
		return false, nil
	}
	// Like the rows that are picked from parts, they are in slot.joined.
	c.packs, c.morsel.window = c.packs[:0], window{source: c, extent: extent{kind: fromParts}, rows: rows}
	return true, nil
}

// joinedBytes returns the size of the joined columns, all of which must have been reset.
func (c *Source) joinedBytes() (bytes int64) {
	for col := range c.scan.Spec.Columns {
		bytes += c.slots[col].joined.Used()
	}
	return bytes
}

// findInRun sets the picker's spans to the rows of the wanted series in an extent. It reports false if the extent
// is not an unread run with an index, or if those rows are too many to copy.
func (c *Source) findInRun(e *extent, maxRows int) bool {
	if e.run == nil || e.run.Series == nil || e.run.RowBytes() > maxPickedRowBytes || e.at > 0 || !c.ordered(e.header) {
		return false
	}
	k, ranges := c.usePicker(), c.seeker.ranges
	least, greatest := e.run.Series.Bounds()
	k.spans, k.ids = k.spans[:0], k.ids[:0]
	for i := sort.Search(len(ranges), func(i int) bool { return ranges[i].hi.I >= least }); i < len(ranges) && ranges[i].lo.I <= greatest; i++ {
		from, to := e.run.Series.Rows(ranges[i].lo.I, ranges[i].hi.I)
		if maxRows -= to - from; maxRows < 0 || to-from > maxPickedRows {
			return false
		}
		k.spans, k.ids = append(k.spans, rowSpan{from, to}), e.run.Series.AppendIDs(k.ids, ranges[i].lo.I, ranges[i].hi.I)
	}
	return true
}

// copySpans appends the picker's spans to the joined columns. It takes and returns the
// number of rows in those columns.
func (c *Source) copySpans(e *extent, rows int) (int, error) {
	w, spans, ids := window{source: c, extent: *e}, c.picker.spans, c.picker.ids
	for ; len(spans) > 0; w.group++ {
		end := w.start + int(e.header.Groups[w.group].Rows)
		for c.near = c.near[:0]; len(spans) > 0; spans = spans[1:] {
			for row := max(spans[0].from, w.start); row < min(spans[0].to, end); row++ {
				c.near = append(c.near, uint16(row-w.start))
			}
			if spans[0].to > end { // the rest of the span is in a later row group
				break
			}
		}
		for col := 0; col < len(c.scan.Spec.Columns) && len(c.near) > 0; col++ {
			if rows == 0 {
				c.resetJoined(col)
				c.slots[col].ready = true
			}
			if err := w.copyColumn(col, c.near, ids); err != nil {
				return 0, err
			}
		}
		w.start, rows, ids = end, rows+len(c.near), ids[len(c.near):]
	}
	return rows, nil
}

// copyColumn appends some rows of the window's row group to a joined column. ids begins with their series.
func (w *window) copyColumn(col int, rows []uint16, ids []int64) error {
	c := w.source
	values := &c.picker.values
	if col == c.seeker.column && vector.KindOf(c.seeker.typ) == vector.Int64 {
		// The index has these values already, which saves reading one chunk.
		values.Form, values.Kind, values.Nulls, values.Dict = vector.Flat, vector.Int64, nil, nil
		values.I64, values.Len = append(values.I64[:0], ids[:len(rows)]...), len(rows)
	} else {
		chunk, err := w.chunk(col)
		if err != nil {
			return err
		}
		chunk.Gather(rows, values)
	}
	return c.slots[col].joined.Append(&vector.Batch{Len: len(rows), Cols: []*vector.Vector{values}})
}
