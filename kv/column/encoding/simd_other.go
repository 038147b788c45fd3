//go:build !amd64

package encoding

import "unsafe"

// There are no kernels in assembly: see simd_amd64.go.
var simd = false

func simdTotals(_ *uint64, _ *packed, from, _ int) int { return from }

func simdFloats(_ *float64, _ *packed, from, _ int, _, _ int64, _ float64) int { return from }

func simdBounds(*[blockLen]int64) (lo, hi int64) { return 0, 0 }

func simdDecimals(*[blockLen]int64, *[blockLen]float64, float64) bool { return false }

func simdSumAt(*packed, []uint16) uint64 { return 0 }

func simdUnpack32(_ unsafe.Pointer, _ *packed, from, _ int, _ int64) int { return from }

func simdUnpack64(_ unsafe.Pointer, _ *packed, from, _ int, _ int64) int { return from }
