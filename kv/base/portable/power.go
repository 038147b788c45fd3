package portable

import "math"

// Exp returns e to the power x.
func Exp(x float64) float64 {
	const (
		// ln 2 in two parts. The first is short, so that its product with k is exact.
		ln2High = 0.69314718055966295651160180568695068359375
		ln2Low  = 0.28235290563031577122588448175013436025525412068e-12
	)
	switch {
	case math.IsNaN(x):
		return x
	case x > 710:
		return math.Inf(1)
	case x < -746:
		return 0
	}
	// x = k·ln 2 + 16r, where r is small enough for eight terms of Taylor's series of e^r - 1.
	k := math.RoundToEven(x * math.Log2E)
	r := math.FMA(-k, ln2Low, math.FMA(-k, ln2High, x)) / 16
	m := math.FMA(r, 1.0/40320, 1.0/5040)
	m = math.FMA(r, m, 1.0/720)
	m = math.FMA(r, m, 1.0/120)
	m = math.FMA(r, m, 1.0/24)
	m = math.FMA(r, m, 1.0/6)
	m = math.FMA(r, m, 1.0/2)
	m = float64(r * math.FMA(r, m, 1))
	// Four squarings undo the division by 16. (1+m)² - 1 = m(m+2) keeps the low bits of m.
	m = float64(m * (m + 2))
	m = float64(m * (m + 2))
	m = float64(m * (m + 2))
	m = math.FMA(m, m+2, 1)
	if k < -1022 || k > 1023 {
		return math.Ldexp(m, int(k)) // 2^k is not a normal float
	}
	return m * math.Float64frombits(uint64(int64(k)+1023)<<52)
}

// Pow returns x to the power y.
func Pow(x, y float64) float64 {
	whole, fraction := math.Modf(math.Abs(y))
	if x == 0 || x == 1 || y == 1 || !isFinite(x) || !(whole < 1<<63) || math.Abs(y) == 0.5 || x < 0 && fraction != 0 {
		return math.Pow(x, y) // a constant, x itself or a square root
	}
	// The result is mantissa·2^exponent. The two stay apart so that no step overflows.
	mantissa, exponent := 1.0, 0
	if fraction > 0.5 {
		whole, fraction = whole+1, fraction-1
	}
	if fraction != 0 {
		mantissa = Exp(fraction * Log(x))
	}
	square, squareExponent := math.Frexp(x)
	for n := uint64(whole); n > 0; n /= 2 {
		if max(squareExponent, -squareExponent) > 4096 {
			// The result is out of range already, and more squarings could overflow the integer.
			exponent += squareExponent
			break
		}
		if n%2 == 1 {
			mantissa, exponent = mantissa*square, exponent+squareExponent
		}
		square, squareExponent = float64(square*square), 2*squareExponent
		if square < 0.5 {
			square, squareExponent = square+square, squareExponent-1
		}
	}
	if y < 0 {
		return math.Ldexp(1/mantissa, -exponent)
	}
	return math.Ldexp(mantissa, exponent)
}

// Cbrt returns the cube root of x.
func Cbrt(x float64) float64 {
	if x == 0 || !isFinite(x) {
		return x
	}
	// A third of the bit pattern, with the exponent's bias restored, is right to 5 bits.
	a := math.Abs(x)
	t := math.Float64frombits(math.Float64bits(a)/3 + 715094163<<32)
	if a < minNormal {
		t = math.Float64frombits(math.Float64bits(a*0x1p54)/3 + 696219795<<32)
	}
	// A rational step gives 23 bits. They are cut and rounded up, so that t·t is exact.
	s := 19.0/35 + float64(t*t/a*t)
	t *= 5.0/14 + 45.0/28/(s+99.0/70-864.0/1225/s)
	t = math.Float64frombits(math.Float64bits(t)&^(1<<30-1) + 1<<30)
	// One step of Halley's method gives all 53.
	q := a / (t * t)
	return math.Copysign(t+float64(t*((q-t)/(t+t+q))), x)
}

const minNormal = 0x1p-1022

func isFinite(x float64) bool { return math.Abs(x) <= math.MaxFloat64 }
