package portable

import (
	"math"
	"math/bits"
)

// The approximations for angles within ±π/4, as polynomials in the angle's square.
var (
	sinSeries = []float64{
		-1.66666666666666307295e-1, 8.33333333332211858878e-3, -1.98412698295895385996e-4,
		2.75573136213857245213e-6, -2.50507477628578072866e-8, 1.58962301576546568060e-10,
	}
	cosSeries = []float64{
		4.16666666666665929218e-2, -1.38888888888730564116e-3, 2.48015872888517045348e-5,
		-2.75573141792967388112e-7, 2.08757008419747316778e-9, -1.13585365213876817300e-11,
	}
	tanNumerator   = []float64{-1.79565251976484877988e7, 1.15351664838587416140e6, -1.30936939181383777646e4}
	tanDenominator = []float64{-5.38695755929454629881e7, 2.50083801823357915839e7, -1.32089234440210967447e6, 1.36812963470692954678e4, 1}
)

// Sin returns the sine of x radians.
func Sin(x float64) float64 {
	if !isFinite(x) {
		return math.NaN()
	}
	return withSignOf(x, sinOfReduced(reduce(math.Abs(x))))
}

// Cos returns the cosine of x radians.
func Cos(x float64) float64 {
	if !isFinite(x) {
		return math.NaN()
	}
	quarters, r := reduce(math.Abs(x))
	return sinOfReduced(quarters+1, r)
}

// Tan returns the tangent of x radians.
func Tan(x float64) float64 {
	if !isFinite(x) {
		return math.NaN()
	}
	quarters, r := reduce(math.Abs(x))
	y := r
	if r2 := r * r; r2 > 1e-14 {
		y += float64(r * (r2 * polynomial(r2, tanNumerator) / polynomial(r2, tanDenominator)))
	}
	if quarters%2 == 1 {
		y = -1 / y
	}
	return withSignOf(x, y)
}

// withSignOf returns the value of an odd function at x, given its value y at |x|.
func withSignOf(x, y float64) float64 {
	if math.Signbit(x) {
		return -y
	}
	return y
}

// sinOfReduced returns the sine of quarters·π/2 + r.
func sinOfReduced(quarters uint64, r float64) float64 {
	var y float64
	if r2 := r * r; quarters%2 == 0 {
		y = r + float64(r*r2*polynomial(r2, sinSeries))
	} else {
		y = 1 - float64(0.5*r2) + float64(r2*r2*polynomial(r2, cosSeries))
	}
	if quarters%4 >= 2 {
		return -y
	}
	return y
}

// reduce splits a finite x ≥ 0 into quarters·π/2 + r, with |r| ≤ π/4. It may leave out whole turns.
func reduce(x float64) (quarters uint64, r float64) {
	if x >= 1<<29 {
		return reduceLarge(x)
	}
	// π/4 in three parts, which are short enough that the subtractions lose nothing.
	const high, middle, low = 7.85398125648498535156e-1, 3.77489470793079817668e-8, 2.69515142907905952645e-15
	quarters = (uint64(x*(4/math.Pi)) + 1) / 2
	eighths := float64(2 * quarters)
	return quarters, x - float64(eighths*high) - float64(eighths*middle) - float64(eighths*low)
}

// fourOverPi is 4/π in base 2^64, with the point after the first digit.
var fourOverPi = [...]uint64{
	1, 0x45f306dc9c882a53, 0xf84eafa3ea69bb81, 0xb6c52b3278872083, 0xfca2c757bd778ac3,
	0x6e48dc74849ba5c0, 0x0c925dd413a32439, 0xfc3bd63962534e7d, 0xd1046bea5d768909, 0xd338e04d68befc82,
	0x7323ac7306a673e9, 0x3908bf177bf25076, 0x3ff12fffbc0b301f, 0xde5e2316b414da3e, 0xda6cfd9e4f96136e,
	0x9e8c7ecd3cbfd45a, 0xea4f758fd7cbe2f6, 0x7a0e73ef14a525d4, 0xd7f6bf623f1aba10, 0xac06608df8f6d757,
}

// reduceLarge is reduce in integers. It multiplies x by only 192 bits of 4/π, because the bits
// before them add whole turns, and those after them are too small to matter.
func reduceLarge(x float64) (quarters uint64, r float64) {
	m, exponent := math.Frexp(x)
	mantissa, first := uint64(m*(1<<53)), uint(exponent-53+61)
	digit := func(i uint) uint64 {
		at, shift := first/64+i, first%64
		return fourOverPi[at]<<shift | fourOverPi[at+1]>>(64-shift)
	}
	// The product counts eighths of a turn, and has three bits before the point.
	high, low := bits.Mul64(digit(1), mantissa)
	below, _ := bits.Mul64(digit(2), mantissa)
	low, carry := bits.Add64(low, below, 0)
	high += digit(0)*mantissa + carry
	eighths, fraction := high>>61, high<<3|low>>61

	// Cut the fraction to 53 bits. One that begins with many zeros is filled up from the start of
	// low, which repeats three bits. That error is below 2^-64, and stored results depend on it.
	zeros := bits.LeadingZeros64(fraction)
	r = math.Ldexp(float64((fraction<<zeros|low>>(64-zeros))>>11), -53-zeros)
	if eighths%2 == 1 {
		r--
	}
	return (eighths + 1) / 2, r * (math.Pi / 4)
}

// The approximation of the arctangent within ±0.66, as polynomials in the argument's square.
var (
	atanNumerator = []float64{
		-6.485021904942025371773e+01, -1.228866684490136173410e+02, -7.500855792314704667340e+01,
		-1.615753718733365076637e+01, -8.750608600031904122785e-01,
	}
	atanDenominator = []float64{
		1.945506571482613964425e+02, 4.853903996359136964868e+02, 4.328810604912902668951e+02,
		1.650270098316988542046e+02, 2.485846490142306297962e+01, 1,
	}
)

// Atan returns the arctangent of x, in radians.
func Atan(x float64) float64 {
	const halfPiLow = 6.123233995736765886130e-17 // what the float nearest to π/2 lacks
	a := math.Abs(x)
	switch {
	case a <= 0.66:
		return withSignOf(x, atanOfSmall(a))
	case a > 1+math.Sqrt2:
		return withSignOf(x, math.Pi/2-atanOfSmall(1/a)+halfPiLow)
	}
	return withSignOf(x, math.Pi/4+atanOfSmall((a-1)/(a+1))+halfPiLow/2)
}

func atanOfSmall(x float64) float64 {
	x2 := x * x
	return x + float64(x*(x2*polynomial(x2, atanNumerator)/polynomial(x2, atanDenominator)))
}

// Atan2 returns the angle of the point (x, y), in radians.
func Atan2(y, x float64) float64 {
	if x == 0 || y == 0 || !isFinite(x) || !isFinite(y) {
		return math.Atan2(y, x) // NaN or a multiple of π/4
	}
	angle := Atan(y / x)
	if x < 0 {
		return angle + math.Copysign(math.Pi, y)
	}
	return angle
}

// Asin returns the arcsine of x, in radians.
func Asin(x float64) float64 {
	sin := math.Abs(x)
	cos := math.Sqrt(1 - float64(sin*sin)) // NaN outside the domain
	if sin > 0.7 {
		return withSignOf(x, math.Pi/2-Atan(cos/sin))
	}
	return withSignOf(x, Atan(sin/cos))
}

// Acos returns the arccosine of x, in radians.
func Acos(x float64) float64 { return math.Pi/2 - Asin(x) }
