package encoding

import (
	"encoding/binary"
	"math/bits"

	"github.com/dejaq/fasti/kv/vector"
)

// DecodeSums is DecodeDecimals without some rows, which rise and count from from. Floats may come in Form
// Packed, valid until the next call.
func (c *Chunk) DecodeSums(from, to int, without []uint16, out *vector.Vector) {
	if !c.allDecimals(from, to) || c.nulls != nil {
		c.DecodeDecimals(from, to, out)
		out.Remove(without)
		return
	}
	c.sums = sums{chunk: c, from: from, without: append(c.sums.without[:0], without...)}
	*out = vector.Vector{Kind: c.kind, Form: vector.Packed, Exp: c.exponent, Len: to - from - len(without), Ints: &c.sums, I64: out.I64, F64: out.F64}
}

// sums are the integers of a chunk from row from on, without some.
type sums struct {
	chunk   *Chunk
	from    int
	without []uint16
	passed  int // of them, by the last Sum: the next usually goes on from there
}

var _ vector.Integers = (*sums)(nil)

// Sum is that of vector.Integers. It adds up the rows that are left out too, and takes them off again.
func (s *sums) Sum(from, to int) int64 {
	c := s.chunk
	if from == to {
		return 0
	}
	first := s.before(from)
	end := s.before(to - 1)
	sum := c.ints.sum(s.from+from+first, s.from+to+end)
	for _, row := range s.without[first:end] {
		sum -= c.ints.at(s.from + int(row))
	}
	return int64(to-from)*c.least + c.step*int64(sum)
}

// before returns how many rows are left out before one that is not.
func (s *sums) before(row int) int {
	n := s.passed
	for n > 0 && int(s.without[n-1])-(n-1) > row {
		n--
	}
	for n < len(s.without) && int(s.without[n])-n <= row {
		n++
	}
	s.passed = n
	return n
}

// Decode is that of vector.Integers.
func (s *sums) Decode(dst []int64) {
	c := s.chunk
	if len(s.without) == 0 || len(dst) == 0 {
		unpack(&c.ints, dst, s.from, c.least, c.step, 0)
		return
	}
	without := s.without[:s.before(len(dst)-1)]
	c.temp = grown(c.temp, len(dst)+len(without))
	unpack(&c.ints, c.temp, s.from, c.least, c.step, 0)
	all := vector.Vector{Kind: vector.Int64, Len: len(c.temp), I64: c.temp}
	all.Remove(without)
	copy(dst, all.I64)
}

// sum returns the sum of values [from, to), of up to 57 bits each beside their bases: several of them are in one
// load, and are added at once.
func (p *packed) sum(from, to int) (sum uint64) {
	for from < to {
		b, at := from/blockLen, from%blockLen
		n := min(blockLen-at, to-from)
		sum += uint64(n) * p.base(b)
		switch block, width := p.blocks[p.starts[b]:cap(p.blocks)], uint(p.widths[b]); {
		case width == 0:
		case width == 1:
			sum += uint64(bits.OnesCount64(binary.LittleEndian.Uint64(block) >> at << (blockLen - n)))
		case width <= 7:
			sum += sumEights(block, width, uint(at), uint(n))
		case width <= 14:
			sum += sumFours(block, width, uint(at), uint(n))
		default:
			sum += sumOnes(block, width, uint(at), uint(n))
		}
		from += n
	}
	return sum
}

// sumEights returns the sum of n values of 2 to 7 bits, from value at of the block b on. Eight of them are in
// one load, which may begin with any byte; each is added to its neighbour, and the pairs to theirs. What
// becomes of 64 values has room in the bits of four.
func sumEights(b []byte, width, at, n uint) uint64 {
	block := (*[blockLen + 8]byte)(b) // with some of what follows, so that no load needs a check
	ones := uint64(1)<<(width&63) - 1
	ones |= ones << (2 * width & 63)
	ones |= ones << (4 * width & 63)
	pairs := uint64(1)<<(2*width&63) - 1
	pairs |= pairs << (4 * width & 63)
	sum, bit := uint64(0), at*width
	for ; n >= 8; n -= 8 {
		x := binary.LittleEndian.Uint64(block[bit>>3&63:]) >> (bit & 7)
		x = x&ones + x>>(width&63)&ones
		sum += x&pairs + x>>(2*width&63)&pairs
		bit += 8 * width
	}
	if n > 0 {
		x := binary.LittleEndian.Uint64(block[bit>>3&63:]) >> (bit & 7) & (1<<(n*width&63) - 1)
		x = x&ones + x>>(width&63)&ones
		sum += x&pairs + x>>(2*width&63)&pairs
	}
	return sum&(1<<(4*width&63)-1) + sum>>(4*width&63)
}

// sumFours is sumEights for 8 to 14 bits, of which a load has four values, and pairs have room for all.
func sumFours(b []byte, width, at, n uint) uint64 {
	ones := uint64(1)<<(width&63) - 1
	ones |= ones << (2 * width & 63)
	sum, bit := uint64(0), at*width
	for ; n >= 4; n -= 4 {
		o := bit >> 3
		x := binary.LittleEndian.Uint64(b[o:o+8:o+8]) >> (bit & 7)
		sum += x&ones + x>>(width&63)&ones
		bit += 4 * width
	}
	if n > 0 {
		x := binary.LittleEndian.Uint64(b[bit>>3:]) >> (bit & 7) & (1<<(n*width&63) - 1)
		sum += x&ones + x>>(width&63)&ones
	}
	return sum&(1<<(2*width&63)-1) + sum>>(2*width&63)
}

// sumOnes is sumEights for any width up to 57.
func sumOnes(b []byte, width, at, n uint) (sum uint64) {
	mask, bit := uint64(1)<<(width&63)-1, at*width
	if width <= 28 {
		for ; n >= 2; n -= 2 {
			o := bit >> 3
			x := binary.LittleEndian.Uint64(b[o:o+8:o+8]) >> (bit & 7)
			sum += x&mask + x>>(width&63)&mask
			bit += 2 * width
		}
	}
	for ; n > 0; n-- {
		o := bit >> 3
		sum += binary.LittleEndian.Uint64(b[o:o+8:o+8]) >> (bit & 7) & mask
		bit += width
	}
	return sum
}
