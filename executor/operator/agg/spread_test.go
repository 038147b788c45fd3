package agg

import (
	"math/big"
	"math/bits"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/column/decimal"
)

func TestRoundedRoot(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	for range 5000 {
		// The result changes between root² + root and the next number.
		root := r.Uint64() >> (3 + r.UintN(61))
		hi, lo := bits.Mul64(root, root+1)
		for _, step := range []int64{-int64(root), 0, 1} {
			n, _ := decimal.Int128{Hi: int64(hi), Lo: lo}.AddInt64(step)
			want := new(big.Int).Sqrt(n.Big()).Int64() + max(step, 0)
			if root == 0 && step == 1 {
				want = 1
			}
			require.Equal(t, want, roundedRoot(uint64(n.Hi), n.Lo), "%v", n.Big())
		}
	}
}
