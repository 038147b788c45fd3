package keys

import (
	"bytes"
	"slices"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
)

// Range is a range of a primary key or an index. The leading columns have the values in Equal, which
// may be NULL in an index. If Lo, Hi or NotNull is set, the next column is not NULL and lies between
// the bounds.
//
// For an inverted index, Equal lists one or more terms, as integers. The range has the rows that have
// all of them.
type Range struct {
	Equal   []vector.Datum
	Lo, Hi  *Bound
	NotNull bool
}

// Bound is one end of a Range.
type Bound struct {
	Value  vector.Datum // not NULL
	Strict bool         // the value itself is outside
}

// IsBounded reports whether r restricts the column after Equal.
func (r *Range) IsBounded() bool { return r.Lo != nil || r.Hi != nil || r.NotNull }

// Format describes how the columns of a primary key or an index are encoded.
type Format struct {
	table *schema.Table
	index *schema.Index // nil for the primary key
}

// FormatOf returns the format of an index of t, or of its primary key if x is nil.
func FormatOf(t *schema.Table, x *schema.Index) Format { return Format{t, x} }

// Len returns the number of columns.
func (f Format) Len() int {
	if f.index == nil {
		return len(f.table.Key)
	}
	return len(f.index.Keys)
}

// IsUnique reports whether no two rows have the same values without a NULL.
func (f Format) IsUnique() bool { return f.index == nil || f.index.Unique }

// Ordinal returns the table's ordinal of column i, or a negative number for an expression.
func (f Format) Ordinal(i int) int {
	if f.index == nil {
		return f.table.Key[i]
	}
	return f.index.Keys[i].Column
}

// Type returns the type of column i.
func (f Format) Type(i int) types.Type {
	switch {
	case f.index == nil:
		return f.table.Columns[f.table.Key[i]].Type
	case f.index.Inverted:
		return types.Of(types.Int8)
	}
	return f.table.KeyType(f.index, i)
}

// Order returns how column i sorts.
func (f Format) Order(i int) Order {
	if f.index == nil || f.index.Inverted {
		return Order{}
	}
	return Order{Desc: f.index.Keys[i].Desc, NullsFirst: f.index.Keys[i].NullsFirst}
}

// AppendValue appends a value of column i.
func (f Format) AppendValue(dst []byte, i int, d vector.Datum) []byte {
	if f.index == nil {
		return Append(dst, f.Type(i), d)
	}
	return AppendIndexedDatum(dst, f.Type(i), f.Order(i), d)
}

// Bounds returns the half-open range of store keys for r. prefix ends with the encoded values of
// r.Equal, and must have a byte below 0xff. The range is empty unless from sorts before to.
func (f Format) Bounds(prefix []byte, r *Range) (from, to []byte) {
	i := len(r.Equal)
	if !r.IsBounded() || i == f.Len() {
		return Bounds(prefix)
	}
	first, last := r.Lo, r.Hi
	if f.Order(i).Desc {
		first, last = last, first
	}
	return f.bound(prefix, i, first, false), f.bound(prefix, i, last, true)
}

// bound returns the store key at which the wanted values of column i begin or end. b may be nil.
func (f Format) bound(prefix []byte, i int, b *Bound, isEnd bool) []byte {
	const spare = 24 // enough for a fixed-width value
	key, after := append(make([]byte, 0, len(prefix)+spare), prefix...), isEnd
	switch {
	case b != nil:
		key, after = f.AppendValue(key, i, b.Value), b.Strict != isEnd
	case f.index != nil:
		key, after = AppendNotNull(key, isEnd), false
	}
	if after {
		return AppendAfter(key[:0], key)
	}
	return AppendEnd(key)
}

// Normalize returns ranges that have the same keys as the given ones, but are not empty, do not
// overlap and are in the order of the key. It reuses the slice.
func (f Format) Normalize(ranges []Range) []Range {
	if len(ranges) == 1 && (ranges[0].Lo == nil || ranges[0].Hi == nil) {
		return ranges
	}
	type encoded struct {
		Range
		from, to []byte
	}
	all := make([]encoded, 0, len(ranges))
	prefix := []byte{0} // AppendAfter needs a byte below 0xff
	for i := range ranges {
		prefix = prefix[:1]
		for column, d := range ranges[i].Equal {
			prefix = f.AppendValue(prefix, column, d)
		}
		if from, to := f.Bounds(prefix, &ranges[i]); bytes.Compare(from, to) < 0 {
			all = append(all, encoded{ranges[i], from, to})
		}
	}
	// Of two ranges that begin together, the longer comes first and so absorbs the other.
	slices.SortFunc(all, func(a, b encoded) int {
		if c := bytes.Compare(a.from, b.from); c != 0 {
			return c
		}
		if c := bytes.Compare(b.to, a.to); c != 0 {
			return c
		}
		return len(a.Equal) - len(b.Equal)
	})
	ranges = ranges[:0]
	var end []byte
	for i := range all {
		next := &all[i]
		switch {
		case len(ranges) == 0 || bytes.Compare(next.from, end) >= 0:
			ranges, end = append(ranges, next.Range), next.to
		case bytes.Compare(next.to, end) > 0:
			// A range with a longer prefix is inside another or outside it. So two ranges that overlap in
			// part bound the same column.
			last := &ranges[len(ranges)-1]
			if last.NotNull, end = true, next.to; f.Order(len(last.Equal)).Desc {
				last.Lo = next.Lo
			} else {
				last.Hi = next.Hi
			}
		}
	}
	return ranges
}
