package colscan

import (
	"bytes"
	"encoding/binary"
	"math"
	"slices"

	"github.com/dejaq/fasti/kv/column/encoding"
	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/scan/head"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/kv/storage/segment"
	"github.com/dejaq/fasti/meta/schema"
)

// This file reads a changed shard as its segment plus its head (package head).

const (
	// maxOwnRows bounds the writes of the scan's transaction that are laid over a head, because each scan decodes them.
	maxOwnRows = 64
	// Reading a row from parts and versions costs about 1/loadFactor of loading it.
	loadFactor = 8
	// usualSeries is the guess for a table whose number of series is unknown.
	usualSeries = 64
	// keptViews is how many views a closed Source keeps.
	keptViews = 128
)

// headUse says what a unit uses heads for.
type headUse uint8

const (
	noHeads headUse = iota
	readHeads
	// skipByHeads is for a scan of all series from some time on, which only learns which parts are too early.
	skipByHeads
)

// headReads is a Source's state for the heads of the current unit.
type headReads struct {
	use headUse
	// of has the view of each shard, or nil. They are the first used ones of views.
	of    []*head.View
	views []*head.View
	used  int
	// leads is seeker.leads as the unit began, to which the cursors refer.
	leads []vector.Datum
	// pieceRows is how many rows the next piece has under BestFirst.
	pieceRows int

	// The rest is scratch memory.
	columns        []int
	builders       []*vector.Builder
	ids            *vector.Builder
	chunk          encoding.Chunk
	series, number vector.Vector
	hidden         []uint16
}

// spare returns what a closed Source keeps.
func (h *headReads) spare() headReads {
	h.dropViews()
	clear(h.views[min(len(h.views), keptViews):])
	return headReads{
		of: h.of[:0], views: h.views[:min(len(h.views), keptViews)], columns: h.columns, builders: h.builders[:0], ids: h.ids,
		number: h.number, hidden: h.hidden,
	}
}

// dropViews lets go of the heads of the last unit.
func (h *headReads) dropViews() {
	for _, v := range h.views[:min(h.used+1, len(h.views))] { // a failed Read may have set one more
		v.Reset()
	}
	clear(h.of)
	h.of, h.used = h.of[:0], 0
}

// beginHeads decides what the next unit uses heads for.
func (c *Source) beginHeads() {
	h, codec := &c.heads, c.scan.Codec
	h.dropViews()
	h.use, h.leads, h.pieceRows = noHeads, c.seeker.leads, firstHeadPiece
	switch {
	case c.scan.Env.Heads == nil || !head.Supports(codec) || !readsSegments(c.scan.Spec, codec):
	case c.seeker.ranges != nil:
		h.use = readHeads
	case codec.RowID() && c.own == nil && c.times.column >= 0 && c.times.lo != math.MinInt64:
		h.use = skipByHeads
	}
}

// headOf returns the view of a shard's head, or nil. own has the transaction's writes in the shard.
func (c *Source) headOf(key head.Key, copied *segment.Shard, own *mvcc.Overlay) (*head.View, error) {
	h, s := &c.heads, &c.scan
	if h.use == noHeads || len(own.Entries()) > maxOwnRows || h.use == skipByHeads && c.times.lo <= key.Shard.Start {
		return nil, nil
	}
	q := head.Query{Key: key, Codec: s.Codec, At: s.At, Copied: copied, Waste: loadFactor * loadFactor}
	if h.use == readHeads {
		q.Columns, q.Waste, q.HasLeads, q.MayLoad = s.Spec.Columns, loadFactor, h.leads != nil, true
	}
	if s.IsSeries { // it would read only the keys of its series
		q.Waste = int64(max(s.Spec.Series, 1))
		if s.Spec.Series == 0 {
			q.Waste = usualSeries
		}
	}
	if own != nil && s.Codec.RowID() {
		h.columns = append(append(h.columns[:0], q.Columns...), mvcc.RowID)
		q.Columns = h.columns
	}
	if h.used == len(h.views) {
		h.views = append(h.views, new(head.View))
	}
	v := h.views[h.used]
	if !s.Env.Heads.Read(&q, v) {
		return nil, nil
	}
	if h.used++; own != nil {
		return v, v.Overlay(own)
	}
	return v, nil
}

// appendHead adds the extents of a shard that has a head. base says where the segment has the shard.
func (c *Source) appendHead(dst []extent, v *head.View, base extent, shard schema.ShardID) []extent {
	first := len(dst)
	if v.HasBase() {
		base.at, base.end, base.head, base.layer = base.shard.row, base.shard.end(base.header), v, head.Base
		dst = append(dst, base)
	}
	for layer := range v.Layers() {
		switch rows, run := v.Layer(layer); {
		case rows == 0:
		case run == nil:
			e := extent{kind: fromRecent, id: base.id, head: v, layer: layer, shardID: shard}
			if c.runs.pieceRows > 0 {
				dst = append(dst, e)
			} else { // the recent rows of many shards then share a morsel
				c.added = append(c.added, e)
			}
		case !run.Header.Shards[0].Times.Miss(c.times.lo, c.times.hi):
			dst = append(dst, extent{kind: fromSegment, id: base.id, header: run.Header, run: run, end: rows, head: v, layer: layer})
		}
	}
	// The upper layers usually have the latest rows, and those let the caller exclude the others.
	if c.runs.pieceRows > 0 && c.scan.Spec.Order.Desc {
		slices.Reverse(dst[first:])
	}
	if len(dst) == first {
		// This empty extent keeps the parts before the shard from being joined with those after it.
		dst = append(dst, extent{kind: fromAdded})
	}
	return dst
}

// appendLaterParts adds the extent of a shard's rows in [from, to). It leaves out the first ones if a view,
// which may be nil, shows that those are too early.
func (c *Source) appendLaterParts(dst []extent, v *head.View, from, to []byte) []extent {
	if v != nil {
		least := keys.AppendEnd(binary.BigEndian.AppendUint64(bytes.Clone(from[:keys.RowOffset]), v.LeastID(c.times.lo)))
		if bytes.Compare(from, least) < 0 {
			from = least
		}
	}
	return append(dst, extent{kind: fromParts, from: from, to: to})
}

// hiddenByHead is hiddenIn for the base or a run of a head. The result is valid until the next call.
func (w *window) hiddenByHead(from, to int) ([]uint16, error) {
	c, e := w.source, &w.extent
	if !e.head.MayHide(e.layer) {
		return nil, nil
	}
	h, t := &c.heads, c.scan.Spec.Table
	h.hidden = h.hidden[:0]
	for ; from < to; from += vector.MaxRows {
		end := min(to, from+vector.MaxRows)
		var err error
		if c.scan.Codec.RowID() {
			err = w.decodeStored(segment.RowIDs.ID, from, end, &h.number)
		} else if err = w.decodeStored(t.Columns[t.Time].ID, from, end, &h.number); err == nil {
			err = w.decodeStored(t.Columns[t.Key[0]].ID, from, end, &h.series)
		}
		if err != nil {
			return nil, err
		}
		h.hidden = e.head.AppendHidden(h.hidden, e.layer, from, &h.series, &h.number)
	}
	return h.hidden, nil
}

// decodeStored decodes rows [from, to) of the window's row group in a column that the scan need not have.
func (w *window) decodeStored(column schema.ColumnID, from, to int, out *vector.Vector) error {
	c, e := w.source, &w.extent
	if e.run != nil {
		e.run.Chunk(column, w.group, &c.heads.chunk)
	} else if err := c.cache.Chunk(c.reader, e.id, e.header, column, w.group, &c.heads.chunk); err != nil {
		return err
	}
	c.heads.chunk.Decode(from, to, out)
	return nil
}
