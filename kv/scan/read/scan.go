package read

import (
	"github.com/dejaq/fasti/kv/column/vector"
)

// Scan is one read of a table at a statement's timestamp. Its Readers share the work, so each row
// is returned by exactly one of them.
type Scan interface {
	// Shards returns how many shards the scan reads, and how many the table has.
	Shards() (kept, known int)
	// Small reports whether the scan takes no longer than reading so many rows of one shard.
	Small(rows int64) bool
	// Begun returns how many shards the Readers have reached so far.
	Begun() int
	// Open returns a Reader, which the caller closes. Several goroutines may call it.
	Open() (Reader, error)
	// Close releases the scan. Its Readers must have been closed.
	Close() error
}

// Reader is one worker's part of a scan. It belongs to one goroutine.
type Reader interface {
	// Next returns the next rows, or nil at the end. It reports corruption as a *DamagedError.
	Next() (Morsel, error)
	// Close releases the Reader and its last morsel.
	Close() error
}

// Narrower is implemented by the Readers and Sources that can skip rows. Its methods are hints for
// the morsels that follow, so the caller still has to apply its conditions.
type Narrower interface {
	// KeepLeads replaces Spec.Leads. There must be at least one value.
	KeepLeads(values []vector.Datum)
	// SkipLeads allows leaving out the rows that have one of these lead values, which must be
	// like those of Spec.Leads and must not change afterwards. It is for scans without Spec.Leads.
	SkipLeads(values []vector.Datum)
	// BoundLeads allows leaving out the rows whose lead value is NULL, below lo or above hi. Either end
	// may be nil. The bounds of Spec and of earlier calls stay in force.
	BoundLeads(lo, hi *vector.Datum)
	// KeepEnds allows leaving out a row if another row of the same series is returned that is within
	// the bounds of Spec and is not later. If last is set, that row is not earlier instead. A series
	// is the rows with one value in the first column of Table.SortedBy.
	KeepEnds(last bool)
	// BestFirst says that only the first rows in SliceOrder are wanted. A long series then begins with a
	// few of its first rows in that order, so that KeepTimes can exclude the others.
	BestFirst()
	// KeepTimes allows leaving out rows whose time is before lo or after hi.
	KeepTimes(lo, hi int64)
}
