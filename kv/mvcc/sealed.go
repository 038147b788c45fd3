package mvcc

import (
	"cmp"
	"encoding/binary"
	"errors"
	"math"
	"slices"

	"github.com/dejaq/fasti/kv/encoding"
	"github.com/dejaq/fasti/kv/keys"
	"github.com/dejaq/fasti/kv/segment"
	"github.com/dejaq/fasti/kv/store"
	"github.com/dejaq/fasti/kv/vector"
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
}

const (
	sealedFormat      = 2
	sealedKeyedFormat = 4 // of a table with a primary key
	sealedLen         = 1 + 4 + 8 + 8 + 4 + 2
	sealedKeyedLen    = 1 + 4 + 8 + 4 + 2 // without the key
	scattered         = math.MaxUint32    // in the place of First
)

// Append appends the encoded form.
func (s *Sealed) Append(dst []byte) []byte {
	if len(s.Key.Columns) > 0 {
		dst = binary.LittleEndian.AppendUint32(append(dst, sealedKeyedFormat), uint32(s.Rows))
		dst = binary.LittleEndian.AppendUint64(dst, uint64(s.Block))
		dst = binary.LittleEndian.AppendUint32(dst, s.First)
		return s.Key.append(binary.LittleEndian.AppendUint16(dst, uint16(s.Column)))
	}
	dst = binary.LittleEndian.AppendUint32(append(dst, sealedFormat), uint32(s.Rows))
	dst = binary.LittleEndian.AppendUint64(dst, uint64(s.Block))
	dst = binary.LittleEndian.AppendUint64(dst, s.Last)
	first := s.First
	if s.Scattered {
		first = scattered
	}
	dst = binary.LittleEndian.AppendUint32(dst, first)
	return binary.LittleEndian.AppendUint16(dst, uint16(s.Column))
}

// isSealed reports whether an encoded part is a Sealed.
func isSealed(b []byte) bool {
	return len(b) > 0 && (b[0] == sealedFormat || b[0] == sealedKeyedFormat)
}

// decodeSealed decodes what Append appended; the key of the last row aliases it.
func decodeSealed(b []byte) (s Sealed, err error) {
	keyed := len(b) > sealedKeyedLen && b[0] == sealedKeyedFormat
	if !keyed && len(b) != sealedLen {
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

// Unsealed reports whether the first part with rows in the half-open range [from, to) of row keys,
// which end as bounds do, has them itself.
func (p *Parts) Unsealed(from, to []byte) (bool, error) {
	p.it.SetBounds(PartBound(from), PartBound(to))
	if !p.it.First() {
		return true, p.it.Error()
	}
	v, err := p.it.ValueAndErr()
	return err == nil && !(len(v) > partValueLen && isSealed(v[partValueLen:])), err
}

// Appended reports whether rows have only been appended to a shard since a segment became its only
// copy. It then returns the bound of row keys at which the new rows begin, and the rows before that
// bound are exactly those of the segment. Otherwise, and for a table with a primary key, it returns nil.
func (p *Parts) Appended(id segment.ID, sh *segment.Shard) (bound []byte, err error) {
	from, to := keys.ShardBounds(id.Group, sh.ID)
	p.it.SetBounds(PartBound(from), PartBound(to))
	rows := 0
	for ok := p.it.First(); ok; ok = p.it.Next() {
		ref, ts, sealed, err := p.sealedByID()
		// A part that is newer than the header refers to a later generation of the segment.
		if err != nil || !sealed || ref.Block != id.Block || ts > min(p.at, sh.LastTS) {
			return nil, err
		}
		// Sealed parts refer to distinct rows of the segment, so equal counts mean equal rows.
		if rows += ref.Rows; rows == int(sh.Rows) {
			bound = keys.AppendEnd(binary.BigEndian.AppendUint64(keys.AppendRowPrefix(nil, id.Group, sh.ID), ref.Last+1))
			if unchanged, err := p.Alone(from, bound); !unchanged || err != nil {
				return nil, err
			}
			return bound, nil
		}
	}
	return nil, p.it.Error()
}

// sealedByID decodes the part under the iterator if it is a sealed part of a table without a primary
// key. Unlike load, it does not read the segment.
func (p *Parts) sealedByID() (ref Sealed, ts schema.Timestamp, ok bool, err error) {
	v, err := p.it.ValueAndErr()
	if err != nil || len(v) <= partValueLen || v[partValueLen] != sealedFormat {
		return ref, 0, false, err
	}
	ref, err = decodeSealed(v[partValueLen:])
	return ref, schema.Timestamp(binary.LittleEndian.Uint64(v)), err == nil, err
}

// skipSealedBefore moves past the part under the iterator if it is sealed and ends before p.after.
// Next would skip that part too, but only after loading it, which sorts all row IDs of its shard.
func (p *Parts) skipSealedBefore() {
	// An error is left to Next, which reads the same value.
	ref, _, sealed, _ := p.sealedByID()
	if sealed && len(p.after) == keys.RowOffset+RowIDLen && ref.Last < binary.BigEndian.Uint64(p.after[keys.RowOffset:]) {
		p.valid, p.after = p.it.Next(), nil
	}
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

	// The shard that was found last, and of scattered rows all its ids, sorted.
	shard  int
	row    int
	ids    vector.Vector
	sorted []numbered
	spare  []numbered // of sort
	part   vector.Vector
	near   segment.Cursor
}

// headersMost bounds the headers that one reader of sealed parts keeps.
const headersMost = 64

// chunkOf is a column of a row group.
type chunkOf struct {
	header *segment.Header
	group  int
	encoding.Chunk
}

// numbered is a row of a shard with its row id.
type numbered struct {
	id  uint64
	row uint32
}

func (p *Part) firstID() uint64 { return binary.BigEndian.Uint64(p.Locator[keys.RowOffset:]) }

// loadSealed makes p the rows that b names, of the shard in p's locator.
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
	if ref.Scattered {
		return p.gather(s, ref.Last)
	}
	p.sealed.first = s.row + int(ref.First)
	if int(ref.First)+ref.Rows > int(s.header.Shards[s.shard].Rows) {
		return &CorruptError{0, "sealed part behind the rows of its shard"}
	}
	if len(ref.Key.Columns) > 0 {
		return nil
	}
	if err := s.decode(&p.sealed, 0, vector.Int64, p.sealed.first, p.sealed.first+p.rows, &p.ids); err != nil {
		return err
	}
	if p.checkIDs() != nil || uint64(p.ids.I64[0]) != p.firstID() || uint64(p.ids.I64[p.rows-1]) != ref.Last {
		// The segment was sorted again after the part was written, because the table's order changed.
		// gather finds the rows by their IDs, and reports corruption if they are missing.
		return p.gather(s, ref.Last)
	}
	return nil
}

// gather finds the rows of p, whose ids go up to last, among all of the shard.
func (p *Part) gather(s *segments, last uint64) error {
	if len(s.sorted) == 0 {
		n := int(s.header.Shards[s.shard].Rows)
		if n < p.rows {
			return &CorruptError{0, "sealed part behind the rows of its shard"}
		}
		if err := s.decode(&p.sealed, 0, vector.Int64, s.row, s.row+n, &s.ids); err != nil {
			return err
		}
		s.sort(s.ids.I64[:n])
	}
	from, _ := slices.BinarySearchFunc(s.sorted, p.firstID(), func(n numbered, id uint64) int { return cmp.Compare(n.id, id) })
	if len(s.sorted) < from+p.rows || s.sorted[from].id != p.firstID() || s.sorted[from+p.rows-1].id != last {
		return &CorruptError{0, "sealed part of other rows"}
	}
	p.ids = vector.Vector{Kind: vector.Int64, Len: p.rows, I64: p.ids.I64}
	ids := growTo(&p.ids.I64, p.rows)
	for i, r := range s.sorted[from : from+p.rows] {
		ids[i] = int64(r.id)
		p.sealed.rows = append(p.sealed.rows, uint32(s.row)+r.row)
	}
	return p.checkIDs()
}

// sort fills sorted with the rows that have ids: 11 bits of them at a time, from the lowest on.
func (s *segments) sort(ids []int64) {
	first := uint64(slices.Min(ids))
	span := uint64(slices.Max(ids)) - first
	s.sorted, s.spare = slices.Grow(s.sorted[:0], len(ids)), slices.Grow(s.spare[:0], len(ids))[:len(ids)]
	for i, id := range ids {
		s.sorted = append(s.sorted, numbered{uint64(id), uint32(i)})
	}
	const digits = 1 << 11
	for shift := 0; span>>shift > 0; shift += 11 {
		var from [digits + 1]int
		for _, n := range s.sorted {
			from[(n.id-first)>>shift%digits+1]++
		}
		for i := range digits {
			from[i+1] += from[i]
		}
		for _, n := range s.sorted {
			digit := (n.id - first) >> shift % digits
			s.spare[from[digit]] = n
			from[digit]++
		}
		s.sorted, s.spare = s.spare, s.sorted
	}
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
	if to-from == 1 {
		at := int(r.rows[from])
		return r.segments.decode(r, col, kind, at, at+1, out)
	}
	if len(r.places) == 0 {
		r.rise()
	}
	all := vector.NewBuilder(kind)
	var rows []uint32
	for i := 0; i < len(r.places); {
		group, first := r.header.Group(int(r.places[i]))
		end := uint32(first) + r.header.Groups[group].Rows
		lo := r.places[i]
		rows = rows[:0]
		for ; i < len(r.places) && r.places[i] < end; i++ {
			rows = append(rows, r.places[i]-lo)
		}
		if err := r.segments.decode(r, col, kind, int(lo), int(r.places[i-1])+1, &r.segments.part); err != nil {
			return err
		}
		if err := all.AppendRows([]*vector.Vector{&r.segments.part}, rows); err != nil {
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
	s.reader, s.header = nil, nil
	clear(s.headers)
	for _, c := range s.chunks {
		*c = chunkOf{Chunk: c.Spare()}
	}
	return r.Close()
}

// open makes s read segments as it sees the store, unless it does.
func (s *segments) open(r store.Reader, it *store.Iterator) error {
	if s.reader != nil {
		return nil
	}
	c, err := store.CloneIter(it)
	if err != nil {
		return err
	}
	s.reader, s.cache = segment.ReaderOf(c), segment.CacheOf(r)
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
		s.id, s.header, s.shard, s.row, s.sorted = id, h, 0, 0, s.sorted[:0]
	}
	all := s.header.Shards
	if s.shard == len(all) || all[s.shard].ID.Compare(shard) > 0 {
		s.shard, s.row, s.sorted = 0, 0, s.sorted[:0]
	}
	for ; s.shard < len(all) && all[s.shard].ID != shard; s.shard++ {
		s.row, s.sorted = s.row+int(all[s.shard].Rows), s.sorted[:0]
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
