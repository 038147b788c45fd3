package encoding

import (
	"unsafe"

	"golang.org/x/sys/cpu"
)

// simd says whether the processor has what the kernels in assembly need. Each does what the Go
// beside its call does; those that unpack, for blocks of up to simdWidth bits.
var simd = cpu.X86.HasAVX2 && cpu.X86.HasBMI2

// lanes says how the 16 bytes that eight values begin with become eight words of 32 bits: which
// bytes each word takes, how far it is shifted, and what is left of it (Willhalm et al., SIMD-Scan, 2009).
type lanes struct {
	bytes         [32]byte
	shifts, masks [8]uint32
}

// lanesOf is by width.
//
//lint:ignore U1000 the assembly reads it
var lanesOf = func() (all [simdWidth + 1]lanes) {
	for width := range all {
		l := &all[width]
		for i := range l.bytes {
			l.bytes[i] = byte(i/4*width/8 + i%4)
		}
		for i := range l.shifts {
			l.shifts[i], l.masks[i] = uint32(i*width%8), 1<<width-1
		}
	}
	return all
}()

// simdTotals goes on from the total at dst as packed.totals does, over the blocks [from, to) or up to a
// wider one, and returns the block at which it has stopped. dst has room for 8 more of each.
//
//go:noescape
func simdTotals(dst *uint64, p *packed, from, to int) int

// simdFloats sets the 64 floats of each block from dst on to (least + step · value) / unit, and
// stops as simdTotals does. It is exact for dividends below 2^52.
//
//go:noescape
func simdFloats(dst *float64, p *packed, from, to int, least, step int64, unit float64) int

// simdBounds returns the least and the greatest value.
//
//go:noescape
func simdBounds(vals *[blockLen]int64) (lo, hi int64)

// simdDecimals is decimals of one block.
//
//go:noescape
func simdDecimals(ints *[blockLen]int64, vals *[blockLen]float64, unit float64) bool

// simdSumAt is packed.sumAt of one row at least. It takes them one by one, without checks of bounds.
//
//go:noescape
func simdSumAt(p *packed, rows []uint16) uint64

// halvesOf is lanesOf for wider values. The last four of eight values come from 16 bytes of their own,
// which begin width/2 bytes after the first.
//
//lint:ignore U1000 the assembly reads it
var halvesOf = func() (all [unpackWidth + 1]lanes) {
	for width := range all {
		l := &all[width]
		for i := range l.shifts {
			bit := i*width - i/4*(width/2)*8
			l.shifts[i], l.masks[i] = uint32(bit%8), 1<<width-1
			for k := range 4 {
				l.bytes[4*i+k] = byte(bit/8 + k)
			}
		}
	}
	return all
}()

// simdUnpack32 sets the 64 words of each block from dst on to least + value, over the blocks [from, to) or
// up to one that is wider than unpackWidth. It returns the block at which it has stopped.
//
//go:noescape
func simdUnpack32(dst unsafe.Pointer, p *packed, from, to int, least int64) int

// simdUnpack64 is simdUnpack32 for words of 64 bits.
//
//go:noescape
func simdUnpack64(dst unsafe.Pointer, p *packed, from, to int, least int64) int
