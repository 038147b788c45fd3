package encoding

import (
	"encoding/binary"
	"math"
	"math/bits"
	"sort"

	"github.com/dejaq/fasti/kv/vector"
)

// Search returns which of rows [from, to), whose values do not decrease, are equal to d: all
// of [from, to) where that cannot be told without decoding them. It is for integers and text.
func (c *Chunk) Search(from, to int, d vector.Datum) (first, end int) {
	if c.nulls != nil {
		return from, to
	}
	var less func(i int, orEqual bool) bool
	switch c.encoding {
	case constant:
		if c.least == d.I {
			return from, to
		}
		return from, from
	case integers, ramp:
		less = func(i int, orEqual bool) bool {
			v := c.ints.at(i)
			if c.encoding == ramp {
				v += uint64(i)
			}
			x := c.least + c.step*int64(v)
			return x < d.I || orEqual && x == d.I
		}
	case dict:
		values := c.dict.Values
		code := sort.Search(values.Len, func(i int) bool { return string(values.Bytes(i)) >= d.S })
		if code == values.Len || string(values.Bytes(code)) != d.S {
			return from, from
		}
		less = func(i int, orEqual bool) bool {
			v := int(c.ints.at(i))
			return v < code || orEqual && v == code
		}
	default:
		return from, to
	}
	n := to - from
	first = from + sort.Search(n, func(i int) bool { return !less(from+i, false) })
	end = first + sort.Search(to-first, func(i int) bool { return !less(first+i, true) })
	return first, end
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
