package path

import (
	"slices"

	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/planner/span"
	"github.com/dejaq/fasti/sql/expr"
)

// This file describes the keys of a scan's table as conditions name them.

// tableColumn returns the scan's column with an ordinal. ok is false if the scan does not read it.
func tableColumn(n *logical.Scan, ordinal int) (c span.Column, ok bool) {
	id, t := n.ColumnID(ordinal), n.Table.Columns[ordinal].Type.Base()
	return span.Column{Expr: expr.Column{Index: id, T: t}, Type: t}, id != 0
}

// primaryKey returns the primary key of a scan's table.
func primaryKey(n *logical.Scan) span.Key {
	key := span.Key{HasNoNulls: true, Columns: make([]span.Column, 0, len(n.Table.Key))}
	for _, ordinal := range n.Table.Key {
		c, ok := tableColumn(n, ordinal)
		if !ok {
			break
		}
		key.Columns = append(key.Columns, c)
	}
	return key
}

// indexColumns returns the leading keys of an index, as far as the scan knows them. For an inverted index
// it returns all keys, of which the unknown ones match no condition.
func indexColumns(n *logical.Scan, x *schema.Index) (columns []span.Column) {
	var places []int
	for i, k := range x.Keys {
		c, ok := span.Column{Expr: expr.Column{}}, false
		if k.Column >= 0 {
			c, ok = tableColumn(n, k.Column)
		} else {
			if places == nil {
				places, _ = n.Table.Places(x)
			}
			if i < len(places) && places[i]-len(n.Table.Columns) < len(n.Derived) {
				c, ok = span.Column{Expr: n.Derived[places[i]-len(n.Table.Columns)], Type: k.Type}, true
			}
			if cast, isCall := c.Expr.(expr.Call); isCall && cast.Func == "cast(varchar,text)" {
				c.Expr = cast.Args[0] // conditions do without, see logical.Uncast
			}
		}
		if !ok && !x.Inverted {
			break
		}
		columns = append(columns, c)
	}
	return columns
}

// predicateOf returns the conjuncts of a partial index's predicate. ok is false if the scan does not know them.
func predicateOf(n *logical.Scan, x *schema.Index) (conds []expr.Expr, ok bool) {
	if x.Predicate == "" {
		return nil, true
	}
	_, place := n.Table.Places(x)
	if derived := place - len(n.Table.Columns); place >= 0 && derived < len(n.Derived) {
		return logical.Conjuncts(nil, n.Derived[derived]), true
	}
	return nil, false
}

// leadColumn returns the first column of the table's order, if a scan can seek its values.
func leadColumn(n *logical.Scan) (span.Column, bool) {
	if !n.Table.Searched() {
		return span.Column{}, false
	}
	return tableColumn(n, n.Table.SortedBy()[0])
}

// ctidColumn returns the ctid of a scan's rows, if it reads their locators.
func ctidColumn(n *logical.Scan) (span.Column, bool) {
	locator := expr.Column{Index: n.ColumnID(physical.LocatorColumn), T: types.Of(types.Tid)}
	return span.Column{Expr: logical.CTID(n.Table, locator.Index, n.ColumnID(n.Table.Time)), Type: locator.T}, locator.Index != 0
}

// namesKey reports whether conditions read a column by which the scan's table may be able to find rows.
func namesKey(n *logical.Scan, conds []expr.Expr) bool {
	t := n.Table
	return slices.ContainsFunc(expr.Columns(conds...), func(id int) bool {
		i := slices.IndexFunc(n.Out, func(c logical.Col) bool { return c.ID == id })
		if i < 0 {
			return false
		}
		ordinal := n.Ordinals[i]
		inIndex := func(x schema.Index) bool {
			predicate, _ := predicateOf(n, &x)
			return slices.ContainsFunc(x.Keys, func(k schema.IndexKey) bool { return k.Column == ordinal || k.Column < 0 }) ||
				slices.Contains(expr.Columns(predicate...), id)
		}
		return ordinal == physical.LocatorColumn || ordinal == t.Time || slices.Contains(t.Key, ordinal) ||
			slices.Index(t.SortedBy(), ordinal) == 0 || slices.ContainsFunc(t.Indexes, inIndex)
	})
}

// covers reports whether the entries of an index have all columns of a scan.
func covers(n *logical.Scan, x *schema.Index) bool {
	return (&physical.Scan{Table: n.Table, Columns: n.Ordinals, Path: physical.Path{Index: x.ID}}).IndexOnly()
}

// entryConds returns the comparisons that a scan through an index can test on its entries, beyond its spans.
func entryConds(n *logical.Scan, x *schema.Index, spans []physical.Span) (all []physical.KeyCond) {
	if x.Inverted {
		return nil
	}
	var ordinals []int
	for _, k := range x.Keys {
		ordinals = append(ordinals, k.Column)
	}
	if key := n.Table.Key; len(key) > 0 && !x.Unique && !slices.Contains(ordinals, key[0]) {
		ordinals = append(ordinals, key[0])
	}
	for position, ordinal := range ordinals {
		if ordinal < 0 || len(spans) > 0 && slices.ContainsFunc(spans[0], func(c physical.KeyCond) bool { return c.Key == position }) {
			continue
		}
		if column, ok := tableColumn(n, ordinal); ok {
			for _, c := range (span.Conditions{Filter: n.Filter}).On(column, position) {
				if c.Cond = -1; c.Op <= physical.KeyGreater {
					all = append(all, c)
				}
			}
		}
	}
	return all
}
