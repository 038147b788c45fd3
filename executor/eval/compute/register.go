package compute

import (
	"unsafe"

	"github.com/dejaq/fasti/executor/eval/kernel"
	"github.com/dejaq/fasti/kv/column/vector"
)

// register holds one vector of a program.
type register struct {
	// cur is what the register holds now: v, a column of the batch, or a constant.
	cur    *vector.Vector
	*built // nil in registers of columns and constants, which no step writes
	// flat is cur without dictionary and scale, made when first asked for in a
	// batch; flattened is the batch in which it was.
	flat      *vector.Scratch
	flattened uint64
	flatCur   *vector.Vector
	// ints is cur in Form Scaled, in the same way; scaledCur is nil when it has none.
	ints      *vector.Scratch
	scaled    uint64
	scaledCur *vector.Vector
}

// built is what steps write.
type built struct {
	v vector.Vector
	// own is the memory that v is built on; v may instead alias an argument.
	own vector.Vector
}

// hold makes v what the register holds, and forgets what it was in other forms.
func (r *register) hold(v *vector.Vector) { r.cur, r.flattened, r.scaled = v, 0, 0 }

// prepare makes the register a Flat vector of n rows over its own memory,
// without nulls; spans are zero, the arena is empty.
func (r *register) prepare(k vector.Kind, n int) *vector.Vector {
	r.v = vector.Vector{Kind: k, Len: n}
	switch k {
	case vector.Bool:
		r.own.Bits = kernel.Resize(r.own.Bits, (n+63)/64)
		clear(r.own.Bits)
		r.v.Bits = r.own.Bits
	case vector.Int32:
		r.own.I32 = kernel.Resize(r.own.I32, n)
		r.v.I32 = r.own.I32
	case vector.Int64:
		r.own.I64 = kernel.Resize(r.own.I64, n)
		r.v.I64 = r.own.I64
	case vector.Float64:
		r.own.F64 = kernel.Resize(r.own.F64, n)
		r.v.F64 = r.own.F64
	case vector.Word128:
		r.own.W128 = kernel.Resize(r.own.W128, n)
		r.v.W128 = r.own.W128
	case vector.Bytes:
		r.own.Spans = kernel.Resize(r.own.Spans, n)
		clear(r.own.Spans)
		r.v.Spans = r.own.Spans
		r.v.Arena = r.own.Arena[:0]
	}
	r.hold(&r.v)
	return &r.v
}

// prepareScaled is prepare where numerics are Scaled.
func (r *register) prepareScaled(k vector.Kind, n int) *vector.Vector {
	if k != vector.Bytes {
		return r.prepare(k, n)
	}
	r.own.I64 = kernel.Resize(r.own.I64, n)
	r.v = vector.Vector{Kind: k, Form: vector.Scaled, Len: n, I64: r.own.I64}
	r.hold(&r.v)
	return &r.v
}

// nulls returns a zero bitmap of the register's own for n rows.
func (r *register) nulls(n int) []uint64 {
	r.own.Nulls = kernel.Resize(r.own.Nulls, (n+63)/64)
	clear(r.own.Nulls)
	return r.own.Nulls
}

// maxCopiedBytes is the length above which a register refers to a parameter instead of copying it. A loop that passes
// an array to a statement for each of its elements would otherwise take quadratic time.
const maxCopiedBytes = 4 << 10

// constant makes the register the Const d for n rows.
func (r *register) constant(k vector.Kind, d vector.Datum, n int) *vector.Vector {
	v := r.prepare(k, 1)
	v.Form, v.Len = vector.Const, n
	if d.Null {
		v.Nulls = r.nulls(1)
		v.Nulls[0] = 1
	}
	switch k {
	case vector.Bool:
		v.Bits[0] = uint64(d.I)
	case vector.Int32:
		v.I32[0] = int32(d.I)
	case vector.Int64:
		v.I64[0] = d.I
	case vector.Float64:
		v.F64[0] = d.F
	case vector.Word128:
		v.W128[0] = d.W
	case vector.Bytes:
		if len(d.S) > maxCopiedBytes {
			v.Arena = unsafe.Slice(unsafe.StringData(d.S), len(d.S)) // no step writes to its arguments
		} else {
			r.own.Arena = append(r.own.Arena[:0], d.S...)
			v.Arena = r.own.Arena
		}
		v.Spans[0] = vector.Span{Len: uint32(len(d.S))}
	}
	return v
}

// keep remembers the arena that a kernel has grown.
func (r *register) keep() {
	if r.v.Kind == vector.Bytes {
		r.own.Arena = r.v.Arena
	}
	if r.v.Nulls != nil {
		r.own.Nulls = r.v.Nulls
	}
}

// flatten returns what the register holds as Flat or Const; batch numbers the running
// batch and rows are those of it that count.
func (r *register) flatten(batch uint64, rows vector.Rows) *vector.Vector {
	v := r.cur
	if v.Form == vector.Flat || v.Form == vector.Const {
		return v
	}
	if r.flattened != batch || r.flatCur == nil {
		if r.flat == nil {
			r.flat = new(vector.Scratch)
		}
		r.flatCur = r.flat.Flatten(v, rows)
		r.flattened = batch
	}
	return r.flatCur
}

// scale returns the numerics that the register holds as Scaled or Const, as kernels for them
// take them, nil when they have no such form.
func (r *register) scale(batch uint64, rows vector.Rows) *vector.Vector {
	if r.cur.Form == vector.Scaled {
		return r.cur
	}
	if r.scaled != batch {
		if r.ints == nil {
			r.ints = new(vector.Scratch)
		}
		r.scaledCur = r.ints.Scale(r.cur, rows)
		r.scaled = batch
	}
	return r.scaledCur
}
