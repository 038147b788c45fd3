package layout

import (
	"math"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
)

// Dates beyond the range of µs keep their order in shards.
func TestFarDates(t *testing.T) {
	s := Layout{Table: &schema.Table{Time: 0, Columns: []schema.Column{{Type: types.Of(types.Date)}}}}
	last := int64(math.MinInt64)
	for _, days := range []int64{vector.DateNegInfinity, -2451545, 0, 106751991, 106751992, 2145031948} {
		us := s.Micros(days)
		require.GreaterOrEqual(t, us, last, "%d", days)
		last = us
	}
	require.Less(t, last, s.Micros(vector.DateInfinity))
}
