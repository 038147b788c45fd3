package agg

import "github.com/dejaq/fasti/kv/column/vector"

// arguments prepares argument columns for states: flat, and the rows without
// NULL. Calls over the same columns share the work.
type arguments struct {
	entries []*argument
	used    int
	list    []*vector.Vector
	sel     []uint16
}

type argument struct {
	src     *vector.Vector
	flat    *vector.Vector     // nil when not asked for
	ints    *vector.Vector     // numerics in Form Scaled; nil when they have none, or not asked for
	asked   bool               // for ints
	scratch [2]*vector.Scratch // for flat and ints; nil until a vector must be converted
	some    []uint16           // rows without NULL; valid when counted
	counted bool
}

// form returns the argument Flat, or Scaled where that is possible and wanted.
func (e *argument) form(rows vector.Rows, scaled bool) *vector.Vector {
	if scaled && (e.src.Form == vector.Scaled || e.src.Form == vector.Packed) {
		return e.src
	}
	if scaled && !e.asked && e.src.Kind == vector.Bytes {
		e.asked = true
		if e.ints = e.memory(1).Scale(e.src, rows); e.ints != nil && e.ints.Form != vector.Scaled {
			e.ints = nil
		}
	}
	if scaled && e.ints != nil {
		return e.ints
	}
	if e.src.Form == vector.Flat {
		return e.src
	}
	if e.flat == nil {
		e.flat = e.memory(0).Flatten(e.src, rows)
	}
	return e.flat
}

func (e *argument) memory(i int) *vector.Scratch {
	if e.scratch[i] == nil {
		e.scratch[i] = new(vector.Scratch)
	}
	return e.scratch[i]
}

func (a *arguments) reset() { a.used = 0 }

func (a *arguments) entry(v *vector.Vector) *argument {
	for _, e := range a.entries[:a.used] {
		if e.src == v {
			return e
		}
	}
	if a.used == len(a.entries) {
		a.entries = append(a.entries, new(argument))
	}
	e := a.entries[a.used]
	a.used++
	e.src, e.flat, e.ints, e.asked, e.counted = v, nil, nil, false, false
	return e
}

// flat returns args flat, numerics scaled if that is possible and wanted, and the rows that
// count: those in which none of the first must arguments is NULL. Both are valid until the
// next call.
func (a *arguments) flat(args []*vector.Vector, rows vector.Rows, must int, scaled bool) ([]*vector.Vector, []uint16) {
	a.list = a.list[:0]
	sel := rows.Selection()
	for i, v := range args {
		e := a.entry(v)
		f := e.form(rows, scaled)
		a.list = append(a.list, f)
		switch {
		case i >= must || f.Nulls == nil:
		case i == 0:
			if !e.counted {
				e.some, e.counted = notNull(e.some[:0], f.Nulls, sel), true
			}
			sel = e.some
		default:
			a.sel = notNull(a.sel[:0], f.Nulls, sel)
			sel = a.sel
		}
	}
	return a.list, sel
}

// notNull appends the rows in sel that are not NULL.
func notNull(dst []uint16, nulls []uint64, sel []uint16) []uint16 {
	if cap(dst) < len(sel) {
		dst = make([]uint16, 0, max(len(sel), min(2*len(sel), vector.MaxRows)))
	}
	dst = dst[:len(sel)]
	n := 0
	for _, r := range sel {
		dst[n] = r
		n += int(^nulls[r>>6] >> (r & 63) & 1)
	}
	return dst[:n]
}
