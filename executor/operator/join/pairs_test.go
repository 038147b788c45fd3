package join

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
)

// The value of a scalar subquery reaches the conditions of a join as a constant. Otherwise
// x = ANY (ARRAY(SELECT …)) would read the whole array for each row.
func TestSingleRowIsConstant(t *testing.T) {
	b := vector.NewBuilder(vector.Bytes)
	require.NoError(t, b.AppendDatums([]vector.Datum{vector.StringDatum("list")}))
	w := newPairWindow(nil, []types.Type{types.Of(types.Text)})

	v := w.gather(nil, []uint32{0, 1, 2}, b.Batch().Cols, []uint32{0, 0, 0}).Cols[0]
	require.Equal(t, vector.Const, v.Form)
	require.Equal(t, "list", string(v.Bytes(2)))

	padded := w.gather(nil, []uint32{0, 1}, b.Batch().Cols, []uint32{vector.NoRow, 0}).Cols[0]
	require.True(t, padded.IsNull(0))
	require.Equal(t, "list", string(padded.Bytes(1)))
}
