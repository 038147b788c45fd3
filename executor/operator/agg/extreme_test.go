package agg

import (
	"math"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/column/vector"
)

// The loop for one group gives the same bits as the loop for many groups, also for NaN and signed zeros.
func TestExtremeOfOneGroup(t *testing.T) {
	special := []float64{math.NaN(), math.Inf(1), math.Inf(-1), 0, math.Copysign(0, -1), 1, -1}
	r := rand.New(rand.NewPCG(1, 0))
	for range 5000 {
		isMax := r.IntN(2) == 0
		one, many := &extremeOf[float64]{max: isMax, kind: vector.Float64}, &extremeOf[float64]{max: isMax, kind: vector.Float64}
		one.resize(1)
		many.resize(1)
		var seen []float64
		for range 3 {
			v := &vector.Vector{Kind: vector.Float64, Len: 4}
			var sel []uint16
			for row := range uint16(v.Len) {
				v.F64 = append(v.F64, special[r.IntN(len(special))])
				if r.IntN(2) == 0 {
					sel, seen = append(sel, row), append(seen, v.F64[row])
				}
			}
			require.NoError(t, one.updateOne(0, []*vector.Vector{v}, sel, len(sel)))
			require.NoError(t, many.update(make([]uint32, v.Len), []*vector.Vector{v}, sel))
			require.Equal(t, many.some, one.some)
			require.Equal(t, math.Float64bits(many.best[0]), math.Float64bits(one.best[0]), "max=%v of %v", isMax, seen)
		}
	}
}
