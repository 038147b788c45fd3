package colscan

import (
	"encoding/binary"
	"slices"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/scan/read"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/kv/storage/segment"
	"github.com/dejaq/fasti/meta/schema"
)

// window is a morsel of columns: the rows of [from, from+span) of a row group that are not
// hidden, rows from on of those that were added to a segment, or those of some parts.
type window struct {
	source *Source
	extent extent
	group  int
	start  int // the group's first row in the segment
	from   int
	rows   int
	hidden []uint16 // rows of the row group
	picked []uint16 // if not nil, the window has only these rows of the row group

	first, last schema.ShardID // of a segment's rows
	sorted      bool           // they are, and lie in one shard
}

// nextWindow takes the next rows of src, which it advances, as far as they lie in one row
// group; ok is false at its end.
func (c *Source) nextWindow(src *extent, w *window) (ok bool, err error) {
	*w = window{source: c, extent: *src, from: src.at}
	switch src.kind {
	case fromVersions, fromRows, fromRecent, fromSeries: // Source.Next deals with these
	case fromParts:
		w.rows, err = c.takeParts(src)
	case fromAdded:
		w.rows = min(src.end-src.at, vector.MaxRows)
		src.at += w.rows
	case fromSegment:
		for src.at < src.end && w.rows == 0 {
			group, start := c.groups.Group(src.header, src.at)
			n := min(src.end, start+int(src.header.Groups[group].Rows)) - src.at
			w.group, w.start, w.first = group, start, src.shardOf(src.at)
			c.entered = &src.header.Shards[src.shard.number]
			if c.times.column >= 0 && c.entered.Times.Miss(c.times.lo, c.times.hi) {
				src.at, c.runs.long = min(src.end, src.shard.end(src.header)), rowSpan{}
				continue
			}
			if long := c.runs.long; long.from < long.to {
				if err := c.takeBest(src, w); err != nil {
					return false, err
				}
				continue
			}
			sought, err := c.skipKnown(src, w, n)
			if !sought && err == nil {
				sought, err = c.skipShards(src, w, n)
			}
			if !sought && err == nil {
				sought, err = c.skipGroups(src, w, n)
			}
			if !sought && err == nil {
				sought, err = c.seekRuns(src, w, n)
			}
			if !sought && err == nil {
				sought, err = c.seekBlocks(src, w, n)
			}
			if err != nil {
				return false, err
			}
			if sought {
				continue
			}
			number := src.shard.number
			if c.seeker.ranges != nil && c.isSearched(src.header, number) {
				if n, err = c.seek(src, w, start, n); err != nil {
					return false, err
				}
				if n == 0 {
					continue
				}
			} else if c.seeker.ranges != nil {
				n = src.rowsBeforeLarge(min(n, vector.MaxRows), c.searchRows)
			}
			if n, err = c.seekTimes(src, w, start, n); err != nil {
				return false, err
			}
			if n == 0 {
				continue
			}
			n = min(n, vector.MaxRows)
			w.last = src.shardOf(src.at + n - 1)
			if err := w.setRange(src.at-start, src.at-start+n); err != nil {
				return false, err
			}
			// Those of several shards of one slice may lie anywhere in it.
			w.sorted = number == src.shard.number && src.header.Shards[number].Sorted && c.ordered(src.header)
			src.at += n
		}
	}
	if w.rows == 0 {
		*w = window{}
	}
	return w.rows > 0, err
}

// isSearched reports whether the wanted series are found by searching a shard, instead of reading it with its neighbours.
func (c *Source) isSearched(h *segment.Header, number int) bool {
	sh := &h.Shards[number]
	return int(sh.Rows) >= c.searchRows || c.seeker.wantsOne() && sh.Sorted && c.ordered(h)
}

// rowsBeforeLarge returns how many of the next n rows precede the first shard that is worth searching.
func (src *extent) rowsBeforeLarge(n, searchRows int) int {
	for s := src.shard; s.row < src.at+n; s.number++ {
		if int(src.header.Shards[s.number].Rows) >= searchRows {
			return s.row - src.at
		}
		s.row = s.end(src.header)
	}
	return n
}

// setRange makes the window rows [from, to) of its row group, without the hidden ones.
func (w *window) setRange(from, to int) (err error) {
	w.hidden, err = w.hiddenIn(from, to)
	w.from, w.rows, w.picked = from, to-from-len(w.hidden), nil
	return err
}

// ordered reports whether a segment sorts its shards as the table says.
func (c *Source) ordered(h *segment.Header) bool {
	return len(c.order) > 0 && slices.Equal(c.order, h.Order)
}

// end returns the row behind the shard.
func (s *sealed) end(h *segment.Header) int { return s.row + int(h.Shards[s.number].Rows) }

// shardOf returns the shard that has a row of a segment; rows are asked for in order.
func (src *extent) shardOf(row int) schema.ShardID {
	s := &src.shard
	for s.row+int(src.header.Shards[s.number].Rows) <= row {
		s.row += int(src.header.Shards[s.number].Rows)
		s.number++
	}
	return src.header.Shards[s.number].ID
}

// place returns where row i of the window is among those that are hidden too, and how many
// of these come before it.
func (w *window) place(i int) (at, hidden int) {
	lo, hi := 0, len(w.hidden)
	for lo < hi {
		if mid := (lo + hi) / 2; int(w.hidden[mid])-mid <= w.from+i {
			lo = mid + 1
		} else {
			hi = mid
		}
	}
	return i + lo, lo
}

// dictionary returns one that has the values of a column in all rows: that of the segment, or of
// the row group.
func (w *window) dictionary(col int) (*vector.Dictionary, error) {
	s := &w.source.slots[col]
	if w.extent.run != nil { // it has no domain
		s.values, s.domainOf = nil, nil
	} else if s.domainOf != w.extent.header {
		r, err := w.source.readerOf(s)
		if err != nil {
			return nil, err
		}
		s.header = nil // the chunk is no longer valid
		if s.values, err = r.Domain(w.extent.id, w.extent.header, w.source.scan.columnID(col), &s.domain); err != nil {
			return nil, err
		}
		s.domainOf = w.extent.header
	}
	if s.values != nil {
		return s.values, nil
	}
	ch, err := w.chunk(col)
	if err != nil {
		return nil, err
	}
	return ch.Dictionary(), nil
}

func (s *Scan) columnID(col int) schema.ColumnID {
	if t := s.Spec.Table; col == len(s.Spec.Columns) { // see runSeeker.column
		return t.Columns[t.SortedBy()[0]].ID
	}
	if s.Spec.Columns[col] == read.Locator {
		return segment.RowIDs.ID
	}
	return s.Spec.Table.Columns[s.Spec.Columns[col]].ID
}

// toLocators turns row IDs of a window of a segment into locators. rowOf returns the row of each in
// the row group, in ascending order.
func (w *window) toLocators(v *vector.Vector, rowOf func(int) int) {
	src := w.extent
	setLocators(v, src.id.Group, func(i int) schema.ShardID { return src.shardOf(w.start + rowOf(i)) })
}

// setLocators replaces row IDs by locators. It does not write to the memory of the IDs.
func setLocators(v *vector.Vector, g schema.GroupID, shardOf func(int) schema.ShardID) {
	ids := v.I64[:v.Len]
	*v = vector.Vector{Kind: vector.Bytes, Len: len(ids), Spans: make([]vector.Span, len(ids)), Arena: make([]byte, 0, len(ids)*(keys.RowOffset+mvcc.RowIDLen))}
	for i, id := range ids {
		at := len(v.Arena)
		v.Arena = keys.AppendRowPrefix(v.Arena, g, shardOf(i))
		v.Arena = binary.BigEndian.AppendUint64(v.Arena, uint64(id))
		v.Spans[i] = vector.Span{Off: uint32(at), Len: uint32(len(v.Arena) - at)}
	}
}

// readerOf returns the reader of a slot.
func (c *Source) readerOf(s *slot) (*segment.Reader, error) {
	var err error
	if s.reader == nil {
		s.reader, err = segment.NewReader(c.scan.Snap)
	}
	return s.reader, err
}

// chunk returns the chunk of a column of the scan.
func (w *window) chunk(col int) (*segment.Chunk, error) {
	c := w.source
	s := &c.slots[col]
	if s.header == w.extent.header && s.group == w.group {
		return &s.chunk, nil
	}
	s.header = nil
	if run := w.extent.run; run != nil {
		s.shared = true
		run.Chunk(c.scan.columnID(col), w.group, &s.chunk.Chunk)
	} else if c.first || c.seeksFew() && c.cache.Admits(w.extent.id, w.extent.header, c.scan.columnID(col), w.group) {
		s.shared = true
		if err := c.cache.Chunk(c.reader, w.extent.id, w.extent.header, c.scan.columnID(col), w.group, &s.chunk.Chunk); err != nil {
			return nil, err
		}
	} else {
		if s.shared {
			s.chunk, s.shared = segment.Chunk{}, false // its memory is the cache's
		}
		r, err := c.readerOf(s)
		if err != nil {
			return nil, err
		}
		if err := r.View(w.extent.id, w.extent.header, c.scan.columnID(col), w.group, &s.chunk); err != nil {
			return nil, err
		}
	}
	s.header, s.group = w.extent.header, w.group
	return &s.chunk, nil
}

func (w *window) decode(col, from, to int, out *vector.Vector) error {
	switch w.extent.kind {
	case fromSegment, fromVersions, fromRows, fromRecent: // the first follows below, and the others have no window
	case fromParts, fromSeries:
		if c := w.source; w.extent.kind == fromParts && len(c.packs) == 1 && len(c.gone) == 0 {
			p := &c.packs[0]
			return p.Decode(c.scan.Codec, c.scan.Spec.Columns[col], p.from+from, p.from+to, out)
		}
		v, err := w.join(col)
		if err == nil {
			w.source.slots[col].giveJoined(v, from, to, out)
		}
		return err
	case fromAdded:
		s, added := w.lend(col, out)
		*out = *s.picked.Copy(added, w.from+from, w.from+to)
		return nil
	}
	if w.picked != nil {
		return w.gather(col, w.picked[from:to], out)
	}
	ch, err := w.chunk(col)
	if err != nil {
		return err
	}
	s := &w.source.slots[col]
	if s.lent {
		*out, s.lent = s.spare, false
	}
	c := w.source
	first, last, without := 0, w.rows+len(w.hidden)-1, w.hidden
	if to-from < w.rows {
		var h, k int
		first, h = w.place(from)
		last, k = w.place(to - 1)
		without = w.hidden[h:k]
	}
	switch {
	case s.sums:
		ch.DecodeSums(w.from+first, w.from+last+1, without, out)
		return nil
	case s.runs:
		ch.DecodeRuns(w.from+first, w.from+last+1, without, out)
		return nil
	case s.decimals:
		ch.DecodeDecimals(w.from+first, w.from+last+1, out)
	default:
		ch.Decode(w.from+first, w.from+last+1, out)
	}
	if c.scan.Spec.Columns[col] == read.Locator {
		w.toLocators(out, func(i int) int { return w.from + first + i })
	}
	out.Remove(w.from+first, without)
	return nil
}

// decodeSel decodes the rows, one at least and in order: the stretch that holds them, from
// which it picks them, unless they are few.
func (w *window) decodeSel(col int, rows []uint16, out *vector.Vector) error {
	c := w.source
	switch w.extent.kind {
	case fromSegment, fromVersions, fromRows, fromRecent: // the first follows below, and the others have no window
	case fromParts, fromSeries:
		v, err := w.join(col)
		if err == nil {
			*out = *c.slots[col].picked.Select(v, rows)
		}
		return err
	case fromAdded:
		c.rows = c.rows[:0]
		for _, r := range rows {
			c.rows = append(c.rows, uint32(w.from)+uint32(r))
		}
		s, added := w.lend(col, out)
		*out = *s.picked.GatherAll(added, c.rows)
		return nil
	}
	if w.picked != nil {
		c.near = c.near[:0]
		for _, r := range rows {
			c.near = append(c.near, w.picked[r])
		}
		return w.gather(col, c.near, out)
	}
	ch, err := w.chunk(col)
	if err != nil {
		return err
	}
	first, h := w.place(int(rows[0]))
	last, _ := w.place(int(rows[len(rows)-1]))
	c.near = append(c.near[:0], rows...)
	if h == len(w.hidden) { // no hidden row follows, so all rows move by the same distance
		near, shift := c.near, uint16(h-first)
		for i := range near {
			near[i] += shift
		}
	} else {
		for i, r := range rows {
			for h < len(w.hidden) && int(w.hidden[h])-h <= w.from+int(r) {
				h++
			}
			c.near[i] = r + uint16(h-first)
		}
	}
	if c.scan.Spec.Columns[col] == read.Locator { // building a locator costs far more than finding its ID
		for i := range c.near {
			c.near[i] += uint16(w.from + first)
		}
		return w.gather(col, c.near, out)
	}
	s := &c.slots[col]
	own := out
	if s.lent {
		own = &s.spare
	}
	if ch.DecodeRows(w.from+first, c.near, own) {
		*out, s.lent = *own, false
		return nil
	}
	ch.Decode(w.from+first, w.from+last+1, &c.all)
	*out = *s.picked.Select(&c.all, c.near)
	return nil
}

// lend prepares out for a copy of rows that were added, since it is written again, and returns all of these.
func (w *window) lend(col int, out *vector.Vector) (_ *slot, added *vector.Vector) {
	c := w.source
	s := &c.slots[col]
	if !s.lent {
		s.spare, s.lent = *out, true
	}
	return s, w.extent.added[c.scan.Spec.Columns[col]]
}
