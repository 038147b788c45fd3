package encoding

import (
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/column/vector"
)

// wordRuns returns n random words in runs of about ten.
func wordRuns(r *rand.Rand, n int) *vector.Vector {
	v := &vector.Vector{Kind: vector.Word128, Len: n}
	for w := [2]uint64{1, 2}; len(v.W128) < n; v.W128 = append(v.W128, w) {
		if r.IntN(10) == 0 {
			w[r.IntN(2)] = r.Uint64()
		}
	}
	return v
}

// Runs of words take little space, and every way of reading them returns the same values.
func TestWordDictionaries(t *testing.T) {
	r := rand.New(rand.NewPCG(7, 7))
	for _, n := range []int{63, 64, 65, 1000, 20000} {
		v := wordRuns(r, n)
		b := (&Encoder{WordDictionaries: true}).Append(nil, v)
		require.Less(t, len(b), headerLen+Padding+4*n)
		var c Chunk
		require.NoError(t, c.Open(b, true))
		var out vector.Vector
		from := r.IntN(n)
		c.Decode(from, n, &out)
		require.Equal(t, v.W128[from:], out.W128)
		rows, want := []uint16{1, uint16(n - 1)}, [][2]uint64{v.W128[1], v.W128[n-1]}
		c.Gather(rows, &out)
		require.Equal(t, want, out.W128)
		require.True(t, c.DecodeRows(0, rows, &out))
		require.Equal(t, want, out.W128)
		require.Equal(t, v.W128[from], c.Word(from))
	}
}
