package statistics

import (
	"bytes"
	"math"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
)

// The ranges of a sample divide the first key column that varies, in ascending order and without gaps.
func TestSpreadKeys(t *testing.T) {
	for _, c := range []struct {
		id     types.ID
		lo, hi vector.Datum
		ranges int
	}{
		{types.Int8, vector.IntDatum(math.MinInt64), vector.IntDatum(math.MaxInt64), maxWindows},
		{types.Int4, vector.IntDatum(-5), vector.IntDatum(1000), maxWindows},
		{types.Int2, vector.IntDatum(1), vector.IntDatum(2), 3},
		{types.Text, vector.StringDatum("job-"), vector.StringDatum("job-999"), maxWindows},
		{types.UUID, vector.Datum{W: [2]uint64{1, 1}}, vector.Datum{W: [2]uint64{1 << 60, 1 << 60}}, maxWindows},
	} {
		typ, topic := types.Type{ID: c.id}, vector.IntDatum(7)
		table := &schema.Table{Key: []int{1, 0}, Columns: []schema.Column{{Type: typ}, {Type: types.Type{ID: types.Int4}}}}
		ranges := spreadKeys(table, []vector.Datum{topic, c.lo}, []vector.Datum{topic, c.hi})
		require.Len(t, ranges, c.ranges, typ)
		var previous []byte
		for i, r := range ranges[1:] {
			require.Equal(t, []vector.Datum{topic}, r.Equal)
			require.Equal(t, ranges[i].Hi.Value, r.Lo.Value)
			cut := keys.Append(nil, typ, r.Lo.Value)
			require.Positive(t, bytes.Compare(cut, previous), typ)
			previous = cut
		}
		require.LessOrEqual(t, previous, keys.Append(nil, typ, c.hi))
	}
}
