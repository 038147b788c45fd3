package mvcc

import (
	"encoding/binary"
	"math"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/dejaq/fasti/kv/column/keys"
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

		// A lookup reads the same bytes without decoding the IDs.
		first := binary.BigEndian.AppendUint64(make([]byte, keys.RowOffset), 5)
		part := Part{Locator: first, rows: 3, sealed: sealedRows{segments: new(segments), ref: Sealed{Last: 9, Positions: b}, shardRows: 3}}
		row, _, err := part.storedPosition(first[keys.RowOffset:])
		if err != nil {
			require.ErrorIs(t, err, ErrCorrupt)
		}
		require.Less(t, int(row), part.rows)
	})
}
