package scan

import (
	"slices"
	"sync"

	"github.com/dejaq/fasti/kv/column/vector"
)

// pooledRows is the batch size from which a scan decodes into pooled memory. Allocating, clearing and
// collecting a column's buffer takes longer than decoding several batches into it, which matters to
// a query that reads only some dozen batches.
const pooledRows = vector.MaxRows / 4

var (
	intBuffers   = sync.Pool{New: func() any { return new([vector.MaxRows]int64) }}
	floatBuffers = sync.Pool{New: func() any { return new([vector.MaxRows]float64) }}
)

// buffers records the memory that a scan has taken from the pools. The vectors cannot serve as that
// record, because Decode may point them at memory of the reader.
type buffers struct {
	users  []*vector.Vector
	ints   []*[vector.MaxRows]int64
	floats []*[vector.MaxRows]float64
}

// provide gives pooled memory to a vector of 64-bit values, unless it has done so before. scaled says
// that floats are expected in the form vector.Scaled, which holds integers.
func (b *buffers) provide(v *vector.Vector, scaled bool) {
	if v.Kind != vector.Int64 && v.Kind != vector.Float64 || slices.Contains(b.users, v) {
		return
	}
	b.users = append(b.users, v)
	if v.Kind == vector.Int64 || scaled {
		if ints, ok := intBuffers.Get().(*[vector.MaxRows]int64); ok {
			b.ints, v.I64 = append(b.ints, ints), ints[:0]
		}
	} else if floats, ok := floatBuffers.Get().(*[vector.MaxRows]float64); ok {
		b.floats, v.F64 = append(b.floats, floats), floats[:0]
	}
}

// release returns the memory to the pools. It empties the vectors, because the scan may be opened
// again. The scan's reader must be closed.
func (b *buffers) release() {
	for _, v := range b.users {
		*v = vector.Vector{Kind: v.Kind}
	}
	for _, ints := range b.ints {
		intBuffers.Put(ints)
	}
	for _, floats := range b.floats {
		floatBuffers.Put(floats)
	}
	*b = buffers{}
}
