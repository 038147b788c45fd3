package head

import (
	"slices"

	"github.com/dejaq/fasti/kv/column/vector"
)

const (
	// A run has a SeriesIndex if it has at most fewSeries, or minSeriesRows for each on average. Otherwise
	// the index would take more memory than the compressed rows.
	fewSeries, minSeriesRows = 16 << 10, 8
	// seriesBytes is the memory of one series in the index.
	seriesBytes = 12
)

// SeriesIndex finds the rows of a series in a run whose first sort column is an integer. A query for recent
// rows visits dozens of runs, and a binary search in compressed chunks would mostly wait for memory.
type SeriesIndex struct {
	ids []int64 // ascending
	// starts has the first row of each series, and then the number of rows.
	starts []uint32
}

// newSeriesIndex indexes a column whose rows are sorted when they are taken in the given order.
// It returns nil if the column cannot be indexed, or has too many values.
func newSeriesIndex(column *vector.Vector, order []uint32) *SeriesIndex {
	if column.Kind != vector.Int32 && column.Kind != vector.Int64 || len(order) == 0 {
		return nil
	}
	x, maxSeries := new(SeriesIndex), max(fewSeries, len(order)/minSeriesRows)
	for position, row := range order {
		if column.IsNull(int(row)) || len(x.ids) > maxSeries {
			return nil
		}
		if id := column.Int(int(row)); position == 0 || id != x.ids[len(x.ids)-1] {
			x.ids, x.starts = append(x.ids, id), append(x.starts, uint32(position))
		}
	}
	x.starts = append(x.starts, uint32(len(order)))
	return x
}

// Bounds returns the least and the greatest ID.
func (x *SeriesIndex) Bounds() (least, greatest int64) { return x.ids[0], x.ids[len(x.ids)-1] }

// Rows returns the half-open range of the rows whose IDs are between lo and hi, inclusive.
func (x *SeriesIndex) Rows(lo, hi int64) (from, to int) {
	first, _ := x.search(lo)
	end, found := x.search(hi)
	if found {
		end++
	}
	return int(x.starts[first]), int(x.starts[max(first, end)])
}

// AppendIDs appends the ID of each row in the result of Rows.
func (x *SeriesIndex) AppendIDs(dst []int64, lo, hi int64) []int64 {
	for i, _ := x.search(lo); i < len(x.ids) && x.ids[i] <= hi; i++ {
		for range x.starts[i+1] - x.starts[i] {
			dst = append(dst, x.ids[i])
		}
	}
	return dst
}

// search is slices.BinarySearch in the IDs.
func (x *SeriesIndex) search(id int64) (position int, found bool) {
	// Series are mostly numbered without gaps, so the first guess is usually right.
	if guess := uint64(id - x.ids[0]); guess < uint64(len(x.ids)) && x.ids[guess] == id {
		return int(guess), true
	}
	return slices.BinarySearch(x.ids, id)
}
