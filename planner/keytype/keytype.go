// Package keytype converts a value to the type of the key column that it is compared with.
//
// SQL compares some pairs of types without casting either side: an integer key with a bigint
// parameter, or a date with now(). A search needs the value in the key's own type. This package has the
// one table of such pairs. A value that the key's type cannot hold is no error. It gives the nearest
// keys instead, and the caller's filter decides about those.
package keytype

import (
	"math"
	"time"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
)

// family is a set of types that compare with each other.
type family uint8

const (
	alone family = iota
	integers
	floats
	texts
	times
	addresses
)

func familyOf(t types.ID) family {
	switch t {
	case types.Int2, types.Int4, types.Int8:
		return integers
	case types.Float4, types.Float8:
		return floats
	case types.Text, types.Varchar, types.Name:
		return texts
	case types.Date, types.Timestamp, types.Timestamptz:
		return times
	case types.Inet, types.Cidr:
		return addresses
	default:
		return alone
	}
}

// Comparable reports whether a key can be searched for a value of another type, or of its own.
func Comparable(key, value types.ID) bool {
	return key == value || familyOf(key) != alone && familyOf(key) == familyOf(value)
}

// IsExact reports whether every value of a comparable type is also a value of the key's type.
func IsExact(key, value types.ID) bool {
	return key == value || familyOf(key) != times && (value != types.Int8 || familyOf(key) != integers)
}

// NeedsZone reports whether the comparison of two comparable types depends on the time zone.
func NeedsZone(key, value types.ID) bool {
	return (key == types.Timestamptz) != (value == types.Timestamptz)
}

// Place says where a value lies among the keys. Keys below Lo are less than the value, and keys above Hi
// are greater. Only Lo and Hi can be equal to it.
type Place struct {
	Lo, Hi vector.Datum
	// IsExact means that Lo and Hi are the same key, which equals the value.
	IsExact bool
	// IsBetween means that no key equals the value.
	IsBetween bool
}

const day = 24 * 60 * 60 * 1_000_000 // timestamps count microseconds

// Locate returns the place of a value that is not NULL. The types must be Comparable, and zone must not
// be nil if they need one. ok is false for a time that is too far away to be converted.
func Locate(key, value types.ID, d vector.Datum, zone *time.Location) (p Place, ok bool) {
	switch {
	case key != value && familyOf(key) == times:
		return locateTime(key, value, d.I, zone)
	case (key == types.Int2 || key == types.Int4) && (d.I < math.MinInt32 || d.I > math.MaxInt32):
		// Both types are stored in 32 bits.
		nearest := vector.IntDatum(min(max(d.I, math.MinInt32), math.MaxInt32))
		return Place{Lo: nearest, Hi: nearest, IsBetween: true}, true
	}
	return Place{Lo: d, Hi: d, IsExact: true}, true
}

func locateTime(key, value types.ID, v int64, zone *time.Location) (p Place, ok bool) {
	const farthest = math.MaxInt64 / 2
	if sign := infinity(value, v); sign != 0 {
		end := vector.IntDatum(infinityOf(key, sign))
		return Place{Lo: end, Hi: end, IsExact: true}, true
	}
	if value == types.Date {
		if v < -farthest/day || v > farthest/day {
			return p, false
		}
		v *= day
	}
	if v < -farthest || v > farthest {
		return p, false
	}
	lo, hi := v, v
	if NeedsZone(key, value) {
		// Near a change of the zone's offset, a local time is ambiguous or does not exist. It is then read
		// with the offset before the change or with the one after it.
		before, after := offset(zone, v-2*day), offset(zone, v+2*day)
		if key == types.Timestamptz {
			before, after = -before, -after
		}
		lo, hi = v+min(before, after), v+max(before, after)
	}
	p.IsExact = lo == hi
	if key == types.Date {
		p.IsBetween = lo%day != 0 && hi%day != 0
		p.IsExact = p.IsExact && !p.IsBetween
		lo, hi = floorDays(lo), floorDays(hi)
	}
	p.Lo, p.Hi = vector.IntDatum(lo), vector.IntDatum(hi)
	return p, true
}

// infinity returns the sign of an infinite time, and 0 for any other.
func infinity(t types.ID, v int64) int {
	for _, sign := range [...]int{-1, 1} {
		if v == infinityOf(t, sign) {
			return sign
		}
	}
	return 0
}

func infinityOf(t types.ID, sign int) int64 {
	switch {
	case t == types.Date && sign > 0:
		return vector.DateInfinity
	case t == types.Date:
		return vector.DateNegInfinity
	case sign > 0:
		return vector.TimeInfinity
	}
	return vector.TimeNegInfinity
}

// offset returns by how many microseconds the zone's clocks are ahead of UTC at an instant.
func offset(zone *time.Location, instant int64) int64 {
	_, seconds := time.UnixMicro(instant + vector.EpochUnixMicro).In(zone).Zone()
	return int64(seconds) * 1_000_000
}

func floorDays(micros int64) int64 {
	if micros < 0 {
		micros -= day - 1
	}
	return micros / day
}
