package encoding

import (
	"encoding/binary"
	"math/bits"

	"github.com/dejaq/fasti/kv/column/vector"
)

// DecodeSums is DecodeDecimals without some of the rows, which rise. Floats may come in Form
// Packed, valid until the next call and while without stays as it is.
func (c *Chunk) DecodeSums(from, to int, without []uint16, out *vector.Vector) {
	if !c.allDecimals(from, to) || c.nulls != nil {
		c.DecodeDecimals(from, to, out)
		out.Remove(from, without)
		return
	}
	s := &c.sums
	s.chunk, s.from, s.to, s.without, s.passed, s.totals = c, from, to, without, 0, s.totals[:0]
	*out = vector.Vector{Kind: c.kind, Form: vector.Packed, Exp: c.exponent, Len: to - from - len(without), Ints: s, I64: out.I64, F64: out.F64}
}

// sums are the integers of rows [from, to) of a chunk, without some.
type sums struct {
	chunk    *Chunk
	from, to int
	without  []uint16
	passed   int // of them, by the last Sum: the next usually goes on from there

	// totals are made by the first Sum: of the packed values before every eighth one, from the block of from on.
	totals []uint64
	// upTo is that of those before value end, where the last Sum has ended.
	end  int
	upTo uint64
}

var _ vector.Integers = (*sums)(nil)

// Sum is that of vector.Integers. It adds up the rows that are left out too, and takes them off again.
func (s *sums) Sum(from, to int) int64 {
	c, n, sum := s.chunk, to-from, uint64(0)
	if n == 0 {
		return 0
	}
	if len(s.totals) == 0 {
		s.totals = c.ints.totals(s.totals, s.from/blockLen, (s.to+blockLen-1)/blockLen)
		s.end, s.upTo = s.from&^(blockLen-1), 0
	}
	if len(s.without) > 0 {
		first, end := 0, len(s.without)
		if n < s.to-s.from-end {
			first, end = s.before(from), s.before(to-1)
		}
		sum -= c.ints.sumAt(s.without[first:end])
		from, to = from+first, to+end
	}
	if from += s.from; from != s.end {
		s.upTo = s.total(from)
	}
	sum -= s.upTo
	s.end = s.from + to
	s.upTo = s.total(s.end)
	return int64(n)*c.least + c.step*int64(sum+s.upTo)
}

// sumAt returns the sum of the values of some rows, which rise, of up to 57 bits.
func (p *packed) sumAt(rows []uint16) (sum uint64) {
	if simd && len(rows) > 0 {
		_ = p.widths[rows[len(rows)-1]/blockLen] // assembly checks no bounds
		return simdSumAt(p, rows)
	}
	for _, row := range rows {
		sum += p.at(int(row))
	}
	return sum
}

// total returns the sum of the packed values before value i, from the first of totals on.
func (s *sums) total(i int) uint64 {
	at, n := uint(i)/8, uint(i)%8
	sum := s.totals[at-uint(s.from)/blockLen*8]
	if n == 0 {
		return sum
	}
	p, b := &s.chunk.ints, at/8
	width := uint(p.widths[b])
	eight := p.blocks[uint(p.starts[b])+at%8*width : cap(p.blocks)]
	sum += uint64(n) * p.base(int(b))
	if width > 8 {
		return sum + sumWide(eight, width, n)
	}
	x := binary.LittleEndian.Uint64(eight) & (1<<(n*width&63) - 1)
	if f := &folds[width]; width > 2 {
		return sum + f.sum(f.pairs(x, width))
	}
	return sum + sumNarrow(x, width)
}

// before returns how many rows are left out before one that is not.
func (s *sums) before(row int) int {
	n := s.passed
	row += s.from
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
	all.Remove(s.from, without)
	copy(dst, all.I64)
}

// totals returns, in the memory of dst, the running total of blocks [from, to) before every eighth value and
// behind the last, modulo 2^64. Eight values begin with a byte; those of up to 16 bits are added without being
// unpacked.
func (p *packed) totals(dst []uint64, from, to int) []uint64 {
	dst = grown(dst, 8*(to-from)+1)
	dst[0] = 0
	_ = p.widths[to-1] // assembly checks no bounds
	for b := from; b < to; b++ {
		if simd && p.widths[b] <= simdWidth {
			b = simdTotals(&dst[8*(b-from)], p, b, to) - 1
			continue
		}
		out := (*[9]uint64)(dst[8*(b-from):])
		block, width, bases := p.blocks[p.starts[b]:cap(p.blocks)], uint(p.widths[b]), 8*p.base(b)
		switch {
		case width <= 2:
			for i := range uint(8) {
				out[i+1] = out[i] + bases + sumNarrow(uint64(binary.LittleEndian.Uint16(block[i*width:]))&(1<<(8*width)-1), width)
			}
		case width <= 8:
			totalsOfEights(out, (*[blockLen + 8]byte)(block[:blockLen+8]), width, bases)
		case width <= 16:
			totalsOfFours(out, (*[2*blockLen + 8]byte)(block[:2*blockLen+8]), width, bases)
		default:
			var vals [blockLen]int64
			unpackBlock(&vals, block, width, 0)
			for i := range 8 {
				v := (*[8]int64)(vals[8*i:])
				out[i+1] = out[i] + bases + uint64(v[0]+v[1]+v[2]+v[3]+v[4]+v[5]+v[6]+v[7])
			}
		}
	}
	return dst
}

// fold adds up the values in a word: eight of 3 to 8 bits, or four of 9 to 16. Each is added to its neighbour,
// and a multiplication gathers the pairs from bit 48, or 32, on (Warren, Hacker's Delight, 5-1).
type fold struct{ even, gather, room uint64 }

// folds are by width.
var folds = func() (all [17]fold) {
	for width := 3; width < len(all); width++ {
		f, pairs, at := &all[width], 4, 48
		if width > 8 {
			pairs, at = 2, 32
		}
		for i := range pairs {
			f.even |= (1<<width - 1) << (2 * width * i)
			f.gather |= 1 << (at - 2*width*i)
		}
		f.room = 1<<(2*width) - 1
	}
	return all
}()

func (f *fold) pairs(x uint64, width uint) uint64 { return x&f.even + x>>(width&63)&f.even }

// sum returns that of the pairs of eight values.
func (f *fold) sum(pairs uint64) uint64 { return pairs * f.gather >> 48 & f.room }

// totalsOfEights goes on from out[0] over a block of 3 to 8 bits. With the block comes some of what follows, so that
// no load needs a check.
func totalsOfEights(out *[9]uint64, block *[blockLen + 8]byte, width uint, bases uint64) {
	f, total, at := folds[width], out[0], uint(0)
	for i := 1; i < 8; i += 2 {
		total += bases + f.sum(f.pairs(binary.LittleEndian.Uint64(block[at&63:]), width))
		out[i], at = total, at+width
		total += bases + f.sum(f.pairs(binary.LittleEndian.Uint64(block[at&63:]), width))
		out[i+1], at = total, at+width
	}
}

// totalsOfFours is totalsOfEights for 9 to 16 bits.
func totalsOfFours(out *[9]uint64, block *[2*blockLen + 8]byte, width uint, bases uint64) {
	f, total, at := folds[width], out[0], uint(0)
	for i := 1; i < len(out); i++ {
		low, high := binary.LittleEndian.Uint64(block[at&127:]), binary.LittleEndian.Uint64(block[(at+width/2)&127:])>>(width%2*4)
		total += bases + (f.pairs(low, width)+f.pairs(high, width))*f.gather>>32&f.room
		out[i], at = total, at+width
	}
}

// sumNarrow returns the sum of up to eight values of up to 2 bits.
func sumNarrow(x uint64, width uint) uint64 {
	return uint64(bits.OnesCount64(x | x&(0xaaaa*uint64(width/2))<<16))
}

// sumWide returns the sum of the first n values of b, of up to 57 bits.
func sumWide(b []byte, width, n uint) (sum uint64) {
	mask := uint64(1)<<(width&63) - 1
	for bit := uint(0); n > 0; n, bit = n-1, bit+width {
		o := bit >> 3
		sum += binary.LittleEndian.Uint64(b[o:o+8:o+8]) >> (bit & 7) & mask
	}
	return sum
}
