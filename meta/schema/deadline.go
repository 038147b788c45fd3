package schema

import (
	"math"
	"slices"
	"time"

	"github.com/dejaq/fasti/meta/types"
)

// IndexPurpose says which table option an index belongs to. The options due_column and ttl_column
// are stored in their indexes, so they follow a column that is renamed or moves.
type IndexPurpose uint8

const (
	// UserIndex was created by CREATE INDEX or by a constraint.
	UserIndex IndexPurpose = iota
	// DueIndex has the due_column as its first key, and the due_by column, if any, as its second. It is
	// Unbuilt while the table has a DueSubstitute, unless it KeepsEntries.
	DueIndex
	// TTLIndex has the ttl_column as its only key.
	TTLIndex
)

// Deadline describes a column that holds the time at which something happens to a row: the row
// falls due, or it expires. Nothing ever happens to a row with NULL in that column.
type Deadline struct {
	// Index is the ascending, non-unique index that begins with the column.
	Index *Index
	// Column is the column's ordinal. By is the ordinal of the due_by column, or -1.
	Column, By int
	// Unit is the number of nanoseconds per unit of an integer column, which counts from the Unix
	// epoch. It is 0 for a timestamp column.
	Unit int64
	// Zone is Table.Zone for a timestamp without time zone. If it is "", the column is read as UTC.
	Zone string
}

// Due returns the table's due_column, if it has that option.
func (t *Table) Due() (Deadline, bool) { return t.Deadline(DueIndex) }

// DueSubstitute returns an index of the user that has the keys of the due index, in either order, or nil.
// Timers can read that one, so the due index need not store entries of its own. An index that begins with
// the due time is preferred, because a timer then need not visit each due_by value.
func (t *Table) DueSubstitute() (found *Index) {
	d, ok := t.Due()
	if !ok {
		return nil
	}
	isLike := func(a, b IndexKey) bool { return a.Column == b.Column && !a.Desc && !a.NullsFirst }
	swapped := slices.Clone(d.Index.Keys)
	slices.Reverse(swapped)
	for i := range t.Indexes {
		switch x := &t.Indexes[i]; {
		case x.Purpose != UserIndex || x.State != IndexReady || x.Unique || x.Inverted || x.Predicate != "":
		case slices.EqualFunc(x.Keys, d.Index.Keys, isLike):
			return x
		// A query cannot skip from one due_by value to the next in slices of another time.
		case found == nil && slices.EqualFunc(x.Keys, swapped, isLike) && (!t.Sliced() || t.Time == d.Column):
			found = x
		}
	}
	return found
}

// dueIndexFromRewrite returns the due index if the transaction that last rewrote the table has also built
// that index, and otherwise nil. The release of level 13 gave such an index no entries for the rewritten rows.
func (t *Table) dueIndexFromRewrite() *Index {
	for i := range t.Indexes {
		// Storages and indexes take their IDs from one counter.
		if x := &t.Indexes[i]; x.Purpose == DueIndex && x.State == IndexReady && t.Storage() != t.ID && x.ID > t.Storage() && x.Since <= t.Since {
			return x
		}
	}
	return nil
}

// TTL returns the table's ttl_column, if it has that option.
func (t *Table) TTL() (Deadline, bool) { return t.Deadline(TTLIndex) }

// Deadline returns the column of the option that p stands for, if the table has that option.
func (t *Table) Deadline(p IndexPurpose) (Deadline, bool) {
	for i := range t.Indexes {
		if x := &t.Indexes[i]; x.Purpose == p {
			d := Deadline{Index: x, Column: x.Keys[0].Column, By: -1, Unit: x.Unit, Zone: t.zoneOf(x.Keys[0].Column)}
			if len(x.Keys) > 1 {
				d.By = x.Keys[1].Column
			}
			return d, true
		}
	}
	return Deadline{}, false
}

// unixTo2000 is the number of µs from the Unix epoch to 2000-01-01 UTC, the origin of timestamps.
const unixTo2000 = 946_684_800_000_000

// Reached returns the greatest value of the column whose time has come at an instant, which is
// given in µs since the Unix epoch and must be between the years 1970 and 2262.
func (d Deadline) Reached(unixMicros int64) int64 {
	if d.Unit != 0 {
		return unixMicros * 1000 / d.Unit
	}
	if d.Zone != "" {
		zone, _ := LoadZone(d.Zone)
		unixMicros = WallClock(time.UnixMicro(unixMicros), zone).UnixMicro()
	}
	return unixMicros - unixTo2000
}

// UnixMicros returns the first µs since the Unix epoch at which a value of the column is reached.
// The result is 0 for values before the epoch, and math.MaxInt64 for those that would overflow.
func (d Deadline) UnixMicros(value int64) int64 {
	switch {
	case d.Unit == 0 && value > math.MaxInt64-2*unixTo2000: // which leaves room for a zone's offset
		return math.MaxInt64
	case d.Zone != "" && value > -unixTo2000:
		zone, _ := LoadZone(d.Zone)
		return max(instantOf(time.UnixMicro(value+unixTo2000), zone).UnixMicro(), 0)
	case d.Unit == 0:
		return max(value+unixTo2000, 0)
	case value <= 0:
		return 0
	case d.Unit == 1:
		return (value-1)/1000 + 1
	case value > math.MaxInt64/(d.Unit/1000):
		return math.MaxInt64
	}
	return value * (d.Unit / 1000)
}

// UnitName returns the unit as the options due_unit and ttl_unit spell it, or "" for none.
func (d Deadline) UnitName() string {
	return map[int64]string{1e9: "s", 1e6: "ms", 1e3: "us", 1: "ns"}[d.Unit]
}

// validPurpose reports whether x, whose keys are in range, has the shape that its purpose requires.
func (t *Table) validPurpose(x *Index) bool {
	if x.Purpose == UserIndex {
		return x.Unit == 0
	}
	maxKeys := map[IndexPurpose]int{DueIndex: 2, TTLIndex: 1}[x.Purpose]
	d, _ := t.Deadline(x.Purpose)
	if d.Index != x || len(x.Keys) > maxKeys || x.Unique || x.Predicate != "" {
		return false
	}
	for _, k := range x.Keys {
		if k.Column < 0 || k.Desc || k.NullsFirst {
			return false
		}
	}
	switch t.Columns[d.Column].Type.ID {
	case types.Timestamp, types.Timestamptz:
		return d.Unit == 0
	case types.Int4, types.Int8:
		return d.UnitName() != ""
	default:
		return false
	}
}
