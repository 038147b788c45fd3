package join

import (
	"context"
	"slices"

	"github.com/dejaq/fasti/executor/compute"
	"github.com/dejaq/fasti/executor/keyfilter"
	"github.com/dejaq/fasti/executor/op"
	"github.com/dejaq/fasti/kv/nested"
	"github.com/dejaq/fasti/kv/vector"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/expr"
)

// FilterScans makes Feed pass the keys to the scans below the left side; see package keyfilter. It must
// be called before Open, and only if neither side has side effects.
func (b *Build) FilterScans() {
	if b.targets = keyfilter.Targets(b.node); b.targets != nil && !b.late {
		b.table = b.newTable()
	}
}

// Feed opens the Build, and returns the context in which the left side is to be opened, once. If the join
// has a physical.Feed or key filters, it reads the right side, and the context has them until Close.
func (b *Build) Feed(q *op.Context) (*op.Context, error) {
	f := b.node.Feed
	if err := b.Open(q); err != nil || f == nil && (b.targets == nil || keyfilter.IsUnread(q.Go)) {
		return q, err
	}
	// Read keeps its error. Without a Feed it is reported only if somebody asks the join for rows.
	err := b.Read(q)
	switch {
	case err != nil && f != nil:
		return nil, err
	case err != nil || b.count == 0:
		b.fed = q.Child(keyfilter.Unread(q.Go))
	default:
		b.fed = q.Child(b.withFilters(q))
	}
	if f != nil {
		b.setParameter(b.fed, f)
	}
	return b.fed, nil
}

// withFilters adds the key filters of the join to the Go context of q.
func (b *Build) withFilters(q *op.Context) context.Context {
	if b.targets == nil || b.parts != nil {
		return q.Go
	}
	for i, key := range b.node.RightKeys {
		switch column, _ := key.(expr.Column); {
		case !keyfilter.IsInteger(key.Type()):
			b.sets = append(b.sets, keyfilter.OfTable(b.table))
		case b.late:
			b.sets = append(b.sets, keyfilter.OfIntegers(q, b.rows.Columns()[column.Index]))
		default:
			b.sets = append(b.sets, keyfilter.OfIntegers(q, b.table.Keys()[i]))
		}
	}
	filters := make([]keyfilter.Filter, len(b.targets))
	for i, t := range b.targets {
		filters[i] = keyfilter.Filter{Target: t, Set: b.sets[t.Key]}
	}
	return keyfilter.With(q.Go, filters)
}

// setParameter gives fed the parameter of f.
func (b *Build) setParameter(fed *op.Context, f *physical.Feed) {
	fed.Params = slices.Clone(fed.Params)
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
