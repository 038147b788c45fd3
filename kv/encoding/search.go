package encoding

import (
	"encoding/binary"
	"math"
	"math/bits"
	"sort"

	"github.com/dejaq/fasti/kv/vector"
)

// Search returns which of rows [from, to), whose values do not decrease, are equal to d; if none is, first and end are
// where it would be. It is for integers and text without NULLs: else ok is false, and it returns all rows.
func (c *Chunk) Search(from, to int, d vector.Datum) (first, end int, ok bool) {
	if c.nulls != nil {
		return from, to, false
	}
	s := searched{&c.ints, c.least, c.step, 0}
	switch c.encoding {
	case constant:
		if c.least < d.I {
			from = to
		} else if c.least > d.I {
			to = from
		}
		return from, to, true
	case integers:
	case ramp:
		s.rise = c.step
	case dict:
		values := c.dict.Values
		code := sort.Search(values.Len, func(i int) bool { return string(values.Bytes(i)) >= d.S })
		s.least, s.step, d.I = 0, 2, int64(2*code) // or between two codes
		if code == values.Len || string(values.Bytes(code)) != d.S {
			d.I--
		}
	default:
		return from, to, false
	}
	first = s.lower(from, to, d.I)
	switch {
	case first == to || s.at(first) != d.I:
		return first, first, true
	case first+1 == to || s.at(first+1) != d.I:
		return first, first + 1, true
	case d.I == math.MaxInt64:
		return first, to, true
	}
	return first, s.lower(first+2, to, d.I+1), true
}

// searched are the integers least + step · packed + rise · row.
type searched struct {
	*packed
	least, step, rise int64
}

func (s *searched) at(row int) int64 {
	return s.least + s.step*int64(s.packed.at(row)) + s.rise*int64(row)
}

// lower returns the first of rows [from, to) that is not below x. Without a rise the bases of the blocks
// that lie within them lead to the block: each is the first value of its own.
func (s *searched) lower(from, to int, x int64) int {
	for lo, hi := (from+blockLen-1)/blockLen, to/blockLen; lo < hi && s.rise == 0; {
		if b := (lo + hi) >> 1; s.least+s.step*int64(s.base(b)) < x {
			lo, from = b+1, b*blockLen+1
		} else {
			hi, to = b, b*blockLen
		}
	}
	for from < to {
		if mid := (from + to) >> 1; s.at(mid) < x {
			from = mid + 1
		} else {
			to = mid
		}
	}
	return from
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
