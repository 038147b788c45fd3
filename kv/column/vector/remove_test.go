package vector_test

import (
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/column/vector/vectortest"
)

// What Remove leaves of columns of every kind and form is what a list of rows without the
// removed ones has.
func TestRemove(t *testing.T) {
	kinds := []vector.Kind{vector.Bool, vector.Int32, vector.Int64, vector.Float64, vector.Word128, vector.Bytes}
	r := rand.New(rand.NewPCG(1, 1))
	for range 500 {
		var rows, want [][]vector.Datum
		var gone []uint16
		often := 1 + r.IntN(100)
		for i := range 2 + r.IntN(300) {
			row := []vector.Datum{
				vector.BoolDatum(r.IntN(2) == 0), vector.IntDatum(int64(i)), vector.IntDatum(r.Int64()),
				vector.FloatDatum(r.Float64()), vector.WordDatum([2]uint64{r.Uint64(), 1}), vector.StringDatum([]string{"a", "bc"}[r.IntN(2)]),
			}
			if r.IntN(5) == 0 {
				row[r.IntN(len(row))] = vector.NullDatum
			}
			rows = append(rows, row)
			if i > 0 && r.IntN(often) == 0 {
				gone = append(gone, uint16(i))
			} else {
				want = append(want, row)
			}
		}
		b := vector.Copy(vectortest.Mix(r, vectortest.Batch(kinds, rows)))
		if b.Sel != nil {
			continue
		}
		for _, v := range b.Cols {
			v.Remove(0, gone)
		}
		b.Len -= len(gone)
		require.NoError(t, vector.Verify(b))
		require.Equal(t, vectortest.Text(want), vectortest.Text(vectortest.Rows(b)))
	}
}

// Unscale gives the float64 nearest to each quotient, over the whole range.
func TestUnscale(t *testing.T) {
	r := rand.New(rand.NewPCG(7, 7))
	ints := []int64{0, 1, -1, 1<<51 - 1, 1 - 1<<51}
	for range 1000 {
		ints = append(ints, (r.Int64N(1<<52)-1<<51)>>r.IntN(50))
	}
	out := make([]float64, len(ints))
	for exp, unit := range vector.FloatUnits {
		vector.Unscale(out, ints, uint8(exp))
		for i, x := range ints {
			require.Equal(t, float64(x)/unit, out[i])
		}
	}
}
