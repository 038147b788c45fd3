package colscan

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/dejaq/fasti/kv/column/encoding"
	"github.com/dejaq/fasti/kv/column/vector"
)

// The hints for series leave out the unwanted rows at both ends of a column.
func TestLeadHints(t *testing.T) {
	column := &vector.Vector{Kind: vector.Int64, Len: 7, I64: []int64{1, 1, 2, 3, 5, 8, 8}}
	for _, c := range []struct {
		hint   func(*Source, []vector.Datum)
		values []int64
		want   [2]int
	}{
		{(*Source).KeepLeads, []int64{2, 3}, [2]int{2, 4}},
		{(*Source).KeepLeads, []int64{1, 5}, [2]int{0, 5}},
		{(*Source).KeepLeads, []int64{4}, [2]int{7, 7}},
		{(*Source).SkipLeads, []int64{1, 2, 8}, [2]int{3, 5}},
	} {
		var s Source
		var values []vector.Datum
		for _, v := range c.values {
			values = append(values, vector.IntDatum(v))
		}
		c.hint(&s, values)
		first, end := s.seeker.trim(column)
		require.Equal(t, c.want, [2]int{first, end}, "%v", c.values)
	}
}

// In sorted runs, nextBlocks returns every wanted row, and trims its spans exactly if one value is wanted.
func TestNextBlocks(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var values []int64
		series, length := rapid.Int64Range(20, 300).Draw(t, "series"), rapid.Int64Range(1, 9).Draw(t, "length")
		for i := range series * length * rapid.Int64Range(1, 3).Draw(t, "runs") {
			values = append(values, i/length%series-5)
		}
		var ch encoding.Chunk
		require.NoError(t, ch.Open(encoding.Append(nil, &vector.Vector{Kind: vector.Int64, Len: len(values), I64: values}), true))
		if rapid.Bool().Draw(t, "summarized") {
			ch.Summarize()
		}
		ids := slices.Compact(slices.Sorted(slices.Values(rapid.SliceOfN(rapid.Int64Range(-8, series), 1, 6).Draw(t, "ids"))))
		var s Source
		var leads []vector.Datum
		for _, id := range ids {
			leads = append(leads, vector.IntDatum(id))
		}
		s.KeepLeads(leads)
		for at := rapid.IntRange(0, len(values)-1).Draw(t, "from"); at < len(values); {
			wanted, after, isShort := s.seeker.nextBlocks(&ch, at, len(values))
			if !isShort {
				at += encoding.BlockRows
				continue
			}
			require.Greater(t, after, at)
			for ; at < after; at++ {
				isReturned, isEnd := wanted.from <= at && at < wanted.to, at == wanted.from || at == wanted.to-1
				isWanted := slices.Contains(ids, values[at])
				require.True(t, isReturned || !isWanted, "row %d is lost", at)
				require.True(t, isWanted || !isReturned || !isEnd || len(ids) > 1, "row %d is not trimmed", at)
			}
		}
	})
}

// The rows of a window are those of its range that no change hides.
func TestHiddenRows(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		isHidden := rapid.SliceOfN(rapid.Bool(), 1, 60).Draw(t, "hidden")
		from := rapid.IntRange(0, len(isHidden)-1).Draw(t, "from")
		var hidden []uint16
		var visible []int
		for row, h := range isHidden {
			if h {
				hidden = append(hidden, uint16(row))
			} else if row >= from {
				visible = append(visible, row)
			}
		}
		x := changes{inGroups: [][]uint16{hidden}}
		w := window{from: from, hidden: x.hiddenIn(0, from, len(isHidden))}
		for i, row := range visible {
			at, _ := w.place(i)
			require.Equal(t, row, from+at)
		}
	})
}
