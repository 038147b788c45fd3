package value

import (
	"slices"
	"strconv"
	"time"

	"github.com/dejaq/fasti/kv/column/vector"
)

// DateStyle is how dates and timestamps are printed (manual 8.5.2).
type DateStyle uint8

// The styles of PostgreSQL. ISO is the default, and the only one with functions of
// its own for columns of values.
const (
	ISO      DateStyle = iota // 2024-02-29 10:11:12.5+01
	SQL                       // 02/29/2024 10:11:12.5 CET
	Postgres                  // Thu Feb 29 10:11:12.5 2024 CET
	German                    // 29.02.2024 10:11:12.5 CET
)

var dateStyles = [...]string{"ISO", "SQL", "Postgres", "German"}

func (s DateStyle) String() string { return dateStyles[s] }

// DateStyleOf returns the style of a name as String gives it, ISO for other names.
func DateStyleOf(name string) DateStyle { return DateStyle(max(0, slices.Index(dateStyles[:], name))) }

// appendStyledDate writes a date in a style other than ISO. Dates of the order DMY
// print their day first.
func appendStyledDate(dst []byte, days int32, s *Settings) []byte {
	if days == vector.DateInfinity || days == vector.DateNegInfinity {
		return AppendDate(dst, days)
	}
	dst, bc := appendStyledDay(dst, int64(days), s)
	return appendEra(dst, bc)
}

func appendStyledDay(dst []byte, days int64, s *Settings) (out []byte, bc bool) {
	sep := byte('-')
	switch s.DateStyle {
	case SQL:
		sep = '/'
	case German:
		sep = '.'
	}
	y, m, d, bc := eraDate(days)
	if s.DateStyle == German || s.DateOrder == "DMY" {
		m, d = d, m
	}
	dst = append(append2(dst, m), sep)
	dst = append(append2(dst, d), sep)
	return appendYear(dst, y), bc
}

// eraDate returns a day's date with the year as it is printed, and whether it is BC.
func eraDate(days int64) (y int64, m, d int, bc bool) {
	if y, m, d = Civil(days); y <= 0 {
		return 1 - y, m, d, true
	}
	return y, m, d, false
}

// appendYear writes a year with four digits at least.
func appendYear(dst []byte, y int64) []byte {
	if y > 9999 {
		return strconv.AppendInt(dst, y, 10)
	}
	return append2(append2(dst, int(y/100)), int(y%100))
}

// appendStyledTimestamp writes a timestamp in a style other than ISO; zone is nil
// without time zone.
func appendStyledTimestamp(dst []byte, us int64, zone *time.Location, s *Settings) []byte {
	if isInfinite(us) {
		return AppendTimestamp(dst, us)
	}
	name := ""
	if zone != nil {
		var off int
		name, off = time.Unix(FloorDiv(us, Second)+epochSeconds, 0).In(zone).Zone()
		us += int64(off) * Second
	}
	day, clock := SplitTimestamp(us)
	var bc bool
	if s.DateStyle == Postgres {
		var y int64
		var m, d int
		y, m, d, bc = eraDate(day)
		month := time.Month(m).String()[:3]
		dst = append(append(dst, weekday(day).String()[:3]...), ' ')
		if s.DateOrder == "DMY" {
			dst = append(append(append2(dst, d), ' '), month...)
		} else {
			dst = append2(append(append(dst, month...), ' '), d)
		}
		dst = appendClock(append(dst, ' '), clock)
		dst = appendYear(append(dst, ' '), y)
	} else {
		dst, bc = appendStyledDay(dst, day, s)
		dst = appendClock(append(dst, ' '), clock)
	}
	if zone != nil {
		dst = append(append(dst, ' '), name[:min(len(name), 10)]...) // MAXTZLEN
	}
	return appendEra(dst, bc)
}

// weekday returns the day of the week of a day since 2000-01-01, a Saturday.
func weekday(day int64) time.Weekday { return time.Weekday(((day+6)%7 + 7) % 7) }
