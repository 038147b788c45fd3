package rollup

import (
	"maps"
	"math"
	"slices"

	"github.com/dejaq/fasti/kv/column/nested"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/scan/read"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/bind"
)

// valueSet is a set of values of one column. It may have NULL.
type valueSet map[vector.Datum]bool

// list returns the values that can equal a value of type t.
func (s valueSet) list(t types.Type) []vector.Datum {
	return slices.DeleteFunc(slices.Collect(maps.Keys(s)), func(d vector.Datum) bool {
		return d.Null || t.ID == types.Int2 && (d.I < math.MinInt16 || d.I > math.MaxInt16) ||
			t.ID == types.Int4 && (d.I < math.MinInt32 || d.I > math.MaxInt32)
	})
}

// arrayOf returns an array of elements of type t.
func arrayOf(t types.Type, elements []vector.Datum) vector.Datum {
	var array nested.Builder
	array.Reset(vector.KindOf(t))
	for _, d := range elements {
		array.Append(d)
	}
	return vector.StringDatum(string(array.AppendTo(nil)))
}

// groupSet names groups of a continuous aggregate by the ordinals of its columns. A group belongs to the
// set if it has one of the values in any of those columns.
type groupSet map[int]valueSet

// union returns a new set.
func (a groupSet) union(b groupSet) groupSet {
	both := groupSet{}
	for _, set := range []groupSet{a, b} {
		for ordinal, values := range set {
			if both[ordinal] == nil {
				both[ordinal] = valueSet{}
			}
			maps.Copy(both[ordinal], values)
		}
	}
	return both
}

// memory returns about how many bytes the set takes.
func (a groupSet) memory() (bytes int) {
	for _, values := range a {
		for d := range values {
			bytes += read.RowMemory([]vector.Datum{d})
		}
	}
	return bytes
}

// matches returns conditions that together select the groups, ordered by column. Each is simple enough
// to reach the scan of its table, which their disjunction would not.
func (a groupSet) matches(rows *schema.Table) (list []bind.Match) {
	for _, ordinal := range slices.Sorted(maps.Keys(a)) {
		if values := a[ordinal].list(rows.Columns[ordinal].Type); len(values) > 0 {
			list = append(list, bind.Match{Column: ordinal, Values: values})
		}
		if a[ordinal][vector.NullDatum] {
			list = append(list, bind.Match{Column: ordinal})
		}
	}
	return list
}

// has reports whether the first columns of a row put it into the set.
func (a groupSet) has(prefix []vector.Datum) bool {
	for ordinal, d := range prefix {
		if a[ordinal][d] {
			return true
		}
	}
	return false
}
