package mvcc

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/schema"
)

// Wherever a value is cut off, its head gives a column exactly if that column ends before the cut.
func TestShortenedValues(t *testing.T) {
	table := flights()
	c, err := NewCodec(table)
	require.NoError(t, err)
	rapid.Check(t, func(t *rapid.T) {
		row := []vector.Datum{vector.IntDatum(1), vector.IntDatum(2), vector.IntDatum(3), {}, {}}
		for i, letter := range []string{"o", "d"} {
			row[3+i] = vector.StringDatum(strings.Repeat(letter, rapid.SampledFrom([]int{0, 5, 300, 70_000}).Draw(t, "length")))
		}
		if null := rapid.IntRange(0, 4).Draw(t, "null"); null > 0 {
			row[null] = vector.NullDatum
		}
		b, e, rows := vector.NewBuilder(kindsOf(table)...), NewEncoder(c), []uint16{0}
		require.NoError(t, b.AppendDatums(row))
		e.Load(b.Batch())
		var w WriteSet
		w.Begin(schema.ShardID{Table: 1}, 1)
		_, size := e.Fit(rows, 1<<20)
		e.AppendWrites(&w, Insert, None, rows, size, []uint64{1})
		written := ReadWrites(w.Bytes())
		require.True(t, written.Next())
		whole := written.Write.Value

		for column := 1; column < len(row); column++ {
			s, end := Scanner{codec: c}, len(whole)
			s.ReadOnly([]int{Locator, column})
			for _, later := range row[column+1:] {
				end -= len(later.S)
			}
			require.Nil(t, s.heads.shortened(c, whole[:rapid.IntRange(0, end-1).Draw(t, "too short")]))
			value := s.heads.shortened(c, whole[:rapid.IntRange(end, len(whole)).Draw(t, "cut")])
			require.Len(t, value, end)
			var m Morsel
			var got vector.Vector
			require.NoError(t, m.Single(c, nil, value))
			require.NoError(t, m.Decode(column, 0, 1, &got))
			require.Equal(t, row[column], vector.At(&got, 0))
		}
	})
}
