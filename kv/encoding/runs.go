package encoding

import (
	"encoding/binary"
	"math/bits"

	"github.com/dejaq/fasti/kv/vector"
)

// runRows is how long runs must be on average to be given as such.
const runRows = 8

// DecodeRuns is Decode of at most vector.MaxRows rows without some of them, which rise. Integers and
// text may come in Form Runs.
func (c *Chunk) DecodeRuns(from, to int, without []uint16, out *vector.Vector) {
	ends := out.Ends
	ok := c.nulls == nil && (c.encoding == integers || c.encoding == dict)
	if ok {
		c.heads, ok = c.ints.heads(c.heads[:0], from, to)
	}
	if !ok {
		c.Decode(from, to, out)
		out.Remove(from, without)
		out.Ends = ends
		return
	}
	heads, gone, last := c.heads[:0], 0, 0
	ends = ends[:0]
	for i, head := range c.heads {
		end := to - from
		if i+1 < len(c.heads) {
			end = int(c.heads[i+1])
		}
		for gone < len(without) && int(without[gone]) < from+end {
			gone++
		}
		if end -= gone; end > last {
			heads, ends, last = append(heads, head), append(ends, uint16(end)), end
		}
	}
	c.pickRows(from, heads, out)
	out.Form, out.Len, out.Ends = vector.Runs, last, ends
}

// heads appends which of values [from, to) begin a run of equal ones, counted from from; ok is false when these
// are short. Where runs are long nearly all blocks have a width of 0 or 1, and are not unpacked.
func (p *packed) heads(dst []uint16, from, to int) (_ []uint16, ok bool) {
	var before uint64 // the last value of the block before
	for start := from &^ (blockLen - 1); start < to; start += blockLen {
		b := start / blockLen
		block, width, base := p.blocks[p.starts[b]:cap(p.blocks)], uint(p.widths[b]), p.base(b)
		var differs, first, last uint64 // a bit for each value that is not the one before it
		if width <= 1 {
			x := binary.LittleEndian.Uint64(block) & -uint64(width)
			differs, first, last = (x^x<<1)&^1, base+x&1, base+x>>63
		} else {
			var vals [blockLen]int64
			unpackBlock(&vals, block, width, int64(base))
			for i := 1; i < blockLen; i++ {
				if vals[i] != vals[i-1] {
					differs |= 1 << i
				}
			}
			first, last = uint64(vals[0]), uint64(vals[blockLen-1])
		}
		if first != before {
			differs |= 1
		}
		if before = last; start <= from {
			differs = (differs>>(from-start) | 1) << (from - start)
		}
		if to-start < blockLen {
			differs &= 1<<(to-start) - 1
		}
		for ; differs != 0; differs &= differs - 1 {
			dst = append(dst, uint16(start+bits.TrailingZeros64(differs)-from))
		}
		if runRows*len(dst) > to-from {
			return dst, false
		}
	}
	return dst, true
}
