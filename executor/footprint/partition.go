package footprint

import (
	"slices"
	"time"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/storage/layout"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/expr"
)

// The partitions of a regular table lie in several groups. A statement still needs only one of them if all
// the rows that it reads and writes have values of the partition column that belong to one partition.

// partitionValues lists what decides the values of a table's partition column in a plan.
type partitionValues struct {
	table  *schema.Table
	column int // an ordinal of the table
	// conds fix the column in the scans, and exprs are its values in new rows.
	conds []*physical.KeyCond
	exprs []expr.Expr
}

// findPartitionValues returns nil unless a plan uses exactly one regular table that is partitioned by one
// column, and has no other source of that column's values than conditions and expressions.
func findPartitionValues(plan physical.Node, tables, written []*schema.Table) *partitionValues {
	var v *partitionValues
	for _, t := range tables {
		switch {
		case t.Sliced() || len(t.PartitionBy) != 1 || t.Partitions < 2:
		case v == nil:
			v = &partitionValues{table: t, column: t.PartitionBy[0]}
		case !v.isOf(t):
			return nil
		}
	}
	if v == nil || slices.ContainsFunc(written, v.isOf) && !v.isInAllKeys() || !v.add(plan) {
		return nil
	}
	return v
}

func (v *partitionValues) isOf(t *schema.Table) bool { return t.Storage() == v.table.Storage() }

// isInAllKeys reports whether every unique key has the column. A write checks any other key in a shard that
// belongs to no partition, and may find a row of any partition there.
func (v *partitionValues) isInAllKeys() bool {
	lacksColumn := func(x schema.Index) bool { return x.Unique && v.positionIn(&x) < 0 }
	return (len(v.table.Key) == 0 || slices.Contains(v.table.Key, v.column)) && !slices.ContainsFunc(v.table.Indexes, lacksColumn)
}

// positionIn returns the position of the column among the keys of an index, or -1.
func (v *partitionValues) positionIn(x *schema.Index) int {
	return slices.IndexFunc(x.Keys, func(k schema.IndexKey) bool { return k.Column == v.column })
}

// add notes the values that a node and its inputs use, and reports whether it has found all.
func (v *partitionValues) add(n physical.Node) bool {
	ok := true
	switch n := n.(type) {
	case *physical.Scan:
		ok = !v.isOf(n.Table) || v.addScan(n)
	case *physical.Insert:
		ok = !v.isOf(n.Table) || v.addOutput(n.Input, v.column)
	case *physical.Conflict:
		ok = !v.isOf(n.Table) || v.addOutput(n.Input, v.column)
	case *physical.Update:
		ok = !v.isOf(n.Table) || v.addOutput(n.Input, 1+v.column) // the locator comes first
	case *physical.Upsert:
		ok = !v.isOf(n.Table) || !n.Merge && v.addOutput(n.Input, 1+v.column)
	}
	// Fetch, Lock and Delete get their rows from scans.
	return ok && !slices.ContainsFunc(n.Inputs(), func(in physical.Node) bool { return !v.add(in) })
}

// addScan notes the conditions that fix the column, in each way that the scan may find its rows.
func (v *partitionValues) addScan(n *physical.Scan) bool {
	if len(n.KeySpans) > 0 && !v.addSpans(n.KeySpans, slices.Index(v.table.Key, v.column)) {
		return false
	}
	if n.Index == 0 {
		return len(n.KeySpans) > 0
	}
	index := n.Table.Index(n.Index)
	return index != nil && !index.Inverted && !physical.VisitsEach(n.IndexSpans) && v.addSpans(n.IndexSpans, v.positionIn(index))
}

// addSpans notes the condition that fixes a position of the key in each span.
func (v *partitionValues) addSpans(spans []physical.Span, position int) bool {
	for _, span := range spans {
		i := slices.IndexFunc(span, func(c physical.KeyCond) bool { return c.Key == position && c.Op.Fixes() && !c.IsFed })
		if i < 0 {
			return false
		}
		v.conds = append(v.conds, &span[i])
	}
	return len(spans) > 0
}

// addOutput notes where an output column of a node gets its values.
func (v *partitionValues) addOutput(n physical.Node, position int) bool {
	switch n := n.(type) {
	case *physical.Scan:
		return v.isStored(n.Table, n.Columns, position) // addScan covers its rows
	case *physical.Fetch:
		if i := position - len(n.Input.Fields()); i >= 0 {
			return v.isStored(n.Table, n.Columns, i)
		}
	case *physical.Conflict:
		// The row in the way has the key of the new one, which includes the column. Its locator comes first.
		if i := position - len(n.Input.Fields()); i >= 0 {
			return v.isStored(n.Table, n.Old, i-1)
		}
	case *physical.Values:
		return !slices.ContainsFunc(n.Rows, func(row []expr.Expr) bool { return !has(row, position) || !v.addExpr(row[position], nil) })
	case *physical.Project:
		return has(n.Exprs, position) && v.addExpr(n.Exprs[position], n.Input)
	case *physical.Join:
		if n.Kind != physical.Inner && n.Kind != physical.Semi {
			return false // an outer join adds NULLs
		}
		if i := position - len(n.Left.Fields()); i >= 0 {
			return v.addOutput(n.Right, i)
		}
	case *physical.Choose:
		return !slices.ContainsFunc(n.Branches, func(branch physical.Node) bool { return !v.addOutput(branch, position) })
	case *physical.Filter, *physical.Sort, *physical.Limit, *physical.Lock, *physical.DistinctOn, *physical.Gather, *physical.ProjectSet:
	default:
		return false
	}
	// The output of these nodes begins with the columns of their first input.
	input := n.Inputs()[0]
	return has(input.Fields(), position) && v.addOutput(input, position)
}

// addExpr is addOutput for an expression over the columns of an input.
func (v *partitionValues) addExpr(e expr.Expr, input physical.Node) bool {
	switch e := e.(type) {
	case expr.Column:
		return v.addOutput(input, e.Index)
	case expr.Case: // an upsert chooses between the new row and the stored one
		return v.addExpr(e.Else, input) && !slices.ContainsFunc(e.Whens, func(w expr.When) bool { return !v.addExpr(w.Then, input) })
	}
	v.exprs = append(v.exprs, e)
	return true
}

// isStored reports whether a position in a list of a table's ordinals has the partition column.
func (v *partitionValues) isStored(t *schema.Table, ordinals []int, position int) bool {
	return v.isOf(t) && has(ordinals, position) && ordinals[position] == v.column
}

// has reports whether a list has a position. A site cannot rely on that in a plan that it has decoded.
func has[T any](list []T, position int) bool { return position >= 0 && position < len(list) }

// partition returns the one partition to which all values belong. It computes only constants and parameters.
func (v *partitionValues) partition(params []vector.Datum) (partition uint16, ok bool) {
	eval := physical.Evaluator{
		Compute: func(e expr.Expr) (vector.Datum, bool) { return logical.PlainValue(e, params) },
		Zone:    func() *time.Location { return nil }, // a value that needs it counts as unknown
	}
	columnType := v.table.Columns[v.column].Type
	var values []vector.Datum
	for _, c := range v.conds {
		if values, ok = eval.Values(values, c, columnType); !ok || eval.IsInexact {
			return 0, false
		}
	}
	for _, e := range v.exprs {
		d, isKnown := eval.Compute(e)
		if !isKnown {
			return 0, false
		}
		values = append(values, d)
	}
	placement := layout.Of(v.table)
	var encoded []byte
	for i, d := range values {
		encoded = keys.AppendNullable(encoded[:0], columnType, d)
		if own := placement.PartitionOf(encoded); i == 0 {
			partition = own
		} else if own != partition {
			return 0, false
		}
	}
	return partition, len(values) > 0
}

// FootprintOf returns what a run of the plan with these parameters does with tables.
func (p *Plan) FootprintOf(params []vector.Datum) *txn.Footprint {
	if p.partitionValues != nil {
		if partition, ok := p.partitionValues.partition(params); ok {
			return p.Footprint.InPartition(p.partitionValues.table.Storage(), partition)
		}
	}
	return &p.Footprint
}
