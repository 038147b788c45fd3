package schema

import (
	"sync"
	"time"

	"github.com/dejaq/fasti/meta/types"
)

// A date or a timestamp without time zone is a reading of a wall clock. This file converts between
// such readings and instants, in the one zone that a table has for all its columns (Table.Zone).

// westernmostOffset is that of the zone whose clock is furthest behind.
const westernmostOffset = -12 * time.Hour

// zones caches the results of LoadZone by name.
var zones sync.Map

// LoadZone returns the location of a Table.Zone. For a name that this program does not know, it
// returns false and the westernmost zone, in which no row expires early.
func LoadZone(name string) (_ *time.Location, ok bool) {
	if name == "" || name == "UTC" {
		return time.UTC, true
	}
	known, _ := zones.Load(name)
	if zone, ok := known.(*time.Location); ok {
		return zone, true
	}
	zone, err := time.LoadLocation(name)
	if err != nil {
		return time.FixedZone(name, int(westernmostOffset.Seconds())), false
	}
	zones.Store(name, zone)
	return zone, true
}

// IsLocal reports whether a column holds readings of a wall clock instead of instants.
func (col *Column) IsLocal() bool { return col.Type.ID == types.Timestamp || col.Type.ID == types.Date }

// zoneOf returns the zone in which a column is compared with the clock, or "" for UTC.
func (t *Table) zoneOf(column int) string {
	if column < 0 || !t.Columns[column].IsLocal() {
		return ""
	}
	return t.Zone
}

// Present returns what the time column holds for an instant, as a time in UTC.
func (t *Table) Present(now time.Time) time.Time {
	if t.Zone == "" {
		return now.UTC()
	}
	zone, _ := LoadZone(t.zoneOf(t.Time))
	return WallClock(now, zone)
}

// EarliestPresent is Present for judging the age of rows. Local times in a zone that the table does not
// name may come from anywhere, so it returns the reading of the westernmost zone for them.
func (t *Table) EarliestPresent(now time.Time) time.Time {
	if t.Zone == "" && t.Sliced() && t.Columns[t.Time].IsLocal() {
		return now.UTC().Add(westernmostOffset)
	}
	return t.Present(now)
}

// WallClock returns the reading of a zone's clock at an instant, as a time in UTC. It never goes
// backward: an hour that the zone shows twice counts as its second pass, as in PostgreSQL, so the
// result stands still during the first.
func WallClock(now time.Time, zone *time.Location) time.Time {
	read := func(at time.Time) time.Time {
		_, offset := at.In(zone).Zone()
		return at.UTC().Add(time.Duration(offset) * time.Second)
	}
	reading := read(now)
	if _, change := now.In(zone).ZoneBounds(); change.After(now) && !read(change).After(reading) {
		return read(change).Add(-time.Microsecond)
	}
	return reading
}

// instantOf returns the first instant at which WallClock has reached a reading.
func instantOf(reading time.Time, zone *time.Location) time.Time {
	// The offset that applies is in force a day before or a day after, whatever the zone.
	before := reading.Add(-24 * time.Hour).In(zone)
	_, change := before.ZoneBounds()
	_, offset := before.Zone()
	if at := reading.Add(-time.Duration(offset) * time.Second); change.IsZero() || at.Before(change) && !WallClock(at, zone).Before(reading) {
		return at
	}
	_, offset = change.Zone()
	if at := reading.Add(-time.Duration(offset) * time.Second); at.After(change) {
		return at
	}
	return change // the clock has skipped the reading
}
