package encoding

import (
	"encoding/hex"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/column/vector"
)

// sortedIDs returns the row IDs of readings that arrive in time order, in batches with gaps between
// their IDs, after they are sorted by series. One reading in missing is lost, unless that is 0.
func sortedIDs(r *rand.Rand, series, readings, missing int) *vector.Vector {
	bySeries := make([][]int64, series)
	id := int64(1e15)
	for i := range series * readings {
		if id++; i%1000 == 0 {
			id += r.Int64N(1e6)
		}
		if missing == 0 || r.IntN(missing) > 0 {
			bySeries[i%series] = append(bySeries[i%series], id)
		}
	}
	ids := slices.Concat(bySeries...)
	return &vector.Vector{Kind: vector.Int64, Len: len(ids), I64: ids}
}

func requireIDs(t *testing.T, want *vector.Vector, chunk []byte) {
	var c Chunk
	var out vector.Vector
	require.NoError(t, c.Open(chunk, true))
	c.Decode(0, c.Rows(), &out)
	require.Equal(t, want.I64[:want.Len], out.I64)
	if chunk[4] == repeat {
		require.Greater(t, c.Memory(), len(chunk), "the expanded copy must be counted")
	}
}

func TestAppendIDs(t *testing.T) {
	r := rand.New(rand.NewPCG(13, 13))
	var e Encoder
	for _, c := range []struct {
		series, readings, missing int
		maxBytes                  float64 // for each row
	}{{64, 250, 0, 0.1}, {4, 4000, 0, 0.1}, {400, 40, 0, 0.1}, {100, 160, 50, 0.6}} {
		v := sortedIDs(r, c.series, c.readings, c.missing)
		chunk := e.AppendIDs([]byte("x"), v)[1:]
		requireIDs(t, v, chunk)
		require.LessOrEqual(t, float64(len(chunk))/float64(v.Len), c.maxBytes, "%v", c)
	}
	// Each batch had two readings of every series, and was sorted before it got its IDs.
	pairs := &vector.Vector{Kind: vector.Int64, Len: 100 * 160}
	for i := range int64(pairs.Len) {
		batch := i % 160 / 2
		pairs.I64 = append(pairs.I64, batch*batch<<18+i/160*2+i%2)
	}
	chunk := e.AppendIDs(nil, pairs)
	requireIDs(t, pairs, chunk)
	require.Less(t, len(chunk), pairs.Len/10)
	// Other values come back too, and never grow.
	for _, shape := range []string{"rising", "ids", "int64", "extremes", "two words"} {
		for _, n := range []int{1, 2, 65, 3000} {
			v, _ := column(r, shape, n, 0)
			for _, copies := range []int{1, 5} {
				v := &vector.Vector{Kind: vector.Int64, Len: copies * n, I64: slices.Repeat(v.I64[:n], copies)}
				chunk := e.AppendIDs(nil, v)
				requireIDs(t, v, chunk)
				require.LessOrEqual(t, len(chunk), len(Append(nil, v)), shape)
			}
		}
	}
}

// Stored chunks must stay readable, also those in which an earlier release has found shorter matches.
func TestRepeatGolden(t *testing.T) {
	v := &vector.Vector{Kind: vector.Int64, Len: 9, I64: []int64{100, 5000, 90000, 101, 5001, 90001, 102, 5002, 90002}}
	chunk := new(Encoder).AppendIDs(nil, v)
	require.Equal(t, "544303020900000009000000090000000c00000000000000000000000000000000000000000000000f4b20d800000000"+
		"c80100c84c0090b00a060302", hex.EncodeToString(chunk[:len(chunk)-Padding]))
	requireIDs(t, v, chunk)
	earlier, err := hex.DecodeString("5443030209000000090000000900000010000000000000000000000000000000000000000000000046e550f400000000" +
		"c80100c84c0090b00a00d5fc0a050302")
	require.NoError(t, err)
	requireIDs(t, v, append(earlier, make([]byte, Padding)...))
}

// A damaged chunk fails its checksum. Without that check it is refused or decoded, and never panics.
func TestRepeatDamage(t *testing.T) {
	r := rand.New(rand.NewPCG(14, 14))
	chunk := new(Encoder).AppendIDs(nil, sortedIDs(r, 50, 30, 40))
	require.Equal(t, repeat, chunk[4])
	var c Chunk
	var out vector.Vector
	for i := range len(chunk) - Padding {
		bad := slices.Clone(chunk)
		bad[i] ^= 1 << r.IntN(8)
		require.ErrorIs(t, c.Open(bad, true), ErrCorrupt, "byte %d", i)
		if c.Open(bad, false) == nil {
			c.Decode(0, c.Rows(), &out)
		}
	}
}
