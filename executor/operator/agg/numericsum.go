package agg

import (
	"math"
	"math/bits"

	"github.com/dejaq/fasti/kv/column/decimal"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/sql/value"
)

// numericSum is sum and avg of numeric. A sum is a 128-bit coefficient at the
// largest scale seen while it fits; what does not goes to big.
type numericSum struct {
	avg bool
	acc []numericAcc
	big []decimal.Decimal
}

type numericAcc struct {
	hi    int64
	lo    uint64
	n     int64
	scale int32
	big   int32 // where in big the sum is, plus one; 0 while it is here
}

func (s *numericSum) resize(groups int) { s.acc = grow(s.acc, groups) }

func (s *numericSum) updateOne(group uint32, args []*vector.Vector, sel []uint16, n int) error {
	if n == 0 {
		return nil // the zeros under NULL have no scale
	}
	v, a := args[0], &s.acc[group]
	a.n += int64(n)
	if v.Form == vector.Scaled {
		return s.add128(a, total(v.I64, sel), int32(v.Exp))
	}
	for _, r := range sel {
		if err := s.add(a, v.Arena[v.Spans[r].Off:v.Spans[r].Off+v.Spans[r].Len]); err != nil {
			return err
		}
	}
	return nil
}

func (s *numericSum) update(gids []uint32, args []*vector.Vector, sel []uint16) error {
	v := args[0]
	if v.Form == vector.Scaled {
		return s.updateScaled(gids, v, sel)
	}
	for _, r := range sel {
		a := &s.acc[gids[r]]
		a.n++
		if err := s.add(a, v.Arena[v.Spans[r].Off:v.Spans[r].Off+v.Spans[r].Len]); err != nil {
			return err
		}
	}
	return nil
}

func (s *numericSum) updateScaled(gids []uint32, v *vector.Vector, sel []uint16) error {
	for scale := int32(v.Exp); ; sel = sel[1:] {
		if sel = addSmall(s.acc, gids, v.I64, scale, sel); len(sel) == 0 {
			return nil
		}
		a := &s.acc[gids[sel[0]]]
		a.n++
		if err := s.add128(a, decimal.Int128Of(v.I64[sel[0]]), scale); err != nil {
			return err
		}
	}
}

// addSmall adds coefficients until one needs another scale or overflows its sum, and returns the rows
// from that one on. It calls no function, so that its variables stay in registers.
func addSmall(acc []numericAcc, gids []uint32, vals []int64, scale int32, sel []uint16) []uint16 {
	for i, r := range sel {
		a, x := &acc[gids[r]], vals[r]
		if (a.scale^scale)|a.big != 0 {
			if a.big != 0 || a.scale > scale || a.lo|uint64(a.hi) != 0 {
				return sel[i:]
			}
			a.scale = scale // the first value of a group
		}
		lo, carry := bits.Add64(a.lo, uint64(x), 0)
		if step := x>>63 + int64(carry); step != 0 {
			if a.hi == math.MaxInt64 || a.hi == math.MinInt64 {
				return sel[i:]
			}
			a.hi += step
		}
		a.lo = lo
		a.n++
	}
	return nil
}

// total returns the sum of the values in sel, at most vector.MaxRows: their halves are
// summed apart, which needs no carry.
func total(vals []int64, sel []uint16) decimal.Int128 {
	var high, low int64
	if all := stretch(vals, sel); all != nil {
		for _, x := range all {
			high += x >> 32
			low += x & math.MaxUint32
		}
	} else {
		for _, r := range sel {
			high += vals[r] >> 32
			low += vals[r] & math.MaxUint32
		}
	}
	sum, _ := decimal.MulInt64(high, 1<<32).AddInt64(low)
	return sum
}

// add adds an encoded numeric.
func (s *numericSum) add(a *numericAcc, enc []byte) error {
	if coef, scale, ok := decimal.DecodeInt64(enc); ok {
		return s.add128(a, decimal.Int128Of(coef), int32(scale))
	}
	d, err := decimal.Decode(enc)
	if err != nil {
		return err
	}
	if coef, ok := d.Coefficient(); ok { // quotients usually need more than 64 bits
		return s.add128(a, coef, int32(d.Scale()))
	}
	return s.addBig(a, d)
}

// add128 adds x / 10^scale.
func (s *numericSum) add128(a *numericAcc, x decimal.Int128, scale int32) error {
	if a.big == 0 && a.add(x, scale) {
		return nil
	}
	return s.addBig(a, decimal.FromInt128(x, int(scale)))
}

// addBig adds d to a sum that is in big, or goes there.
func (s *numericSum) addBig(a *numericAcc, d decimal.Decimal) error {
	if a.big == 0 {
		s.big = append(s.big, decimal.FromInt128(decimal.Int128{Hi: a.hi, Lo: a.lo}, int(a.scale)))
		a.big = int32(len(s.big))
	}
	sum, err := s.big[a.big-1].Add(d)
	if err != nil {
		return value.NumericError(err)
	}
	s.big[a.big-1] = sum
	return nil
}

// add adds x / 10^scale; false when that does not fit.
func (a *numericAcc) add(x decimal.Int128, scale int32) (ok bool) {
	sum := decimal.Int128{Hi: a.hi, Lo: a.lo}
	switch {
	case scale < a.scale:
		x, ok = x.MulPow10(int(a.scale - scale))
	case scale > a.scale:
		sum, ok = sum.MulPow10(int(scale - a.scale))
	default:
		ok = true
	}
	if !ok {
		return false
	}
	if sum, ok = sum.Add(x); ok {
		a.hi, a.lo, a.scale = sum.Hi, sum.Lo, max(a.scale, scale)
	}
	return ok
}

// at returns the sum of group g.
func (s *numericSum) at(g int) decimal.Decimal {
	a := &s.acc[g]
	if a.big != 0 {
		return s.big[a.big-1]
	}
	return decimal.FromInt128(decimal.Int128{Hi: a.hi, Lo: a.lo}, int(a.scale))
}

func (s *numericSum) partials() []vector.Kind { return []vector.Kind{vector.Bytes, vector.Int64} }

func (s *numericSum) partial(from, to int, out []column) {
	scaled := out[0].mayScale && s.writeScaled(from, to, &out[0])
	for g := from; g < to; g++ {
		if !scaled {
			out[0].setText(g-from, s.at(g).Encode(out[0].arena()))
		}
		out[1].v.I64[g-from] = s.acc[g].n
	}
}

// writeScaled writes the sums of groups [from, to) in Form Scaled, which spares encoding and decoding
// them. It returns false, and writes nothing, unless all groups have a sum of 64 bits with the same scale.
func (s *numericSum) writeScaled(from, to int, out *column) bool {
	scale := s.acc[from].scale
	out.own.I64 = zeros(out.own.I64, to-from)
	for i, a := range s.acc[from:to] {
		if a.n == 0 || a.big != 0 || a.scale != scale || scale > decimal.ShortScale || a.hi != int64(a.lo)>>63 {
			return false
		}
		out.own.I64[i] = int64(a.lo)
	}
	out.v = vector.Vector{Kind: vector.Bytes, Form: vector.Scaled, Exp: uint8(scale), Len: to - from, I64: out.own.I64}
	return true
}

func (s *numericSum) merge(gids []uint32, in []*vector.Vector, sel []uint16) error {
	if in[0].Form == vector.Scaled {
		for _, r := range sel {
			s.acc[gids[r]].n += in[1].I64[r] - 1 // updateScaled counts one
		}
		return s.updateScaled(gids, in[0], sel)
	}
	for _, r := range sel {
		a := &s.acc[group(gids, r)]
		a.n += in[1].I64[r]
		if err := s.add(a, in[0].Bytes(int(r))); err != nil {
			return err
		}
	}
	return nil
}

func (s *numericSum) final(from, to int, out *column) error {
	if out.mayScale && !s.avg && s.writeScaled(from, to, out) {
		return nil
	}
	for g := from; g < to; g++ {
		if s.acc[g].n == 0 {
			out.setNull(g - from)
			continue
		}
		d := s.at(g)
		if s.avg {
			var err error
			if d, err = d.Div(decimal.FromInt64(s.acc[g].n)); err != nil {
				return value.NumericError(err)
			}
		}
		out.setText(g-from, d.Encode(out.arena()))
	}
	return nil
}

func (s *numericSum) bytes() int64 { return size(s.acc, 32) + size(s.big, 48) }
