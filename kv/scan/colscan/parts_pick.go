package colscan

import (
	"math"
	"slices"
	"sort"
	"sync"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/meta/schema"
)

// This file finds a few series in a shard that is still being written. Such a shard has many parts in
// the order of their arrival, and each part has a few rows of every series. The scan skips parts by the
// bounds of their times, and copies the wanted rows of the others into one morsel.

const (
	// pickShare: rows are copied out of a part if at most 1/pickShare of them are wanted. Otherwise
	// the part is loaded, so that columns are decoded only for rows that pass the scan's filter.
	pickShare = 4
	// leadStepRows is how many lead values of a part are tested at a time by their bounds.
	leadStepRows = 256
	// FilterBits is the size of partPicker.filter.
	FilterBits = 1 << 12
)

// partPicker holds the memory for picking rows out of parts and sorted runs.
type partPicker struct {
	part   mvcc.Preview
	rows   []uint16 // the wanted rows of part
	sel    []uint16
	values vector.Vector
	// filter has the bit x % FilterBits set for each wanted integer x, or second half of a uuid.
	// It is faster to test than the ranges.
	filter [FilterBits / 64]uint64
	codes  []bool // says which values of a dictionary are wanted
	// spans has the wanted rows of a sorted run, and ids has the series of each of those rows.
	spans []rowSpan
	ids   []int64
}

// pickers holds the partPickers of closed Sources.
var pickers = sync.Pool{New: func() any { return new(partPicker) }}

func (c *Source) usePicker() *partPicker {
	if c.picker == nil {
		c.picker = pickers.Get().(*partPicker) //nolint:errcheck // the pool holds only *partPicker
	}
	return c.picker
}

// pickParts skips the next parts while they have no wanted rows. If the parts that follow have only a
// few, it copies these rows into the columns of the window and returns their number. It returns 0 if
// the next part has to be loaded, or if there is none.
func (c *Source) pickParts() (rows int, err error) {
	k := c.usePicker()
	k.setFilter(c.seeker.ranges)
	for bytes := int64(0); bytes < mvcc.MorselBytes; c.parts.Skip(&k.part) {
		if ok, err := c.parts.Preview(&k.part); !ok || err != nil {
			return rows, err
		}
		few, err := c.findWanted()
		if !few || err != nil {
			return rows, err
		}
		if len(k.rows) == 0 {
			continue
		}
		if c.locators || rows+len(k.rows) > vector.MaxRows {
			break
		}
		if unchanged, err := c.parts.Unchanged(&k.part); !unchanged || err != nil {
			return rows, err
		}
		if bytes, err = c.copyWanted(rows == 0); err != nil {
			return 0, err
		}
		rows += len(k.rows)
	}
	return rows, nil
}

// narrowed reports whether the Source wants only some series or times.
func (c *Source) narrowed() bool {
	return c.seeker.ranges != nil || c.times.column >= 0 && (c.times.lo != math.MinInt64 || c.times.hi != math.MaxInt64)
}

func (k *partPicker) setFilter(ranges []leadRange) {
	clear(k.filter[:])
	for _, r := range ranges {
		width := uint64(r.hi.I - r.lo.I)
		if width >= FilterBits {
			vector.Fill(k.filter[:], math.MaxUint64)
			return
		}
		for i := range width + 1 {
			bit := (uint64(r.lo.I) + i + r.lo.W[1]) % FilterBits
			k.filter[bit/64] |= 1 << (bit % 64)
		}
	}
}

// findWanted lists the wanted rows of the previewed part. few is false if there are too many to pick.
func (c *Source) findWanted() (few bool, err error) {
	k, s, t := c.picker, &c.seeker, c.scan.Spec.Table
	n := k.part.Rows()
	k.rows = k.rows[:0]
	shard := k.part.Shard()
	if shard.Partition != schema.NullPartition && c.times.cuts(t, shard) {
		lo, hi, ok, err := k.part.Bounds(t.Columns[t.Time].ID, 0, n)
		if err != nil || ok && (hi < c.times.lo || lo > c.times.hi) {
			return true, err
		}
	}
	if s.ranges == nil {
		return false, nil
	}
	// An insert sorts its part, so the bounds exclude most steps. In a part that the sealer has
	// packed, the series alternate and every step is decoded.
	lead := c.scan.Spec.Columns[s.column]
	if lo, hi, ok, err := k.part.Bounds(t.Columns[lead].ID, 0, n); err != nil || ok && !s.nulls && !s.overlaps(lo, hi) {
		return true, err
	}
	for from := 0; from < n; from += leadStepRows {
		to := min(from+leadStepRows, n)
		lo, hi, ok, err := k.part.Bounds(t.Columns[lead].ID, from, to)
		if err != nil {
			return false, err
		}
		if ok && !s.nulls && !s.overlaps(lo, hi) {
			continue
		}
		if err := k.part.Decode(c.scan.Codec, lead, from, to, &k.values); err != nil {
			return false, err
		}
		if k.appendWanted(s, from); len(k.rows) > n/pickShare {
			return false, nil
		}
	}
	return true, nil
}

// appendWanted adds the rows that have a wanted lead value. k.values has those of the rows from first on.
func (k *partPicker) appendWanted(s *seeker, first int) {
	v := &k.values
	switch plain := v.Nulls == nil; {
	case plain && v.Form == vector.Flat && v.Kind == vector.Int32:
		appendWantedInts(k, s, v.I32[:v.Len], first)
	case plain && v.Form == vector.Flat && v.Kind == vector.Int64:
		appendWantedInts(k, s, v.I64[:v.Len], first)
	case plain && v.Form == vector.Flat && s.class == wordLeads && s.ranges[0].lo == s.ranges[0].hi:
		for i, w := range v.W128[:v.Len] {
			if bit := w[1] % FilterBits; k.filter[bit/64]&(1<<(bit%64)) != 0 && s.wants(v, i) {
				k.rows = append(k.rows, uint16(first+i))
			}
		}
	case plain && v.Form == vector.Dict && s.class == byteLeads && len(s.ranges) < v.Len:
		k.markCodes(s, v.Dict.Values)
		for i, code := range v.Codes[:v.Len] {
			if k.codes[code] {
				k.rows = append(k.rows, uint16(first+i))
			}
		}
	default:
		for i := range v.Len {
			if s.wants(v, i) {
				k.rows = append(k.rows, uint16(first+i))
			}
		}
	}
}

func appendWantedInts[T int32 | int64](k *partPicker, s *seeker, values []T, first int) {
	filter := &k.filter
	for i, x := range values {
		if bit := uint64(x) % FilterBits; filter[bit/64]&(1<<(bit%64)) != 0 && s.overlaps(int64(x), int64(x)) {
			k.rows = append(k.rows, uint16(first+i))
		}
	}
}

// markCodes sets k.codes for the values of a chunk's dictionary, which are sorted.
func (k *partPicker) markCodes(s *seeker, values *vector.Vector) {
	k.codes = slices.Grow(k.codes[:0], values.Len)[:values.Len]
	clear(k.codes)
	for _, r := range s.ranges {
		code := sort.Search(values.Len, func(i int) bool { return string(values.Bytes(i)) >= r.lo.S })
		for ; code < values.Len && string(values.Bytes(code)) <= r.hi.S; code++ {
			k.codes[code] = true
		}
	}
}

// copyWanted appends the wanted rows of the previewed part to the columns of the window, which it
// empties if they are the first. It returns the size of the columns.
func (c *Source) copyWanted(first bool) (bytes int64, err error) {
	k := c.picker
	from, to := int(k.rows[0]), int(k.rows[len(k.rows)-1])+1
	k.sel = k.sel[:0]
	for _, row := range k.rows {
		k.sel = append(k.sel, row-uint16(from))
	}
	for col, ordinal := range c.scan.Spec.Columns {
		s := &c.slots[col]
		if first {
			c.resetJoined(col)
			s.ready = true
		}
		picked, err := k.part.DecodeRows(c.scan.Codec, ordinal, k.rows, &k.values)
		if err != nil {
			return 0, err
		}
		b := vector.Batch{Len: len(k.rows), Cols: []*vector.Vector{&k.values}}
		if !picked {
			if err := k.part.Decode(c.scan.Codec, ordinal, from, to, &k.values); err != nil {
				return 0, err
			}
			b.Len, b.Sel = to-from, k.sel
		}
		if err := s.joined.Append(&b); err != nil {
			return 0, err
		}
		bytes += s.joined.Used()
	}
	return bytes, nil
}
