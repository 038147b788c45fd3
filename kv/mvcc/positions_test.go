package mvcc

import (
	"math"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

// Any IDs and positions survive their encoding in a sealed part.
func TestPositionsRoundTrip(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		ids := rapid.SliceOfN(rapid.Int64Min(0), 1, PartRows).Draw(t, "ids")
		positions := rapid.SliceOfN(rapid.Int64Range(0, math.MaxInt32), len(ids), len(ids)).Draw(t, "positions")
		ref, err := decodeSealed((&Sealed{Rows: len(ids), Scattered: true, Positions: encodePositions(ids, positions)}).Append(nil))
		require.NoError(t, err)
		gotIDs, gotPositions, err := decodePositions(ref.Positions, nil, nil)
		require.NoError(t, err)
		require.Equal(t, ids, gotIDs)
		require.Equal(t, positions, gotPositions)
	})
}

// Any bytes are positions or corrupt.
func FuzzPositions(f *testing.F) {
	f.Add(encodePositions([]int64{5, 6, 9}, []int64{2, 0, 1}))
	f.Fuzz(func(t *testing.T, b []byte) {
		ids, positions, err := decodePositions(b, nil, nil)
		if err != nil {
			require.ErrorIs(t, err, ErrCorrupt)
		}
		require.Len(t, positions, len(ids))
	})
}
