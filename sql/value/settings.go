package value

import (
	"time"

	"github.com/dejaq/fasti/sql/value/json"
)

// Settings are the session's choices that change the text of values. The zero
// value is not valid; use Default.
type Settings struct {
	// Zone is TimeZone: how timestamptz is printed, and read without an offset.
	Zone *time.Location
	// DateStyle is the setting's output style, DateOrder its order of input: "MDY",
	// "DMY" or "YMD". Styles other than ISO print by the order too.
	DateStyle DateStyle
	DateOrder string
	// IntervalStyle is "postgres", "postgres_verbose", "sql_standard" or
	// "iso_8601".
	IntervalStyle string
	// ExtraFloatDigits is -15..3; above 0 floats print shortest-exact.
	ExtraFloatDigits int
	// ByteaEscape prints bytea in the escape format instead of hex.
	ByteaEscape bool
	// Restoring accepts an interval of -2⁶³ µs, which PostgreSQL 15 prints but does not read.
	Restoring bool
	// Zones finds the time zones named in values; nil loads them uncached.
	Zones *Zones
	// Now is what the words now, today, tomorrow and yesterday in dates and
	// timestamps mean: the start of the transaction. The zero time refuses them.
	Now time.Time
	// Names finds the objects that the reg types name; nil knows the built-in
	// types only.
	Names Names
	// Progress is asked by work on long arrays and json, and its error ends it; nil for
	// nobody. Functions that return no error give a part of the value then, which is for
	// nobody: who sets Progress remembers that it gave an error.
	Progress json.Progress
}

// arrayStep is after how many elements of an array Progress is asked, a power of two.
const arrayStep = 1 << 14

// each asks Progress at every arrayStep-th element of an array; held is the memory taken so
// far, in bytes.
func (s *Settings) each(element, held int) error {
	if element&(arrayStep-1) != arrayStep-1 || s.progress() == nil {
		return nil
	}
	return s.Progress(held)
}

// progress returns Progress; s may be nil, for values that do not depend on settings.
func (s *Settings) progress() json.Progress {
	if s == nil {
		return nil
	}
	return s.Progress
}

// Default returns PostgreSQL's defaults with the time zone UTC.
func Default() *Settings {
	return &Settings{Zone: time.UTC, DateOrder: "MDY", IntervalStyle: "postgres", ExtraFloatDigits: 1}
}

// IsUTC reports whether the time zone has the offset 0 at all times.
func (s *Settings) IsUTC() bool {
	offset, from, to := bounds(s.Zone, 0)
	return offset == 0 && from == minUnix && to == maxUnix
}
