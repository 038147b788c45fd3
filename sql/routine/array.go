package routine

import (
	"math"
	"unsafe"

	"github.com/dejaq/fasti/kv/nested"
	"github.com/dejaq/fasti/kv/vector"
)

// GrowingArray is an array of one dimension to which elements can be appended without copying the
// others. It belongs to one variable.
type GrowingArray struct {
	elements nested.Builder
	lower    int32
	// encoded is the array as a value, or "" if nothing has read it since the last Append.
	encoded string
}

// NewGrowingArray copies an array. It returns nil unless the array has exactly one dimension.
func NewGrowingArray(d vector.Datum) *GrowingArray {
	from, err := nested.OpenArray([]byte(d.S))
	if err != nil || len(from.Dims()) != 1 {
		return nil
	}
	a := &GrowingArray{lower: from.Dims()[0].Lower}
	a.elements.Reset(from.Kind)
	for i := range from.Len() {
		a.elements.AppendElement(&from, i)
	}
	return a
}

// nextSubscript returns the subscript that the next element gets.
func (a *GrowingArray) nextSubscript() int64 { return int64(a.lower) + int64(a.elements.Len()) }

// Fits reports whether n more elements of the given total size stay within the limits of arrays.
func (a *GrowingArray) Fits(n, bytes int) bool {
	const maxBytes = 1 << 29
	return a.elements.Len()+n <= nested.MaxElements && a.nextSubscript()+int64(n) < math.MaxInt32 && a.elements.Size()+bytes < maxBytes
}

// Append adds an element for which Fits has returned true.
func (a *GrowingArray) Append(element vector.Datum) {
	a.elements.Append(element)
	a.encoded = ""
}

// Encoded returns the value of a variable with its Datum filled in. Later appends do not change it.
func (v *Value) Encoded() Value {
	a := v.Growing
	if a == nil {
		return *v
	}
	if a.encoded == "" {
		const headerBytes = 16
		b := a.elements.AppendTo(make([]byte, 0, headerBytes+a.elements.Size()), nested.Dim{Len: int32(a.elements.Len()), Lower: a.lower})
		a.encoded = unsafe.String(unsafe.SliceData(b), len(b)) // nothing else refers to b
	}
	return Value{Datum: vector.StringDatum(a.encoded), Type: v.Type}
}

// Size returns the bytes that the value refers to.
func (v *Value) Size() int64 {
	if v.Growing != nil {
		return 2 * int64(v.Growing.elements.Size()) // it may be encoded at any time
	}
	return int64(len(v.Datum.S))
}

// EndsBefore reports whether the value is an array of one dimension whose last subscript is next-1.
func (v *Value) EndsBefore(next int64) bool {
	if v.Growing != nil {
		return v.Growing.nextSubscript() == next
	}
	a, err := nested.OpenArray([]byte(v.Datum.S))
	return err == nil && len(a.Dims()) == 1 && int64(a.Dims()[0].Lower)+int64(a.Len()) == next
}
