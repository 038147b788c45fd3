package head

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
)

// TestRunIsSorted writes rows in the order of time, and reads them back by series, across row groups.
func TestRunIsSorted(t *testing.T) {
	table := &schema.Table{OrderBy: []int{1, 0}, Columns: []schema.Column{{ID: 1, Type: types.Of(types.Timestamptz)}, {ID: 2, Type: types.Of(types.Text)}}}
	codec, err := mvcc.NewCodec(table)
	require.NoError(t, err)
	w := runWriter{shape: newShape(codec, nil), groupRows: 4}
	rows := vector.NewBuilder(w.shape.kinds...)
	for i, host := range []string{"b", "a", "c", "a", "b", "a"} {
		require.NoError(t, rows.AppendDatums([]vector.Datum{vector.StringDatum(host), vector.IntDatum(int64(10 + i))}))
	}
	run, err := w.write(schema.ShardID{}, rows)
	require.NoError(t, err)
	require.Len(t, run.Header.Groups, 2)
	times := run.Header.Shards[0].Times
	require.Equal(t, []any{int64(10), int64(15), true}, []any{times.Min, times.Max, times.IsKnown})
	rows.Reset()
	require.NoError(t, run.eachBatch(rows.Append))
	require.Equal(t, []int64{11, 13, 15, 10, 14, 12}, rows.Columns()[1].I64[:6])
	require.Equal(t, "c", string(rows.Columns()[0].Bytes(5)))
}
