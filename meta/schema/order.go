package schema

import (
	"slices"

	"github.com/dejaq/fasti/meta/types"
)

// OrderSource says where a table's OrderBy comes from.
type OrderSource uint8

// The option order_by takes precedence over TimescaleDB's segmentby and orderby, and all over an index.
const (
	OrderFromOption OrderSource = iota
	OrderFromSegmentBy
	OrderFromIndex
)

// SortedBy returns the columns by which a scan may search the sealed rows of a shard: a row key on
// (series, time), or else OrderBy.
func (t *Table) SortedBy() []int {
	if n := len(t.Key); n > 1 && t.Sliced() && t.Key[n-1] == t.Time {
		return t.Key
	}
	return t.OrderBy
}

// HasExplicitOrder reports whether the table's order was set with the option order_by.
func (t *Table) HasExplicitOrder() bool {
	return len(t.OrderBy) > 0 && t.OrderSource == OrderFromOption
}

// HasRequestedOrder reports whether the table's order comes from an option, and not from an index.
func (t *Table) HasRequestedOrder() bool {
	return len(t.OrderBy) > 0 && t.OrderSource != OrderFromIndex
}

// CompressionOrder returns the columns that TimescaleDB's segmentby and orderby have put before the
// time column in OrderBy. Both are empty if the order has another source.
func (t *Table) CompressionOrder() (segmentBy, orderBy []int) {
	end := slices.Index(t.OrderBy, t.Time)
	if t.OrderSource != OrderFromSegmentBy || end < 0 {
		return nil, nil
	}
	cut := max(end-int(t.OrderWithin), 0)
	return t.OrderBy[:cut:cut], t.OrderBy[cut:end:end]
}

// AdoptOrder sorts t like the index x if x is on (series, time) and t has no better reason for its
// order. The order can change while the table has rows, because each segment records its own.
func (t *Table) AdoptOrder(x *Index) {
	if !t.suggestsOrder(x) {
		return
	}
	// An order outlives the index that it came from, until another index asks for a new one.
	// A unique index does not replace the order of another index, because its first column may be an
	// ID instead of a series: TimescaleDB makes users add the time column to every unique index.
	taken := t.IndexesNeedOrder(x.Columns()) || x.Unique && slices.ContainsFunc(t.Indexes, func(o Index) bool { return t.RepeatsOrder(&o) })
	if len(t.OrderBy) == 0 || t.OrderSource == OrderFromIndex && !taken {
		t.OrderBy, t.OrderSource, t.OrderedKeys = x.Columns(), OrderFromIndex, false
	}
}

// IndexesNeedOrder reports whether an index that has no entries would no longer be served if the
// table were sorted by other instead of OrderBy.
func (t *Table) IndexesNeedOrder(other []int) bool {
	reordered := *t
	reordered.OrderBy = other
	return len(t.Key) == 0 && slices.ContainsFunc(t.Indexes, func(x Index) bool { return !x.Unique && x.State == IndexImplied && !reordered.Implies(&x) })
}

// RepeatsOrder reports whether x has the columns by which t is sorted and searched. Such an index
// stores entries only if it is unique, and ranges of rows are read faster without them.
func (t *Table) RepeatsOrder(x *Index) bool {
	return slices.EqualFunc(x.Keys, t.OrderBy, func(k IndexKey, o int) bool { return k.Column == o }) && t.suggestsOrder(x)
}

// suggestsOrder reports whether x has series columns followed by the time column, and a table that
// is sorted like it could find its rows without the entries of x.
func (t *Table) suggestsOrder(x *Index) bool {
	cols := x.Columns()
	if len(t.Key) > 0 || x.Unbuilt != "" || len(cols) < 2 || cols[len(cols)-1] != t.Time || slices.Contains(cols, -1) {
		return false
	}
	if distinct := slices.Compact(slices.Sorted(slices.Values(cols))); len(distinct) < len(cols) {
		return false
	}
	// A float or a boolean is usually a measurement, and must not take the order away from the series.
	if id := t.Columns[cols[0]].Type.ID; id == types.Float4 || id == types.Float8 || id == types.Bool {
		return false
	}
	sorted, plain := *t, *x
	sorted.OrderBy, plain.Unique = cols, false
	return sorted.Implies(&plain)
}

// chooseOrder derives the order of a table without rows from its first index that suggests one. It
// keeps an order that was asked for, and one that an index still suggests. Unique indexes come last,
// for the reason that AdoptOrder gives.
func (t *Table) chooseOrder() {
	if t.Declared != nil || t.HasRequestedOrder() {
		return
	}
	old := t.OrderBy
	t.OrderBy, t.OrderSource = nil, OrderFromOption
	for _, unique := range [...]bool{false, true} {
		for i := range t.Indexes {
			if x := &t.Indexes[i]; x.Unique == unique && t.suggestsOrder(x) && (t.OrderBy == nil || slices.Equal(x.Columns(), old)) {
				t.OrderBy, t.OrderSource, t.OrderedKeys = x.Columns(), OrderFromIndex, false
			}
		}
		if t.OrderBy != nil {
			return
		}
	}
}
