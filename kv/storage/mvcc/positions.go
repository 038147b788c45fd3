package mvcc

import (
	"encoding/binary"
	"errors"
	"slices"
	"sort"

	"github.com/dejaq/fasti/kv/column/encoding"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/storage/segment"
)

// This file finds the rows of a sealed part in a table without a primary key. A part is a range of
// row IDs, and sorting has scattered those rows over the whole shard. If the table has index entries,
// single rows are fetched often, so the part stores their positions. Otherwise that would not repay
// the space, and one pass over the shard's row IDs finds them.

// passesBeforeSort is for how many parts of a shard a reader passes over all row IDs. It then sorts
// them, which costs about as much again and serves all other parts.
const passesBeforeSort = 8

// encodePositions returns Sealed.Positions for ascending row IDs and their positions in the shard.
func encodePositions(ids, positions []int64) []byte {
	var e encoding.Encoder
	b := e.Append(make([]byte, 4), &vector.Vector{Kind: vector.Int64, Len: len(ids), I64: ids})
	binary.LittleEndian.PutUint32(b, uint32(len(b)-4))
	return e.AppendIDs(b, &vector.Vector{Kind: vector.Int64, Len: len(positions), I64: positions})
}

// splitPositions returns the two chunks of Sealed.Positions.
func splitPositions(b []byte) (ids, positions []byte, err error) {
	if len(b) < 4 || uint64(binary.LittleEndian.Uint32(b)) > uint64(len(b)-4) {
		return nil, nil, &CorruptError{sealedLen, "short positions of a sealed part"}
	}
	end := 4 + int(binary.LittleEndian.Uint32(b))
	return b[4:end], b[end:], nil
}

// decodePositions is the inverse of encodePositions. It reuses the memory of both slices.
func decodePositions(b []byte, ids, positions []int64) (_, _ []int64, err error) {
	first, second, err := splitPositions(b)
	if err != nil {
		return nil, nil, err
	}
	if ids, err = encoding.DecodeIDs(ids, first); err == nil {
		positions, err = encoding.DecodeIDs(positions, second)
	}
	if err != nil || len(ids) != len(positions) {
		return nil, nil, &CorruptError{sealedLen, "damaged positions of a sealed part"}
	}
	return ids, positions, nil
}

// locate finds the IDs and the positions of the rows of a sealed part that has just been loaded.
func (p *Part) locate() (err error) {
	r := &p.sealed
	if r.segments == nil || r.isLocated {
		return nil
	}
	switch {
	case r.ref.Positions != nil:
		err = p.loadPositions()
	case r.ref.Scattered:
		err = p.searchRows()
	default:
		err = r.segments.decode(r, segment.RowIDs.ID, vector.Int64, r.first, r.first+p.rows, &p.ids)
		if err == nil && p.checkSealedIDs() != nil { // the table's order has changed since the part was written
			err = p.searchRows()
		}
	}
	r.isLocated = err == nil
	return err
}

func (p *Part) checkSealedIDs() error {
	if ids := p.ids.I64; len(ids) != p.rows || uint64(ids[0]) != p.firstID() || uint64(ids[p.rows-1]) != p.sealed.ref.Last {
		return &CorruptError{0, "sealed part of other rows"}
	}
	return p.checkIDs()
}

func (p *Part) loadPositions() error {
	r, scratch := &p.sealed, &p.sealed.segments.ids
	ids, positions, err := decodePositions(r.ref.Positions, p.ids.I64, scratch.I64)
	if err != nil {
		return err
	}
	p.ids, scratch.I64 = vector.Vector{Kind: vector.Int64, Len: len(ids), I64: ids}, positions
	rows := growTo(&r.rows, len(positions))
	for i, at := range positions {
		if uint64(at) >= uint64(r.shardRows) {
			return &CorruptError{sealedLen, "position behind the rows of its shard"}
		}
		rows[i] = uint32(r.shardRow + int(at))
	}
	r.isUnverified = true
	return p.checkSealedIDs()
}

// verifyPositions makes sure that the segment has rows [from, to) of the part at their stored
// positions. It does not if it has been sorted again, and then the rows are searched.
func (p *Part) verifyPositions(from, to int) error {
	r := &p.sealed
	if !r.isUnverified {
		return nil
	}
	r.isUnverified = false
	found := &r.segments.ids
	if err := p.decodeSealed(segment.RowIDs.ID, vector.Int64, from, to, found); err != nil {
		r.isUnverified = true
		return err
	}
	if !slices.Equal(found.I64[:found.Len], p.ids.I64[from:to]) {
		return p.searchRows()
	}
	r.isUnverified = to-from < p.rows
	return nil
}

// searchRows finds the rows of the part among all row IDs of its shard.
func (p *Part) searchRows() error {
	r := &p.sealed
	found, err := r.segments.rowsBetween(r, p.firstID(), r.ref.Last)
	if err != nil {
		return err
	}
	if len(found) != p.rows {
		return &CorruptError{0, "sealed part of other rows"}
	}
	p.ids = vector.Vector{Kind: vector.Int64, Len: p.rows, I64: p.ids.I64}
	ids, rows := growTo(&p.ids.I64, p.rows), growTo(&r.rows, p.rows)
	for i, n := range found {
		ids[i], rows[i] = int64(n.id), n.row
	}
	r.places = r.places[:0]
	return p.checkSealedIDs()
}

// numbered is a row of a segment with its row ID.
type numbered struct {
	id  uint64
	row uint32
}

// idIndex has some or all rows of one shard of a segment, in the order of their IDs.
type idIndex struct {
	header      *segment.Header
	shardRow    int
	passes      int
	isComplete  bool
	rows, spare []numbered
}

// rowsBetween returns the rows of the shard of r that have IDs from first to last, ordered by ID.
// They are valid until the next call.
func (s *segments) rowsBetween(r *sealedRows, first, last uint64) ([]numbered, error) {
	x := &s.byID
	if x.header != r.header || x.shardRow != r.shardRow {
		x.header, x.shardRow, x.passes, x.isComplete = r.header, r.shardRow, 0, false
	}
	if !x.isComplete {
		least, span := first, last-first
		if x.passes++; x.passes > passesBeforeSort {
			least, span, x.rows = 0, 1<<64-1, slices.Grow(x.rows[:0], r.shardRows)
		}
		if err := s.collectIDs(r, least, span); err != nil {
			return nil, err
		}
		x.sort()
		x.isComplete = len(x.rows) == r.shardRows
	}
	rows := x.rows[sort.Search(len(x.rows), func(i int) bool { return x.rows[i].id >= first }):]
	return rows[:sort.Search(len(rows), func(i int) bool { return rows[i].id > last })], nil
}

// collectIDs sets byID.rows to the rows of the shard of r that have IDs from least to least+span.
func (s *segments) collectIDs(r *sealedRows, least, span uint64) (err error) {
	rows := s.byID.rows[:0]
	for at, end := r.shardRow, r.shardRow+r.shardRows; at < end; at += len(s.ids.I64) {
		group, start := s.near.Group(r.header, at)
		if to := start + int(r.header.Groups[group].Rows); at == start && to <= end {
			// The IDs of a large shard would only push other chunks out of the cache.
			if s.ids.I64, err = s.reader.RowIDs(s.ids.I64, r.id, r.header, group); err != nil {
				return errors.Join(&CorruptError{0, "the row ids of a sealed part are not there"}, err)
			}
		} else if err = s.decode(r, segment.RowIDs.ID, vector.Int64, at, min(to, end), &s.ids); err != nil {
			return err
		}
		for i, id := range s.ids.I64 {
			if uint64(id)-least <= span {
				rows = append(rows, numbered{uint64(id), uint32(at + i)})
			}
		}
	}
	s.byID.rows = rows
	return nil
}

// sort is a radix sort of the rows by their IDs.
func (x *idIndex) sort() {
	if len(x.rows) == 0 {
		return
	}
	first, last := x.rows[0].id, x.rows[0].id
	for _, n := range x.rows {
		first, last = min(first, n.id), max(last, n.id)
	}
	growTo(&x.spare, len(x.rows))
	const digitBits, digits = 11, 1 << 11
	for shift := 0; (last-first)>>shift > 0; shift += digitBits {
		var from [digits + 1]uint32
		for _, n := range x.rows {
			from[(n.id-first)>>shift%digits+1]++
		}
		for i := range digits {
			from[i+1] += from[i]
		}
		for _, n := range x.rows {
			digit := (n.id - first) >> shift % digits
			x.spare[from[digit]] = n
			from[digit]++
		}
		x.rows, x.spare = x.spare, x.rows
	}
}

// PositionsOf returns Sealed.Positions for a sealed part that is about to be written. locator is
// that of its first row.
func (p *Parts) PositionsOf(locator []byte, ref *Sealed) ([]byte, error) {
	if err := p.segments.open(p.reader, p.it); err != nil {
		return nil, err
	}
	part := Part{Locator: locator}
	if err := part.loadSealed(&p.segments, ref.Append(nil)); err != nil {
		return nil, err
	}
	if err := part.searchRows(); err != nil {
		return nil, err
	}
	positions := make([]int64, part.rows)
	for i, row := range part.sealed.rows {
		positions[i] = int64(int(row) - part.sealed.shardRow)
	}
	return encodePositions(part.IDs(), positions), nil
}
