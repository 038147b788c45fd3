package rules

import (
	"slices"

	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/sql/expr"
)

// This file drops the columns of WITH queries that no scan reads. ORMs write SELECT jobs.* there, of which
// the statement often needs only the ID.

// pruneCTEScan only notes which columns are needed, because all scans of a query must have the same.
func pruneCTEScan(n *logical.CTEScan, need logical.Set) logical.Node {
	c := *n
	c.IsRead = make([]bool, len(n.Out))
	for i, col := range n.Out {
		c.IsRead[i] = need.Has(col.ID)
	}
	return &c
}

// pruneQueries narrows each WITH query and its scans. All queries have been pruned, and read only earlier ones.
func pruneQueries(queries []query) {
	for i := len(queries) - 2; i >= 0; i-- {
		q, readers, scans := &queries[i], queries[i+1:], scanFilters{}
		for _, r := range readers {
			scans.collect(r.root)
		}
		kept := keptColumns(q, scans[q.with.ID])
		if len(kept) == len(q.with.Out) {
			continue
		}
		with := *q.with
		with.Out, q.need = columnsAt(with.Out, kept), logical.Set{}
		for _, col := range with.Out {
			q.need.Add(col.ID)
		}
		q.with, q.root = &with, Prune(q.root, q.need)
		for k := range readers {
			readers[k].root = narrowScans(readers[k].root, with.ID, kept)
		}
	}
}

// keptColumns returns the positions of the columns that a query still has to return. A computed column stays,
// because PostgreSQL computes it too, and may fail. Without scans, something else reads the query by its ID.
func keptColumns(q *query, scans []filteredScan) (kept []int) {
	for i, col := range q.with.Out {
		isRead := slices.ContainsFunc(scans, func(s filteredScan) bool { return s.IsRead == nil || s.IsRead[i] })
		isLastChance := len(kept) == 0 && i == len(q.with.Out)-1
		if isRead || isLastChance || len(scans) == 0 || !hasStoredColumn(q.root, col.ID) {
			kept = append(kept, i)
		}
	}
	return kept
}

// isStoredColumn reports whether a column of n is copied from a table, without a subquery in between. Only then
// does dropping it drop no error.
func isStoredColumn(n logical.Node, id int) bool {
	at := func(cols []logical.Col) int {
		return slices.IndexFunc(cols, func(c logical.Col) bool { return c.ID == id })
	}
	switch n := n.(type) {
	case *logical.Scan, *logical.CTEScan:
		return true
	case *logical.Project:
		c, isColumn := n.Exprs[at(n.Out)].(expr.Column)
		return isColumn && hasStoredColumn(n.Input, c.Index)
	case *logical.Join:
		return hasStoredColumn(n.Left, id) || !n.IsSubquery && logical.EffectOf(n) == expr.Pure && hasStoredColumn(n.Right, id)
	case *logical.Filter, *logical.Sort, *logical.Limit, *logical.Lock:
		return hasStoredColumn(n.Inputs()[0], id)
	case *logical.Fetch:
		return at(n.Input.Cols()) < 0 || isStoredColumn(n.Input, id)
	}
	return false
}

// hasStoredColumn is isStoredColumn for a node that may lack the column.
func hasStoredColumn(n logical.Node, id int) bool {
	return slices.ContainsFunc(n.Cols(), func(c logical.Col) bool { return c.ID == id }) && isStoredColumn(n, id)
}

func narrowScans(n logical.Node, id int, kept []int) logical.Node {
	if scan, ok := n.(*logical.CTEScan); ok && scan.ID == id {
		c := *scan
		c.Out, c.IsRead = columnsAt(scan.Out, kept), nil
		return &c
	}
	return logical.MapInputs(n, func(in logical.Node) logical.Node { return narrowScans(in, id, kept) })
}

func columnsAt(all []logical.Col, positions []int) []logical.Col {
	cols := make([]logical.Col, len(positions))
	for i, p := range positions {
		cols[i] = all[p]
	}
	return cols
}
