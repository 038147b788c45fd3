package executor

import (
	"errors"
	"slices"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/executor/operator/scan"
	"github.com/dejaq/fasti/executor/operator/sort"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/expr"
)

// dueOrder scans a queue in the order of its due time, by merging one range of an index for each value of
// due_by. If there turn out to be too many values, it reads and sorts the table instead.
type dueOrder struct {
	*scan.Scan
	node  *physical.Scan
	store scan.Store
	// sorted is nil unless it replaces Scan in this run.
	sorted op.Operator
}

func (d *dueOrder) Open(q *op.Context) error {
	if err := d.Scan.Open(q); !errors.Is(err, scan.ErrTooManyRanges) {
		return err
	}
	n := d.node
	all := &physical.Scan{Table: n.Table, Columns: n.Columns, Out: n.Out, Filter: n.Filter, Sample: n.Sample}
	order := &physical.Sort{Input: all, Limit: -1}
	// Entries with one due time are in the order of their row keys, and the plan may rely on that.
	for _, ordinal := range slices.Concat(n.Table.Index(n.Index).Columns()[1:], n.Table.Key) {
		if i := slices.Index(n.Columns, ordinal); i >= 0 {
			order.Keys = append(order.Keys, physical.SortKey{Expr: expr.Column{Index: i, T: n.Out[i].Type}, Desc: n.Order.Desc, NullsFirst: n.Order.Desc})
		}
	}
	rows, err := scan.New(scan.NewSource(d.store, all), true)
	if err != nil {
		return err
	}
	if d.sorted, err = made(sort.New(rows, physical.Types(n.Out), order)); err != nil {
		return err
	}
	return d.sorted.Open(q)
}

func (d *dueOrder) Next() (*vector.Batch, error) {
	if d.sorted != nil {
		return d.sorted.Next()
	}
	return d.Scan.Next()
}

func (d *dueOrder) Close() error {
	err := d.Scan.Close()
	if d.sorted != nil {
		err, d.sorted = errors.Join(err, d.sorted.Close()), nil
	}
	return err
}
