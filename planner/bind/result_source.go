package bind

import (
	"slices"

	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/bound"
	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/planner/resolve"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
)

// noteSource records the relation's column that a column ID stands for. A later call wins, so a
// view hides the tables and views that it reads.
func (b *Binder) noteSource(id int, source bound.Source) {
	if b.sources == nil {
		b.sources = map[int]bound.Source{}
	}
	b.sources[id] = source
}

// resultSources returns the column of a table or view that each result column shows unchanged.
// Like PostgreSQL, it looks through subqueries, WITH queries and GROUP BY, but not through set
// operations.
func (b *Binder) resultSources(s *bound.Statement) []bound.Source {
	t := sourceTracer{binder: b, copyOf: map[int]int{}}
	t.visit(s.Root)
	sources := make([]bound.Source, len(s.Out))
	for i, c := range s.Out {
		sources[i] = t.trace(c.ID)
	}
	return sources
}

// ViewSources returns the column of a relation that each column of a view shows unchanged, or the zero Source.
func ViewSources(options resolve.Options, o *schema.Object) []bound.Source {
	b := New(options)
	r, err := b.viewQuery(o, nil, &scope{})
	if err != nil || len(r.cols) != len(o.View.Columns) { // whoever reads the view gets the error
		return make([]bound.Source, len(o.View.Columns))
	}
	return b.resultSources(&bound.Statement{Root: b.placeCTEs(r.node), Out: r.cols})
}

// sourceTracer follows columns down a logical plan.
type sourceTracer struct {
	binder *Binder
	// copyOf maps a column ID to the older one whose values it repeats.
	copyOf map[int]int
	withs  []*logical.With
}

func (t *sourceTracer) trace(id int) bound.Source {
	for copied := true; copied; id, copied = t.copyOf[id] {
		if source, ok := t.binder.sources[id]; ok {
			return source
		}
		if o, ok := t.binder.originOf(id); ok {
			return tableSource(o.scan.Table, o.ordinal)
		}
	}
	return bound.Source{}
}

func (t *sourceTracer) visit(n logical.Node) {
	switch n := n.(type) {
	case *logical.Project:
		t.noteCopies(n.Out, n.Exprs)
	case *logical.Aggregate:
		t.noteCopies(n.KeyCols, n.Keys)
	case *logical.With:
		t.withs = append(t.withs, n)
	case *logical.CTEScan:
		if i := slices.IndexFunc(t.withs, func(w *logical.With) bool { return w.ID == n.ID }); i >= 0 {
			for k, c := range n.Out {
				t.noteCopy(c.ID, t.withs[i].Out[k].ID)
			}
		}
	case *logical.Insert:
		t.noteReturning(n.Table, n.Row, n.Out, n.Returning)
	case *logical.Upsert:
		t.noteReturning(n.Table, n.Row, n.Out, n.Returning)
	case *logical.Update:
		t.noteReturning(n.Table, n.Row, n.Out, n.Returning)
	case *logical.Delete:
		t.noteCopies(n.Out, n.Returning)
	}
	for _, input := range n.Inputs() {
		t.visit(input)
	}
}

func (t *sourceTracer) noteCopies(out []logical.Col, exprs []expr.Expr) {
	for i, e := range exprs {
		if call, ok := e.(expr.Call); ok && (call.Func == function.CTID || call.Func == function.SliceCTID) {
			e = call.Args[0]
		}
		if c, ok := e.(expr.Column); ok {
			t.noteCopy(out[i].ID, c.Index)
		}
	}
}

// noteCopy ignores a column that keeps its ID. IDs only decrease along copyOf, so trace ends.
func (t *sourceTracer) noteCopy(id, original int) {
	if original < id {
		t.copyOf[id] = original
	}
}

// noteReturning handles RETURNING, where row holds the IDs of the written row's columns. These
// belong to the written table, wherever their values came from.
func (t *sourceTracer) noteReturning(table *schema.Table, row []int, out []logical.Col, exprs []expr.Expr) {
	t.noteCopies(out, exprs)
	for i, e := range exprs {
		if c, ok := e.(expr.Column); ok {
			if ordinal := slices.Index(row, c.Index); ordinal >= 0 {
				t.binder.noteSource(out[i].ID, tableSource(table, ordinal))
			}
		}
	}
}

func tableSource(t *schema.Table, ordinal int) bound.Source {
	switch {
	case ordinal == physical.LocatorColumn, ordinal == physical.CTIDColumn:
		return bound.Source{Relation: uint32(t.ID), Column: -1} // the number of ctid
	case ordinal < 0 || ordinal >= len(t.Columns):
		return bound.Source{}
	}
	return bound.Source{Relation: uint32(t.ID), Column: int16(t.Columns[ordinal].ID)}
}
