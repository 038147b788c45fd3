package statistics

import (
	"math"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/estimate"
)

// series is a run of rows from first on, whose columns are functions of the row number.
type series struct {
	first   int
	columns []func(row int) vector.Datum
}

func (series) Rows() int { return vector.MaxRows }

func (s series) DecodeSel(col int, rows []uint16, out *vector.Vector) error {
	b := vector.NewBuilder(vector.Int64)
	for _, r := range rows {
		value := vector.ConstOf(vector.Int64, s.columns[col](s.first+int(r)), 1)
		if err := b.Append(&vector.Batch{Len: 1, Cols: []*vector.Vector{value}}); err != nil {
			return err
		}
	}
	*out = *b.Columns()[0]
	return nil
}

func TestSampleOfManyRows(t *testing.T) {
	const rows = 100 * vector.MaxRows
	columns := []func(int) vector.Datum{
		func(row int) vector.Datum { return vector.IntDatum(int64(row)) },
		func(row int) vector.Datum { return vector.IntDatum(int64(row / 10)) },
		func(row int) vector.Datum { return vector.Datum{I: int64(row % 7), Null: row%4 == 0} },
		func(int) vector.Datum { return vector.NullDatum },
		func(row int) vector.Datum { return vector.IntDatum(int64(row) * int64(row)) },
	}
	table := &schema.Table{}
	for i := range columns {
		table.Columns = append(table.Columns, schema.Column{ID: schema.ColumnID(i), Type: types.Of(types.Int8)})
	}
	s := newSample(table)
	s.capacity = 10000
	for first := 0; first < rows; first += vector.MaxRows {
		require.NoError(t, s.offer(series{first, columns}))
		require.LessOrEqual(t, len(s.columns[0].hashes), s.capacity)
	}
	got := s.summarize(rows).Columns
	require.InEpsilon(t, rows, got[0].Distinct, 0.001)
	require.InEpsilon(t, rows, got[0].Max-got[0].Min, 0.01)
	require.InEpsilon(t, rows/10, got[1].Distinct, 0.2)
	require.InDelta(t, 7, got[2].Distinct, 0)
	require.InDelta(t, 0.25, got[2].NullShare, 0.02)
	require.Empty(t, got[0].Common)
	require.Len(t, got[0].Histogram, maxBuckets+1)
	require.InEpsilon(t, rows/2, got[0].Histogram[maxBuckets/2].Datum.I, 0.1)
	require.True(t, got[0].IsEven)
	require.False(t, got[4].IsEven)
	require.Len(t, got[2].Common, 7)
	require.InEpsilon(t, 0.75/7, got[2].Common[3].Share, 0.1)
	require.Equal(t, estimate.Values{NullShare: 1, TypeOID: types.Of(types.Int8).OID()}, got[3])
}

func TestWindowsCoverAllTimes(t *testing.T) {
	var starts []int64
	for slices := range int64(100) {
		windows := spreadWindows(starts)
		require.LessOrEqual(t, len(windows), maxWindows)
		end := int64(math.MinInt64)
		for _, w := range windows {
			require.Equal(t, end, w.lo)
			require.Less(t, w.lo, w.hi)
			end = w.hi
		}
		require.Equal(t, int64(math.MaxInt64), end)
		if slices > 1 {
			require.Equal(t, slices-1, windows[len(windows)-1].lo)
		}
		starts = append(starts, slices)
	}
}

func TestWhenStatisticsAreStale(t *testing.T) {
	now := time.Now()
	later := now.Add(2 * maxAge)
	sampled := &entry{stats: &estimate.Statistics{}, size: size{1000, 1}, at: now}
	require.False(t, neverSampled.isStale(size{changedRows, 1}, now))
	require.True(t, neverSampled.isStale(size{changedRows + 1, 1}, now))
	require.False(t, sampled.isStale(size{1100, 2}, now))
	require.True(t, sampled.isStale(size{1200, 2}, now))
	require.True(t, sampled.isStale(size{800, 2}, now))
	require.True(t, sampled.isStale(size{1000, 2}, later), "rows were updated")
	require.False(t, sampled.isStale(sampled.size, later))
	failed := &entry{failed: true, at: now}
	require.False(t, failed.isStale(size{1000, 1}, now))
	require.True(t, failed.isStale(size{1000, 1}, later))
}
