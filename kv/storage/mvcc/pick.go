package mvcc

import (
	"bytes"
	"encoding/binary"
	"slices"
	"sort"

	"github.com/dejaq/fasti/kv/column/encoding"
	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/storage/segment"
)

// This file looks up rows of sealed parts by their locators. It builds a Part that has only the wanted
// rows, so that the cost depends on their number. Decoding that Part opens each chunk of the segment once.

const (
	// minNeighbours is from how many rows on one search for the versions of all costs less than a search for
	// each. That search may have to step through all keys that were removed between them lately.
	minNeighbours = 16
	// maxNeighbours bounds the rows that are decoded in vain if the morsel fills up.
	maxNeighbours = 512
	// seeksAfterMiss is how many parts are found by seeking after a step to the next part was in vain.
	seeksAfterMiss = 8
)

// FillNeighbours may follow SeekKey and Fill. If those have found their row in a sealed part, it appends the
// rows of the first n locators to m, one for each. It takes only sealed rows of the same shard that have no
// versions, and only if there are many, so n is often 0. The caller must have no writes of its own among them.
func (s *Scanner) FillNeighbours(m *Morsel, locators [][]byte) (n int, err error) {
	if len(locators) < minNeighbours || s.parts == nil || s.overlay != &s.parts.row || !s.parts.parts.part.Sealed() {
		return 0, nil
	}
	if s.singleLookups > 0 {
		s.singleLookups--
		return 0, nil
	}
	parts := s.parts.parts
	first, picked := &parts.part, &parts.picked
	most := min(len(locators), maxNeighbours, vector.MaxRows-m.rows, first.rows*MorselBytes/first.Weight())
	if locators = orderedPrefix(locators[:most], first.Locator[:keys.RowOffset]); len(locators) < minNeighbours {
		return 0, nil
	}
	locators = s.prefixWithoutVersions(locators)
	if err := parts.pick(locators); err != nil {
		return 0, err
	}
	if picked.rows < minNeighbours {
		s.singleLookups = minNeighbours // the next rows would probably fare no better
	}
	if picked.rows == 0 {
		return 0, nil
	}
	rows, err := s.parts.u.unpack(s.codec, picked, 0, picked.rows)
	for ; err == nil && n < len(rows) && !m.Full(); n++ {
		err = s.add(m, rows[n].Key, rows[n].Value)
	}
	return n, err
}

// orderedPrefix returns the first locators, as far as they are in a shard and strictly ascend or descend.
func orderedPrefix(locators [][]byte, shard []byte) [][]byte {
	direction := 0
	for i, l := range locators {
		if i == 1 {
			direction = bytes.Compare(l, locators[0])
		}
		if !bytes.HasPrefix(l, shard) || i > 0 && bytes.Compare(l, locators[i-1])*direction <= 0 {
			return locators[:i]
		}
	}
	return locators
}

// prefixWithoutVersions cuts ordered locators off at the first version that the store has from the first
// locator to the last one.
func (s *Scanner) prefixWithoutVersions(locators [][]byte) [][]byte {
	least, greatest, direction, seek := locators[0], locators[len(locators)-1], 1, s.stored.First
	if bytes.Compare(least, greatest) > 0 {
		least, greatest, direction, seek = greatest, least, -1, s.stored.Last
	}
	s.valid = false
	s.stored.SetBounds(keys.AppendEnd(bytes.Clone(least)), keys.AppendAfter(nil, greatest))
	defer s.stored.SetBounds(nil, nil)
	if !seek() {
		if s.stored.Error() != nil { // only the lookup of a corrupt row should fail
			return nil
		}
		return locators
	}
	changed := s.stored.Key()
	changed = changed[:max(0, len(changed)-keys.VersionLen)]
	return locators[:sort.Search(len(locators), func(i int) bool { return bytes.Compare(locators[i], changed)*direction >= 0 })]
}

// findToRead is Find for a caller that only decodes the row. The result may have no other rows.
func (p *Parts) findToRead(locator []byte) (*Part, int, error) {
	part, err := p.around(locator)
	if part == nil || err != nil {
		return nil, 0, err
	}
	if part.Sealed() && part.sealed.ref.Positions != nil {
		if err := p.pick([][]byte{locator}); err != nil || p.picked.rows > 0 {
			return &p.picked, 0, err
		}
	}
	return part.find(locator)
}

// pick gives p.picked the rows with some distinct locators, in their order. p.part must be a sealed part of
// their shard. It stops at the first row that is not sealed in the same way, and picks none if their stored
// positions are out of date. The columns of p.picked can be decoded, but it cannot be searched.
func (p *Parts) pick(locators [][]byte) error {
	dst, r := &p.picked, &p.part.sealed
	dst.Locator, dst.keyed.Columns = append(dst.Locator[:0], p.part.Locator...), append(dst.keyed.Columns[:0], p.part.keyed.Columns...)
	dst.sealed = sealedRows{
		segments: r.segments, header: r.header, id: r.id, column: r.column, isLocated: true,
		rows: dst.sealed.rows[:0], places: dst.sealed.places[:0], order: dst.sealed.order[:0],
	}
	dst.rows, dst.ids.I64 = 0, dst.ids.I64[:0]
	isUnverified := false
	for _, l := range locators {
		part, err := p.around(l)
		if err != nil {
			return err
		}
		if part == nil || !part.Sealed() || part.sealed.header != dst.sealed.header || part.sealed.column != dst.sealed.column {
			break
		}
		row, ok, err := part.segmentRow(l[keys.RowOffset:])
		if err != nil {
			return err
		}
		if !ok {
			break
		}
		dst.rows, dst.sealed.rows = dst.rows+1, append(dst.sealed.rows, row)
		if len(dst.keyed.Columns) == 0 {
			dst.ids.I64 = append(dst.ids.I64, int64(binary.BigEndian.Uint64(l[keys.RowOffset:])))
		}
		isUnverified = isUnverified || !part.sealed.isLocated || part.sealed.isUnverified
	}
	if !isUnverified {
		return nil
	}

	// Stored positions are out of date if the segment has been sorted again.
	found := &p.segments.ids
	err := dst.decodeSealed(segment.RowIDs.ID, vector.Int64, 0, dst.rows, found)
	if err != nil || !slices.Equal(found.I64[:found.Len], dst.ids.I64) {
		dst.rows = 0
	}
	return err
}

// stepTo tries the part after the sealed one that was loaded last, and reports whether its range includes
// a locator. Ascending locators often go from each part to the next, and a step costs a fraction of a seek.
func (p *Parts) stepTo(locator []byte) bool {
	q := &p.part
	if q.rows == 0 || !q.Sealed() || !p.it.Valid() || !bytes.HasPrefix(locator, q.Locator[:keys.RowOffset]) || bytes.Compare(locator, q.Locator) < 0 {
		return false
	}
	if p.seeksLeft > 0 {
		p.seeksLeft--
		return false
	}
	if p.it.Next() && bytes.Equal(p.shardAt(), locator[kindOffset+1:keys.RowOffset]) {
		// An error is left to the seek, because the row may be in another part.
		if ok, err := p.load(false); ok && err == nil && bytes.Compare(q.Locator, locator) <= 0 && bytes.Compare(locator, q.last()) <= 0 {
			p.met.add(q)
			return true
		}
	}
	p.seeksLeft = seeksAfterMiss
	return false
}

// segmentRow returns where the segment has the row of a sealed part with a row key.
func (p *Part) segmentRow(key []byte) (row uint32, ok bool, err error) {
	r := &p.sealed
	if !r.isLocated && r.ref.Positions != nil {
		return p.storedPosition(key)
	}
	if err := p.locate(); err != nil {
		return 0, false, err
	}
	i, ok, err := p.lower(key)
	switch {
	case !ok || err != nil:
		return 0, false, err
	case len(r.rows) > 0:
		return r.rows[i], true, nil
	}
	return uint32(r.first + i), true, nil
}

// storedPositions is Sealed.Positions with the row IDs left packed. Decoding and checking all of them
// takes ten times as long as looking up one row.
type storedPositions struct {
	ids       encoding.Chunk
	positions []int64
}

// open makes s the view of the positions of a sealed part.
func (s *storedPositions) open(p *Part) error {
	ids, positions, err := splitPositions(p.sealed.ref.Positions)
	if err != nil {
		return err
	}
	if err = s.ids.Open(ids, false); err == nil {
		s.positions, err = encoding.DecodeIDs(s.positions, positions)
	}
	if err != nil || s.ids.Kind() != vector.Int64 || s.ids.Rows() != p.rows || len(s.positions) != p.rows {
		return &CorruptError{sealedLen, "damaged positions of a sealed part"}
	}
	if all, ok := s.ids.Searcher(0, p.rows); !ok || uint64(all.At(0)) != p.firstID() || uint64(all.At(p.rows-1)) != p.sealed.ref.Last {
		return &CorruptError{0, "sealed part of other rows"}
	}
	return nil
}

// storedPosition is segmentRow for a part that has positions. The caller verifies the result.
func (p *Part) storedPosition(key []byte) (row uint32, ok bool, err error) {
	r, stored := &p.sealed, &p.sealed.segments.stored
	if !r.hasOpenPositions {
		if err := stored.open(p); err != nil {
			return 0, false, err
		}
		r.hasOpenPositions = true
	}
	if len(key) != RowIDLen {
		return 0, false, nil
	}
	i, end, _ := stored.ids.Search(0, p.rows, vector.IntDatum(int64(binary.BigEndian.Uint64(key))))
	if i == end {
		return 0, false, nil
	}
	if uint64(stored.positions[i]) >= uint64(r.shardRows) {
		return 0, false, &CorruptError{sealedLen, "position behind the rows of its shard"}
	}
	return uint32(r.shardRow + int(stored.positions[i])), true, nil
}
