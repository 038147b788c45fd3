package kernel

import (
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/sql/function"
)

// WithScaled returns e with k as its kernel for numerics of one scale.
func (e Entry) WithScaled(k ScaledFunc) Entry {
	e.Scaled = func(Site) ScaledFunc { return k }
	return e
}

// Table holds the entries of scalar functions, operators and casts by their signatures.
type Table = map[function.ID]Entry

// SetTable holds, for each set-returning signature, the function that makes its kernel.
type SetTable = map[function.ID]func(SetSite) (SetFunc, error)

// Merge returns the union of tables. It panics if two have the same signature, which is a
// mistake in the code.
func Merge[T any](tables ...map[function.ID]T) map[function.ID]T {
	all := make(map[function.ID]T)
	for _, table := range tables {
		for id, e := range table {
			if _, twice := all[id]; twice {
				panic("kernel: two entries for " + id)
			}
			all[id] = e
		}
	}
	return all
}

// Bulk is the entry of a bulk kernel; before are the conversions of its arguments.
func Bulk(k Func, before ...*Conversion) Entry { return Entry{Kernel: k, Before: before} }

// Row is the entry of a row kernel; before are the conversions of its arguments.
func Row(k Func, before ...*Conversion) Entry { return Entry{Kernel: k, Before: before, Rows: true} }

// PerValue is the entry of a row kernel that can run once for each value of a dictionary; see
// Entry.PerValue.
func PerValue(k Func) Entry { return Entry{Kernel: k, Rows: true, PerValue: true} }

// PartOfValue is PerValue for a kernel whose results are parts of its first argument and are not
// copied.
func PartOfValue(k Func) Entry { return Entry{Kernel: k, Rows: true, PerValue: true, Alias: true} }

// Bound is the entry of a row kernel that b makes for each call, so that it can keep state.
func Bound(b func(Site) Func) Entry { return Entry{Bind: b, Rows: true} }

// Identity is the entry of a function that returns its first argument unchanged.
var Identity = Entry{Same: true}

// BinaryID returns the ID of a function or operator with two arguments.
func BinaryID(name string, l, r types.ID) function.ID {
	return function.MakeID(name, []types.ID{l, r}, false)
}

// UnaryID returns the ID of a function or operator with one argument.
func UnaryID(name string, x types.ID) function.ID {
	return function.MakeID(name, []types.ID{x}, false)
}

// IsNested reports whether t is an array, a record or an enumeration. The ID alone does not say
// what the values of such a type are.
func IsNested(t types.ID) bool { return t.IsArray() || t.HasDef() }
