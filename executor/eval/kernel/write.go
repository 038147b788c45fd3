package kernel

import (
	"github.com/dejaq/fasti/kv/column/decimal"
	"github.com/dejaq/fasti/kv/column/nested"
	"github.com/dejaq/fasti/kv/column/vector"
)

// PutArray ends row i of out with the array that b holds.
func PutArray(out *vector.Vector, i int, b *nested.Builder, dims ...nested.Dim) {
	at := len(out.Arena)
	out.Arena = b.AppendTo(out.Arena, dims...)
	EndValue(out, i, at)
	if b.Size() > MaxUncharged { // a program keeps no more that it is not charged for
		*b = nested.Builder{}
	}
}

// AnyFails reports whether f is true for a selected row that is not NULL. A bulk kernel calls it
// after its loop has seen an overflow, which may have been in a row that does not matter.
func AnyFails(out *vector.Vector, rows vector.Rows, f func(i int) bool) bool {
	if rows.Sel != nil {
		for _, i := range rows.Sel {
			if !out.IsNull(int(i)) && f(int(i)) {
				return true
			}
		}
		return false
	}
	for i := range rows.N {
		if !out.IsNull(i) && f(i) {
			return true
		}
	}
	return false
}

// SetNull makes row i of out NULL; n is the rows of the batch. The caller leaves
// zero in the slot.
func SetNull(out *vector.Vector, i, n int) {
	if out.Nulls == nil {
		out.Nulls = make([]uint64, (n+63)/64)
	}
	out.Nulls[i>>6] |= 1 << (uint(i) & 63)
}

// SetBit sets row i of a Bool vector whose bits are zero.
func SetBit(out *vector.Vector, i int, b bool) {
	if b {
		out.Bits[i>>6] |= 1 << (uint(i) & 63)
	}
}

// EndValue sets row i of out to the bytes that the kernel has appended to out.Arena since the
// offset at.
func EndValue(out *vector.Vector, i, at int) {
	out.Spans[i] = vector.Span{Off: uint32(at), Len: uint32(len(out.Arena) - at)}
}

// PutNumeric sets row i to d.
func PutNumeric(out *vector.Vector, i int, d decimal.Decimal) {
	at := len(out.Arena)
	out.Arena = d.Encode(out.Arena)
	EndValue(out, i, at)
}

// PutScaled sets row i to the numeric coef / 10^scale.
func PutScaled(out *vector.Vector, i int, coef int64, scale int) {
	at := len(out.Arena)
	out.Arena = decimal.EncodeInt64(out.Arena, coef, scale)
	EndValue(out, i, at)
}

// Resize returns a slice of n elements with arbitrary contents, in the memory of s if that is large
// enough.
func Resize[T any](s []T, n int) []T {
	if cap(s) < n {
		// Whole words of bitmaps, and room for the next batch.
		return make([]T, n, (n+63)&^63)
	}
	return s[:n]
}

// Fill sets the first n elements of d to x.
func Fill[T any](d []T, n int, x T) {
	for i := range n {
		d[i] = x
	}
}
