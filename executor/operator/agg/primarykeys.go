package agg

import (
	"slices"

	"github.com/dejaq/fasti/executor/base/hash"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/expr"
)

// UsePrimaryKeys makes a ignore the grouping keys that follow from a primary key among the others. It
// must be called before Open, and only if the input of a has the rows of its plan node's input.
func (a *Aggregate) UsePrimaryKeys() {
	origins := make([]origin, a.keys)
	for i, k := range a.node.Keys {
		origins[i] = originOf(a.node.Input, k)
	}
	var deciding []int
	for i, o := range origins {
		if o.scan == nil || len(o.scan.Table.Key) == 0 {
			deciding = append(deciding, i)
			continue
		}
		// In GROUP BY c.id, c.name, c.address the id alone tells the groups apart.
		t := o.scan.Table
		lacksKey := slices.ContainsFunc(t.Key, func(ordinal int) bool { return !slices.Contains(origins, origin{o.scan, ordinal}) })
		if lacksKey || slices.Contains(t.Key, o.ordinal) {
			deciding = append(deciding, i)
		}
	}
	if len(deciding) < a.keys && a.splitter == nil {
		byRuns := a.table.ByRuns
		a.table = hash.NewDecidedBy(a.keyTypes(), deciding)
		a.table.ByRuns = byRuns
	}
}

// origin is a column of a scanned table. The zero value stands for any other expression.
type origin struct {
	scan    *physical.Scan
	ordinal int
}

// originOf returns where an expression over the output of n comes from. An outer join in between does
// no harm, because it makes all columns of a scan NULL together.
func originOf(n physical.Node, e expr.Expr) origin {
	c, ok := e.(expr.Column)
	if !ok {
		return origin{}
	}
	switch n := n.(type) {
	case *physical.Scan:
		if n.Out[c.Index].Type.ID == c.T.ID {
			return origin{n, n.Columns[c.Index]}
		}
	case *physical.Filter:
		return originOf(n.Input, c)
	case *physical.Gather:
		return originOf(n.Input, c)
	case *physical.Repartition:
		return originOf(n.Input, c)
	case *physical.Project:
		return originOf(n.Input, n.Exprs[c.Index])
	case *physical.Aggregate:
		if n.Mode == physical.Partial {
			return originOf(n.Input, n.Keys[c.Index])
		}
	case *physical.Join:
		if width := len(n.Left.Fields()); c.Index >= width {
			c.Index -= width
			return originOf(n.Right, c)
		}
		return originOf(n.Left, c)
	}
	return origin{}
}
