package colscan

import (
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/scan/read"
	"github.com/dejaq/fasti/kv/storage/mvcc"
)

// This file reads the parts of shards that no segment serves.

// pack is a part of which rows [from, to) are read.
type pack struct {
	mvcc.Part
	from, to int
}

// takeParts takes as many parts as fit a morsel, and returns their rows; 0 at the end.
func (c *Source) takeParts(src *extent) (rows int, err error) {
	if !src.begun {
		src.begun, c.ahead = true, false
		c.parts.Seek(src.from, src.to)
	}
	for i := range c.slots {
		c.slots[i].ready = false
	}
	c.packs, c.gone, c.goneEnd = c.packs[:0], c.gone[:0], c.goneEnd[:0]
	for weight := 0; ; c.ahead = false {
		if rows == 0 && !c.ahead && c.narrowed() {
			if picked, err := c.pickParts(); picked > 0 || err != nil {
				return picked, err
			}
		}
		next, err := c.parts.Next(c.ahead)
		if next == nil || err != nil {
			c.ahead = false
			return rows, err
		}
		if rows > 0 && (rows+next.Rows() > vector.MaxRows || weight+next.Weight() > mvcc.MorselBytes) {
			c.ahead = true
			return rows, nil
		}
		from, to, err := next.Within(src.from, src.to)
		if err != nil {
			return 0, err
		}
		if from, to, err = c.trimPart(next, from, to); err != nil {
			return 0, err
		}
		if from == to {
			continue
		}
		before := len(c.gone)
		if c.gone, err = c.parts.ChangedWithin(c.gone, next, from, to); err != nil {
			return 0, err
		}
		for i := before; i < len(c.gone); i++ {
			c.gone[i] -= uint16(from)
		}
		left := to - from - (len(c.gone) - before)
		if left == 0 {
			c.gone = c.gone[:before]
			continue
		}
		if len(c.packs) == cap(c.packs) {
			c.packs = append(c.packs, pack{})
		} else {
			c.packs = c.packs[:len(c.packs)+1] // with the memory it has
		}
		p := &c.packs[len(c.packs)-1]
		c.parts.Take(&p.Part)
		p.from, p.to = from, to
		c.goneEnd = append(c.goneEnd, len(c.gone))
		rows, weight = rows+left, weight+p.Weight()
		if c.narrowed() && (p.Rows() >= vector.MaxRows/pickShare || len(c.gone) > 0) && !p.Sealed() {
			c.ahead = false  // otherwise the next call would take this part again
			return rows, nil // the next parts may be skipped or picked from, which saves more than a morsel costs
		}
	}
}

// join returns a column of all parts of the window.
func (w *window) join(col int) (*vector.Vector, error) {
	c := w.source
	s := &c.slots[col]
	if s.ready {
		return s.joined.Columns()[0], nil
	}
	if c.resetJoined(col); w.extent.kind == fromSeries {
		err := w.appendSeries(col)
		s.ready = err == nil
		return s.joined.Columns()[0], err
	}
	gone := 0
	for i := range c.packs {
		p := &c.packs[i]
		if err := p.Decode(c.scan.Codec, c.scan.Spec.Columns[col], p.from, p.to, &c.all); err != nil {
			return nil, err
		}
		c.all.Remove(0, c.gone[gone:c.goneEnd[i]])
		gone = c.goneEnd[i]
		if err := s.joined.Append(&vector.Batch{Len: c.all.Len, Cols: []*vector.Vector{&c.all}}); err != nil {
			return nil, err
		}
	}
	s.ready = true
	return s.joined.Columns()[0], nil
}

// giveJoined sets out to rows [from, to) of the joined column v.
func (s *slot) giveJoined(v *vector.Vector, from, to int, out *vector.Vector) {
	own := *out
	*out = *s.picked.Slice(v, from, to)
	if s.isJoinedLent = s.isJoinedLent || s.joined.Bytes() > keptJoinedBytes; s.isJoinedLent {
		return
	}
	// The caller will decode other rows into the memory of out, when another scan may have the builder.
	out.Bits, out.I32, out.I64 = append(own.Bits[:0], out.Bits...), append(own.I32[:0], out.I32...), append(own.I64[:0], out.I64...)
	out.F64, out.W128 = append(own.F64[:0], out.F64...), append(own.W128[:0], out.W128...)
	out.Spans, out.Codes = append(own.Spans[:0], out.Spans...), append(own.Codes[:0], out.Codes...)
}

// resetJoined empties the builder in which the rows of several parts are joined for a column.
func (c *Source) resetJoined(col int) {
	s := &c.slots[col]
	kind := vector.Bytes
	if o := c.scan.Spec.Columns[col]; o != read.Locator {
		kind = vector.KindOf(c.scan.Spec.Table.Columns[o].Type)
	}
	if s.joined == nil || s.joined.Columns()[0].Kind != kind { // it may be that of an earlier scan
		s.joined = vector.NewBuilder(kind)
	}
	s.joined.Reset()
}
