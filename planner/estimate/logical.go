package estimate

import (
	"slices"

	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/expr"
)

// Estimator estimates the nodes of one statement's logical tree, and remembers the results.
type Estimator struct {
	Source
	known map[logical.Node]Relation
}

// Of returns the estimated output of n.
func (e *Estimator) Of(n logical.Node) Relation {
	r, ok := e.known[n]
	if !ok {
		r = e.compute(n)
		if e.known == nil {
			e.known = map[logical.Node]Relation{}
		}
		e.known[n] = r
	}
	return r
}

func (e *Estimator) compute(n logical.Node) Relation {
	switch n := n.(type) {
	case *logical.Scan:
		if n.ReadsArchive() { // it is usually larger than the tables that it is joined with
			const archivedRows = 1e8
			return Relation{Rows: archivedRows}.filter(n.Filter)
		}
		if n.Virtual {
			return Relation{Rows: UnknownRows}.filter(n.Filter)
		}
		all := e.Table(n, 1)
		r := all.filter(n.Filter)
		kept := 1.0
		for i := range n.Probes {
			kept = min(kept, n.Probes[i].Rows*all.share(n.Probes[i].Conds))
		}
		return r.withRows(r.Rows * kept)
	case *logical.Values:
		return Relation{}.withRows(float64(len(n.Rows)))
	case *logical.Recursive:
		return Relation{}.withRows(recursions * e.Of(n.Seed).Rows)
	case *logical.WorkTable:
		return Relation{Rows: recursions}
	case *logical.CTEScan:
		for _, w := range e.Queries {
			if w.ID == n.ID {
				return e.query(w, n)
			}
		}
		return Relation{Rows: cteRows}
	case *logical.Precompute:
		return e.Of(n.Input)
	case *logical.With:
		return e.Of(n.Input)
	case *logical.Choose:
		if n.On != nil {
			return e.Of(n.Branches[0])
		}
	case *logical.ProjectSet:
		in, rows := e.Of(n.Input), 1.0
		for _, c := range n.Calls {
			rows = max(rows, callRows(c.Func, c.Args))
		}
		return in.withRows(in.Rows * rows)
	case *logical.Filter:
		return e.Of(n.Input).filter(n.Conds)
	case *logical.Project:
		return e.Of(n.Input).project(definitions(n.Out, n.Exprs))
	case *logical.Aggregate:
		return e.Of(n.Input).aggregate(n.Keys, definitions(n.KeyCols, n.Keys))
	case *logical.DistinctOn:
		in := e.Of(n.Input)
		return in.withRows(in.Groups(n.Keys))
	case *logical.SingleRow:
		return e.Of(n.Input).withRows(1)
	case *logical.Limit:
		return e.Of(n.Input).limit(n.Count)
	case *logical.Append:
		rows := 0.0
		for _, in := range n.All {
			rows += e.Of(in).Rows
		}
		if n.OfPartitions {
			return e.partitions(n).withRows(rows)
		}
		return Relation{}.withRows(rows)
	case *logical.Join:
		return e.join(n)
	}
	if in := n.Inputs(); len(in) == 1 {
		return e.Of(in[0])
	}
	return Relation{Rows: UnknownRows}
}

// partitions describes the columns of a partitioned table by those of its partitions. It keeps only the
// numbers of distinct values, because the histogram of one partition says little about the others.
func (e *Estimator) partitions(n *logical.Append) Relation {
	return Relation{column: func(id int) (all column) {
		at := position(n.Out, id)
		if at < 0 {
			return all
		}
		for i, in := range n.All {
			c := e.Of(in).describe(expr.Column{Index: n.In[i][at]})
			if c.Distinct > c.sourceRows/10 { // values that seldom repeat are taken to differ between partitions
				all.Distinct += c.Distinct
			} else {
				all.Distinct = max(all.Distinct, c.Distinct)
			}
			all.outside += c.outside / float64(len(n.All))
			all.typ, all.fixed, all.sourceRows = c.typ, c.fixed, all.sourceRows+c.sourceRows
		}
		return all
	}}
}

// query returns the rows of a WITH query under the column IDs of one of its scans.
func (e *Estimator) query(w *logical.With, n *logical.CTEScan) Relation {
	return e.Of(w.Query).project(func(id int) expr.Expr {
		if i := position(n.Out, id); i >= 0 && i < len(w.Out) {
			return w.Out[i].Ref()
		}
		return nil
	})
}

func (e *Estimator) join(n *logical.Join) Relation {
	left, right := e.Of(n.Left), e.Of(n.Right)
	rightColumns := logical.Columns(n.Right)
	on := SplitCondition(n.On, logical.Columns(n.Left), rightColumns)
	var foreignKeys map[int]column
	if n.Kind == physical.Inner {
		foreignKeys = describeForeignKeys(left, right, on)
	}
	both := Relation{column: func(id int) column {
		if c, ok := foreignKeys[id]; ok {
			return c
		}
		if c := left.describe(expr.Column{Index: id}); c.sourceRows > 0 || n.Filters() {
			c.isPadded = c.isPadded || n.Kind == physical.Right || n.Kind == physical.Full
			return c
		}
		c := right.describe(expr.Column{Index: id})
		c.isPadded = c.isPadded || rightColumns.Has(id) && (n.Kind == physical.Left || n.Kind == physical.Full)
		return c
	}}
	if n.PerRange {
		return both.withRows(right.Rows)
	}
	if n.Asof {
		return both.withRows(left.Rows)
	}
	return both.withRows(joinRows(n.Kind, left, right, on))
}

// describeForeignKeys returns, by column ID, the columns without statistics that an inner join equates
// with a known column of a smaller table. After the join, they have only values of that column.
//
// Two tables that refer to the same 25 countries would otherwise seem to match row by row, and would be
// joined first. That matters after a restart, until the tables have been sampled again.
func describeForeignKeys(left, right Relation, on Condition) map[int]column {
	described := map[int]column{}
	note := func(key expr.Expr, child, parent column) {
		if c, ok := key.(expr.Column); ok && child.Distinct == 0 && parent.Distinct > 0 && parent.sourceRows < child.sourceRows {
			described[c.Index] = parent
		}
	}
	for i := range on.LeftKeys {
		l, r := left.describe(on.LeftKeys[i]), right.describe(on.RightKeys[i])
		note(on.LeftKeys[i], l, r)
		note(on.RightKeys[i], r, l)
	}
	return described
}

// SplitCondition finds the equalities between two sides, given by their columns, among conds.
func SplitCondition(conds []expr.Expr, left, right logical.Set) Condition {
	var on Condition
	for _, c := range conds {
		if op := logical.Between(c, left, right); op != "=" {
			if on.Others++; mirrored[op] != "" {
				on.Inequalities++
			}
			continue
		}
		_, l, r := comparison(c)
		if !left.Covers(l) {
			l, r = r, l
		}
		on.LeftKeys, on.RightKeys = append(on.LeftKeys, l), append(on.RightKeys, r)
	}
	return on
}

func position(cols []logical.Col, id int) int {
	return slices.IndexFunc(cols, func(c logical.Col) bool { return c.ID == id })
}

// definitions returns a function that finds the expression for a column ID.
func definitions(cols []logical.Col, exprs []expr.Expr) func(int) expr.Expr {
	return func(id int) expr.Expr {
		if i := position(cols, id); i >= 0 {
			return exprs[i]
		}
		return nil
	}
}
