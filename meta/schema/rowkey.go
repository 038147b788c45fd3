package schema

import (
	"errors"
	"fmt"
	"slices"

	"github.com/dejaq/fasti/meta/types"
)

// This file chooses the row key of a time-partitioned table, so that a series is stored by (series, time)
// however its constraints are declared. Storage and query plans use only Table.Key. Everything that a user
// sees comes from PrimaryKey, KeyConstraint or AsDeclared.

// DeclaredLayout has the primary key and the order of a table whose row key is not its primary key. The row
// key then has the columns of that key in another order or, without one, those of a unique index.
type DeclaredLayout struct {
	Key, OrderBy []int
}

// PrimaryKey returns the ordinals of the primary key as it was declared. It is empty if there is none.
func (t *Table) PrimaryKey() []int {
	if t.Declared != nil {
		return t.Declared.Key
	}
	return t.Key
}

// KeyConstraint returns the name and the columns of the primary key or unique index that the row key enforces.
func (t *Table) KeyConstraint() (name string, columns []int) {
	if t.Declared != nil && len(t.Declared.Key) == 0 {
		for i := range t.Indexes {
			if x := &t.Indexes[i]; x.Unique && x.State == IndexImplied {
				return x.Name, x.Columns()
			}
		}
	}
	return t.KeyName, t.PrimaryKey()
}

// Enforcer returns the ID of the index whose entries enforce a unique index, which is 0 for the row key.
func (t *Table) Enforcer(index TableID) TableID {
	if x := t.Index(index); x != nil && x.State == IndexImplied {
		return 0
	}
	return index
}

// AsDeclared returns a shallow copy of t with the Key and the OrderBy that were declared. The copy does not
// describe the stored rows until UseRowKey has been called.
func (t *Table) AsDeclared() *Table {
	c := *t
	if d := t.Declared; d != nil {
		c.Key, c.OrderBy, c.Declared = d.Key, d.OrderBy, nil
	}
	return &c
}

// WithOnlyIndex returns a copy of t for building the index x. The row key becomes the primary key of the
// copy, because the unique index behind it is left out.
func (t *Table) WithOnlyIndex(x Index) *Table {
	c := t.Clone()
	c.KeyName, _ = t.KeyConstraint()
	c.Indexes, c.Declared = []Index{x}, nil
	return c
}

// UseRowKey gives a table from AsDeclared a row key for which AllowsRowKey holds.
func (t *Table) UseRowKey(key []int) {
	if slices.Equal(key, t.Key) {
		if len(key) > 0 {
			t.OrderBy, t.OrderSource, t.OrderWithin = nil, OrderFromOption, 0
		}
		return
	}
	if !t.HasRequestedOrder() {
		t.OrderBy, t.OrderSource = slices.Clone(key), OrderFromIndex
	}
	t.Declared = &DeclaredLayout{Key: t.Key, OrderBy: t.OrderBy}
	t.Key, t.OrderBy, t.OrderedKeys = slices.Clone(key), nil, false
}

// AllowsRowKey reports whether the constraints of a table from AsDeclared accept exactly the rows that a row key does.
func (t *Table) AllowsRowKey(key []int) bool {
	if len(t.Key) > 0 || len(key) == 0 {
		return sameSet(t.Key, key)
	}
	return slices.ContainsFunc(t.Indexes, func(x Index) bool { return t.identifiesRows(&x) && sameSet(x.Columns(), key) })
}

// BestRowKey returns the row key with which a table from AsDeclared should be written. That is its primary
// key, or none, unless another key keeps each series together or saves the entries of a unique index.
func (t *Table) BestRowKey() []int {
	keyless := *t
	keyless.Key = nil
	if len(t.Key) > 0 {
		// An index on other columns says nothing about the order of the key's columns.
		keyless.Indexes = slices.DeleteFunc(slices.Clone(t.Indexes), func(x Index) bool { return !sameSet(x.Columns(), t.Key) })
		if keyless.chooseOrder(); t.CanReorderKey(keyless.OrderBy) {
			return t.arranged(t.Key, keyless.OrderBy)
		}
		return t.Key
	}
	// The row key is checked first. A row that violates several indexes must get the error of the oldest.
	oldest := slices.IndexFunc(t.Indexes, func(x Index) bool { return x.Unique })
	if oldest < 0 || !t.identifiesRows(&t.Indexes[oldest]) {
		return nil
	}
	keyless.chooseOrder()
	switch columns, order := t.Indexes[oldest].Columns(), keyless.OrderBy; {
	case !t.suitsRowKey(columns):
	case len(order) == 0 && columns[0] == t.Time:
		return columns
	case len(order) < 2 || order[len(order)-1] != t.Time:
	case sameSet(columns, order):
		return order
	case keyless.OrderSource == OrderFromSegmentBy && slices.Equal(t.arranged(columns, order), columns):
		return columns // segmentby names only the first columns of the series
	}
	return nil
}

// CanReorderKey reports whether the primary key of a table from AsDeclared begins with the time, and could
// be stored in an order that has some of its other columns and then the time.
func (t *Table) CanReorderKey(order []int) bool {
	return t.suitsRowKey(t.Key) && t.Key[0] == t.Time && len(order) > 1 && order[len(order)-1] == t.Time && isSubset(order, t.Key)
}

// arranged returns the series columns of an order, then the other columns of a key, and then the time.
func (t *Table) arranged(key, order []int) []int {
	others := slices.DeleteFunc(slices.Clone(key), func(o int) bool { return slices.Contains(order, o) })
	return slices.Concat(order[:len(order)-1], others, []int{t.Time})
}

// identifiesRows reports whether x is a complete unique index on distinct columns that cannot be NULL.
func (t *Table) identifiesRows(x *Index) bool {
	columns := x.Columns()
	return x.Referable() && x.State != IndexBuilding && len(slices.Compact(slices.Sorted(slices.Values(columns)))) == len(columns) &&
		!slices.ContainsFunc(columns, func(o int) bool { return !t.Columns[o].NotNull })
}

// suitsRowKey reports whether some columns name a series and a time, and tell in which shard a row is.
func (t *Table) suitsRowKey(columns []int) bool {
	if _, isQueue := t.Due(); isQueue || t.Materialized != nil || t.RollupID() != 0 {
		return false
	}
	// The key of a numeric, for example, does not give its value back, so such rows could not be packed.
	packable := []types.ID{
		types.Int2, types.Int4, types.Int8, types.Text, types.Varchar, types.UUID, types.Inet, types.Cidr, types.Enum, types.Bytea, types.Bool,
		types.Date, types.Timestamp, types.Timestamptz,
	}
	return len(columns) > 1 && slices.Contains(columns, t.Time) && isSubset(t.PartitionBy, columns) &&
		!slices.ContainsFunc(columns, func(o int) bool { return !slices.Contains(packable, t.Columns[o].Type.ID) })
}

// keyImplies is Implies for a time-partitioned table with a row key.
func (t *Table) keyImplies(x *Index) bool {
	columns := x.Columns()
	if x.Unique {
		return t.Declared != nil && sameSet(columns, t.Key)
	}
	// Rows with a primary key may come and go one by one. An index on their time finds the next one sooner
	// than a scan of its slice does.
	if slices.Equal(columns, []int{t.Time}) {
		return len(t.PrimaryKey()) == 0
	}
	_, isQueue := t.Due()
	return !isQueue && t.Searched() && len(columns) <= len(t.Key) && slices.Equal(columns, t.Key[:len(columns)])
}

// validateRowKey checks that the row key enforces what was declared, and nothing else.
func (t *Table) validateRowKey() error {
	if t.Declared != nil && (len(t.Key) == 0 || !t.AsDeclared().AllowsRowKey(t.Key)) {
		return errors.New("the row key is neither the primary key nor a unique index")
	}
	for i := range t.Indexes {
		if x := &t.Indexes[i]; x.Unique && x.State == IndexImplied && !t.Implies(x) {
			return fmt.Errorf("nothing enforces the unique index %q", x.Name)
		}
	}
	return nil
}

func isSubset(some, all []int) bool {
	return !slices.ContainsFunc(some, func(o int) bool { return !slices.Contains(all, o) })
}

func sameSet(a, b []int) bool { return len(a) == len(b) && isSubset(a, b) && isSubset(b, a) }
