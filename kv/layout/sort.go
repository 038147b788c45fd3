package layout

import (
	"bytes"
	"math"
	"slices"

	"github.com/dejaq/fasti/kv/encoding"
	"github.com/dejaq/fasti/kv/vector"
)

// Sorter holds the memory that SortRows reuses between calls. The zero Sorter is ready for use.
type Sorter struct {
	all         []uint64 // the keys of a column, by row
	keys, spare []sortKey
	texts       encoding.Encoder
}

// sortKey stands for a row by what compares as its value does.
type sortKey struct {
	key uint64
	row uint32
}

// SortRows sorts the row numbers in rows by the columns of cols that by lists, usually a table's
// order_by columns. Sorted rows compress better, and a scan can search them. The position of NULLs
// is unspecified.
func SortRows[I uint16 | uint32](s *Sorter, cols []*vector.Vector, by []int, rows []I) {
	if len(by) == 2 && cols[by[1]].Kind == vector.Int64 && cols[by[1]].Form == vector.Flat {
		// Each series usually comes in the order of time, also where all of them together do not.
		if sortBy(s, cols[by[0]], rows) && s.riseBetween(cols[by[1]].I64) {
			return
		}
	}
	for _, o := range slices.Backward(by) { // each pass keeps the order of equal rows
		if v := cols[o]; !sortBy(s, v, rows) {
			slices.SortStableFunc(rows, func(a, b I) int { return bytes.Compare(v.Bytes(int(a)), v.Bytes(int(b))) })
		}
	}
}

// sortBy sorts rows by one column, and leaves their keys in that order; false says that it has too many
// different texts.
func sortBy[I uint16 | uint32](s *Sorter, v *vector.Vector, rows []I) bool {
	if !s.load(v) {
		return false
	}
	least, most, sorted := ^uint64(0), uint64(0), true
	s.keys = slices.Grow(s.keys[:0], len(rows))[:len(rows)]
	for i, r := range rows {
		k := s.all[r]
		sorted = sorted && k >= most
		least, most = min(least, k), max(most, k)
		s.keys[i] = sortKey{k, uint32(r)}
	}
	if !sorted {
		s.sort(least, most)
		for at, k := range s.keys {
			rows[at] = I(k.row)
		}
	}
	return true
}

// riseBetween reports whether rows with equal keys are in the order of their values.
func (s *Sorter) riseBetween(vals []int64) bool {
	for i := 1; i < len(s.keys); i++ {
		if a, b := s.keys[i-1], s.keys[i]; a.key == b.key && vals[a.row] > vals[b.row] {
			return false
		}
	}
	return true
}

// load makes the keys of all rows of a column; false says that it has too many different texts.
func (s *Sorter) load(v *vector.Vector) bool {
	all := slices.Grow(s.all[:0], v.Len)
	s.all = all[:v.Len]
	add := func(key uint64) { all = append(all, key) }
	switch {
	case v.Form == vector.Dict && v.Dict.Sorted:
		for _, c := range v.Codes[:v.Len] {
			add(uint64(c))
		}
	case v.Kind == vector.Bytes && v.Form != vector.Scaled:
		codes := s.texts.Codes(v)
		for _, c := range codes {
			add(uint64(c))
		}
		return codes != nil
	case v.Kind == vector.Float64 && v.Form != vector.Scaled:
		for _, f := range v.F64[:v.Len] {
			b := math.Float64bits(f)
			add(b ^ (uint64(int64(b)>>63) | 1<<63)) // as floats compare
		}
	case v.Kind == vector.Int32:
		for _, x := range v.I32[:v.Len] {
			add(uint64(x) ^ 1<<63)
		}
	case v.Kind == vector.Word128:
		for _, w := range v.W128[:v.Len] {
			add(w[0])
		}
	case v.Kind == vector.Bool:
		for i := range v.Len {
			add(v.Bits[i>>6] >> (i & 63) & 1)
		}
	default:
		for _, x := range v.I64[:v.Len] {
			add(uint64(x) ^ 1<<63)
		}
	}
	return true
}

// sort sorts the keys, which lie between least and most, digit by digit.
func (s *Sorter) sort(least, most uint64) {
	const digit = 11
	s.spare = slices.Grow(s.spare[:0], len(s.keys))[:len(s.keys)]
	for shift := 0; shift < 64 && (most-least)>>shift > 0; shift += digit {
		var ends [1 << digit]uint32
		keys, spare := s.keys, s.spare
		for _, k := range keys {
			ends[(k.key-least)>>(shift&63)&(1<<digit-1)]++
		}
		at := uint32(0)
		for i, n := range ends[:min((most-least)>>shift, 1<<digit-1)+1] {
			ends[i] = at
			at += n
		}
		for _, k := range keys {
			p := &ends[(k.key-least)>>(shift&63)&(1<<digit-1)]
			spare[*p] = k
			*p++
		}
		s.keys, s.spare = spare, keys
	}
}
