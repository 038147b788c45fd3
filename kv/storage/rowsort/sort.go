// Package rowsort puts rows into the order in which parts, segments and heads store them. That
// order is part of the storage format.
package rowsort

import (
	"bytes"
	"encoding/binary"
	"slices"

	"github.com/cespare/xxhash/v2"

	"github.com/dejaq/fasti/kv/column/encoding"
	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
)

// Sorter holds the memory that Sort reuses between calls. The zero Sorter is ready for use.
type Sorter struct {
	// Lead is the type of the first column. If it is set, equal values such as 1.5 and 1.50 become
	// neighbours, and all values are in the order of package keys. A search relies on that.
	Lead types.Type

	all         []uint64 // the keys of a column, by row
	keys, spare []sortKey
	texts       encoding.Encoder
}

// sortKey stands for a row by what compares as its value does.
type sortKey struct {
	key uint64
	row uint32
}

// Sort sorts the row numbers in rows by the columns of cols that by lists, usually a table's
// order_by columns. Sorted rows compress better, and a scan can search them. The position of NULLs
// is unspecified.
func Sort[I uint16 | uint32](s *Sorter, cols []*vector.Vector, by []int, rows []I) {
	if len(by) == 2 && cols[by[1]].Kind == vector.Int64 && cols[by[1]].Form == vector.Flat {
		// Each series usually comes in the order of time, also where all of them together do not.
		if sortBy(s, cols[by[0]], s.Lead, rows); s.riseBetween(cols[by[1]].I64) {
			return
		}
	}
	for i, o := range slices.Backward(by) { // each pass keeps the order of equal rows
		var t types.Type
		if i == 0 {
			t = s.Lead
		}
		sortBy(s, cols[o], t, rows)
	}
}

// sortBy sorts rows by one column, and leaves their keys in that order. t may be the zero Type.
func sortBy[I uint16 | uint32](s *Sorter, v *vector.Vector, t types.Type, rows []I) {
	if s.load(v, t) {
		sortByKeys(s, rows)
		if v.Kind != vector.Word128 || !s.hasTiedHalves(v.W128) {
			return
		}
	}
	s.loadRanks(v, t)
	sortByKeys(s, rows)
}

// hasTiedHalves reports whether different words have got the same key, which is only their first half.
func (s *Sorter) hasTiedHalves(words [][2]uint64) bool {
	for i := 1; i < len(s.keys); i++ {
		if a, b := s.keys[i-1], s.keys[i]; a.key == b.key && words[a.row] != words[b.row] {
			return true
		}
	}
	return false
}

// loadRanks is load for any column. The key of a row is the rank of its value among the distinct values.
func (s *Sorter) loadRanks(v *vector.Vector, t types.Type) {
	value := v.Bytes
	if v.Kind != vector.Bytes || !keys.Lossless(t) {
		var arena []byte
		ends := make([]int, v.Len+1)
		for row := range v.Len {
			arena = keys.AppendRow(arena, t, true, v, row)
			ends[row+1] = len(arena)
		}
		value = func(row int) []byte { return arena[ends[row]:ends[row+1]] }
	}
	// Each row first gets the number of an earlier row with its value, so that few rows have to be compared.
	// A collision in seen only leaves more of them.
	var firsts []uint32
	seen := make([]uint32, v.Len)
	for row := range v.Len {
		b := value(row)
		first := &seen[xxhash.Sum64(b)%uint64(len(seen))]
		if row == 0 || !bytes.Equal(b, value(int(*first))) {
			*first, firsts = uint32(row), append(firsts, uint32(row))
		}
		s.all[row] = uint64(*first)
	}
	compare := func(a, b uint32) int { return bytes.Compare(value(int(a)), value(int(b))) }
	slices.SortFunc(firsts, compare)
	ranks, rank := seen, uint32(0)
	for i, row := range firsts {
		if i > 0 && compare(firsts[i-1], row) != 0 {
			rank++
		}
		ranks[row] = rank
	}
	for row, first := range s.all {
		s.all[row] = uint64(ranks[first])
	}
}

// sortByKeys sorts rows by the keys that were loaded.
func sortByKeys[I uint16 | uint32](s *Sorter, rows []I) {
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

// load makes the keys of all rows of a column, and reports false if it needs loadRanks.
func (s *Sorter) load(v *vector.Vector, t types.Type) bool {
	all := slices.Grow(s.all[:0], v.Len)
	s.all = all[:v.Len]
	add := func(key uint64) { all = append(all, key) }
	switch {
	case !keys.Lossless(t) && v.Form != vector.Scaled && v.Kind != vector.Float64:
		return false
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
			var key [8]byte
			add(binary.BigEndian.Uint64(keys.AppendFloat64(key[:0], f)))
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
