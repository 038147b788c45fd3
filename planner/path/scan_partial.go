package path

import (
	"slices"

	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/planner/span"
	"github.com/dejaq/fasti/sql/expr"
)

// This file answers a query from the entries of a partial index alone. With an index on (due) WHERE NOT done,
//
//	SELECT count(*) FROM inbox WHERE NOT done AND due < $1
//
// needs no row, because the index has only entries of rows that are not done.

// partialShare is the fraction of a table's rows whose entries take about as long to read as a column of all rows.
const partialShare = 0.01

// readBy returns the goal for the input of n, which passes no column on without naming it in an expression.
func (g goal) readBy(n logical.Node) goal {
	s, isScan := n.Inputs()[0].(*logical.Scan)
	if isScan && slices.ContainsFunc(s.Table.Indexes, func(x schema.Index) bool { return x.Predicate != "" }) {
		g.reads = logical.Set{}
		logical.Exprs(n, g.reads.AddExpr)
	}
	return g
}

// partialEntries returns a plan of n that lacks the conditions which the predicate of an index implies, and the
// columns that only those need. ok is false unless that index has all other columns, and beats the plan usual.
func (c *chooser) partialEntries(n *logical.Scan, g goal, usual plan) (best plan, ok bool) {
	if g.reads == nil || len(n.Probes) > 0 || n.Sample != nil || n.ColumnID(physical.LocatorColumn) != 0 {
		return best, false
	}
	best = usual
	for i := range n.Table.Indexes {
		x := &n.Table.Indexes[i]
		predicate, _ := predicateOf(n, x)
		if predicate == nil || x.State != schema.IndexReady || x.Inverted || !logical.Implies(n.Filter, logical.Conjunction(predicate)) {
			continue
		}
		entries := withoutImplied(n, predicate, g.reads)
		if covers(n, x) || !covers(entries, x) {
			continue
		}
		s := c.newScanner(entries)
		s.table = c.Tables.Table(n, assumedRows) // it has the statistics of the predicate's columns
		key := span.Key{Columns: indexColumns(entries, x)}
		o := option{index: x, spans: span.Conditions{Filter: entries.Filter}.Build(key)}
		s.estimate(&o, key, predicate)
		// For many entries the usual plan is better, because it can read the predicate's columns instead.
		if read := min(g.rows, o.entries.Likely); read > max(s.rows*partialShare, smallRows) {
			continue
		}
		// Any other scan may read all rows instead of the entries, and would then lack the conditions.
		// A scan in the order of the index cannot.
		inOrder := o.choice(physical.ScanOrder{By: physical.IndexOrder, Wanted: few(min(g.rows, o.entries.Likely))})
		inOrder.cost = o.costOf(min(g.rows, o.entries.Likely))
		if len(g.keys) > 0 {
			var hasOrder bool
			if inOrder, _, hasOrder = s.inOrderOf(&o, g, o.entries.Likely, choice{isNarrow: true}); !hasOrder {
				continue
			}
		}
		if inOrder.cost <= best.cost && inOrder.keys >= best.keys {
			best, ok = s.finish(inOrder), true
		}
	}
	return best, ok
}

// withoutImplied returns a copy of a scan without the conditions that a predicate implies. It has only the
// columns that the other conditions and the scan's consumer read.
func withoutImplied(n *logical.Scan, predicate []expr.Expr, reads logical.Set) *logical.Scan {
	s := *n
	s.Filter = slices.DeleteFunc(slices.Clone(n.Filter), func(cond expr.Expr) bool { return logical.Implies(predicate, cond) })
	s.Ordinals, s.Out = nil, nil
	tested := expr.Columns(s.Filter...)
	for i, col := range n.Out {
		if reads.Has(col.ID) || slices.Contains(tested, col.ID) {
			s.Ordinals, s.Out = append(s.Ordinals, n.Ordinals[i]), append(s.Out, col)
		}
	}
	return &s
}
