package layout

import (
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/storage/rowsort"
)

// Sorter holds the memory that SortRows reuses between calls. The zero Sorter is ready for use.
type Sorter = rowsort.Sorter

// SortRows sorts the row numbers in rows by the columns of cols that by lists, in the order of stored rows.
func SortRows[I uint16 | uint32](s *Sorter, cols []*vector.Vector, by []int, rows []I) {
	rowsort.Sort(s, cols, by, rows)
}
