package portable

import "math"

// ratio is a quotient of two polynomials.
type ratio struct{ numerator, denominator []float64 }

func (r *ratio) at(x float64) float64 {
	return polynomial(x, r.numerator) / polynomial(x, r.denominator)
}

// erfNearOneBase is a short float near erf(1).
const erfNearOneBase = 8.45062911510467529297e-01

var (
	// erfNearZero gives erf(x)/x - 1 from x², for x below 0.84375.
	erfNearZero = ratio{
		[]float64{
			0.12837916709551256, -0.3250421072470015, -0.02848174957559851, -0.005770270296489442,
			-2.3763016656650163e-05,
		},
		[]float64{
			1, 0.39791722395915535, 0.0650222499887673, 0.005081306281875766,
			0.00013249473800432164, -3.960228278775368e-06,
		},
	}
	// erfNearOne gives erf(x) - erfNearOneBase from x - 1, for x up to 1.25.
	erfNearOne = ratio{
		[]float64{
			-0.0023621185607526594, 0.41485611868374833, -0.3722078760357013, 0.31834661990116175,
			-0.11089469428239668, 0.035478304325618236, -0.002166375594868791,
		},
		[]float64{
			1, 0.10642088040084423, 0.540397917702171, 0.07182865441419627,
			0.12617121980876164, 0.01363708391202905, 0.011984499846799107,
		},
	}
	// erfcNear and erfcFar give ln(x·erfc(x)) + x² + 0.5625 from 1/x², below and above 1/0.35.
	erfcNear = ratio{
		[]float64{
			-0.009864944034847148, -0.6938585727071818, -10.558626225323291, -62.375332450326006,
			-162.39666946257347, -184.60509290671104, -81.2874355063066, -9.814329344169145,
		},
		[]float64{
			1, 19.651271667439257, 137.65775414351904, 434.56587747522923,
			645.3872717332679, 429.00814002756783, 108.63500554177944, 6.570249770319282,
			-0.0604244152148581,
		},
	}
	erfcFar = ratio{
		[]float64{
			-0.0098649429247001, -0.799283237680523, -17.757954917754752, -160.63638485582192,
			-637.5664433683896, -1025.0951316110772, -483.5191916086514,
		},
		[]float64{
			1, 30.33806074348246, 325.7925129965739, 1536.729586084437,
			3199.8582195085955, 2553.0504064331644, 474.52854120695537, -22.44095244658582,
		},
	}
)

// Erf returns the error function of x.
func Erf(x float64) float64 {
	const slope = 1.28379167095512586316e-01 // 2/√π - 1
	switch a := math.Abs(x); {
	case a < 0x1p-1015:
		// The factor 8 keeps the product with slope from losing bits as a subnormal number.
		return float64((float64(8*x) + float64(8*slope*x)) / 8)
	case a < 0x1p-28:
		return x + float64(slope*x)
	case a < 0.84375:
		return x + float64(x*erfNearZero.at(x*x))
	case a < 1.25:
		return withSignOf(x, erfNearOneBase+erfNearOne.at(a-1))
	default:
		return withSignOf(x, 1-erfcOfLarge(a))
	}
}

// Erfc returns 1 - Erf(x), without losing the digits of a small result.
func Erfc(x float64) float64 {
	switch a := math.Abs(x); {
	case a < 0.25:
		return 1 - (x + float64(x*erfNearZero.at(x*x)))
	case a < 0.84375:
		return 1 - withSignOf(x, 0.5+(float64(a*erfNearZero.at(a*a))+(a-0.5)))
	case a < 1.25 && x < 0:
		return 1 + erfNearOneBase + erfNearOne.at(a-1)
	case a < 1.25:
		return 1 - erfNearOneBase - erfNearOne.at(a-1)
	case x < 0:
		return 2 - erfcOfLarge(a)
	}
	return erfcOfLarge(x)
}

// erfcOfLarge is Erfc for x ≥ 1.25.
func erfcOfLarge(x float64) float64 {
	if x >= 28 {
		return 0
	}
	correction := &erfcFar
	if x < 1/0.35 {
		correction = &erfcNear
	}
	// Exp would magnify the rounding error of x². The square of x's upper half has none.
	upper := math.Float64frombits(math.Float64bits(x) &^ (1<<32 - 1))
	return Exp(float64(-upper*upper)-0.5625) * Exp(float64((upper-x)*(upper+x))+correction.at(1/(x*x))) / x
}
