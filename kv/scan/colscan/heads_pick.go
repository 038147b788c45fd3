package colscan

import (
	"sort"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/scan/head"
	"github.com/dejaq/fasti/kv/scan/read"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/meta/schema"
)

// This file copies the wanted rows of several layers of heads into one morsel. A layer has only a few
// rows of each series, and a morsel for each of those would cost more than its rows.

const (
	// In a run, longer series and wider rows are worth searching by time and decoding in place.
	maxPickedRows, maxPickedRowBytes = 128, 256
	// Under BestFirst, a series begins with firstHeadPiece recent rows, and each piece is pieceGrowth times as long.
	firstHeadPiece, pieceGrowth = 2, 12
)

// pickHeads takes the first pending extents as long as they are recent layers, or runs with few wanted rows,
// and makes the window those rows. It reports whether there were any.
func (c *Source) pickHeads() (ok bool, err error) {
	rows := 0
	for len(c.pending) > 0 && (rows == 0 || c.joinedBytes() < mvcc.MorselBytes) {
		e := &c.pending[0]
		if e.kind == fromRecent {
			if rows > vector.MaxRows/2 || rows > 0 && c.runs.pieceRows > 0 {
				break
			}
			var n int
			if n, err = c.pickRecent(e, rows); n > 0 && err == nil {
				rows += n
				continue
			}
		} else if c.findInRun(e, vector.MaxRows-rows) {
			rows, err = c.copySpans(e, rows)
		} else {
			break
		}
		if err != nil {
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

// pickRecent appends the next wanted rows of a recent layer to the joined columns, which have so many already.
// It returns 0 at the end of the layer.
func (c *Source) pickRecent(e *extent, joined int) (rows int, err error) {
	h, spec := &c.heads, c.scan.Spec
	w := head.Wanted{
		Leads: h.leads, Filter: c.seeker.appendWanted, Lo: c.times.lo, Hi: c.times.hi, Columns: spec.Columns,
		Desc: spec.Order.Desc, MaxRows: vector.MaxRows - joined,
	}
	if c.runs.end != wholeRuns && c.runs.column >= 0 {
		w.Desc, w.EndsOnly = c.runs.end == lastRows, true
	} else if c.runs.pieceRows > 0 && len(h.leads) == 1 {
		w.MaxRows = min(w.MaxRows, h.pieceRows)
	}
	h.builders = h.builders[:0]
	for col, o := range spec.Columns {
		if joined == 0 {
			c.resetJoined(col)
			c.slots[col].ready = true
		}
		if o != read.Locator {
			h.builders = append(h.builders, c.slots[col].joined)
			continue
		}
		if h.ids == nil {
			h.ids = vector.NewBuilder(vector.Int64)
		}
		h.ids.Reset()
		h.builders = append(h.builders, h.ids)
	}
	if rows, err = e.head.Pick(e.layer, &w, &e.cursor, h.builders); rows == h.pieceRows {
		h.pieceRows = min(pieceGrowth*rows, vector.MaxRows)
	}
	for col := 0; col < len(spec.Columns) && rows > 0 && err == nil; col++ {
		if spec.Columns[col] == read.Locator {
			locators := *h.ids.Columns()[0]
			locators.Len = rows
			setLocators(&locators, e.id.Group, func(int) schema.ShardID { return e.shardID })
			err = c.slots[col].joined.Append(&vector.Batch{Len: rows, Cols: []*vector.Vector{&locators}})
		}
	}
	return rows, err
}

// appendWanted appends those of rows [from, to) of the lead column that have wanted values.
func (s *seeker) appendWanted(dst []uint32, leads *vector.Vector, from, to int) []uint32 {
	if leads.Form == vector.Flat && leads.Nulls == nil && leads.Kind == vector.Int64 {
		least, greatest := s.ranges[0].lo.I, s.ranges[len(s.ranges)-1].hi.I
		for i, x := range leads.I64[from:to] {
			if least <= x && x <= greatest && s.overlaps(x, x) {
				dst = append(dst, uint32(from+i))
			}
		}
		return dst
	}
	for row := from; row < to; row++ {
		if s.wants(leads, row) {
			dst = append(dst, uint32(row))
		}
	}
	return dst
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
	if e.run == nil || e.run.Series == nil || e.run.RowBytes() > maxPickedRowBytes || e.at > 0 || e.head.MayHide(e.layer) {
		return false
	}
	if s := &c.seeker; len(s.ranges) < 2 || s.nulls || s.class != integerLeads || c.runs.end != wholeRuns || c.runs.pieceRows > 0 || c.locators {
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
