package numeric

import (
	"math"
	"testing"

	"github.com/stretchr/testify/require"
)

// infinite finds an infinity or a NaN at any place of any number of values, and none
// among the largest and smallest numbers.
func TestInfinite(t *testing.T) {
	for n := range 10 {
		d := make([]float64, n)
		for i := range d {
			d[i] = []float64{math.MaxFloat64, -math.MaxFloat64, math.SmallestNonzeroFloat64, math.Copysign(0, -1)}[i%4]
		}
		require.False(t, infinite(d))
		for i, f := range d {
			for _, v := range []float64{math.Inf(1), math.Inf(-1), math.NaN()} {
				d[i] = v
				require.True(t, infinite(d), "%v at %d of %d", v, i, n)
			}
			d[i] = f
		}
	}
}
