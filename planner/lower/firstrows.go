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
	columns := make([]int, len(d.Keys))
	for i, k := range d.Keys {
		c, ok := k.(expr.Column)
		if !ok {
			return
		}
		columns[i] = c.Index
	}
	in := sort.Input
	for {
		switch n := in.(type) {
		case *physical.Project:
			for i, at := range columns {
				c, ok := n.Exprs[at].(expr.Column)
				if !ok {
					return
				}
				columns[i] = c.Index
			}
			in = n.Input
			continue
		case *physical.Scan:
			slices.Sort(columns)
			columns = slices.Compact(columns)
			if !slices.ContainsFunc(columns, func(c int) bool { return n.Columns[c] == n.Table.Time }) {
				n.FirstOf = columns
				by := n.Table.SortedBy()
				n.OnePerRun = len(columns) == 1 && len(sort.Keys) == 1 && len(by) > 1 && by[0] == n.Columns[columns[0]] && by[1] == n.Table.Time
			}
		}
		return
	}
}
