package packedindex

import (
	"errors"
	"slices"

	"github.com/dejaq/fasti/kv/column/encoding"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/kv/storage/segment"
	"github.com/dejaq/fasti/meta/schema"
)

// copyReader makes entries of the rows that a segment has of a shard.
type copyReader struct {
	*encoder
	reader *segment.Reader
	// bypassesCache suits a caller that reads each chunk once, and so would only displace others.
	bypassesCache bool
	// omitsRowKeys makes the entries end after their values, so that the columns of the row key are not read.
	omitsRowKeys bool

	id     segment.ID
	header *segment.Header // nil if there is no such segment, or if it lacks a column
	// number is that of the current shard in the header, and firstRow its first row in the segment.
	number, firstRow int
	groups           segment.Cursor

	// chunks has the first loadedColumns of the encoder's columns in the row group loaded, which is -1 for none.
	chunks                []columnReader
	loaded, loadedColumns int
	order                 []uint64
	rows                  []uint16
}

// columnReader holds one chunk of a column, which is either shared with the cache or read in place.
type columnReader struct {
	current *encoding.Chunk
	cached  encoding.Chunk
	// viewed is valid until the next call of inPlace. Both are nil until they are needed.
	viewed  *segment.Chunk
	inPlace *segment.Reader
}

func newCopyReader(x Index) (*copyReader, error) {
	e, err := newEncoder(x)
	if err != nil {
		return nil, err
	}
	reader, err := segment.NewReader(x.View)
	return &copyReader{encoder: e, reader: reader, chunks: make([]columnReader, len(e.ordinals))}, err
}

func (c *copyReader) close() (err error) {
	for i := range c.chunks {
		if r := c.chunks[i].inPlace; r != nil {
			err = errors.Join(err, r.Close())
		}
	}
	return errors.Join(err, c.reader.Close())
}

// moveTo makes a shard the current one. It returns nil if no segment has the shard with all needed columns.
func (c *copyReader) moveTo(p place) (*segment.Shard, error) {
	if id := (segment.ID{Group: p.group, Table: p.shard.Table, Block: segment.Block(c.Table, p.shard.Start)}); id != c.id {
		h, err := c.View.Segments().Find(c.reader, id)
		// A corrupt header looks like a missing one. The rows then report it, if they need the segment.
		if err != nil && !errors.Is(err, segment.ErrCorrupt) {
			return nil, err
		}
		if c.id, c.header, c.number, c.firstRow, c.loaded = id, nil, 0, 0, -1; err == nil && c.hasColumns(h) {
			c.header = h
		}
	}
	if c.header == nil || len(c.header.Shards) == 0 {
		return nil, nil
	}
	all := c.header.Shards
	for c.number > 0 && all[c.number].ID.Compare(p.shard) > 0 {
		c.number--
		c.firstRow -= int(all[c.number].Rows)
	}
	for c.number+1 < len(all) && all[c.number].ID.Compare(p.shard) < 0 {
		c.firstRow += int(all[c.number].Rows)
		c.number++
	}
	if all[c.number].ID != p.shard {
		return nil, nil
	}
	return &all[c.number], nil
}

// hasColumns reports whether a segment has the values of all columns that the entries are made of.
func (c *copyReader) hasColumns(h *segment.Header) bool {
	return !slices.ContainsFunc(c.ordinals, func(ordinal int) bool {
		_, ok := h.Column(c.columnID(ordinal))
		return !ok || ordinal != mvcc.RowID && c.Table.Columns[ordinal].Missing != nil && !h.HasDefaults
	})
}

func (c *copyReader) columnID(ordinal int) schema.ColumnID {
	if ordinal == mvcc.RowID {
		return segment.RowIDs.ID
	}
	return c.Table.Columns[ordinal].ID
}

// read replaces the entries of a batch by those of the current shard's rows at some positions, in the same order.
func (c *copyReader) read(dst *batch, positions []uint32) error {
	// The rows are visited in the order of the segment, so that each chunk is opened once.
	c.order = c.order[:0]
	for i, position := range positions {
		if position >= c.header.Shards[c.number].Rows {
			return corrupt("points beyond the rows of its shard")
		}
		c.order = append(c.order, uint64(position)<<32|uint64(i))
	}
	slices.Sort(c.order)
	columns, encode := len(c.ordinals), (*encoder).encode
	if c.omitsRowKeys {
		columns, encode = len(c.Keys), (*encoder).encodeValues
	}
	dst.arena, dst.spans = dst.arena[:0], slices.Grow(dst.spans[:0], len(positions))[:len(positions)]
	for rest := c.order; len(rest) > 0; rest = rest[len(c.rows):] {
		group, start := c.groups.Group(c.header, c.firstRow+int(rest[0]>>32))
		c.rows = c.rows[:0]
		for _, x := range rest {
			row := c.firstRow + int(x>>32) - start
			if row >= int(c.header.Groups[group].Rows) {
				break
			}
			c.rows = append(c.rows, uint16(row))
		}
		if err := c.load(group, columns); err != nil {
			return err
		}
		for i := range columns {
			c.chunks[i].current.Gather(c.rows, &c.columns[i])
		}
		for i := range c.rows {
			dst.spans[uint32(rest[i])] = encode(c.encoder, dst, i)
		}
	}
	return nil
}

// load opens the chunks of the first columns in a row group.
func (c *copyReader) load(group, columns int) error {
	if c.loaded == group && c.loadedColumns >= columns {
		return nil
	}
	c.loaded = -1
	for i, ordinal := range c.ordinals[:columns] {
		column := &c.chunks[i]
		// The lookup of a row needs its key too, so those columns always belong in the cache.
		if err := c.loadColumn(column, c.columnID(ordinal), group, i >= len(c.Keys)); err != nil {
			return err
		}
		if !c.fits(column.current, ordinal) {
			return segment.ErrCorrupt
		}
	}
	c.loaded, c.loadedColumns = group, columns
	return nil
}

func (c *copyReader) loadColumn(dst *columnReader, id schema.ColumnID, group int, isRowKey bool) (err error) {
	if cache := c.View.Segments(); !c.bypassesCache && (isRowKey || cache.Admits(c.id, c.header, id, group)) {
		dst.current = &dst.cached
		return cache.Chunk(c.reader, c.id, c.header, id, group, dst.current)
	}
	if dst.inPlace == nil {
		reader, err := segment.NewReader(c.View)
		if err != nil {
			return err
		}
		dst.inPlace, dst.viewed = reader, new(segment.Chunk)
	}
	dst.current = &dst.viewed.Chunk
	return dst.inPlace.View(c.id, c.header, id, group, dst.viewed)
}

func (c *copyReader) fits(chunk *encoding.Chunk, ordinal int) bool {
	if ordinal == mvcc.RowID {
		return chunk.Kind() == vector.Int64
	}
	return chunk.Kind() == vector.KindOf(c.Table.Columns[ordinal].Type)
}
