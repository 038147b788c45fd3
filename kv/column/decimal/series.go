package decimal

import (
	"math"
	"math/big"
	"sync"

	"github.com/dejaq/fasti/kv/base/portable"
)

// fixed is x / 2^p. Exponentials and logarithms are computed with such numbers: every operation is
// one of integers, whose errors are counted in the last bits.
type fixed struct {
	x *big.Int
	p uint
}

// bitsOf returns how many bits behind the point are as good as so many digits.
func bitsOf(digits int) uint { return uint(float64(max(digits, 0))*(math.Ln10/math.Ln2)) + 4 }

// fixed returns d with p bits behind the point.
func (d Decimal) fixed(p uint) *big.Int {
	x := new(big.Int).Lsh(d.coef(), p)
	if d.scale > 0 {
		x.Quo(x, bigPow10(int(d.scale)))
	}
	return x
}

// round returns f rounded half away from zero at a scale.
func (f fixed) round(scale int) (Decimal, error) {
	c := new(big.Int).Mul(f.x, bigPow10(scale))
	return FromBig(shiftRound(c, f.p), scale)
}

// shiftRound returns c / 2^n rounded half away from zero. It changes c.
func shiftRound(c *big.Int, n uint) *big.Int {
	negative := c.Sign() < 0
	c.Abs(c)
	if n > 0 {
		c.Rsh(c.Add(c, new(big.Int).Lsh(big.NewInt(1), n-1)), n)
	}
	if negative {
		c.Neg(c)
	}
	return c
}

// expBits returns m and k with e^x = m · 2^(k-p), where x too has p bits behind the point and
// 2^p ≤ m ≤ 2^(p+1). The error is some units of m's last bit.
//
// The power series takes what is left of x after whole multiples of ln 2, halved so often that
// there are as many terms as squarings that undo it: the square root of p.
func expBits(x *big.Int, p uint) (m *big.Int, k int) {
	halved := uint(math.Sqrt(float64(p)))
	w := p + halved + 24 // each squaring doubles the error of the sum
	rest, whole := new(big.Int).Lsh(x, w-p), new(big.Int)
	whole.DivMod(rest, ln2(w), rest)
	rest.Rsh(rest, halved)
	term, sum := new(big.Int).Set(rest), new(big.Int).Lsh(big.NewInt(1), w)
	var n big.Int
	for i := int64(2); term.Sign() != 0; i++ {
		sum.Add(sum, term)
		term.Rsh(term.Mul(term, rest), w)
		term.Quo(term, n.SetInt64(i))
	}
	for range halved {
		sum.Rsh(sum.Mul(sum, sum), w)
	}
	return sum.Rsh(sum, w-p), int(whole.Int64())
}

// lnBits returns ln(m/2^p) for ½ ≤ m/2^p ≤ 2 with p bits behind the point; the error is some units
// of the last.
//
// Halley's iteration z + 2(m-e^z)/(m+e^z) makes three bits of each that is right. Only the last
// step is done at the whole precision.
func lnBits(m *big.Int, p uint) *big.Int {
	const first, lost = 48, 8 // bits of portable.Log that are right, and what a step may spoil
	if p <= first {
		z := lnBits(new(big.Int).Lsh(m, first+1-p), first+1)
		return z.Rsh(z, first+1-p)
	}
	var steps []uint
	for q := p; q > first; q = (q+lost)/3 + 1 {
		steps = append(steps, q)
	}
	f, _ := new(big.Float).SetInt(m).Float64()
	if p > 900 { // beyond float64
		f, _ = new(big.Float).SetInt(new(big.Int).Rsh(m, p-900)).Float64()
	}
	z, at := big.NewInt(int64(portable.Log(math.Ldexp(f, -int(min(p, 900))))*(1<<first))), uint(first)
	for i := len(steps) - 1; i >= 0; i-- {
		q := steps[i] + lost
		z.Lsh(z, q-at)
		e, k := expBits(z, q)
		if k < 0 {
			e.Rsh(e, uint(-k))
		} else {
			e.Lsh(e, uint(k))
		}
		y := new(big.Int).Rsh(new(big.Int).Lsh(m, lost), p-steps[i])
		sum := new(big.Int).Add(y, e)
		y.Lsh(y.Sub(y, e), q+1)
		z.Add(z, y.Quo(y, sum))
		at = steps[i]
		z.Rsh(z, lost)
	}
	return z
}

// knownBits is for which precision ln 2 is computed once: that of results of 300 digits.
const knownBits = 1024

var knownLn2 = sync.OnceValue(func() *big.Int { return newLn2(knownBits) })

// ln2 returns ln 2 with p bits behind the point. It must not be changed.
func ln2(p uint) *big.Int {
	if p > knownBits {
		return newLn2(p)
	}
	return new(big.Int).Rsh(knownLn2(), knownBits-p)
}

// newLn2 computes ln 2 = 18 artanh(1/26) - 2 artanh(1/4801) + 8 artanh(1/8749).
func newLn2(p uint) *big.Int {
	const extra = 32 // bits, for what is cut off each term
	sum := new(big.Int)
	for _, t := range [...]struct{ times, n int64 }{{18, 26}, {-2, 4801}, {8, 8749}} {
		a := artanh(t.n, p+extra)
		sum.Add(sum, a.Mul(a, big.NewInt(t.times)))
	}
	return sum.Rsh(sum, extra)
}

// artanh returns artanh(1/n) = 1/n + 1/3n³ + 1/5n⁵ + … with p bits behind the point.
func artanh(n int64, p uint) *big.Int {
	power, square := new(big.Int).Lsh(big.NewInt(1), p), big.NewInt(n*n)
	power.Quo(power, big.NewInt(n))
	sum := new(big.Int)
	var term, k big.Int
	for i := int64(1); power.Sign() != 0; i += 2 {
		sum.Add(sum, term.Quo(power, k.SetInt64(i)))
		power.Quo(power, square)
	}
	return sum
}
