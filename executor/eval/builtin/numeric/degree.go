package numeric

import (
	"math"

	"github.com/dejaq/fasti/executor/eval/kernel"
	"github.com/dejaq/fasti/kv/base/portable"
	"github.com/dejaq/fasti/kv/column/vector"
)

// Trigonometry in degrees, after float.c of PostgreSQL: results are scaled by
// what the functions give at 30, 45 and 60 degrees, so that they are exact at
// the angles at which people expect it.

const degreeRadians float64 = math.Pi / 180

// degree has these values.
var degree = struct{ sin30, oneMinusCos60, asinHalf, acosHalf, atanOne float64 }{
	portable.Sin(30 * degreeRadians), 1 - portable.Cos(60*degreeRadians), portable.Asin(0.5), portable.Acos(0.5), portable.Atan(1),
}

func sin0To30(x float64) float64 { return portable.Sin(x*degreeRadians) / degree.sin30 / 2 }

func cos0To60(x float64) float64 {
	return 1 - float64((1-portable.Cos(x*degreeRadians))/degree.oneMinusCos60/2)
}

// sinQ1 and cosQ1 take angles of the first quadrant.
func sinQ1(x float64) float64 {
	if x <= 30 {
		return sin0To30(x)
	}
	return cos0To60(90 - x)
}

func cosQ1(x float64) float64 {
	if x <= 60 {
		return cos0To60(x)
	}
	return sin0To30(90 - x)
}

// quadrant brings an angle into the first quadrant and returns the signs of its
// sine and its cosine.
func quadrant(x float64) (q, sin, cos float64) {
	q, sin, cos = math.Mod(x, 360), 1, 1
	if q < 0 {
		q, sin = -q, -sin
	}
	if q > 180 {
		q, sin = 360-q, -sin
	}
	if q > 90 {
		q, cos = 180-q, -cos
	}
	return q, sin, cos
}

func sinDegrees(x float64) float64 {
	q, sign, _ := quadrant(x)
	return sign * sinQ1(q)
}

func cosDegrees(x float64) float64 {
	q, _, sign := quadrant(x)
	return sign * cosQ1(q)
}

func tanDegrees(x float64) float64 {
	q, sin, cos := quadrant(x)
	return noMinus(sin * cos * (sinQ1(q) / cosQ1(q) / (sinQ1(45) / cosQ1(45))))
}

func cotDegrees(x float64) float64 {
	q, sin, cos := quadrant(x)
	return noMinus(sin * cos * (cosQ1(q) / sinQ1(q) / (cosQ1(45) / sinQ1(45))))
}

// noMinus makes -0 a 0.
func noMinus(x float64) float64 {
	if x == 0 {
		return 0
	}
	return x
}

func asinQ1(x float64) float64 {
	if x <= 0.5 {
		return float64(portable.Asin(x) / degree.asinHalf * 30)
	}
	return 90 - float64(portable.Acos(x)/degree.acosHalf*60)
}

func asinDegrees(x float64) float64 {
	if x < 0 {
		return -asinQ1(-x)
	}
	return asinQ1(x)
}

func acosDegrees(x float64) float64 {
	switch {
	case x < 0:
		return 90 + asinQ1(-x)
	case x <= 0.5:
		return 90 - float64(portable.Asin(x)/degree.asinHalf*30)
	}
	return portable.Acos(x) / degree.acosHalf * 60
}

func atanDegrees(x float64) float64 { return portable.Atan(x) / degree.atanOne * 45 }

// degrees is a row kernel of f, which takes finite numbers only, or of an
// inverse, which takes those of [-1, 1].
func degrees(f func(float64) float64, inverse bool) kernel.Func {
	return partialFloat(func(x float64) (float64, error) {
		if math.IsInf(x, 0) || inverse && (x < -1 || x > 1) {
			return 0, inputOutOfRange()
		}
		return f(x), nil
	})
}

// atan2Degrees is atan2d(y, x).
func atan2Degrees(_ *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
	m, n := kernel.Mask(args[0]), kernel.Mask(args[1])
	for _, i := range rows.Selection() {
		out.F64[i] = portable.Atan2(args[0].F64[int(i)&m], args[1].F64[int(i)&n]) / degree.atanOne * 45
	}
	return nil
}
