package physical

import (
	"slices"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/sql/expr"
)

// ScanOrder is the order in which a Scan gives its rows, as kv/txn has it.
type ScanOrder struct {
	By OrderBy
	// Desc turns the order around.
	Desc bool
	// NullsFirst puts the rows without a time first, in SliceOrder.
	NullsFirst bool
	// Skip is how many leading keys of the index have no part in IndexOrder:
	// IndexConds fix them, to one of several values each.
	Skip int
	// Groups, if not 0, is how many leading keys of the index or the primary key make
	// groups, of each of which the scan gives only the first row.
	Groups int
	// Wanted is a guess how many rows will be read, 0 for none.
	Wanted int
}

// OrderBy is what orders the rows of a Scan. The numbers are those of kv/txn.
type OrderBy uint8

const (
	// NoOrder is any order.
	NoOrder OrderBy = iota
	// SliceOrder gives stretches of slices in the order of the time column;
	// vector.Batch.Seq tells them apart. Within one there is no order.
	SliceOrder
	// KeyOrder returns the rows in the order of the primary key.
	KeyOrder
	// IndexOrder gives the rows as the entries of the scan's index stand: by its keys,
	// then by the primary key.
	IndexOrder
)

// IndexOnly reports whether the entries of the scan's index have all its columns, so that
// it reads no rows.
func (n *Scan) IndexOnly() bool {
	x := n.Table.Index(n.Index)
	return x != nil && !x.Inverted && !slices.ContainsFunc(n.Columns, func(o int) bool {
		_, _, ok := keys.Entry(n.Table, x, o)
		return !ok && o != LocatorColumn
	})
}

// Ordering returns keys, all columns of n, by which the rows of n are known to be
// ordered; nil when nothing is known.
func Ordering(n Node) []SortKey {
	switch n := n.(type) {
	case *Scan:
		return n.ordering()
	case *Sort:
		return columnsOnly(n.Keys)
	case *Append:
		return columnsOnly(n.Order)
	case *Filter:
		return Ordering(n.Input)
	case *Limit:
		return Ordering(n.Input)
	case *Window:
		return Ordering(n.Input)
	case *GapFill:
		return Ordering(n.Input) // which it keeps
	case *Lock:
		return Ordering(n.Input)
	case *DistinctOn:
		return Ordering(n.Input)
	case *Project:
		at := map[int]int{}
		for i, e := range n.Exprs {
			if c, ok := e.(expr.Column); ok {
				if _, have := at[c.Index]; !have {
					at[c.Index] = i
				}
			}
		}
		var keys []SortKey
		for _, k := range Ordering(n.Input) {
			i, ok := at[k.Expr.(expr.Column).Index]
			if !ok {
				break
			}
			k.Expr = expr.Column{Index: i, T: k.Expr.Type()}
			keys = append(keys, k)
		}
		return keys
	}
	return nil
}

// ordering returns the columns by which the scan gives its rows, up to one that it does
// not give.
func (n *Scan) ordering() (order []SortKey) {
	add := func(ordinal int, desc, nullsFirst bool) bool {
		i := slices.Index(n.Columns, ordinal)
		if i < 0 || ordinal < 0 {
			return false
		}
		if n.Table.Columns[ordinal].NotNull {
			nullsFirst = desc // as ORDER BY says when it says nothing
		}
		order = append(order, SortKey{Expr: expr.Column{Index: i, T: n.Out[i].Type}, Desc: desc, NullsFirst: nullsFirst})
		return true
	}
	desc := n.Order.Desc
	switch n.Order.By {
	case IndexOrder:
		x := n.Table.Index(n.Index)
		for _, k := range x.Keys[n.Order.Skip:] {
			if !add(k.Column, k.Desc != desc, k.NullsFirst != desc) {
				return order
			}
		}
		if x.Unique && n.Order.Skip > 0 { // entries of different ranges agree, and have no row keys
			return order
		}
	case KeyOrder:
	default:
		return nil
	}
	for _, o := range n.Table.Key {
		if !add(o, desc, desc) {
			break
		}
	}
	return order
}

// columnsOnly returns the leading keys that are columns.
func columnsOnly(keys []SortKey) []SortKey {
	for i, k := range keys {
		if _, ok := k.Expr.(expr.Column); !ok {
			return keys[:i:i]
		}
	}
	return keys
}

// KeyExprs returns the expression of each key.
func KeyExprs(keys []SortKey) []expr.Expr {
	exprs := make([]expr.Expr, len(keys))
	for i, k := range keys {
		exprs[i] = k.Expr
	}
	return exprs
}
