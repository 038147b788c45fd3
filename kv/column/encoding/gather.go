package encoding

import (
	"encoding/binary"
	"math"

	"github.com/dejaq/fasti/kv/column/vector"
)

// unpackedRun is the length from which consecutive rows are unpacked by whole blocks, which costs
// less than reading each value by itself.
const unpackedRun = 24

// Gather is Decode of single rows: row rows[i] of the chunk becomes row i of out. The row numbers
// must be ascending. Unlike DecodeRows it serves every encoding, and never reads the rows in between.
func (c *Chunk) Gather(rows []uint16, out *vector.Vector) {
	n := len(rows)
	*out = vector.Vector{
		Kind: c.kind, Len: n, Bits: out.Bits, I32: out.I32, I64: out.I64, F64: out.F64, W128: out.W128,
		Spans: out.Spans, Codes: out.Codes,
	}
	switch c.encoding {
	case constant, integers, ramp:
		if c.kind == vector.Int32 {
			out.I32 = grown(out.I32, n)
			gatherIntegers(c, out.I32, rows)
		} else {
			out.I64 = grown(out.I64, n)
			gatherIntegers(c, out.I64, rows)
		}
	case decimal:
		c.temp, out.F64 = grown(c.temp, n), grown(out.F64, n)
		gather(&c.ints, c.temp, rows, c.least, c.step, 0)
		vector.Unscale(out.F64, c.temp, c.exponent)
		for i := 0; i < n && len(c.exceptions) > 0; i++ {
			c.exceptions.patch(out.F64[i:i+1], int(rows[i]))
		}
	case scaled:
		out.Form, out.Exp, out.I64 = vector.Scaled, c.exponent, grown(out.I64, n)
		gather(&c.ints, out.I64, rows, c.least, c.step, 0)
	case raw:
		c.gatherRaw(rows, out)
	case bitmap:
		out.Bits = gatherBits(out.Bits, c.payload, rows)
	case text:
		out.Spans, out.Arena = grown(out.Spans, n), c.arena
		for i, r := range rows {
			start := uint32(0)
			if r > 0 {
				start = c.ends[r-1]
			}
			out.Spans[i] = vector.Span{Off: start, Len: c.ends[r] - start}
		}
	case dict:
		out.Form, out.Dict, out.Codes = vector.Dict, c.dict, grown(out.Codes, n)
		gather(&c.ints, out.Codes, rows, 0, 1, 0)
	case wordDict:
		c.temp = grown(c.temp, n)
		gather(&c.ints, c.temp, rows, 0, 1, 0)
		c.lookUpWords(c.temp, out)
	}
	if c.nulls != nil {
		c.words = gatherBits(c.words, c.nulls, rows)
		c.applyNulls(out)
	}
}

func gatherIntegers[T int32 | int64](c *Chunk, dst []T, rows []uint16) {
	switch least, step := T(c.least), T(c.step); c.encoding {
	case constant:
		vector.Fill(dst, least)
	case ramp:
		gather(&c.ints, dst, rows, least, step, step)
	default:
		gather(&c.ints, dst, rows, least, step, 0)
	}
}

// gather is pick for rows that may include long runs.
func gather[T int32 | int64 | uint32](p *packed, dst []T, rows []uint16, least, step, rise T) {
	for len(rows) > 0 {
		n := min(unpackedRun, len(rows))
		if first := int(rows[0]); int(rows[n-1])-first == unpackedRun-1 && n == unpackedRun {
			for n < len(rows) && int(rows[n]) == first+n {
				n++
			}
			unpack(p, dst[:n], first, least, step, rise)
		} else {
			pick(p, dst, 0, rows[:n], least, step, rise)
		}
		dst, rows = dst[n:], rows[n:]
	}
}

func (c *Chunk) gatherRaw(rows []uint16, out *vector.Vector) {
	if c.kind == vector.Float64 {
		out.F64 = grown(out.F64, len(rows))
		for i, r := range rows {
			out.F64[i] = math.Float64frombits(binary.LittleEndian.Uint64(c.payload[8*int(r):]))
		}
		return
	}
	out.W128 = grown(out.W128, len(rows))
	for i, r := range rows {
		b := c.payload[16*int(r):]
		out.W128[i] = [2]uint64{binary.LittleEndian.Uint64(b), binary.LittleEndian.Uint64(b[8:])}
	}
}

// gatherBits returns the bits of some rows of a bitmap, in the memory of dst.
func gatherBits(dst []uint64, src []byte, rows []uint16) []uint64 {
	dst = grown(dst, (len(rows)+63)/64)
	clear(dst)
	for i, r := range rows {
		dst[i/64] |= uint64(src[r/8]>>(r%8)&1) << (i % 64)
	}
	return dst
}
