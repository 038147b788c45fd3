package schema

import (
	"math"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

// A value is reached at the instant that UnixMicros returns, and not one µs earlier.
func TestDeadlineIsNeverEarly(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		d := Deadline{Unit: rapid.SampledFrom([]int64{0, 1, 1e3, 1e6, 1e9}).Draw(t, "unit")}
		value := d.Reached(rapid.Int64Range(1e10, 9e15).Draw(t, "now")) + rapid.Int64Range(-2000, 2000).Draw(t, "offset")
		at := d.UnixMicros(value)
		require.GreaterOrEqual(t, d.Reached(at), value)
		require.Less(t, d.Reached(at-1), value)
		require.Zero(t, d.UnixMicros(math.MinInt64))
		require.Greater(t, d.UnixMicros(math.MaxInt64), int64(9e15))
	})
}
