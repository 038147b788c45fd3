package bind

import (
	"slices"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
	"github.com/dejaq/fasti/sql/syntax/ast"
)

// shiftOrder returns the order for the rows of an UPDATE or MERGE that shifts a unique column, as in
// SET position = position - 1. It returns nil for other statements.
//
// A unique key is checked when its batch is written, so a row can take only a value that an earlier row has given
// up. PostgreSQL has the same rule, and its rows usually come in the order of their insertion, but ours come in that
// of their hash. So the rows that move down go first, from the lowest, and then the others from the highest. That
// succeeds for every change that keeps the order of the values. values has the new value of each column.
func (b *Binder) shiftOrder(c *changed, rows logical.Node, values []expr.Expr) (keys []physical.SortKey) {
	for i, value := range values {
		column := c.table.Columns[i]
		old := expr.Column{Index: c.item.cols[i].id, T: column.Type}
		if !slices.Contains(c.access.Updated, column.ID) || !isCountable(column.Type) || !b.isInUniqueKey(c.table, i) ||
			!ReadsAny(value, rows.Cols()) || expr.VolatilityOf(value) == function.Volatile {
			continue
		}
		if falls, err := b.call("<", []expr.Expr{value, old}, -1); err == nil {
			ifFalling := expr.Case{Whens: []expr.When{{Cond: falls, Then: old}}, Else: expr.Const{Value: vector.NullDatum, T: old.T}, T: old.T}
			keys = append(keys, physical.SortKey{Expr: ifFalling}, physical.SortKey{Expr: old, Desc: true})
		}
	}
	return keys
}

// orderShift sorts the rows of a MERGE by the shiftOrder of its updates. Deleted rows give their values up first.
func (m *merging) orderShift(rows logical.Node, whens []ast.MergeWhen, when logical.Col, isDeleted expr.Expr) (logical.Node, error) {
	values := make([]expr.Expr, len(m.target.table.Columns))
	for c, column := range m.target.table.Columns {
		v := expr.Case{Else: expr.Column{Index: m.target.item.cols[c].id, T: column.Type}, T: column.Type}
		for i := range whens {
			if whens[i].Action != "UPDATE" {
				continue
			}
			cond, err := m.is(when, i)
			if err != nil {
				return nil, err
			}
			v.Whens = append(v.Whens, expr.When{Cond: cond, Then: m.rows[i][c]})
		}
		values[c] = v
	}
	keys := m.shiftOrder(m.target, rows, values)
	if keys == nil {
		return rows, nil
	}
	if len(m.gone) > 0 {
		keys = slices.Insert(keys, 0, physical.SortKey{Expr: isDeleted, Desc: true})
	}
	return &logical.Sort{Input: rows, Keys: keys, Limit: -1}, nil
}

// isCountable reports whether a type has numbers or times, which programs shift.
func isCountable(t types.Type) bool {
	return slices.Contains([]types.ID{
		types.Int2, types.Int4, types.Int8, types.Numeric, types.Float4, types.Float8, types.Date, types.Time, types.Timestamp, types.Timestamptz,
	}, t.Base().ID)
}

// isInUniqueKey reports whether a unique key has a column, or an expression that reads it.
func (b *Binder) isInUniqueKey(t *schema.Table, ordinal int) bool {
	return slices.Contains(t.PrimaryKey(), ordinal) || slices.ContainsFunc(t.Indexes, func(x schema.Index) bool {
		if columns := x.Columns(); !x.Unique || slices.Contains(columns, ordinal) || !slices.Contains(columns, -1) {
			return x.Unique && slices.Contains(columns, ordinal)
		}
		x.Predicate = ""
		derived, _ := b.IndexExprs(t.WithOnlyIndex(x)) // the write binds them too, and reports the error
		return slices.Contains(expr.Columns(derived...), ordinal)
	})
}
