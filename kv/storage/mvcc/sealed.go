package mvcc

import (
	"encoding/binary"
	"errors"
	"math"
	"slices"

	"github.com/dejaq/fasti/kv/column/encoding"
	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/storage/segment"
	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/meta/schema"
)

// Sealed is a part whose rows are in a segment: what the store has in the place of a part then.
type Sealed struct {
	Rows  int     // 1 … PartRows
	Block int64   // of the segment
	Last  uint64  // id of the last row, in a table without a primary key
	Key   PartKey // of others: their rows are never scattered
	// First is the first row, among those of the shard in the segment. Scattered says that they
	// are not in the order of their ids: then it means nothing.
	First     uint32
	Scattered bool
	// Column is the last column that the rows have; others were added later.
	Column schema.ColumnID
	// Positions is nil, or the result of Parts.PositionsOf for scattered rows.
	Positions []byte
}

const (
	sealedFormat      = 2
	sealedKeyedFormat = 4 // of a table with a primary key
	positionsFormat   = 5 // sealedFormat followed by Positions
	sealedLen         = 1 + 4 + 8 + 8 + 4 + 2
	sealedKeyedLen    = 1 + 4 + 8 + 4 + 2 // without the key
	scattered         = math.MaxUint32    // in the place of First
)

// LacksPositions reports whether finding the part's rows takes a pass over all row IDs of its shard.
func (s *Sealed) LacksPositions() bool { return s.Scattered && s.Positions == nil }

// Append appends the encoded form.
func (s *Sealed) Append(dst []byte) []byte {
	if len(s.Key.Columns) > 0 {
		dst = binary.LittleEndian.AppendUint32(append(dst, sealedKeyedFormat), uint32(s.Rows))
		dst = binary.LittleEndian.AppendUint64(dst, uint64(s.Block))
		dst = binary.LittleEndian.AppendUint32(dst, s.First)
		return s.Key.append(binary.LittleEndian.AppendUint16(dst, uint16(s.Column)))
	}
	format := byte(sealedFormat)
	if s.Positions != nil {
		format = positionsFormat
	}
	dst = binary.LittleEndian.AppendUint32(append(dst, format), uint32(s.Rows))
	dst = binary.LittleEndian.AppendUint64(dst, uint64(s.Block))
	dst = binary.LittleEndian.AppendUint64(dst, s.Last)
	first := s.First
	if s.Scattered {
		first = scattered
	}
	dst = binary.LittleEndian.AppendUint32(dst, first)
	return append(binary.LittleEndian.AppendUint16(dst, uint16(s.Column)), s.Positions...)
}

// isSealed reports whether an encoded part is a Sealed.
func isSealed(b []byte) bool {
	return len(b) > 0 && (b[0] == sealedFormat || b[0] == sealedKeyedFormat || b[0] == positionsFormat)
}

// decodeSealed decodes what Append appended; the key of the last row and the positions alias it.
func decodeSealed(b []byte) (s Sealed, err error) {
	keyed := len(b) > sealedKeyedLen && b[0] == sealedKeyedFormat
	if len(b) > sealedLen && b[0] == positionsFormat {
		s.Positions = b[sealedLen:]
	} else if !keyed && (len(b) != sealedLen || b[0] == positionsFormat) {
		return s, &CorruptError{0, "sealed part of another length"}
	}
	s.Rows, s.Block = int(binary.LittleEndian.Uint32(b[1:])), int64(binary.LittleEndian.Uint64(b[5:]))
	rest := b[13:]
	if !keyed {
		s.Last, rest = binary.LittleEndian.Uint64(rest), rest[8:]
	}
	s.First, s.Column = binary.LittleEndian.Uint32(rest), schema.ColumnID(binary.LittleEndian.Uint16(rest[4:]))
	if keyed && s.Key.decode(rest[6:]) != len(rest)-6 {
		return s, &CorruptError{sealedKeyedLen, "key of a sealed part"}
	}
	s.Scattered = !keyed && s.First == scattered
	if s.Rows == 0 || s.Rows > PartRows {
		return s, &CorruptError{1, "rows of a sealed part"}
	}
	return s, nil
}

// HasSealed reports whether some rows of a shard are in a segment alone.
func HasSealed(r store.Reader, g schema.GroupID, shard schema.ShardID) (found bool, err error) {
	from, to := keys.ShardBounds(g, shard)
	it, err := r.NewIter(&store.IterOptions{LowerBound: PartBound(from), UpperBound: PartBound(to)})
	if err != nil {
		return false, err
	}
	defer func() { err = errors.Join(err, it.Close()) }()
	for ok := it.First(); ok && !found; ok = it.Next() {
		v, err := it.ValueAndErr()
		if err != nil {
			return false, err
		}
		found = len(v) > partValueLen && isSealed(v[partValueLen:])
	}
	return found, it.Error()
}

// FirstSealed returns the first part of a shard if that is sealed, and otherwise nil. It does not read
// the segment. The result is valid until the next call.
func (p *Parts) FirstSealed(g schema.GroupID, shard schema.ShardID) (*Sealed, error) {
	from, to := keys.ShardBounds(g, shard)
	p.group = p.group[:0]
	if p.it.SetBounds(PartBound(from), PartBound(to)); !p.it.First() {
		return nil, p.it.Error()
	}
	v, err := p.it.ValueAndErr()
	if err != nil || len(v) <= partValueLen || !isSealed(v[partValueLen:]) {
		return nil, err
	}
	ref, err := decodeSealed(v[partValueLen:])
	return &ref, err
}

// sealedRows are the rows of a part in a segment.
type sealedRows struct {
	segments *segments // nil: the part has its columns itself
	header   *segment.Header
	id       segment.ID
	column   schema.ColumnID // the last one that the rows have
	first    int             // row of the segment, unless they are scattered
	// Of scattered rows: where each is in the segment; and once several were decoded, the same
	// rising, and which of these each row has.
	rows, places, order []uint32

	// The rest is for tables without a primary key.
	ref                 Sealed // its Positions are valid until the iterator moves
	shardRow, shardRows int    // where the segment has the part's shard
	isLocated           bool   // Part.ids and the fields above are set
	isUnverified        bool   // rows comes from stored positions, which may be out of date
	hasOpenPositions    bool   // segments.stored describes this part
}

// segments reads sealed parts. It belongs to a Parts.
type segments struct {
	reader *segment.Reader
	cache  *segment.Cache
	id     segment.ID
	header *segment.Header
	chunks []*chunkOf // by column: the row groups that were read last
	// headers are those that were found last: what the reader sees does not change.
	headers map[segment.ID]*segment.Header

	// shard is the number of the shard that was found last, and row its first row.
	shard, row int
	byID       idIndex
	stored     storedPositions
	ids        vector.Vector
	part       vector.Vector
	near       segment.Cursor
}

// headersMost bounds the headers that one reader of sealed parts keeps.
const headersMost = 64

// chunkOf is a column of a row group.
type chunkOf struct {
	header *segment.Header
	group  int
	encoding.Chunk
}

func (p *Part) firstID() uint64 { return binary.BigEndian.Uint64(p.Locator[keys.RowOffset:]) }

// loadSealed makes p the rows that b names, of the shard in p's locator. It reads no column of the
// segment, so rows with IDs cannot be used before locate.
func (p *Part) loadSealed(s *segments, b []byte) error {
	ref, err := decodeSealed(b)
	if err != nil {
		return err
	}
	g, shard := schema.GroupID(binary.BigEndian.Uint32(p.Locator)), keys.Shard(p.Locator[keys.RowOffset-keys.ShardLen:])
	if err := s.find(segment.ID{Group: g, Table: shard.Table, Block: ref.Block}, shard); err != nil {
		return err
	}
	p.rows, p.n = ref.Rows, 0
	p.keyed.take(&ref.Key)
	p.sealed = sealedRows{segments: s, header: s.header, id: s.id, column: ref.Column, rows: p.sealed.rows[:0], places: p.sealed.places[:0], order: p.sealed.order[:0]}
	r := &p.sealed
	r.shardRow, r.shardRows, r.isLocated = s.row, int(s.header.Shards[s.shard].Rows), len(ref.Key.Columns) > 0
	if r.first = s.row; !ref.Scattered {
		r.first += int(ref.First)
	}
	if !r.isLocated {
		r.ref = ref
	}
	if r.first+ref.Rows > r.shardRow+r.shardRows {
		return &CorruptError{0, "sealed part behind the rows of its shard"}
	}
	return nil
}

// rise fills places and order.
func (r *sealedRows) rise() {
	at := make([]uint64, len(r.rows))
	for i, row := range r.rows {
		at[i] = uint64(row)<<32 | uint64(i)
	}
	slices.Sort(at)
	r.places, r.order = r.places[:0], slices.Grow(r.order[:0], len(at))[:len(at)]
	for i, x := range at {
		r.places, r.order[uint32(x)] = append(r.places, uint32(x>>32)), uint32(i)
	}
}

// decodeSealed is Decode of a column that a segment has.
func (p *Part) decodeSealed(col schema.ColumnID, kind vector.Kind, from, to int, out *vector.Vector) error {
	r := &p.sealed
	if len(r.rows) == 0 {
		return r.segments.decode(r, col, kind, r.first+from, r.first+to, out)
	}
	if err := p.verifyPositions(from, to); err != nil {
		return err
	}
	if to-from == 1 {
		at := int(r.rows[from])
		return r.segments.decode(r, col, kind, at, at+1, out)
	}
	if len(r.places) == 0 {
		r.rise()
	}
	all := vector.NewBuilder(kind)
	var rows []uint16
	for s, i := r.segments, 0; i < len(r.places); {
		group, first := s.near.Group(r.header, int(r.places[i]))
		end := uint32(first) + r.header.Groups[group].Rows
		for rows = rows[:0]; i < len(r.places) && r.places[i] < end; i++ {
			rows = append(rows, uint16(int(r.places[i])-first))
		}
		c, err := s.chunk(r, col, group)
		if err != nil {
			return err
		}
		if c.Kind() != kind {
			return &CorruptError{0, "column of another kind in a segment"}
		}
		c.Gather(rows, &s.part)
		if err := all.Append(&vector.Batch{Len: len(rows), Cols: []*vector.Vector{&s.part}}); err != nil {
			return err
		}
	}
	*out = *new(vector.Scratch).GatherAll(all.Columns()[0], r.order[from:to])
	return nil
}

// prefetch prepares for columns of one row to be decoded.
func (p *Part) prefetch(c *Codec, ordinals []int, row int) error {
	r := &p.sealed
	if r.segments == nil || len(r.rows) > 0 {
		return nil
	}
	group, first := r.segments.near.Group(r.header, r.first+row)
	for _, o := range ordinals {
		if id := c.table.Columns[o].ID; id <= r.column {
			if _, err := r.segments.chunk(r, id, group); err != nil {
				return err
			}
		}
	}
	for _, c := range r.segments.chunks {
		if c.header == r.header && c.group == group {
			c.Prefetch(r.first + row - first)
		}
	}
	return nil
}

// close leaves s its memory, but nothing of the cache's.
func (s *segments) close() error {
	r := s.reader
	if r == nil {
		return nil
	}
	s.reader, s.header, s.byID.header = nil, nil, nil
	s.stored.ids = s.stored.ids.Spare()
	clear(s.headers)
	for _, c := range s.chunks {
		*c = chunkOf{Chunk: c.Spare()}
	}
	return r.Close()
}

// open makes s read segments as it sees the store, unless it does.
func (s *segments) open(r *View, it *store.Iterator) error {
	if s.reader != nil {
		return nil
	}
	c, err := store.CloneIter(it)
	if err != nil {
		return err
	}
	s.reader, s.cache = segment.ReaderOf(c), r.Segments()
	if s.headers == nil {
		s.headers = map[segment.ID]*segment.Header{}
	}
	return nil
}

// find moves to a shard of a segment.
func (s *segments) find(id segment.ID, shard schema.ShardID) error {
	if s.header == nil || s.id != id {
		h := s.headers[id]
		if h == nil {
			var err error
			if h, err = s.cache.Find(s.reader, id); err != nil {
				return errors.Join(&CorruptError{0, "the segment of a sealed part is not there"}, err)
			}
			if len(s.headers) == headersMost {
				clear(s.headers)
			}
			s.headers[id] = h
		}
		s.id, s.header, s.shard, s.row = id, h, 0, 0
	}
	all := s.header.Shards
	if s.shard == len(all) || all[s.shard].ID.Compare(shard) > 0 {
		s.shard, s.row = 0, 0
	}
	for ; s.shard < len(all) && all[s.shard].ID != shard; s.shard++ {
		s.row += int(all[s.shard].Rows)
	}
	if s.shard == len(all) {
		return &CorruptError{0, "the segment does not have the shard of a sealed part"}
	}
	return nil
}

// anyKind stands for the kind of a column that is not known.
const anyKind vector.Kind = math.MaxUint8

// decode gives rows [from, to) of a column of a segment in out, which may alias what is read
// until another row group of the column is.
func (s *segments) decode(r *sealedRows, col schema.ColumnID, kind vector.Kind, from, to int, out *vector.Vector) error {
	var all *vector.Builder // of several row groups
	for from < to {
		group, first := s.near.Group(r.header, from)
		end := min(to, first+int(r.header.Groups[group].Rows))
		c, err := s.chunk(r, col, group)
		if err != nil {
			return err
		}
		c.Decode(from-first, end-first, out)
		if kind == anyKind {
			kind = out.Kind
		} else if out.Kind != kind {
			return &CorruptError{0, "column of another kind in a segment"}
		}
		if all == nil && end == to {
			return nil
		}
		if all == nil {
			all = vector.NewBuilder(kind)
		}
		if err := all.Append(&vector.Batch{Len: end - from, Cols: []*vector.Vector{out}}); err != nil {
			return err
		}
		from = end
	}
	*out = *all.Columns()[0]
	return nil
}

func (s *segments) chunk(r *sealedRows, col schema.ColumnID, group int) (*chunkOf, error) {
	for len(s.chunks) <= int(col) {
		s.chunks = append(s.chunks, new(chunkOf))
	}
	c := s.chunks[col]
	if c.header != r.header || c.group != group {
		c.header = nil
		if err := s.cache.Chunk(s.reader, r.id, r.header, col, group, &c.Chunk); err != nil {
			return nil, errors.Join(&CorruptError{0, "a column of a sealed part is not there"}, err)
		}
		c.header, c.group = r.header, group
	}
	return c, nil
}
