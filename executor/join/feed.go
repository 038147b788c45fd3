package join

import (
	"slices"

	"github.com/dejaq/fasti/executor/compute"
	"github.com/dejaq/fasti/executor/op"
	"github.com/dejaq/fasti/kv/nested"
	"github.com/dejaq/fasti/kv/vector"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/expr"
)

// Feed returns the context in which the left side is to be opened, once: q, or if the
// join has a physical.Feed one that has its parameter, until Close; the right side is
// read for that.
func (b *Build) Feed(q *op.Context) (*op.Context, error) {
	f := b.node.Feed
	if f == nil {
		return q, nil
	}
	if err := b.Open(q); err != nil {
		return nil, err
	}
	if err := b.Read(q); err != nil {
		return nil, err
	}
	fed := q.Child(q.Go)
	b.fed = fed
	fed.Params = slices.Clone(q.Params)
	for len(fed.Params) < f.Param {
		fed.Params = append(fed.Params, vector.Datum{})
	}
	// Without a value it is no array, which a scan takes for not known; a join around may
	// have left another's.
	fed.Params[f.Param-1] = vector.Datum{}
	switch {
	case b.parts != nil:
	case f.Key == physical.NoKey:
		fed.Params[f.Param-1] = b.valueOfRow(fed, f.Value)
	case b.table.Len() <= f.Most():
		var values nested.Builder
		col := b.table.Keys()[f.Key]
		values.Reset(col.Kind)
		for i := range b.table.Len() {
			values.AppendRow(col, i)
		}
		fed.Params[f.Param-1] = vector.StringDatum(string(values.AppendTo(nil)))
	}
	return fed, nil
}

// valueOfRow evaluates e for the only right row. It returns the zero Datum if that fails, because
// the error is the statement's only if the join evaluates e for a left row.
func (b *Build) valueOfRow(q *op.Context, e expr.Expr) vector.Datum {
	p, err := compute.Compile([]expr.Expr{e}, fieldTypes(b.node.Right))
	if err != nil || b.rows.Len() != 1 {
		return vector.Datum{}
	}
	out, err := p.Run(q, &vector.Batch{Len: 1, Cols: b.rows.Columns()})
	if err != nil {
		return vector.Datum{}
	}
	return vector.At(out[0], 0)
}
