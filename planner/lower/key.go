package lower

import (
	"slices"

	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/expr"
)

// keyPrefix finds constants for the leading columns of the primary key: from
// equalities whose other side has the column's type, so that its encoding is
// that of the stored key.
func keyPrefix(n *logical.Scan) []expr.Expr { return fixed(n, n.Table.Key) }

// lead finds a condition that leaves some values of the first column of the table's order.
func lead(n *logical.Scan) *physical.KeyCond {
	t := n.Table
	if !t.Searched() {
		return nil
	}
	if values := fixed(n, t.SortedBy()[:1]); len(values) > 0 {
		return &physical.KeyCond{Op: physical.KeyEqual, Values: values, Cond: -1}
	}
	column := keyColumn(n, t.SortedBy()[0])
	if column.Index == 0 {
		return nil
	}
	// The binder widens a smallint column to compare it with a list of integers.
	keys := []expr.Expr{column}
	if column.T.ID == types.Int2 {
		if widened, ok := castTo(column, types.Int4); ok {
			keys = append(keys, widened)
		}
	}
	for _, e := range keys {
		k := indexKey{e, e.Type()}
		if conds, _ := k.conds(cheapFirst(n.Filter)); len(conds) > 0 && conds[0].Op.Fixes() && conds[0].Op != physical.KeyNull {
			conds[0].Cond = -1 // the filter still decides
			return &conds[0]
		}
	}
	return nil
}

// looksUpKeys reports whether a scan of some columns should look up a list of key prefixes of a length.
// In a time-partitioned table, a partial key has to be looked up in every slice. A query does better by
// searching the sorted segments, but a scan for rows to change or lock cannot read those.
func looksUpKeys(t *schema.Table, length int, columns []int) bool {
	return length == len(t.Key) || length < len(t.Key) && (!t.Sliced() || slices.Contains(columns, physical.LocatorColumn))
}

// keyIn finds a condition that leaves some values of the column of the primary key
// behind the first so many: IN or ANY.
func keyIn(n *logical.Scan, fixed int) *physical.KeyCond {
	if !looksUpKeys(n.Table, fixed+1, n.Ordinals) {
		return nil
	}
	ord := n.Table.Key[fixed]
	id, t := columnID(n, ord), n.Table.Columns[ord].Type
	if id == 0 {
		return nil
	}
	k := indexKey{expr.Column{Index: id, T: t}, t}
	conds, _ := k.conds(cheapFirst(n.Filter))
	if len(conds) == 0 || conds[0].Op != physical.KeyIn && conds[0].Op != physical.KeyAny {
		return nil
	}
	conds[0].Key = fixed
	return &conds[0]
}

// fixed finds constants for the leading ones of columns.
func fixed(n *logical.Scan, columns []int) []expr.Expr {
	var key []expr.Expr
	for _, ord := range columns {
		if ord < 0 {
			break
		}
		id := columnID(n, ord)
		if id == 0 {
			break
		}
		b := bounder{id: id, t: n.Table.Columns[ord].Type.ID}
		v := b.equal(n.Filter)
		if v == nil {
			break
		}
		key = append(key, v)
	}
	return key
}

// equal returns the value that a condition fixes the column to, nil for none.
func (b *bounder) equal(conds []expr.Expr) expr.Expr {
	for _, c := range conds {
		call, ok := c.(expr.Call)
		if !ok {
			continue
		}
		op, l, r, ok := comparison(call)
		if !ok || op != physical.Equal || !b.is(l) {
			continue
		}
		vt := r.Type().ID
		switch {
		case vt == b.t || isText(vt) && isText(b.t):
			return r
		case isInt(vt) && isInt(b.t) && vt < b.t:
			if v, ok := castTo(r, b.t); ok {
				return v
			}
		}
	}
	return nil
}
