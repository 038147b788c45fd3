package segment

import (
	"encoding/binary"
	"hash/crc32"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
)

// A header of an earlier release has no flags. Its shards count as sorted only if that release sorted
// their type by value.
func TestHeaderWithoutFlags(t *testing.T) {
	for lead, isSorted := range map[types.ID]bool{types.Int4: true, types.Inet: true, types.UUID: false, types.Numeric: false} {
		h := &Header{
			Shards: []Shard{{Rows: 1, Sorted: true}}, Groups: []RowGroup{{Rows: 1}},
			Columns: []Column{{1, lead}, RowIDs}, Order: []schema.ColumnID{1}, HasDefaults: true,
		}
		b := h.encode()
		got, err := decodeHeader(b)
		require.NoError(t, err)
		require.Equal(t, h, got)

		b[3], b = 0, b[:len(b)-4]
		got, err = decodeHeader(binary.LittleEndian.AppendUint32(b, crc32.Checksum(b, castagnoli)))
		require.NoError(t, err)
		require.False(t, got.HasDefaults)
		require.Equal(t, isSorted, got.Shards[0].Sorted, lead)
	}
}
