package numeric

import (
	"strings"

	"github.com/dejaq/fasti/executor/eval/kernel"
	"github.com/dejaq/fasti/kv/column/decimal"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/sql/value"
)

// Kernels over numeric are row kernels. Values whose coefficients fit int64, as
// nearly all do, are computed with + - * / % without a Decimal.

// numericOp is a row kernel of one of + - * / % or of div, power and log, which
// only have a slow way.
func numericOp(op byte) kernel.Func {
	short := strings.IndexByte("+-*/%", op) >= 0
	return func(e *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
		x, y := kernel.SpansOf(args[0]), kernel.SpansOf(args[1])
		for _, i := range rows.Selection() {
			a, b := x.Get(int(i)), y.Get(int(i))
			if short {
				p, s, ok1 := decimal.DecodeInt64(a)
				q, t, ok2 := decimal.DecodeInt64(b)
				if ok1 && ok2 {
					if r, scale, ok := scaledOp(op, p, s, q, t); ok {
						kernel.PutScaled(out, int(i), r, scale)
						continue
					}
				}
			}
			d, err := decimalOp(e, op, a, b)
			if err != nil {
				return value.NumericError(err)
			}
			kernel.PutNumeric(out, int(i), d)
			work := numericStep + len(a)*len(b)/16
			if op == '^' || op == 'l' {
				work += seriesWork(out, int(i))
			}
			if err := e.Work(work); err != nil {
				return err
			}
		}
		return nil
	}
}

// scaledOp computes p/10^s op q/10^t when that needs no more than int64.
func scaledOp(op byte, p int64, s int, q int64, t int) (r int64, scale int, ok bool) {
	switch {
	case op == '*':
		r, over := Mul64(p, q)
		return r, s + t, over == 0 && s+t <= decimal.MaxScale
	case op == '/':
		return decimal.DivInt64(p, s, q, t)
	case s != t || op == '%' && q == 0:
		return 0, 0, false
	case op == '%':
		return p % q, s, true
	}
	if op == '+' {
		r = p + q
		return r, s, (p^r)&(q^r) >= 0
	}
	r = p - q
	return r, s, (p^q)&(p^r) >= 0
}

func decimalOp(e *kernel.Env, op byte, a, b []byte) (d decimal.Decimal, err error) {
	x, err := decimal.Decode(a)
	if err != nil {
		return d, err
	}
	y, err := decimal.Decode(b)
	if err != nil {
		return d, err
	}
	switch op {
	case '+':
		return x.Add(y)
	case '-':
		return x.Sub(y)
	case '*':
		return x.Mul(y)
	case '/':
		return x.Div(y)
	case '%':
		return x.Mod(y)
	case 'd':
		return x.QuoInteger(y)
	case '^':
		return x.Power(y)
	case 'l':
		return y.Log(x) // log(base, x)
	case 'g':
		return gcd(e, x, y)
	}
	return lcm(e, x, y)
}

// numericStep is what a function of numerics counts as work beside their length: a logarithm
// takes some 10 µs.
const numericStep = kernel.WorkStep / 1024

// gcd is the greatest common divisor, by Euclid, at the larger scale.
func gcd(e *kernel.Env, x, y decimal.Decimal) (decimal.Decimal, error) {
	if !x.IsFinite() || !y.IsFinite() {
		return decimal.NaN(), nil
	}
	scale := max(x.Scale(), y.Scale())
	x, y = x.Abs(), y.Abs()
	for !y.IsZero() {
		r, err := x.Mod(y)
		if err != nil {
			return x, err
		}
		if err := e.Work(kernel.WorkStep / 64); err != nil { // of long numbers a round is some milliseconds
			return x, err
		}
		x, y = y, r
	}
	return x.Round(scale)
}

// lcm is |x·y| / gcd(x, y), 0 when one is 0.
func lcm(e *kernel.Env, x, y decimal.Decimal) (decimal.Decimal, error) {
	if !x.IsFinite() || !y.IsFinite() {
		return decimal.NaN(), nil
	}
	scale := max(x.Scale(), y.Scale())
	if x.IsZero() || y.IsZero() {
		return decimal.New(0, scale), nil
	}
	g, err := gcd(e, x, y)
	if err != nil {
		return g, err
	}
	q, err := x.QuoInteger(g)
	if err != nil {
		return q, err
	}
	p, err := q.Mul(y)
	if err != nil {
		return p, err
	}
	return p.Abs().Round(scale)
}

// seriesWork is the work of a power, an exponential or a logarithm that has been put at i: 4 ms for
// 1400 digits, and four times as much for twice as many.
func seriesWork(out *vector.Vector, i int) int {
	n := len(out.Bytes(i))
	return n * n
}

// numericFunc is a row kernel of one argument.
func numericFunc(f func(decimal.Decimal) (decimal.Decimal, error)) kernel.Func {
	return func(e *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
		x := kernel.SpansOf(args[0])
		for _, i := range rows.Selection() {
			enc := x.Get(int(i))
			d, err := decimal.Decode(enc)
			if err == nil {
				d, err = f(d)
			}
			if err != nil {
				return value.NumericError(err)
			}
			kernel.PutNumeric(out, int(i), d)
			if err := e.Work(numericStep + 64*len(enc) + seriesWork(out, int(i))); err != nil {
				return err
			}
		}
		return nil
	}
}

// numericRound is round(x, n) or trunc(x, n), a row kernel.
func numericRound(f func(d decimal.Decimal, scale int) (decimal.Decimal, error)) kernel.Func {
	return func(_ *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
		x := kernel.SpansOf(args[0])
		m := kernel.Mask(args[1])
		for _, i := range rows.Selection() {
			d, err := decimal.Decode(x.Get(int(i)))
			if err == nil {
				d, err = f(d, int(args[1].I32[int(i)&m]))
			}
			if err != nil {
				return value.NumericError(err)
			}
			kernel.PutNumeric(out, int(i), d)
		}
		return nil
	}
}

// numericScale is scale or min_scale: an integer, NULL of NaN and infinities.
func numericScale(f func(decimal.Decimal) int) kernel.Func {
	return func(_ *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
		x := kernel.SpansOf(args[0])
		for _, i := range rows.Selection() {
			d, err := decimal.Decode(x.Get(int(i)))
			switch {
			case err != nil:
				return value.NumericError(err)
			case !d.IsFinite():
				kernel.SetNull(out, int(i), rows.N)
			default:
				out.I32[i] = int32(f(d))
			}
		}
		return nil
	}
}
