package portable

import "math"

// ln 2 in two parts. The first is short, so that its product with an exponent is exact.
const (
	logTwoHigh = 6.93147180369123816490e-01
	logTwoLow  = 1.90821492927058770002e-10
)

// With s = f/(2+f), ln(1+f) = 2s + s³·logSeries(s²) for √½ ≤ 1+f ≤ √2.
var logSeries = [...]float64{
	6.666666666666735130e-01, 3.999999999940941908e-01, 2.857142874366239149e-01, 2.222219843214978396e-01,
	1.818357216161805012e-01, 1.531383769920937332e-01, 1.479819860511658591e-01,
}

// Log returns the natural logarithm of x.
func Log(x float64) float64 {
	if x <= 0 || !isFinite(x) {
		return math.Log(x) // NaN or an infinity
	}
	m, exponent := math.Frexp(x)
	if m <= math.Sqrt2/2 {
		m, exponent = m+m, exponent-1
	}
	f, k := m-1, float64(exponent)
	s := f / (2 + f)
	s2 := s * s
	s4 := s2 * s2
	// The even and the odd terms do not wait for each other.
	c := &logSeries
	even := c[0] + float64(s4*(c[2]+float64(s4*(c[4]+float64(s4*c[6])))))
	odd := c[1] + float64(s4*(c[3]+float64(s4*c[5])))
	series := float64(s2*even) + float64(s4*odd)
	halfSquare := float64(0.5 * f * f)
	return float64(k*logTwoHigh) - (halfSquare - (float64(s*(halfSquare+series)) + float64(k*logTwoLow)) - f)
}

// Log10 returns the decimal logarithm of x.
func Log10(x float64) float64 { return float64(Log(x) * (1 / math.Ln10)) }

// Log2 returns the binary logarithm of x. It is exact for powers of two.
func Log2(x float64) float64 {
	m, exponent := math.Frexp(x)
	if m == 0.5 {
		return float64(exponent - 1)
	}
	return float64(Log(m)*(1/math.Ln2)) + float64(exponent)
}

// logOnePlus returns ln(1+x) for a finite x ≥ 2^-29, without losing the low bits of a small x.
func logOnePlus(x float64) float64 {
	// 1+x = 2^k·(1+f), and lost is what the rounding of that sum takes from the logarithm.
	f, k, lost := x, 0.0, 0.0
	if x >= math.Sqrt2-1 {
		sum := x
		if x < 1<<53 {
			if sum = 1 + x; sum >= 2 {
				lost = (1 - (sum - x)) / sum
			} else {
				lost = (x - (sum - 1)) / sum
			}
		}
		m, exponent := math.Frexp(sum)
		if m < math.Sqrt2/2 {
			m, exponent = m+m, exponent-1
		}
		f, k = m-1, float64(exponent)
	}
	halfSquare := float64(0.5 * f * f)
	s := f / (2 + f)
	rest := float64(s * (halfSquare + float64(s*s*polynomial(s*s, logSeries[:]))))
	if k == 0 {
		return f - (halfSquare - rest)
	}
	low := float64(k*logTwoLow) + lost
	if -0x1p-51 < f && f <= 0 {
		// The sum is a power of two, or within three floats below one. Two terms are enough.
		return float64(k*logTwoHigh) - (float64(halfSquare*(1-float64(2.0/3*f))) - low - f)
	}
	return float64(k*logTwoHigh) - (halfSquare - (rest + low) - f)
}
