package encoding

import (
	"encoding/binary"
	"math/bits"
	"slices"
	"unsafe"

	"github.com/dejaq/fasti/kv/column/vector"
)

// blockLen is how many values share a base and a width.
const blockLen = 64

// bounds are the least and the greatest value of a block.
type bounds struct{ lo, hi int64 }

// measure finds the bounds of the blocks of vals, and returns those of all.
func (e *Encoder) measure() (lo, hi int64) {
	e.bounds = e.bounds[:0]
	lo, hi = e.vals[0], e.vals[0]
	for at := 0; at < len(e.vals); at += blockLen {
		b := boundsOf(e.vals[at:min(at+blockLen, len(e.vals))])
		e.bounds = append(e.bounds, b)
		lo, hi = min(lo, b.lo), max(hi, b.hi)
	}
	return lo, hi
}

func boundsOf(block []int64) (b bounds) {
	if simd && len(block) == blockLen {
		b.lo, b.hi = simdBounds((*[blockLen]int64)(block))
		return b
	}
	b = bounds{block[0], block[0]}
	for ; len(block) >= 2; block = block[2:] {
		b.lo, b.hi = min(b.lo, min(block[0], block[1])), max(b.hi, max(block[0], block[1]))
	}
	if len(block) == 1 {
		b.lo, b.hi = min(b.lo, block[0]), max(b.hi, block[0])
	}
	return b
}

// divisor divides its multiples by a shift and a multiplication (Warren, Hacker's Delight, 10-16).
type divisor struct {
	shift   int
	inverse uint64 // of its odd part, modulo 2^64
}

func divisorOf(d uint64) divisor {
	shift := bits.TrailingZeros64(d)
	d >>= shift
	inverse := d // in 3 bits, and each round doubles them
	for d*inverse != 1 {
		inverse *= 2 - d*inverse
	}
	return divisor{shift, inverse}
}

// steps returns how many times it goes into the way from lo up to x.
func (d divisor) steps(lo, x int64) uint64 { return uint64(x-lo) >> (d.shift & 63) * d.inverse }

// pack appends vals, which are measured, as packed integers: each is least + step · packed.
func (e *Encoder) pack(dst []byte, least int64, step uint64) []byte {
	nb, by := len(e.bounds), divisorOf(step)
	widths := len(dst)
	dst = slices.Grow(dst, nb*9+1)[:widths+nb+1]
	most, words := uint64(0), 0
	for b, x := range e.bounds {
		w := bits.Len64(by.steps(x.lo, x.hi))
		dst[widths+b] = byte(w)
		words += w
		most = max(most, by.steps(least, x.lo))
	}
	size := baseBytes(most)
	dst[widths+nb] = byte(size)
	for _, x := range e.bounds {
		var b [8]byte
		binary.LittleEndian.PutUint64(b[:], by.steps(least, x.lo))
		dst = append(dst, b[:size]...)
	}
	at := len(dst)
	dst = slices.Grow(dst, 8*words+Padding)[:at+8*words]
	var whole [blockLen]int64
	for b, x := range e.bounds {
		width := uint(dst[widths+b])
		if width == 0 {
			continue
		}
		vals := e.vals[b*blockLen:]
		if step > 1 || len(vals) < blockLen {
			n := min(len(vals), blockLen)
			for i, v := range vals[:n] {
				whole[i] = int64(by.steps(x.lo, v))
			}
			vector.Fill(whole[n:], whole[n-1])
			vals, x.lo = whole[:], 0
		}
		putBlock(dst[at:cap(dst)], (*[blockLen]int64)(vals), x.lo, width)
		at += 8 * int(width)
	}
	return dst
}

// baseBytes returns how many bytes a base takes.
func baseBytes(most uint64) int {
	switch n := bits.Len64(most); {
	case n == 0:
		return 0
	case n <= 8:
		return 1
	case n <= 16:
		return 2
	case n <= 32:
		return 4
	}
	return 8
}

// putBlock packs values less lo, of so many bits, at least 1, into the first 8·width bytes of dst. It may
// overwrite 16 more.
func putBlock(dst []byte, vals *[blockLen]int64, lo int64, width uint) {
	if width <= 16 { // eight values at once, which end with a byte
		w := width & 63
		los := ((lo<<w+lo)<<w+lo)<<w + lo
		for i := uint(0); i < 8; i++ {
			v, out := (*[8]int64)(vals[8*i:]), (*[16]byte)(dst[i*w:])
			low, high := uint64(((v[3]<<w+v[2])<<w+v[1])<<w+v[0]-los), uint64(((v[7]<<w+v[6])<<w+v[5])<<w+v[4]-los)
			binary.LittleEndian.PutUint64(out[:], low|high<<(4*w))
			binary.LittleEndian.PutUint64(out[8:], high>>((64-4*w)&63))
		}
		return
	}
	word, used := uint64(0), uint(0)
	for _, v := range vals {
		x := uint64(v - lo)
		word |= x << (used & 63)
		if used += width; used >= 64 {
			binary.LittleEndian.PutUint64(dst, word)
			dst, used = dst[8:], used-64
			word = x >> (width - used)
		}
	}
}

// packed is a view of packed integers.
type packed struct {
	n        int
	widths   []byte
	size     int      // bytes of a base
	baseMask uint64   // their bits
	bases    []byte   // followed by the blocks
	blocks   []byte   // with what follows them, for reads beyond the last one
	starts   []uint32 // offset of every block in blocks
}

// openPacked reads n packed integers at the front of b, and returns how many bytes
// they take; b is followed by Padding bytes in its memory. starts is used again.
func openPacked(b []byte, n int, starts []uint32) (p packed, size int, ok bool) {
	nb := (n + blockLen - 1) / blockLen
	if len(b) < nb+1 {
		return p, 0, false
	}
	p = packed{n: n, widths: b[:nb], size: int(b[nb]), starts: starts[:0]}
	switch p.size {
	case 0, 1, 2, 4, 8:
	default:
		return p, 0, false
	}
	rest := b[nb+1:]
	if len(rest) < nb*p.size {
		return p, 0, false
	}
	p.baseMask, p.bases, rest = 1<<(8*p.size)-1, rest[:nb*p.size], rest[nb*p.size:]
	at := 0
	starts = grown(starts, nb)
	for i, w := range b[:nb] {
		if w > 64 {
			return p, 0, false
		}
		starts[i] = uint32(at)
		at += 8 * int(w)
	}
	p.starts = starts
	if at > len(rest) {
		return p, 0, false
	}
	p.blocks = rest[: at : at+Padding]
	return p, nb + 1 + nb*p.size + at, true
}

func (p *packed) base(b int) uint64 {
	return binary.LittleEndian.Uint64(p.bases[b*p.size:b*p.size+8]) & p.baseMask
}

// simdWidth is the most bits of the blocks that kernels in assembly take.
const simdWidth = 16

// unpackWidth is simdWidth for simdUnpack32 and simdUnpack64. A value and its shift must fit into 32 bits.
const unpackWidth = 25

//go:generate go run gen.go

// unpack sets dst to least + step · value + rise · its number, of values [from, from+len(dst)).
func unpack[T int32 | int64 | uint32](p *packed, dst []T, from int, least, step, rise T) {
	if len(dst) == 1 { // of a search
		dst[0] = least + T(p.at(from))*step + T(from)*rise
		return
	}
	var whole [blockLen]T
	for len(dst) > 0 {
		b, skip := from/blockLen, from%blockLen
		if simd && skip == 0 && rise == 0 && step == 1 && len(dst) >= blockLen {
			if n := (unpackWhole(p, dst, b, least) - b) * blockLen; n > 0 {
				dst, from = dst[n:], from+n
				continue
			}
		}
		n := min(blockLen-skip, len(dst))
		out := &whole
		if n == blockLen {
			out = (*[blockLen]T)(dst)
		}
		block, width := p.blocks[p.starts[b]:cap(p.blocks)], uint(p.widths[b])
		switch add := least + T(p.base(b))*step + T(b*blockLen)*rise; {
		case rise == 0 && step == 1 && width == 1:
			unpackBits(out, block, add)
		case rise == 0 && step == 1 && width-1 < 32:
			unpackNarrow(out, block, width, add)
		case rise == 0 && (step == 1 || width == 0):
			unpackBlock(out, block, width, add)
		case width == 0:
			for i := range out {
				out[i] = add
				add += rise
			}
		default:
			unpackBlock(out, block, width, 0)
			for i, x := range out {
				out[i] = add + step*x
				add += rise
			}
		}
		if n < blockLen {
			copy(dst[:n], whole[skip:])
		}
		dst = dst[n:]
		from += n
	}
}

// unpackWhole sets dst to least + value with a kernel in assembly, for as many whole blocks from block from on
// as dst has room for. It stops early at a block that is too wide, and returns the block at which it has stopped.
func unpackWhole[T int32 | int64 | uint32](p *packed, dst []T, from int, least T) int {
	to := from + len(dst)/blockLen
	if unsafe.Sizeof(least) == 4 {
		return simdUnpack32(unsafe.Pointer(&dst[0]), p, from, to, int64(least))
	}
	return simdUnpack64(unsafe.Pointer(&dst[0]), p, from, to, int64(least))
}

// pick sets dst[i] to what unpack gives for value from+rows[i].
func pick[T int32 | int64 | uint32](p *packed, dst []T, from int, rows []uint16, least, step, rise T) {
	for i, r := range rows {
		at := from + int(r)
		dst[i] = least + T(p.at(at))*step + T(at)*rise
	}
}

// unpackBits is unpackNarrow for one bit. A column that rows are sorted by has only zeros and then only ones.
func unpackBits[T int32 | int64 | uint32](dst *[blockLen]T, b []byte, add T) {
	w := binary.LittleEndian.Uint64(b)
	if w+w&-w != 0 {
		unpack1(dst, (*[8]byte)(b), add)
		return
	}
	zeros := bits.TrailingZeros64(w)
	vector.Fill(dst[:zeros], add)
	vector.Fill(dst[zeros:], add+1)
}

// unpackBlock sets dst to add plus the 64 values at the front of b.
func unpackBlock[T int32 | int64 | uint32](dst *[blockLen]T, b []byte, width uint, add T) {
	switch {
	case width == 0:
		vector.Fill(dst[:], add)
	case width <= 32:
		unpackNarrow(dst, b, width, add)
	default:
		mask := ^uint64(0) >> (64 - width)
		for i := range dst {
			bit := uint(i) * width
			word, shift := bit>>6, bit&63
			v := binary.LittleEndian.Uint64(b[8*word:]) >> shift
			if shift > 0 {
				v |= binary.LittleEndian.Uint64(b[8*word+8:]) << (64 - shift)
			}
			dst[i] = add + T(v&mask)
		}
	}
}
