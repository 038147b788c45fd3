package encoding

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/column/vector/vectortest"
)

// Gather returns the values that were encoded, for single rows and for runs of any length.
func TestGather(t *testing.T) {
	r := rand.New(rand.NewPCG(11, 11))
	var c Chunk
	var out vector.Vector
	for shape := range shapes {
		for _, nulls := range []int{0, 5, 1} {
			v, values := column(r, shape, 3000, nulls)
			require.NoError(t, c.Open(Append(nil, v), true))
			for _, maxRun := range []int{1, 30, 200} {
				var rows []uint16
				var want [][]vector.Datum
				for row := r.IntN(2); row < v.Len; row += r.IntN(100) {
					for end := min(row+1+r.IntN(maxRun), v.Len); row < end; row++ {
						rows, want = append(rows, uint16(row)), append(want, values[row])
					}
				}
				c.Gather(rows, &out)
				got := &vector.Batch{Len: len(rows), Cols: []*vector.Vector{&out}}
				require.NoError(t, vector.Verify(got))
				require.Equal(t, vectortest.Text(want), vectortest.Text(vectortest.Rows(got)), "%s nulls=%d", shape, nulls)
			}
		}
	}
}

// A Searcher finds the same row as a linear search, whatever the guess is.
func TestSearcher(t *testing.T) {
	r := rand.New(rand.NewPCG(12, 12))
	var c Chunk
	for _, shape := range []string{"constant", "rising", "ids", "rising32", "sorted"} {
		v, values := column(r, shape, 1000, 0)
		require.NoError(t, c.Open(Append(nil, v), true))
		s, ok := c.Searcher(0, v.Len)
		require.True(t, ok, shape)
		for range 500 {
			from, d := r.IntN(v.Len), values[r.IntN(v.Len)][0]
			to := from + r.IntN(v.Len-from+1)
			if v.Kind != vector.Bytes {
				d.I += r.Int64N(3) - 1
			} else if r.IntN(2) == 0 {
				d.S += "x"
			}
			first := func(test func(x vector.Datum) bool) int {
				if i := slices.IndexFunc(values[from:to], func(row []vector.Datum) bool { return test(row[0]) }); i >= 0 {
					return from + i
				}
				return to
			}
			atLeast := first(func(x vector.Datum) bool { return x.I >= d.I && x.S >= d.S })
			above := first(func(x vector.Datum) bool { return x.I > d.I || x.S > d.S })
			for _, guess := range []int{-1, atLeast - 1, atLeast, above, above + 1, r.IntN(2 * v.Len)} {
				require.Equal(t, atLeast, s.AtLeast(from, to, s.Key(d), guess), shape)
				require.Equal(t, above, s.Above(from, to, s.Key(d), guess), shape)
			}
		}
	}
	v, _ := column(r, "rising", 1000, 5)
	require.NoError(t, c.Open(Append(nil, v), true))
	for row := range v.Len - 1 {
		_, ok := c.Searcher(row, row+2)
		require.Equal(t, !v.IsNull(row) && !v.IsNull(row+1), ok, "rows with NULLs cannot be searched")
	}
}
