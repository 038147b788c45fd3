package encoding

import (
	"cmp"
	"encoding/binary"
	"math"
	"math/bits"
	"sort"

	"github.com/dejaq/fasti/kv/vector"
)

// Search returns which of rows [from, to), whose values do not decrease, are equal to d; if none is, first and end are
// where it would be. It is for integers and text without NULLs: else ok is false, and it returns all rows.
func (c *Chunk) Search(from, to int, d vector.Datum) (first, end int, ok bool) {
	var compare func(row int) int
	switch {
	case c.nulls != nil:
		return from, to, false
	case c.encoding == constant:
		compare = func(int) int { return cmp.Compare(c.least, d.I) }
	case c.encoding == integers:
		compare = func(row int) int { return cmp.Compare(c.least+c.step*int64(c.ints.at(row)), d.I) }
	case c.encoding == ramp:
		compare = func(row int) int { return cmp.Compare(c.least+c.step*(int64(c.ints.at(row))+int64(row)), d.I) }
	case c.encoding == dict:
		values := c.dict.Values
		code := sort.Search(values.Len, func(i int) bool { return string(values.Bytes(i)) >= d.S })
		twice := 2 * code // or between two codes
		if code == values.Len || string(values.Bytes(code)) != d.S {
			twice--
		}
		compare = func(row int) int { return 2*int(c.ints.at(row)) - twice }
	default:
		return from, to, false
	}
	for from < to { // one search serves both ends until it meets the value
		mid := (from + to) / 2
		switch order := compare(mid); {
		case order < 0:
			from = mid + 1
		case order > 0:
			to = mid
		default:
			first = from + sort.Search(mid-from, func(i int) bool { return compare(from+i) == 0 })
			return first, mid + 1 + sort.Search(to-mid-1, func(i int) bool { return compare(mid+1+i) > 0 }), true
		}
	}
	return from, from, true
}

// at returns value i.
func (p *packed) at(i int) uint64 {
	b := i / blockLen
	width := uint(p.widths[b])
	bit := uint(i) % blockLen * width
	at := uint(p.starts[b]) + bit/8
	from := (*[9]byte)(p.blocks[at : at+9])
	v := binary.LittleEndian.Uint64(from[:])>>(bit%8) | uint64(from[8])<<(64-bit%8)
	return p.base(b) + v&(1<<width-1)
}

// Bounds returns values between which those of rows [from, to) lie that are not NULL; ok is false
// where they are neither integers nor floats that are decimals.
func (c *Chunk) Bounds(from, to int) (lo, hi vector.Datum, ok bool) {
	if len(c.exceptions.within(from, to)) > 0 {
		return lo, hi, false
	}
	least, most := c.least, c.least
	switch c.encoding {
	case constant:
	case integers, ramp, decimal:
		low, high := ^uint64(0), uint64(0)
		for b := from / blockLen; b*blockLen < to; b++ {
			base := c.ints.base(b)
			top := base + (1<<c.ints.widths[b] - 1)
			if top < base || c.ints.widths[b] > 62 {
				return lo, hi, false
			}
			low, high = min(low, base), max(high, top)
		}
		if c.encoding == ramp {
			low, high = low+uint64(from), high+uint64(to-1)
		}
		var fits bool
		if most, fits = c.value(high); !fits {
			return lo, hi, false
		}
		least, _ = c.value(low)
	default:
		return lo, hi, false
	}
	if c.kind == vector.Float64 {
		by := vector.FloatUnits[c.exponent]
		return vector.FloatDatum(float64(least) / by), vector.FloatDatum(float64(most) / by), true
	}
	return vector.IntDatum(least), vector.IntDatum(most), true
}

// value returns least + step·packed; fits is false when that is no int64.
func (c *Chunk) value(packed uint64) (v int64, fits bool) {
	over, low := bits.Mul64(packed, uint64(c.step))
	v = c.least + int64(low)
	return v, over == 0 && low <= math.MaxInt64 && v >= c.least
}
