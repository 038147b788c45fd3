package pgoutput

import (
	"bytes"
	"math"
	"slices"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
)

// differs reports whether an update changes one of some columns in a row.
func differs(c *txn.Change, columns []int, row int) bool {
	return slices.ContainsFunc(columns, func(o int) bool {
		switch old, now := c.Old[o], c.New[o]; {
		case old == now:
			return false
		case old.Kind == vector.Bytes && !old.IsNull(row) && !now.IsNull(row):
			return !bytes.Equal(old.Bytes(row), now.Bytes(row))
		case old.Kind == vector.Float64 && !old.IsNull(row) && !now.IsNull(row): // NaN equals itself, and -0 differs from 0
			return math.Float64bits(vector.At(old, row).F) != math.Float64bits(vector.At(now, row).F)
		default:
			return vector.At(old, row) != vector.At(now, row)
		}
	})
}

// takesKeyOfLaterRow reports whether an update gives a row a unique key that a later row of its batch gives up.
// Fasti allows that, but a subscriber applies one row at a time, and would find a duplicate.
func takesKeyOfLaterRow(c *txn.Change) bool {
	t := c.Table
	if len(c.Rows) < 2 {
		return false
	}
	for i := range t.Indexes {
		if x := &t.Indexes[i]; x.Unique && x.State != schema.IndexImplied {
			columns, predicate := t.Places(x)
			if passesKey(c, columns, predicate, x.NullsNotDistinct, func(key int) types.Type { return t.KeyType(x, key) }) {
				return true
			}
		}
	}
	return passesKey(c, t.Key, -1, false, func(key int) types.Type { return t.Columns[t.Key[key]].Type })
}

// passesKey is takesKeyOfLaterRow for one key. predicate is the column with the condition of a partial index, or -1.
func passesKey(c *txn.Change, columns []int, predicate int, nullsConflict bool, typeOf func(key int) types.Type) bool {
	// keyOf returns "" for a row that cannot conflict.
	keyOf := func(values []*vector.Vector, row int) string {
		if predicate >= 0 && vector.At(values[predicate], row) != vector.BoolDatum(true) {
			return ""
		}
		var key []byte
		for i, o := range columns {
			if values[o].IsNull(row) && !nullsConflict {
				return ""
			}
			key = keys.AppendIndexed(key, typeOf(i).Base(), keys.Order{}, values[o], row)
		}
		return string(key)
	}
	taken := map[string]bool{}
	for _, row := range c.Rows {
		if differs(c, columns, int(row)) || predicate >= 0 && differs(c, []int{predicate}, int(row)) {
			if old := keyOf(c.Old, int(row)); old != "" && taken[old] {
				return true
			}
			taken[keyOf(c.New, int(row))] = true
		}
	}
	return false
}
