package bind

import (
	"slices"

	"github.com/dejaq/fasti/kv/vector"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
)

// orderShift sorts the rows of an UPDATE that shifts a unique column, as in SET position = position - 1.
//
// A unique key is checked when its batch is written, so a row can take only a value that an earlier row has given
// up. PostgreSQL has the same rule, and its rows usually come in the order of their insertion, but ours come in that
// of their hash. So the rows that move down go first, from the lowest, and then the others from the highest. That
// succeeds for every change that keeps the order of the values. values has the new value of each column.
func (b *Binder) orderShift(c *changed, values []expr.Expr) {
	var keys []physical.SortKey
	for i, value := range values {
		column := c.table.Columns[i]
		old := expr.Column{Index: c.item.cols[i].id, T: column.Type}
		if !slices.Contains(c.access.Updated, column.ID) || !isCountable(column.Type) || !isInUniqueKey(c.table, i) ||
			!ReadsAny(value, c.node.Cols()) || expr.VolatilityOf(value) == function.Volatile {
			continue
		}
		if falls, err := b.call("<", []expr.Expr{value, old}, -1); err == nil {
			ifFalling := expr.Case{Whens: []expr.When{{Cond: falls, Then: old}}, Else: expr.Const{Value: vector.NullDatum, T: old.T}, T: old.T}
			keys = append(keys, physical.SortKey{Expr: ifFalling}, physical.SortKey{Expr: old, Desc: true})
		}
	}
	if keys != nil {
		c.node = &logical.Sort{Input: c.node, Keys: keys, Limit: -1}
	}
}

// isCountable reports whether a type has numbers or times, which programs shift.
func isCountable(t types.Type) bool {
	return slices.Contains([]types.ID{
		types.Int2, types.Int4, types.Int8, types.Numeric, types.Float4, types.Float8, types.Date, types.Time, types.Timestamp, types.Timestamptz,
	}, t.Base().ID)
}

func isInUniqueKey(t *schema.Table, ordinal int) bool {
	return slices.Contains(t.PrimaryKey(), ordinal) || slices.ContainsFunc(t.Indexes, func(x schema.Index) bool {
		return x.Unique && slices.ContainsFunc(x.Keys, func(k schema.IndexKey) bool { return k.Column == ordinal })
	})
}
