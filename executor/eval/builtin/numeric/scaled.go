package numeric

import (
	"math"
	"math/bits"

	"github.com/dejaq/fasti/executor/eval/builtin/compare"
	"github.com/dejaq/fasti/executor/eval/kernel"
	"github.com/dejaq/fasti/kv/column/decimal"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
)

// tens are the powers of ten of int64.
var tens = func() (p [19]int64) {
	p[0] = 1
	for i := 1; i < len(p); i++ {
		p[i] = p[i-1] * 10
	}
	return p
}()

// align returns the arguments at the larger of their scales; ok is false when one does not
// fit. What it returns is valid until the next call.
func align(e *kernel.Env, a, b *vector.Vector, n int) (x, y *vector.Vector, ok bool) {
	if a.Exp == b.Exp {
		return a, b, true
	}
	if a.Exp > b.Exp {
		y, x, ok = align(e, b, a, n)
		return x, y, ok
	}
	up := b.Exp - a.Exp
	if int(up) >= len(tens) {
		return nil, nil, false
	}
	if a.Form == vector.Const {
		n = 1
	}
	e.Aligned.I64 = kernel.Resize(e.Aligned.I64, n)
	if mulVC64(e.Aligned.I64, a.I64, tens[up]) {
		return nil, nil, false
	}
	e.Aligned.Form, e.Aligned.Exp = a.Form, b.Exp
	return &e.Aligned, b, true
}

// addScaled is + and -.
func addScaled(minus bool) kernel.ScaledFunc {
	return func(e *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) bool {
		a, b, ok := align(e, args[0], args[1], rows.N)
		if !ok {
			return false
		}
		out.Exp = a.Exp
		d, x, y := out.I64, a.I64, b.I64
		switch {
		case b.Form == vector.Const && minus:
			return !subVC(d, x, y[0])
		case b.Form == vector.Const:
			return !addVC(d, x, y[0])
		case a.Form == vector.Const && minus:
			return !subCV(d, x[0], y)
		case a.Form == vector.Const:
			return !addVC(d, y, x[0])
		case minus:
			return !subVV(d, x, y)
		}
		return !addVV(d, x, y)
	}
}

func mulScaled(_ *kernel.Env, out *vector.Vector, args []*vector.Vector, _ vector.Rows) bool {
	a, b := args[0], args[1]
	out.Exp = a.Exp + b.Exp
	switch {
	case out.Exp > decimal.ShortScale:
		return false
	case b.Form == vector.Const:
		return !mulVC64(out.I64, a.I64, b.I64[0])
	case a.Form == vector.Const:
		return !mulVC64(out.I64, b.I64, a.I64[0])
	}
	return !mulVV64(out.I64, a.I64, b.I64)
}

func compareScaled(op compare.Op) kernel.ScaledFunc {
	coefficients := compare.Ints[int64](op)
	return func(e *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) bool {
		a, b, ok := align(e, args[0], args[1], rows.N)
		return ok && coefficients(e, out, []*vector.Vector{a, b}, rows) == nil
	}
}

// signScaled is -, abs and sign.
func signScaled(op byte) kernel.ScaledFunc {
	return func(_ *kernel.Env, out *vector.Vector, args []*vector.Vector, _ vector.Rows) bool {
		x, d := args[0].I64, out.I64
		x = x[:len(d)]
		out.Exp = args[0].Exp
		var bad int64 // the least value has no opposite
		switch op {
		case '-':
			for i, v := range x {
				bad |= v & -v
				d[i] = -v
			}
		case '|':
			for i, v := range x {
				v = (v ^ v>>63) - v>>63
				bad |= v
				d[i] = v
			}
		default:
			out.Exp = 0
			for i, v := range x {
				d[i] = v>>63 | int64(uint64(-v)>>63)
			}
		}
		return bad >= 0
	}
}

// rounding says which neighbour a number that is cut becomes.
type rounding uint8

const (
	halfAway rounding = iota // the nearer, half away from zero
	toZero
	upward
	downward
)

// roundScaled is round, trunc, ceil and floor, to as many digits as the second argument says.
func roundScaled(how rounding) kernel.ScaledFunc {
	return func(_ *kernel.Env, out *vector.Vector, args []*vector.Vector, _ vector.Rows) bool {
		scale := int32(0)
		if len(args) > 1 {
			if args[1].Form != vector.Const {
				return false
			}
			scale = args[1].I32[0]
		}
		if scale < 0 || scale > decimal.ShortScale {
			return false
		}
		out.Exp = uint8(scale)
		return rescale(out.I64, args[0].I64, int(scale)-int(args[0].Exp), how)
	}
}

// rescale sets d to a·10^by; it returns false when one does not fit.
func rescale(d, a []int64, by int, how rounding) bool {
	a = a[:len(d)]
	switch {
	case by == 0:
		copy(d, a)
		return true
	case by >= len(tens) || -by >= len(tens):
		return false
	case by > 0:
		return !mulVC64(d, a, tens[by])
	}
	unit := uint64(tens[-by])
	r := reciprocalOf(unit)
	var more [2]uint64 // what to add before cutting, of positive and negative numbers
	switch how {
	case halfAway:
		more = [2]uint64{unit / 2, unit / 2}
	case upward:
		more[0] = unit - 1
	case downward:
		more[1] = unit - 1
	}
	var bad uint64
	for i, v := range a {
		neg := v >> 63
		u := uint64((v^neg)-neg) + more[neg&1]
		bad |= u
		d[i] = (int64(r.quotient(u)) ^ neg) - neg
	}
	return bad>>63 == 0
}

// reciprocal divides by a number that is no power of two, by a multiplication.
type reciprocal struct {
	m     uint64 // ⌈2^(64+shift) / divisor⌉
	shift uint
}

func reciprocalOf(divisor uint64) reciprocal {
	shift := uint(bits.Len64(divisor) - 1)
	m, _ := bits.Div64(1<<shift, 0, divisor)
	return reciprocal{m + 1, shift}
}

// quotient is exact for u < 2^63: m is too large by less than 2^-64 of itself.
func (r reciprocal) quotient(u uint64) uint64 {
	hi, _ := bits.Mul64(u, r.m)
	return hi >> (r.shift & 63)
}

// ScaledModifier is the cast to numeric(p,s).
func ScaledModifier(s kernel.Site) kernel.ScaledFunc {
	precision, scale, ok := s.Type.PrecisionScale()
	if !ok || s.Type.ID != types.Numeric || scale < 0 || scale > decimal.ShortScale {
		return nil
	}
	return func(_ *kernel.Env, out *vector.Vector, args []*vector.Vector, _ vector.Rows) bool {
		out.Exp = uint8(scale)
		if !rescale(out.I64, args[0].I64, scale-int(args[0].Exp), halfAway) {
			return false
		}
		return precision >= len(tens) || below(out.I64, tens[precision])
	}
}

// below reports whether all values are less than most away from zero.
func below(vals []int64, most int64) bool {
	var bad int64
	for _, v := range vals {
		bad |= (most - 1 + v) | (most - 1 - v)
	}
	return bad >= 0
}

func intToScaled[T kernel.Integer](_ *kernel.Env, out *vector.Vector, args []*vector.Vector, _ vector.Rows) bool {
	d := out.I64
	for i, x := range vector.Values[T](args[0])[:len(d)] {
		d[i] = int64(x)
	}
	return true
}

func scaledToInt(low, high int64) kernel.ScaledFunc {
	return func(e *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) bool {
		d := out.I64
		if out.Kind == vector.Int32 {
			e.Aligned.I64 = kernel.Resize(e.Aligned.I64, rows.N)
			d = e.Aligned.I64
		}
		if !rescale(d, args[0].I64, -int(args[0].Exp), halfAway) {
			return false
		}
		if out.Kind != vector.Int32 {
			return true
		}
		var bad int64
		for i, v := range d {
			bad |= (v - low) | (high - v)
			out.I32[i] = int32(v)
		}
		return bad >= 0
	}
}

func scaledToFloat(_ *kernel.Env, out *vector.Vector, args []*vector.Vector, _ vector.Rows) bool {
	if args[0].Exp > 22 {
		return false
	}
	// Both are exact, so the quotient is the float nearest to the numeric.
	unit, d := math.Pow10(int(args[0].Exp)), out.F64
	var bad int64
	for i, x := range args[0].I64[:len(d)] {
		bad |= x ^ x>>63
		d[i] = float64(x) / unit
	}
	return bad < 1<<53
}
