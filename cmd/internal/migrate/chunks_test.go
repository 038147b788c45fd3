package migrate

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// TestDivideIntoRanges checks that the ranges cover all time, and that no chunk lies in two of them.
func TestDivideIntoRanges(t *testing.T) {
	hypertable := &table{}
	hypertable.divide([]int64{noStart, 0, 10, 15, 20, 30, 40, noEnd})
	for i, s := range []span{{40, noEnd}, {0, 10}, {10, 20}, {15, 30}, {10, 15}, {0, 10}} {
		hypertable.chunks = append(hypertable.chunks, &chunk{oid: uint32(i), span: s})
	}
	hypertable.divideIntoRanges()
	got := map[span][]uint32{}
	for _, timeRange := range hypertable.ranges {
		got[timeRange.span] = nil
		for _, c := range timeRange.chunks {
			got[timeRange.span] = append(got[timeRange.span], c.oid)
		}
	}
	require.Equal(t, map[span][]uint32{{noStart, 0}: nil, {0, 10}: {1, 5}, {10, 30}: {2, 4, 3}, {30, 40}: nil, {40, noEnd}: {0}}, got)
}
