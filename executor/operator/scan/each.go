package scan

import (
	"errors"
	"math"
	"strings"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/scan/read"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/planner/span"
)

// ErrTooManyRanges says that a scan in an order would have to merge more than span.MaxRanges values of a
// physical.KeyEach. The planner expects fewer, but its statistics may be out of date.
var ErrTooManyRanges = errors.New("scan: too many ranges to merge")

// firstKeys returns the values of a scan's physical.KeyEach. It returns nil if the scan has none, or if it
// can do without them and had better read all rows.
func firstKeys(q *op.Context, store Store, n *physical.Scan) ([]vector.Datum, error) {
	if !physical.VisitsEach(n.IndexSpans) {
		return nil, nil
	}
	values, err := readFirstKeys(q, store, n, span.MaxRanges+1)
	q.Rows.AddBuckets(len(values))
	switch isTooMany := len(values) > span.MaxRanges; {
	case n.Order.Skip == 0 && (isTooMany || errors.Is(err, txn.ErrIndexNewer)):
		return nil, nil
	case isTooMany:
		return nil, ErrTooManyRanges
	}
	return values, err
}

// readFirstKeys returns the distinct values in the first column of a scan's index, until it has at least limit.
// It seeks from each value to the next.
func readFirstKeys(q *op.Context, store Store, n *physical.Scan, limit int) (_ []vector.Datum, err error) {
	rows, err := store.Scan(q.Go, read.Spec{
		Table: n.Table, Columns: []int{n.Table.Index(n.Index).Keys[0].Column}, Lo: math.MinInt64, Hi: math.MaxInt64, Nulls: true,
		Index: n.Index, Ranges: []read.IndexRange{{}}, IsProbe: n.IsProbe, Order: read.Order{By: read.IndexOrder, Groups: 1},
	})
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, rows.Close()) }()
	reader, err := rows.Open()
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, reader.Close()) }()
	values, column := []vector.Datum{}, vector.Vector{}
	for len(values) < limit {
		m, err := reader.Next()
		if m == nil || err != nil {
			return values, err
		}
		if err := m.Decode(0, 0, m.Rows(), &column); err != nil {
			return nil, err
		}
		for i := range m.Rows() {
			if d := vector.At(&column, i); len(values) == 0 || d != values[len(values)-1] {
				d.S = strings.Clone(d.S) // it may alias the morsel
				values = append(values, d)
			}
		}
	}
	return values, nil
}
