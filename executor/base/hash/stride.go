package hash

import (
	"math"
	"math/bits"
)

// stride divides by a fixed step with a multiplication and a rotation, which is many times faster
// than a division. The method is that of Granlund and Montgomery for exact quotients.
type stride struct {
	step uint64
	// step is an odd number shifted left by shift. inverse is that number's inverse modulo 2⁶⁴.
	inverse uint64
	shift   int
}

func strideOf(step uint64) stride {
	shift := bits.TrailingZeros64(step)
	odd := step >> shift
	inverse := odd // right in its lowest three bits; each round of Newton's method doubles that
	for range 5 {
		inverse *= 2 - odd*inverse
	}
	return stride{step, inverse, shift}
}

// steps returns distance / step if there is no remainder, and otherwise a number above math.MaxUint64 / step.
func (s stride) steps(distance int64) uint64 {
	return bits.RotateLeft64(uint64(distance)*s.inverse, -s.shift)
}

// commonStep returns the greatest common divisor of step and the distances of the values from lo, which
// is at most the least of them.
func commonStep[T int32 | int64](step uint64, lo int64, vals []T, nulls []uint64, sel []uint16) uint64 {
	s, most := strideOf(1), uint64(0) // these accept only a distance of 0
	for _, r := range sel {
		if step == 1 {
			break
		}
		if distance := int64(vals[r]) - lo; s.steps(distance) > most && (nulls == nil || nulls[r>>6]>>(r&63)&1 == 0) {
			step = gcd(step, uint64(distance))
			s, most = strideOf(step), math.MaxUint64/step
		}
	}
	return step
}

func gcd(a, b uint64) uint64 {
	for b != 0 {
		a, b = b, a%b
	}
	return a
}
