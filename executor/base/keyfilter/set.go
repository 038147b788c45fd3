package keyfilter

import (
	"math"
	"math/bits"
	"slices"
	"sync"

	"github.com/dejaq/fasti/executor/base/hash"
	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
)

// The sizes of a bitmap, in bits.
const (
	smallBitmap = 1 << 23 // any set may have so many, if that makes it exact
	maxBitmap   = 1 << 28
	bitsPerKey  = 64 // at most; a hashed bitmap has at least half as many, and so passes 3 % in error
)

// Set has the values of one join key. It may seem to contain other values too, but always gives the
// same answer for a value. It is safe for concurrent use.
//
// Integers are kept in a bitmap over their range. If that is too wide, the bitmap is indexed by a hash.
// It is built on first use, because scans of few rows do not use their filters.
type Set struct {
	table *hash.Table // nil for integers

	values  *vector.Vector
	account *op.Account
	once    sync.Once
	lo, hi  int64
	bitmap  []uint64 // nil if there was no memory
	// The bit of a value x is (x - lo) * factor >> shift. An exact bitmap has a factor of 1.
	factor uint64
	shift  uint
}

// IsInteger reports whether the values of a type are stored as integers, as times and dates are.
func IsInteger(t types.Type) bool {
	kind := vector.KindOf(t)
	return kind == vector.Int32 || kind == vector.Int64
}

// OfIntegers returns the set of the values in a column, which must not change until Close.
func OfIntegers(q *op.Context, values *vector.Vector) *Set {
	return &Set{values: values, account: q.Memory.Child("hash join")}
}

// OfTable returns the set of the keys in a table with one key column, which must not change until Close.
func OfTable(table *hash.Table) *Set { return &Set{table: table} }

// Close releases the memory. No scan may use s any more.
func (s *Set) Close() { s.account.Close() }

func (s *Set) build() {
	s.lo, s.hi = math.MaxInt64, math.MinInt64
	s.each(func(x int64) { s.lo, s.hi = min(s.lo, x), max(s.hi, x) })
	if s.lo > s.hi {
		s.lo, s.hi = 0, 0
	}
	budget, size := min(uint64(s.values.Len)*bitsPerKey, maxBitmap), uint64(0)
	if width := uint64(s.hi - s.lo); width < max(smallBitmap, budget) {
		s.factor, size = 1, width+1
	} else {
		log := bits.Len64(budget) - 1
		s.factor, s.shift, size = 0x9E3779B97F4A7C15, uint(64-log), 1<<log
	}
	words := (size+63)/64 + 1 // the last word stays empty, and stands for all values beyond the bitmap
	if !s.account.Grow(int64(8 * words)) {
		return
	}
	s.bitmap = make([]uint64, words)
	s.each(func(x int64) {
		bit := uint64(x-s.lo) * s.factor >> s.shift
		s.bitmap[bit>>6] |= 1 << (bit & 63)
	})
}

// each visits the values that are not NULL.
func (s *Set) each(visit func(int64)) {
	var slice, flat vector.Scratch
	for from := 0; from < s.values.Len; from += vector.MaxRows {
		v := slice.Slice(s.values, from, min(from+vector.MaxRows, s.values.Len))
		v = flat.Flatten(v, vector.Rows{N: v.Len})
		for i := range v.Len {
			if !v.IsNull(i) {
				visit(v.Int(i))
			}
		}
	}
}

// HasBounds reports whether Excludes may be called.
func (s *Set) HasBounds() bool { return s.table == nil }

// Excludes reports whether it is certain that a set of integers has no value in [lo, hi].
func (s *Set) Excludes(lo, hi int64) bool {
	if s.once.Do(s.build); s.bitmap == nil {
		return false
	}
	if lo, hi = max(lo, s.lo), min(hi, s.hi); lo > hi {
		return true
	}
	return s.factor == 1 && !slices.ContainsFunc(s.bitmap[(lo-s.lo)>>6:(hi-s.lo)>>6+1], func(w uint64) bool { return w != 0 })
}

// Probe has the buffers with which one goroutine tests rows against one Set.
type Probe struct {
	finder *hash.Table
	ids    []uint32
	flat   vector.Scratch
	kept   []uint16
}

// Keep returns the rows of v whose values may be in s. They are valid until the next call.
func (p *Probe) Keep(s *Set, v *vector.Vector) ([]uint16, error) {
	all := vector.Rows{N: v.Len}
	p.kept = slices.Grow(p.kept[:0], v.Len)[:v.Len]
	if s.table != nil {
		return p.keepFound(s.table, v)
	}
	if s.once.Do(s.build); s.bitmap == nil {
		return all.Selection(), nil
	}
	if v = p.flat.Flatten(v, all); v.Kind == vector.Int32 {
		p.kept = keepIntegers(s, v.I32[:v.Len], p.kept)
	} else {
		p.kept = keepIntegers(s, v.I64[:v.Len], p.kept)
	}
	// A NULL is stored as 0, so it can have passed only if 0 does.
	if v.Nulls != nil && s.lo <= 0 && s.hi >= 0 {
		p.kept = slices.DeleteFunc(p.kept, func(r uint16) bool { return v.IsNull(int(r)) })
	}
	return p.kept, nil
}

func (p *Probe) keepFound(table *hash.Table, v *vector.Vector) ([]uint16, error) {
	if p.finder == nil {
		p.finder, p.ids = table.Finder(), make([]uint32, vector.MaxRows)
	}
	err := p.finder.Find(p.ids, []*vector.Vector{v}, vector.Rows{N: v.Len})
	n := 0
	for r, id := range p.ids[:v.Len] {
		if p.kept[n] = uint16(r); id != hash.None {
			n++
		}
	}
	return p.kept[:n], err
}

// keepIntegers writes every row to kept and advances only past the wanted ones, because a processor
// cannot predict which those are.
func keepIntegers[T int32 | int64](s *Set, values []T, kept []uint16) []uint16 {
	bitmap, lo, n := s.bitmap, s.lo, 0
	if s.factor == 1 {
		last := int64(len(bitmap) - 1)
		for r, x := range values {
			// This is min(bit>>6, last). The compiler would make a branch of that, because it is used as an index.
			bit := uint64(int64(x) - lo)
			excess := int64(bit>>6) - last
			kept[n] = uint16(r)
			n += int(bitmap[last+excess&(excess>>63)] >> (bit & 63) & 1)
		}
		return kept[:n]
	}
	width, factor, shift := uint64(s.hi-lo), s.factor, s.shift&63
	for r, x := range values {
		if offset := uint64(int64(x) - lo); offset <= width {
			bit := offset * factor >> shift
			kept[n] = uint16(r)
			n += int(bitmap[bit>>6] >> (bit & 63) & 1)
		}
	}
	return kept[:n]
}
