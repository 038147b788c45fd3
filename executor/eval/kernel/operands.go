package kernel

import (
	"github.com/dejaq/fasti/kv/column/nested"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
)

// Operands are the trailing arguments of a variadic function in one row. Each is a vector of its
// own, or they are the elements of the array that a VARIADIC call passes.
type Operands struct {
	types []types.Type
	args  []*vector.Vector
	row   int

	spread bool
	elem   types.Type
	Array  nested.Array
}

// OperandsOf returns the operands of a call, starting with the argument at index from.
func OperandsOf(s Site, from int) Operands {
	o := Operands{types: s.Args[min(from, len(s.Args)):], spread: s.Sig.Spread}
	if o.spread {
		o.elem = s.Args[from].Elem()
	}
	return o
}

// MoveTo moves to row i of args, which start at the same index. null reports that the array of a
// VARIADIC call is NULL.
func (o *Operands) MoveTo(args []*vector.Vector, i int) (null bool, err error) {
	o.args, o.row = args, i
	if !o.spread {
		return false, nil
	}
	if args[0].IsNull(i) {
		return true, nil
	}
	o.Array, err = ArrayAt(args[0], i)
	return false, err
}

// Len returns the number of operands.
func (o *Operands) Len() int {
	if o.spread {
		return o.Array.Len()
	}
	return len(o.args)
}

// Get returns operand k; the bytes alias the argument.
func (o *Operands) Get(k int) (types.Type, vector.Datum) {
	if o.spread {
		return o.elem, o.Array.Peek(k)
	}
	return o.types[k], Peek(o.args[k], o.row)
}
