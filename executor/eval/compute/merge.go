package compute

import (
	"github.com/dejaq/fasti/executor/eval/kernel"
	"github.com/dejaq/fasti/kv/column/vector"
)

// merge puts the branches of s together: row i has the value of the argument
// whose set holds i. Rows in no set are zero, or dirty when fixed.
func (p *Program) merge(s *step, set *rowSet, n int) error {
	out := &p.regs[s.out]
	if set.n == 0 {
		out.constant(s.outKind, vector.Datum{}, n)
		return nil
	}
	nulls := false
	for i, r := range s.args {
		from := &p.sets[s.sets[i]]
		if from.n == set.n {
			// One branch has all rows. The compiler keeps its register.
			out.v = *p.regs[r].cur
			out.hold(&out.v)
			return nil
		}
		nulls = nulls || from.n > 0 && p.regs[r].cur.Nulls != nil
	}
	if first := p.commonForm(s); first != nil {
		p.mergeInForm(s, first, n, nulls)
		return nil
	}
	v := out.prepare(s.outKind, n)
	if nulls {
		v.Nulls = out.nulls(n)
	}
	for i, r := range s.args {
		from := &p.sets[s.sets[i]]
		if from.n == 0 {
			continue
		}
		a := p.regs[r].flatten(p.batch, p.rows)
		rows := from.sel
		m := kernel.Mask(a)
		switch s.outKind {
		case vector.Bool:
			for _, i := range rows {
				k := int(i) & m
				v.Bits[i>>6] |= a.Bits[k>>6] >> (uint(k) & 63) & 1 << (i & 63)
			}
		case vector.Int32:
			copyRows(v.I32, a.I32, rows, m)
		case vector.Int64:
			copyRows(v.I64, a.I64, rows, m)
		case vector.Float64:
			copyRows(v.F64, a.F64, rows, m)
		case vector.Word128:
			copyRows(v.W128, a.W128, rows, m)
		case vector.Bytes:
			copyBytes(v, a, rows, m)
		}
		copyNulls(v, a, rows)
	}
	if v.Nulls != nil && !vector.AnyBit(v.Nulls) {
		v.Nulls = nil
	}
	return p.env.keep(s, out)
}

// commonForm returns the first branch of s that has values, if all such branches have the same dictionary
// or the same scale. That is usual for CASE WHEN c THEN x END.
func (p *Program) commonForm(s *step) (first *vector.Vector) {
	if s.outKind != vector.Bytes {
		return nil
	}
	for i, r := range s.args {
		a := p.regs[r].cur
		if p.sets[s.sets[i]].n == 0 || a.Form == vector.Const && a.IsNull(0) {
			continue
		}
		if first == nil {
			first = a
		}
		if a.Form != first.Form || (a.Form != vector.Dict || a.Dict != first.Dict) && (a.Form != vector.Scaled || a.Exp != first.Exp) {
			return nil
		}
	}
	return first
}

// mergeInForm is merge for branches that are NULL or have the form of first. It copies only codes or
// coefficients, and leaves the next operator the form that it handles best.
func (p *Program) mergeInForm(s *step, first *vector.Vector, n int, hasNulls bool) {
	out := &p.regs[s.out]
	out.v = vector.Vector{Kind: s.outKind, Form: first.Form, Len: n}
	v := &out.v
	if first.Form == vector.Dict {
		out.own.Codes = kernel.Resize(out.own.Codes, n)
		v.Codes, v.Dict = out.own.Codes, first.Dict
		clear(v.Codes)
	} else {
		out.own.I64 = kernel.Resize(out.own.I64, n)
		v.I64, v.Exp = out.own.I64, first.Exp
		clear(v.I64)
	}
	if hasNulls {
		v.Nulls = out.nulls(n)
	}
	for i, r := range s.args {
		from, a := &p.sets[s.sets[i]], p.regs[r].cur
		if from.n == 0 {
			continue
		}
		switch a.Form {
		case vector.Dict:
			copyRows(v.Codes, a.Codes, from.sel, -1)
		case vector.Scaled:
			copyRows(v.I64, a.I64, from.sel, -1)
		default: // NULL
		}
		copyNulls(v, a, from.sel)
	}
	if v.Nulls != nil && !vector.AnyBit(v.Nulls) {
		v.Nulls = nil
	}
	out.hold(v)
}

// copyNulls makes those of the rows NULL in v that are NULL in a.
func copyNulls(v, a *vector.Vector, rows []uint16) {
	if a.Nulls == nil {
		return
	}
	mask := kernel.Mask(a)
	for _, i := range rows {
		k := int(i) & mask
		v.Nulls[i>>6] |= a.Nulls[k>>6] >> (uint(k) & 63) & 1 << (i & 63)
	}
}

func copyRows[T any](d, a []T, rows []uint16, mask int) {
	for _, i := range rows {
		d[i] = a[int(i)&mask]
	}
}

// copyBytes copies values into v's arena; those of a constant only once.
func copyBytes(v, a *vector.Vector, rows []uint16, mask int) {
	if mask == 0 {
		at := len(v.Arena)
		v.Arena = append(v.Arena, a.Bytes(0)...)
		s := vector.Span{Off: uint32(at), Len: uint32(len(v.Arena) - at)}
		for _, i := range rows {
			v.Spans[i] = s
		}
		return
	}
	for _, i := range rows {
		p := a.Spans[i]
		at := len(v.Arena)
		v.Arena = append(v.Arena, a.Arena[p.Off:p.Off+p.Len]...)
		v.Spans[i] = vector.Span{Off: uint32(at), Len: p.Len}
	}
}
