package vector

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/require"
)

// A long column asks while it grows; it keeps its rows when that ends it, and when it does not.
func TestAppendChecked(t *testing.T) {
	b, stop := NewBuilder(Int64), errors.New("stop")
	v := &Vector{Kind: Int64, Len: MaxRows, I64: make([]int64, MaxRows)}
	asked, stopped := 0, 0
	for b.Len()*8 <= growFrom {
		for i := range v.I64 {
			v.I64[i] = int64(b.Len() + i)
		}
		err := b.AppendChecked(&Batch{Len: v.Len, Cols: []*Vector{v}}, func() error {
			if asked++; asked == 3 {
				return stop
			}
			return nil
		})
		if err != nil {
			require.ErrorIs(t, err, stop)
			stopped++
		}
	}
	require.Equal(t, 1, stopped)
	for i, x := range b.Columns()[0].I64 {
		if x != int64(i) {
			t.Fatalf("row %d is %d", i, x)
		}
	}
}
