package routine

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
)

// Single fields can be read in any order and from several rows, also from a NULL row and from one whose type has grown.
func TestFieldReader(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 1))
	const width = 6
	var fields []types.Field
	for i := range width {
		fields = append(fields, types.Field{Name: fmt.Sprint("c", i), Type: types.Of(types.Text)})
	}
	rows, want := make([]Value, 4), make([][width]vector.Datum, 4)
	for i, stored := range []int{width, width, 2, 0} {
		for c := range width {
			if want[i][c] = vector.NullDatum; c < stored && c != 3 {
				want[i][c] = vector.StringDatum(fmt.Sprint(i, c))
			}
		}
		if rows[i] = Null(RecordType(fields)); stored > 0 {
			rows[i].Datum = Row(fields[:stored], want[i][:stored])
		}
	}
	var reader fieldReader
	for range 500 {
		row, field := r.IntN(len(rows)), r.IntN(width)
		got, err := reader.read(&rows[row], field)
		require.NoError(t, err)
		require.Equal(t, want[row][field], got)
	}
}
