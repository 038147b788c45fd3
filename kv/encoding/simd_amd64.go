package encoding

import "golang.org/x/sys/cpu"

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
