package encoding

import (
	"encoding/binary"
	"math/bits"

	"github.com/dejaq/fasti/kv/column/vector"
)

// runRows is how long runs must be on average to be given as such.
const runRows = 8

// DecodeRuns is Decode of at most vector.MaxRows rows without some of them, which rise. Integers and
// text may come in Form Runs.
func (c *Chunk) DecodeRuns(from, to int, without []uint16, out *vector.Vector) {
	ends, n := out.Ends, 0
	if c.nulls == nil && (c.encoding == integers || c.encoding == dict) {
		most := (to-from)/runRows + blockLen + 1
		ends, c.temp = grown(ends, most), grown(c.temp, most)
		n = c.ints.runs(ends, c.temp, from, to)
	}
	if n == 0 {
		c.Decode(from, to, out)
		out.Remove(from, without)
		out.Ends = ends[:0]
		return
	}
	vals := c.temp[:n]
	if ends = ends[:n]; len(without) > 0 {
		ends, vals = shorten(ends, vals, from, without)
	}
	*out = vector.Vector{
		Kind: c.kind, Form: vector.Runs, Len: to - from - len(without), Ends: ends,
		Bits: out.Bits, I32: out.I32, I64: out.I64, F64: out.F64, W128: out.W128, Spans: out.Spans, Codes: out.Codes,
	}
	switch {
	case c.encoding == dict:
		out.Dict, out.Codes = c.dict, widen(out.Codes, vals, 0, 1)
	case c.kind == vector.Int32:
		out.I32 = widen(out.I32, vals, c.least, c.step)
	default:
		out.I64 = widen(out.I64, vals, c.least, c.step)
	}
}

// widen returns least + step · value of each value in the memory of dst.
func widen[T int32 | int64 | uint32](dst []T, vals []int64, least, step int64) []T {
	dst = grown(dst, len(vals))
	for i, v := range vals {
		dst[i] = T(least + step*v)
	}
	return dst
}

// shorten takes rows out of runs that begin with row from.
func shorten(ends []uint16, vals []int64, from int, without []uint16) ([]uint16, []int64) {
	n, gone, last := 0, 0, 0
	for i, end := range ends {
		for gone < len(without) && int(without[gone]) < from+int(end) {
			gone++
		}
		if left := int(end) - gone; left > last {
			ends[n], vals[n], last = uint16(left), vals[i], left
			n++
		}
	}
	return ends[:n], vals[:n]
}

// runs sets the ends, counted from from, and the values of the runs of values [from, to), and returns how many
// there are; 0 when these are short, for which both have room for a block more. Where runs are long nearly all
// blocks have a width of 0 or 1, and are not unpacked.
func (p *packed) runs(ends []uint16, vals []int64, from, to int) (n int) {
	var wide [blockLen]int64
	vals = vals[:len(ends)]
	last := int64(p.at(from))
	vals[0] = last
	for b := from / blockLen; b*blockLen < to; b++ {
		start, width, base := b*blockLen-from, uint(p.widths[b]), int64(p.base(b))
		if width == 0 && base == last {
			continue
		}
		block := p.blocks[p.starts[b]:cap(p.blocks)]
		var x, differs uint64 // a bit for each value: what it has, and that it is not the one before it
		first := base
		if width <= 1 {
			x = binary.LittleEndian.Uint64(block) & -uint64(width)
			differs, first = (x^x<<1)&^1, base+int64(x&1)
		} else {
			unpackBlock(&wide, block, width, base)
			for i := 1; i < blockLen; i++ {
				if wide[i] != wide[i-1] {
					differs |= 1 << i
				}
			}
			first = wide[0]
		}
		if first != last {
			differs |= 1
		}
		if start <= 0 {
			differs &^= 2<<-start - 1
		}
		if rest := to - from - start; rest < blockLen {
			differs &= 1<<rest - 1
		}
		for ; differs != 0; differs &= differs - 1 {
			i := bits.TrailingZeros64(differs)
			if last = base + int64(x>>i&1); width > 1 {
				last = wide[i]
			}
			ends[n] = uint16(start + i)
			n++
			vals[n] = last
		}
		if runRows*n >= to-from {
			return 0
		}
	}
	if ends[n] = uint16(to - from); runRows*(n+1) > to-from {
		return 0
	}
	return n + 1
}
