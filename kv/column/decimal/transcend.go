package decimal

import (
	"bytes"
	"math"
	"math/big"

	"github.com/dejaq/fasti/kv/base/portable"
)

// guard is how many digits more than shown are computed, so that the last one is
// rounded right but in the rarest cases.
const guard = 12

// log10e is log10(e), as PostgreSQL writes it: the scales depend on it.
const log10e = 0.434294481903252

// Exp returns e^d at the scale that shows at least 16 significant digits. It
// returns ErrOverflow.
func (d Decimal) Exp() (Decimal, error) {
	switch d.form {
	case nan, posInf:
		return d, nil
	case negInf:
		return Decimal{}, nil
	}
	val := d.estimate()
	weight := math.Min(math.Max(val*log10e, -maxRoundScale), maxRoundScale)
	return d.expAt(clampScale(minSignificant-int(weight), d))
}

// estimate returns d as a float64, infinite when it is too large.
func (d Decimal) estimate() float64 {
	f, _ := d.Float64()
	return f
}

// clampScale bounds a result's scale from below by those of the operands, and by
// PostgreSQL's limit from above.
func clampScale(scale int, operands ...Decimal) int {
	scale = max(scale, 0)
	for _, o := range operands {
		scale = max(scale, int(o.scale))
	}
	return min(scale, maxDisplay)
}

// expAt returns e^d at a scale.
func (d Decimal) expAt(scale int) (Decimal, error) {
	val := d.estimate()
	switch {
	case val >= 3*maxRoundScale:
		return Decimal{}, ErrOverflow
	case val <= -3*maxRoundScale:
		return Decimal{scale: uint16(scale)}, nil
	}
	digits := scale + int(math.Max(val*log10e, 0))
	if size := math.Abs(val); size < 1 { // 1 + d may lie halfway between two results, and d²/2 decides
		digits += int(math.Min(-portable.Log10(size), float64(scale)))
	}
	p := bitsOf(digits + guard)
	m, k := expBits(d.fixed(p), p)
	m.Mul(m, bigPow10(scale))
	if k > int(p) {
		return FromBig(m.Lsh(m, uint(k)-p), scale)
	}
	return FromBig(shiftRound(m, uint(int(p)-k)), scale)
}

// Ln returns the natural logarithm at the scale that shows at least 16
// significant digits. It returns ErrLogZero, ErrLogNegative.
func (d Decimal) Ln() (Decimal, error) {
	switch {
	case d.form == nan || d.form == posInf:
		return d, nil
	case d.Sign() == 0:
		return Decimal{}, ErrLogZero
	case d.Sign() < 0:
		return Decimal{}, ErrLogNegative
	}
	scale := clampScale(minSignificant-d.lnWeight(), d)
	return d.ln(scale).round(scale)
}

// ln returns ln d, d > 0, right to scale digits behind the point.
func (d Decimal) ln(scale int) fixed {
	const whole = 20 // bits of the power of 2 that is taken out
	p := bitsOf(scale + guard)
	c, ten := d.coef(), bigPow10(int(d.scale))
	// d = m · 2^k with ½ < m < 2
	k := c.BitLen() - ten.BitLen()
	m := new(big.Int)
	if shift := int(p+whole) - k; shift >= 0 {
		m.Quo(m.Lsh(c, uint(shift)), ten)
	} else {
		m.Quo(c, ten.Lsh(ten, uint(-shift)))
	}
	l := lnBits(m, p+whole)
	return fixed{l.Add(l, new(big.Int).Mul(ln2(p+whole), big.NewInt(int64(k)))), p + whole}
}

// lnWeight estimates the decimal weight of ln d, as PostgreSQL's
// estimate_ln_dweight does: the scale of logarithms depends on it.
func (d Decimal) lnWeight() int {
	if d.Sign() <= 0 {
		return 0
	}
	if d.Cmp(New(9, 1)) >= 0 && d.Cmp(New(11, 1)) <= 0 {
		x, err := d.Sub(FromInt64(1))
		if err != nil || x.IsZero() {
			return 0
		}
		weight, first := x.nbase()
		return weight*4 + int(portable.Log10(float64(first)))
	}
	digits, weight := d.leading(2)
	l := math.Abs(portable.Log(digits) + float64(float64(weight)*2.302585092994046))
	return int(portable.Log10(l))
}

// leading returns the first base-10000 digits of d > 0, at most n and none of the
// zero ones at the end, as digits × 10^weight.
func (d Decimal) leading(n int) (digits float64, weight int) {
	text := d.appendDigits(nil)
	e := len(text) - 1 - int(d.scale)
	weight = floorDiv(e, 4) * 4
	text = bytes.TrimRight(text, "0")
	for size := e - weight + 1; ; size = 4 {
		group := 0
		for i := range size {
			group *= 10
			if i < len(text) {
				group += int(text[i] - '0')
			}
		}
		digits = float64(digits*10000) + float64(group)
		text = text[min(size, len(text)):]
		if n--; n == 0 || len(text) == 0 {
			return digits, weight
		}
		weight -= 4
	}
}

// Log10 returns Log to base 10.
func (d Decimal) Log10() (Decimal, error) { return d.Log(FromInt64(10)) }

// Log returns the logarithm of d to a base: SQL's log(base, d). It returns
// ErrLogZero, ErrLogNegative for either, ErrDivisionByZero for base 1.
func (d Decimal) Log(base Decimal) (Decimal, error) {
	if d.form == nan || base.form == nan {
		return NaN(), nil
	}
	for _, x := range [2]Decimal{base, d} {
		switch {
		case x.Sign() < 0:
			return Decimal{}, ErrLogNegative
		case x.Sign() == 0:
			return Decimal{}, ErrLogZero
		}
	}
	switch {
	case base.form == posInf && d.form == posInf:
		return NaN(), nil
	case base.form == posInf:
		return Decimal{}, nil
	case d.form == posInf:
		return Inf(1), nil
	}
	w, v := base.lnWeight(), d.lnWeight()
	scale := clampScale(minSignificant-(v-w), base, d)
	b := base.ln(scale + v - 2*w + guard)
	if b.x.Sign() == 0 {
		return Decimal{}, ErrDivisionByZero
	}
	n := d.ln(scale - w + guard)
	n.x.Lsh(n.x.Mul(n.x, bigPow10(scale)), b.p)
	return FromBig(quoBig(n.x, b.x.Lsh(b.x, n.p)), scale)
}

// fromExponent returns c·10^exp rounded half away from zero at a scale.
func fromExponent(c *big.Int, exp, scale int) (Decimal, error) {
	switch shift := exp + scale; {
	case shift > MaxWholeDigits+MaxScale && c.Sign() != 0:
		return Decimal{}, ErrOverflow
	case shift >= 0:
		c = new(big.Int).Mul(c, bigPow10(shift))
	case -shift > len(c.Text(10))+1:
		c = new(big.Int)
	default:
		c = roundBig(c, -shift)
	}
	return FromBig(c, scale)
}
