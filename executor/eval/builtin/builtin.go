package builtin

import (
	"sync"

	"github.com/dejaq/fasti/executor/eval/builtin/array"
	"github.com/dejaq/fasti/executor/eval/builtin/cast"
	"github.com/dejaq/fasti/executor/eval/builtin/compare"
	"github.com/dejaq/fasti/executor/eval/builtin/datetime"
	"github.com/dejaq/fasti/executor/eval/builtin/inet"
	"github.com/dejaq/fasti/executor/eval/builtin/json"
	"github.com/dejaq/fasti/executor/eval/builtin/numeric"
	"github.com/dejaq/fasti/executor/eval/builtin/ranges"
	"github.com/dejaq/fasti/executor/eval/builtin/search"
	"github.com/dejaq/fasti/executor/eval/builtin/series"
	"github.com/dejaq/fasti/executor/eval/builtin/system"
	"github.com/dejaq/fasti/executor/eval/builtin/text"
	"github.com/dejaq/fasti/executor/eval/builtin/toolkit"
	"github.com/dejaq/fasti/executor/eval/kernel"
	"github.com/dejaq/fasti/sql/function"
)

// entries pairs every scalar function, operator and cast of sql/function with its entry.
var entries = sync.OnceValue(func() kernel.Table {
	all := kernel.Merge(
		compare.Entries(), numeric.Entries(), datetime.Entries(), text.Entries(), array.Entries(), json.Entries(),
		inet.Entries(), system.Entries(), cast.Entries(), toolkit.Entries(), ranges.Entries(), search.Entries(),
		numeric.SpecialEntries(), datetime.ZonedEntries(), text.RecentEntries(), array.OrderEntries(), cast.IOEntries(),
	)
	// These casts are derived from the others, and those of arrays from those of their elements.
	cast.AddDefaults(all)
	array.AddCasts(all)
	return all
})

// setEntries does the same for the set-returning functions.
var setEntries = sync.OnceValue(func() kernel.SetTable {
	return kernel.Merge(series.SetEntries(), json.SetEntries(), system.SetEntries(), array.SetEntries(), text.SetEntries(), search.SetEntries(), toolkit.SetEntries())
})

// LookupSet returns the function that makes the kernel of a set-returning signature, or nil.
func LookupSet(id function.ID) func(kernel.SetSite) (kernel.SetFunc, error) {
	if id.IsRoutine() {
		return system.RoutineSetEntry
	}
	return setEntries()[id]
}

// Lookup returns the entry of a scalar function, an operator or a cast.
func Lookup(id function.ID) (kernel.Entry, bool) {
	if id.IsRoutine() {
		return system.RoutineEntry(), true
	}
	e, ok := entries()[id]
	return e, ok
}
