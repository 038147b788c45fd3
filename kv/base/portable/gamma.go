package portable

import "math"

var (
	// gammaFromTwo gives Γ(2+x) for 0 ≤ x < 1.
	gammaFromTwo = ratio{
		[]float64{
			1.0, 0.4942148268014971, 0.20744822764843598, 0.04763678004571372,
			0.010421379756176158, 0.0011913514700658638, 0.00016011952247675185,
		},
		[]float64{
			1.0, 0.0714304917030273, -0.23459179571824335, 0.035823639860549865,
			0.011813978522206043, -0.004456419138517973, 0.0005396055804933034, -2.3158187332412014e-05,
		},
	}
	// stirlingSeries is the correction of Stirling's formula, in 1/x.
	stirlingSeries = []float64{
		1, 0.08333333333334822, 0.0034722222160545866, -0.0026813261780578124,
		-0.00022954996161337813, 0.0007873113957930937,
	}
)

// Gamma returns the gamma function of x.
func Gamma(x float64) float64 {
	const euler = 0.57721566490153286060651209008240243
	switch {
	case !isFinite(x) || x <= 0 && x == math.Floor(x):
		return math.Gamma(x) // NaN or an infinity
	case x > 33:
		a, b := stirling(x)
		return float64(a * b)
	case x < -33:
		return gammaByReflection(-x)
	}
	// Γ(x+1) = x·Γ(x) brings x between 2 and 3.
	factor := 1.0
	for x >= 3 {
		x--
		factor *= x
	}
	for ; x < 2; x++ {
		if math.Abs(x) < 1e-9 { // next to a pole
			return factor / ((1 + float64(euler*x)) * x)
		}
		factor /= x
	}
	if x == 2 {
		return factor
	}
	return factor * polynomial(x-2, gammaFromTwo.numerator) / polynomial(x-2, gammaFromTwo.denominator)
}

// stirling returns Γ(x) for x > 33 as two factors, because the reciprocal of their product can
// exist where the product overflows.
func stirling(x float64) (a, b float64) {
	const sqrtTwoPi = 2.506628274631000502417
	if x > 200 {
		return math.Inf(1), 1
	}
	b = sqrtTwoPi * polynomial(1/x, stirlingSeries)
	if x > 143.01608 { // the whole power would overflow
		root := Pow(x, float64(x/2)-0.25)
		return root, b * (root / Exp(x))
	}
	return Pow(x, x-0.5) / Exp(x), b
}

// gammaByReflection returns Γ(-x) = -π / (x·sin(πx)·Γ(x)) for an x > 33 that is no integer.
func gammaByReflection(x float64) float64 {
	sine := math.Abs(x * Sin(math.Pi*(x-math.Round(x))))
	a, b := stirling(x)
	y := math.Pi / sine / a / b
	if product := sine * a * b; isFinite(product) {
		y = math.Pi / product
	}
	if int64(x)%2 == 0 {
		return -y
	}
	return y
}

// The approximations of ln Γ. Those around 2 and around the minimum are split into interleaved
// polynomials in the square and in the cube of the distance.
var (
	lgammaBelowTwo = [2][]float64{
		{
			0.07721566490153287, 0.06735230105312927, 0.007385550860814029, 0.0011927076318336207,
			0.00022086279071390839, 2.5214456545125733e-05,
		},
		{
			0.3224670334241136, 0.020580808432516733, 0.0028905138367341563, 0.0005100697921535113,
			0.00010801156724758394, 4.4864094961891516e-05,
		},
	}
	lgammaAtMinimum = [3][]float64{
		{
			0.48383612272381005, -0.032788541075985965, 0.006100538702462913, -0.0014034646998923284,
			0.00031563207090362595,
		},
		{
			-0.1475877229945939, 0.01797067508118204, -0.0036845201678113826, 0.000881081882437654,
			-0.00031275416837512086,
		},
		{
			0.06462494023913339, -0.010314224129834144, 0.0022596478090061247, -0.0005385953053567405,
			0.0003355291926355191,
		},
	}
	lgammaAboveOne = ratio{
		[]float64{
			0, -0.07721566490153287, 0.6328270640250934, 1.4549225013723477,
			0.9777175279633727, 0.22896372806469245, 0.013381091853678766,
		},
		[]float64{
			1, 2.4559779371304113, 2.128489763798934, 0.7692851504566728,
			0.10422264559336913, 0.003217092422824239,
		},
	}
	lgammaAboveTwo = ratio{
		[]float64{
			0, -0.07721566490153287, 0.21498241596060885, 0.325778796408931,
			0.14635047265246445, 0.02664227030336386, 0.0018402845140733772, 3.194753265841009e-05,
		},
		[]float64{
			1, 1.3920053346762105, 0.7219355475671381, 0.17193386563280308,
			0.01864591917156529, 0.0007779424963818936, 7.326684307446256e-06,
		},
	}
	lgammaStirling = []float64{
		0.08333333333333297, -0.0027777777772877554, 0.0007936505586430196, -0.00059518755745034,
		0.0008363399189962821, -0.0016309293409657527,
	}
)

// Lgamma returns the natural logarithm of |Γ(x)|.
func Lgamma(x float64) float64 {
	switch {
	case !isFinite(x):
		return x
	case math.Abs(x) < 0x1p-70:
		return -Log(math.Abs(x))
	case x > 0:
		return lgammaOfPositive(x)
	case x == math.Floor(x):
		return math.Inf(1)
	}
	return Log(math.Pi/math.Abs(sinOfHalfTurns(-x)*x)) - lgammaOfPositive(-x)
}

// sinOfHalfTurns returns ±sin(πx) for x > 0. It reduces x before the multiplication, which is exact.
func sinOfHalfTurns(x float64) float64 {
	switch x -= math.Floor(x); {
	case x < 0.25:
		return Sin(math.Pi * x)
	case x < 0.75:
		return Cos(math.Pi * (x - 0.5))
	}
	return Sin(math.Pi * (x - 1))
}

func lgammaOfPositive(x float64) float64 {
	const (
		minimumAt = 1.46163214496836224576 // where Γ is smallest
		reach     = 0.27                   // of the approximation around it
	)
	switch {
	case x == 1 || x == 2:
		return 0
	// Up to 0.9, ln Γ(x) = ln Γ(x+1) - ln x.
	case x < minimumAt-1-reach:
		return lgammaOfOnePlus(x) - Log(x)
	case x < minimumAt-1+reach:
		return lgammaNearMinimum(x-(minimumAt-1)) - Log(x)
	case x <= 0.9:
		return lgammaOfTwoMinus(1-x) - Log(x)
	case x < minimumAt-reach:
		return lgammaOfOnePlus(x - 1)
	case x < minimumAt+reach:
		return lgammaNearMinimum(x - minimumAt)
	case x < 2:
		return lgammaOfTwoMinus(2 - x)
	case x < 8:
		// Γ(x) = (x-1)(x-2)…(2+y)·Γ(2+y).
		whole, y := math.Modf(x)
		product := 1.0
		for n := whole - 1; n >= 2; n-- {
			product *= y + n
		}
		return float64(y/2) + lgammaAboveTwo.at(y) + Log(product)
	case x < 1<<58:
		z := 1 / x
		return float64((x-0.5)*(Log(x)-1)) + (0.4189385332046727 + float64(z*polynomial(z*z, lgammaStirling)))
	}
	return float64(x * (Log(x) - 1))
}

func lgammaOfOnePlus(y float64) float64 { return lgammaAboveOne.at(y) - float64(y/2) }

func lgammaOfTwoMinus(y float64) float64 {
	y2 := y * y
	return float64(y*polynomial(y2, lgammaBelowTwo[0])) + float64(y2*polynomial(y2, lgammaBelowTwo[1])) - float64(y/2)
}

// lgammaNearMinimum returns ln Γ at the distance y from its minimum.
func lgammaNearMinimum(y float64) float64 {
	const minimum, excess = -1.21486290535849611461e-01, -3.63867699703950536541e-18
	y2 := y * y
	y3 := y2 * y
	c := &lgammaAtMinimum
	higher := float64(y3 * (polynomial(y3, c[1]) + float64(y*polynomial(y3, c[2]))))
	return minimum + (float64(y2*polynomial(y3, c[0])) - (excess - higher))
}
