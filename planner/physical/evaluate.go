package physical

import (
	"slices"
	"time"
	"unsafe"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/column/nested"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/keytype"
	"github.com/dejaq/fasti/sql/expr"
)

// Evaluator computes the values of KeyConds, in the types of their keys.
type Evaluator struct {
	// Compute returns the value of an expression without columns. ok is false if it is not known.
	Compute func(expr.Expr) (d vector.Datum, ok bool)
	// Zone returns the session's time zone, or nil if it is not known.
	Zone func() *time.Location
	// Row is the row of the Feed from which fed conditions take their values.
	Row int
	// Each has the values of a KeyEach, or is nil if they are not known.
	Each []vector.Datum
	// IsInexact is set when a condition has been ignored, or has given keys that may not satisfy it.
	IsInexact bool

	// opened has the arrays of Feeds. Opening one checks all its elements, so it must not happen for each row.
	opened []fedArray
}

type fedArray struct {
	bytes string
	array nested.Array
}

// FedRows returns the number of rows that a fed condition has values for. ok is false if its Feed has
// given none, for example because they were too many.
func (e *Evaluator) FedRows(c *KeyCond) (rows int, ok bool) {
	a, ok := e.fed(c.Values[0])
	return a.Len(), ok
}

func (e *Evaluator) fed(param expr.Expr) (a nested.Array, ok bool) {
	d, ok := e.Compute(param)
	if !ok || d.S == "" {
		return a, false
	}
	for i := range e.opened {
		if known := &e.opened[i]; len(known.bytes) == len(d.S) && unsafe.StringData(known.bytes) == unsafe.StringData(d.S) {
			return known.array, true
		}
	}
	const longArray = 16 // a shorter one is checked faster than it is remembered
	a, err := nested.OpenArray(bytesOf(d))
	if err == nil && a.Len() >= longArray {
		e.opened = append(e.opened, fedArray{d.S, a})
	}
	return a, err == nil
}

// bytesOf returns the bytes of a value without copying them.
func bytesOf(d vector.Datum) []byte { return unsafe.Slice(unsafe.StringData(d.S), len(d.S)) }

// Operand returns value i of a condition, in its own type.
func (e *Evaluator) Operand(c *KeyCond, i int) (d vector.Datum, ok bool) {
	if !c.IsFed {
		d, ok = e.Compute(c.Values[i])
	} else if a, isKnown := e.fed(c.Values[i]); isKnown && e.Row < a.Len() {
		d, ok = a.Datum(e.Row), true
	}
	e.IsInexact = e.IsInexact || !ok
	return d, ok
}

func (e *Evaluator) locate(key, value types.ID, d vector.Datum) (p keytype.Place, ok bool) {
	var zone *time.Location
	if keytype.NeedsZone(key, value) {
		if zone = e.Zone(); zone == nil {
			e.IsInexact = true
			return p, false
		}
	}
	p, ok = keytype.Locate(key, value, d, zone)
	e.IsInexact = e.IsInexact || !p.IsExact
	return p, ok
}

// Values appends the values that a key may have under a condition that fixes it. They are in no order,
// and may repeat. Only KeyNull and KeyEach give a NULL. ok is false if they are not known.
func (e *Evaluator) Values(dst []vector.Datum, c *KeyCond, key types.Type) (_ []vector.Datum, ok bool) {
	if c.Op == KeyNull {
		return append(dst, vector.NullDatum), true
	}
	if c.Op == KeyEach {
		return append(dst, e.Each...), e.Each != nil
	}
	add := func(t types.ID, d vector.Datum) bool {
		if d.Null {
			return true
		}
		p, ok := e.locate(key.ID, t, d)
		if ok && !p.IsBetween {
			if dst = append(dst, p.Lo); p.Hi.I != p.Lo.I {
				dst = append(dst, p.Hi)
			}
		}
		return ok
	}
	dst = slices.Grow(dst, len(c.Values))
	for i, v := range c.Values {
		d, ok := e.Operand(c, i)
		if !ok || c.Op != KeyAny && !add(v.Type().ID, d) {
			return nil, false
		}
		if c.Op != KeyAny || d.Null {
			continue
		}
		a, err := nested.OpenArray(bytesOf(d))
		if err != nil {
			e.IsInexact = true
			return nil, false
		}
		dst = slices.Grow(dst, a.Len())
		for j := range a.Len() {
			if !add(v.Type().ID.Elem(), a.Datum(j)) {
				return nil, false
			}
		}
	}
	return dst, true
}

// Bound returns the end of the keys that satisfy a comparison other than equality. It is nil if the value
// is NULL, which no key satisfies. ok is false if it is not known.
func (e *Evaluator) Bound(c *KeyCond, key types.Type) (b *keys.Bound, ok bool) {
	d, ok := e.Operand(c, 0)
	if !ok || d.Null {
		return nil, ok
	}
	p, ok := e.locate(key.ID, c.Values[0].Type().ID, d)
	b = &keys.Bound{Value: p.Lo, Strict: p.IsExact && (c.Op == KeyLess || c.Op == KeyGreater)}
	if c.Op < KeyEqual {
		b.Value = p.Hi
	}
	return b, ok
}
