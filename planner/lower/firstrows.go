package lower

import (
	"slices"

	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/expr"
)

// firstOf tells the scan below d, which gives rows in slices, whose first rows are wanted
// of those that it gives.
func firstOf(d *physical.DistinctOn) {
	sort, ok := d.Input.(*physical.Sort)
	if !ok || !sort.Slices || sort.Limit >= 0 || sort.Count != nil {
		return
	}
	if n, columns := scanOfKeys(sort.Input, d.Keys); n != nil {
		n.FirstOf = columns
		by := n.Table.SortedBy()
		n.OnePerRun = len(columns) == 1 && len(sort.Keys) == 1 && len(by) > 1 && by[0] == n.Columns[columns[0]] && by[1] == n.Table.Time
	}
}

// skipLaterRows lets the scan below n skip each series once that has the rows that top keeps, and reports whether
// it could. The partition must be the first column of the table's order, and the order its time.
func (p *parallelizer) skipLaterRows(n physical.Node, top *physical.PartitionTop) bool {
	const most = 1000
	if g, ok := n.(*physical.Gather); ok {
		n = g.Input
	}
	count, ok := top.Count.(expr.Const)
	s, columns := scanOfKeys(n, top.Partition)
	if !p.CountsFirstRows || !ok || count.Value.I < 1 || count.Value.I > most || top.IsDense || len(columns) != 1 || scanOfTime(n, top.Order.Expr) == nil {
		return false
	}
	if t := s.Table; !t.Searched() || s.Columns[columns[0]] != t.SortedBy()[0] || s.Index != 0 || s.KeySpans != nil || s.Locators != nil {
		return false
	}
	s.Order = physical.ScanOrder{By: physical.SliceOrder, Desc: top.Order.Desc, NullsFirst: top.Order.NullsFirst}
	s.FirstOf, s.FirstCount = columns, int(count.Value.I)
	return true
}

// scanOfKeys returns the scan that n only projects, and the positions of some keys among its columns. The scan is
// nil unless the keys are columns other than the time.
func scanOfKeys(n physical.Node, keys []expr.Expr) (_ *physical.Scan, columns []int) {
	for _, k := range keys {
		c, ok := k.(expr.Column)
		if !ok {
			return nil, nil
		}
		columns = append(columns, c.Index)
	}
	switch n := n.(type) {
	case *physical.Project:
		below := make([]expr.Expr, len(columns))
		for i, at := range columns {
			below[i] = n.Exprs[at]
		}
		return scanOfKeys(n.Input, below)
	case *physical.Scan:
		if slices.Sort(columns); !slices.ContainsFunc(columns, func(c int) bool { return n.Columns[c] == n.Table.Time }) {
			return n, slices.Compact(columns)
		}
	}
	return nil, nil
}
