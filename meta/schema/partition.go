package schema

import (
	"errors"
	"slices"

	"github.com/dejaq/fasti/meta/types"
)

// This file describes PostgreSQL's declarative partitions, which are tables of their own. They are
// unrelated to Table.Partitions, which divides the shards of one table.

// Strategy says how a partitioned table divides its rows.
type Strategy uint8

// The strategies of PARTITION BY.
const (
	ByRange Strategy = iota
	ByList
	ByHash
)

// String returns the strategy as SQL has it.
func (s Strategy) String() string { return [...]string{"RANGE", "LIST", "HASH"}[s] }

// Partitioning is the PARTITION BY clause of a table. Such a table stores no rows itself.
type Partitioning struct {
	Strategy Strategy
	Keys     []PartitionKey
}

// PartitionKey is a column or an expression by which a table is partitioned.
type PartitionKey struct {
	// Column is 0 for an expression.
	Column ColumnID
	// Expr is the SQL text of the expression, and Type is its type, which is a built-in one.
	Expr string
	Type types.ID
}

// PartitionBound says which rows of a partitioned table belong to one of its partitions.
type PartitionBound struct {
	Parent TableID
	// IsDefault is set for the partition that takes the rows which fit no other.
	IsDefault bool
	// Values are those of a list, or the lower bound of a range followed by its upper bound. Each is
	// NULL, MINVALUE, MAXVALUE or a quoted SQL literal. The literal of an enum has a cast to its type.
	Values []string
	// Modulus and Remainder are set for a hash partition.
	Modulus, Remainder uint32
}

// PartitionKeyTypes returns the base types of the keys of a partitioned table.
func (t *Table) PartitionKeyTypes() []types.Type {
	list := make([]types.Type, len(t.Partitioning.Keys))
	for i, k := range t.Partitioning.Keys {
		if k.Column == 0 {
			list[i] = types.Of(k.Type)
		} else {
			list[i] = t.Columns[t.ColumnByID(k.Column)].Type.Base()
		}
	}
	return list
}

// OrdinalsIn returns, for each column of t, the ordinal of the column with that name in other. A
// partition has the columns of its parent, but they may be in another order.
func (t *Table) OrdinalsIn(other *Table) []int {
	ordinals := make([]int, len(t.Columns))
	for i := range t.Columns {
		if ordinals[i] = i; i >= len(other.Columns) || other.Columns[i].Name != t.Columns[i].Name {
			ordinals[i] = other.Column(t.Columns[i].Name)
		}
	}
	return ordinals
}

// MayBeReferenced reports whether a foreign key may refer to rows of t. The descriptor of a
// partition does not list the foreign keys that refer to its parent.
func (t *Table) MayBeReferenced() bool { return len(t.Referrers) > 0 || t.PartitionOf != nil }

// clonePartitionFields gives a shallow copy of a table its own Partitioning and PartitionOf.
func (t *Table) clonePartitionFields() {
	if p := t.Partitioning; p != nil {
		t.Partitioning = &Partitioning{p.Strategy, slices.Clone(p.Keys)}
	}
	if t.PartitionOf != nil {
		p := *t.PartitionOf
		p.Values = slices.Clone(p.Values)
		t.PartitionOf = &p
	}
}

func (t *Table) validatePartitioning() error {
	p := t.Partitioning
	switch {
	case p == nil:
		return nil
	case p.Strategy > ByHash || len(p.Keys) == 0 || p.Strategy == ByList && len(p.Keys) > 1:
		return errors.New("invalid partition strategy")
	case t.Sliced():
		return errors.New("a partitioned table has no time column")
	}
	for _, k := range p.Keys {
		if k.Column != 0 && t.ColumnByID(k.Column) < 0 || k.Column == 0 && (k.Expr == "" || !k.Type.Valid()) {
			return errors.New("invalid partition key")
		}
	}
	return nil
}
