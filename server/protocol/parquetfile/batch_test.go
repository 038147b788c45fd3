package parquetfile

import (
	"bytes"
	"testing"

	"github.com/parquet-go/parquet-go"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/meta/types"
)

// openCounter opens a file whose only column counts from 0 to 9,999, in two row groups.
func openCounter(t *testing.T) (*Reader, Wanted) {
	t.Helper()
	type row struct {
		N int64 `parquet:"n,delta"`
	}
	rows := make([]row, 10000)
	for i := range rows {
		rows[i].N = int64(i)
	}
	var file bytes.Buffer
	require.NoError(t, parquet.Write(&file, rows, parquet.MaxRowsPerRowGroup(5000)))
	r, err := Open(bytes.NewReader(file.Bytes()), int64(file.Len()))
	require.NoError(t, err)
	require.Equal(t, 2, r.Groups())
	return r, Wanted{Column: 0, Type: types.Of(types.Int8)}
}

func TestBoundsOfRowGroups(t *testing.T) {
	r, column := openCounter(t)
	for n, want := range map[int64][2]bool{-1: {}, 0: {true, false}, 4999: {true, false}, 5000: {false, true}, 10000: {}} {
		for group := range want {
			mayHave, err := r.MayHave(group, column, n, n)
			require.NoError(t, err)
			require.Equal(t, want[group], mayHave, "%d in group %d", n, group)
		}
	}
	// No checksum covers the footer.
	r.file.Metadata().RowGroups[0].Columns[0].MetaData.Statistics.MinValue = []byte{1}
	_, err := r.MayHave(0, column, 0, 0)
	require.ErrorContains(t, err, "damaged")
}

// The bound on a batch counts decoded values, however small they are in the file.
func TestBatchOfDeltasKeepsItsBound(t *testing.T) {
	r, column := openCounter(t)
	g, err := r.OpenGroup(0, []Wanted{column})
	require.NoError(t, err)
	defer g.Close()
	var b Batch
	require.NoError(t, g.Read(&b, 5000, 8000))
	require.Positive(t, b.Len)
	require.LessOrEqual(t, b.Len, 1000)
}
