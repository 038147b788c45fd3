package portable

import "math"

// The approximations near zero, where differences of exponentials would cancel. They are
// polynomials in the argument's square.
var (
	sinhNumerator   = []float64{-0.6307673640497716991184787251e+6, -0.8991272022039509355398013511e+5, -0.2894211355989563807284660366e+4, -0.2630563213397497062819489e+2}
	sinhDenominator = []float64{-0.6307673640497716991212077277e+6, 0.1521517378790019070696485176e+5, -0.173678953558233699533450911e+3, 1}
	tanhNumerator   = []float64{-1.61468768441708447952e3, -9.92877231001918586564e1, -9.64399179425052238628e-1}
	tanhDenominator = []float64{4.84406305325125486048e3, 2.23548839060100448583e3, 1.12811678491632931402e2, 1}
)

// Sinh returns the hyperbolic sine of x.
func Sinh(x float64) float64 {
	switch a := math.Abs(x); {
	case a > 21:
		return withSignOf(x, halfExp(a))
	case a > 0.5:
		e := Exp(a)
		return withSignOf(x, float64((e-1/e)/2))
	}
	return polynomial(x*x, sinhNumerator) * x / polynomial(x*x, sinhDenominator)
}

// Cosh returns the hyperbolic cosine of x.
func Cosh(x float64) float64 {
	a := math.Abs(x)
	if a > 21 {
		return halfExp(a)
	}
	e := Exp(a)
	return float64((e + 1/e) / 2)
}

// halfExp returns e^x / 2, also where e^x itself overflows.
func halfExp(x float64) float64 {
	if e := Exp(x); isFinite(e) {
		return float64(e / 2)
	}
	root := Exp(x / 2)
	return float64(root / 2 * root)
}

// Tanh returns the hyperbolic tangent of x.
func Tanh(x float64) float64 {
	a := math.Abs(x)
	if a >= 0.625 {
		return withSignOf(x, 1-2/(Exp(a+a)+1))
	}
	a2 := a * a
	return withSignOf(x, a+a*a2*polynomial(a2, tanhNumerator)/polynomial(a2, tanhDenominator))
}

// Asinh returns the inverse hyperbolic sine of x.
func Asinh(x float64) float64 {
	a := math.Abs(x)
	a2 := float64(a * a)
	switch {
	case a > 1<<28:
		return withSignOf(x, Log(a)+math.Ln2)
	case a > 2:
		return withSignOf(x, Log(a+a+1/(math.Sqrt(a2+1)+a)))
	case a >= 0x1p-28:
		return withSignOf(x, logOnePlus(a+a2/(1+math.Sqrt(a2+1))))
	}
	return x
}

// Acosh returns the inverse hyperbolic cosine of x.
func Acosh(x float64) float64 {
	switch {
	case x >= 1<<28:
		return Log(x) + math.Ln2
	case x > 2:
		return Log(x + x - 1/(x+math.Sqrt(float64(x*x)-1)))
	case x > 1:
		t := x - 1
		return logOnePlus(t + math.Sqrt(t+t+float64(t*t)))
	case x == 1:
		return 0
	}
	return math.NaN()
}

// Atanh returns the inverse hyperbolic tangent of x.
func Atanh(x float64) float64 {
	switch a := math.Abs(x); {
	case a < 0x1p-28:
		return x
	case a < 0.5:
		return withSignOf(x, float64(logOnePlus(a+a+(a+a)*a/(1-a))/2))
	case a < 1:
		return withSignOf(x, float64(logOnePlus((a+a)/(1-a))/2))
	case a == 1:
		return withSignOf(x, math.Inf(1))
	}
	return math.NaN()
}
