package datetime

import (
	"github.com/dejaq/fasti/executor/eval/kernel"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/value"
)

// Dates, timestamps and timestamptz into each other. All are bulk: a wrong
// result in a row that does not count harms nobody. Infinities stay.

// isInf reports whether a timestamp is an infinity.
func isInf(us int64) bool { return us == vector.TimeInfinity || us == vector.TimeNegInfinity }

// dateMicros returns midnight of a date; fits is false when no timestamp holds
// it, and the result then the infinity on its side.
func dateMicros(d int32) (us int64, fits bool) {
	switch {
	case d == vector.DateInfinity:
		return vector.TimeInfinity, true
	case d == vector.DateNegInfinity:
		return vector.TimeNegInfinity, true
	case int64(d) >= value.EndTimestamp/value.Day:
		return vector.TimeInfinity, false
	}
	return int64(d) * value.Day, true
}

// inRange reports whether a timestamp is one that PostgreSQL has.
func inRange(us int64) bool {
	return us >= value.MinTimestamp && us < value.EndTimestamp || isInf(us)
}

func timestampOutOfRange() error {
	return sqlerr.New(sqlerr.DatetimeFieldOverflow, "timestamp out of range")
}

func dateOutOfRange() error {
	return sqlerr.New(sqlerr.DatetimeFieldOverflow, "date out of range for timestamp")
}

func dateToTimestamp(_ *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
	x := args[0].I32[:rows.N]
	bad := false
	for i, d := range x {
		us, fits := dateMicros(d)
		out.I64[i] = us
		bad = bad || !fits
	}
	if bad && kernel.AnyFails(out, rows, func(i int) bool { _, fits := dateMicros(x[i]); return !fits }) {
		return dateOutOfRange()
	}
	return nil
}

func dateToTimestamptz(e *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
	if err := dateToTimestamp(e, out, args, rows); err != nil {
		return err
	}
	if !localToUTC(e, out, out.I64[:rows.N], rows) {
		return dateOutOfRange()
	}
	return nil
}

// localToUTC takes wall clocks in src for times of the session's zone; false
// when a row that counts leaves the range.
func localToUTC(e *kernel.Env, out *vector.Vector, src []int64, rows vector.Rows) bool {
	z := e.SessionZone()
	bad, dst := false, out.I64[:len(src)]
	// Neighbouring rows mostly have one offset. It holds for the wall clocks in [from, to).
	var from, to, offset int64
	for i := 0; i < len(src); i += 1 + shiftWithin(dst[i+1:], src[i+1:], from, to, offset) {
		us := src[i]
		if !isInf(us) {
			if us = z.ToUTC(us); !inRange(us) {
				bad = true
			} else if !isInf(us) {
				from, to, offset = steadyClocks(z, us)
			}
		}
		dst[i] = us
	}
	return !bad || !kernel.AnyFails(out, rows, func(i int) bool { return !inRange(out.I64[i]) })
}

// shiftWithin subtracts an offset from the leading values that lie in [from, to), and returns their number. Without
// calls, its loop stays in registers.
func shiftWithin(dst, src []int64, from, to, offset int64) int {
	dst = dst[:len(src)]
	for i, us := range src {
		if us < from || us >= to {
			return i
		}
		dst[i] = us - offset
	}
	return len(src)
}

// steadyClocks returns the offset at an instant, and a range of wall clocks, perhaps empty, that all have it. The
// range keeps away from changes of the offset, and from the ends of time by more than any offset.
func steadyClocks(z *value.ZoneMemo, instant int64) (from, to, offset int64) {
	const nearChange, nearEnd = 2 * value.Day, 7 * value.Day
	from, to = z.SameOffset(instant)
	return max(from, value.MinTimestamp+nearEnd) + nearChange, min(to, value.EndTimestamp-nearEnd) - nearChange, z.ToLocal(instant) - instant
}

func timestampToTimestamptz(e *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
	if !localToUTC(e, out, args[0].I64[:rows.N], rows) {
		return timestampOutOfRange()
	}
	return nil
}

func timestamptzToTimestamp(e *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
	z := e.SessionZone()
	for i, us := range args[0].I64[:rows.N] {
		out.I64[i] = z.ToLocal(us)
	}
	return nil
}

// dayOf returns the date of a timestamp.
func dayOf(us int64) int32 {
	switch us {
	case vector.TimeInfinity:
		return vector.DateInfinity
	case vector.TimeNegInfinity:
		return vector.DateNegInfinity
	}
	day, _ := value.SplitTimestamp(us)
	return int32(day)
}

func timestampToDate(_ *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
	for i, us := range args[0].I64[:rows.N] {
		out.I32[i] = dayOf(us)
	}
	return nil
}

func timestamptzToDate(e *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
	z := e.SessionZone()
	for i, us := range args[0].I64[:rows.N] {
		out.I32[i] = dayOf(z.ToLocal(us))
	}
	return nil
}

// asTime returns the conversion of a time type to the higher one with which it
// is compared, nil when it is that: what does not fit is above all timestamps
// but infinity.
func asTime(from, to types.ID) *kernel.Conversion {
	switch {
	case from == to:
		return nil
	case from == types.Date && to == types.Timestamp:
		return dateAsTimestamp
	case from == types.Date:
		return dateAsTimestamptz
	}
	return timestampAsTimestamptz
}

var (
	dateAsTimestamp = &kernel.Conversion{
		Name: "date as timestamp", To: types.Timestamp,
		Kernel: func(_ *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
			const ordinary = 1 << 24 // dates within so many days of 2000 need no checks
			times := out.I64[:rows.N]
			for i, d := range args[0].I32[:len(times)] {
				if times[i] = int64(d) * value.Day; uint32(d+ordinary) < 2*ordinary {
					continue
				}
				us, fits := dateMicros(d)
				if !fits {
					us = vector.TimeInfinity - 1
				}
				times[i] = us
			}
			return nil
		},
	}
	dateAsTimestamptz = &kernel.Conversion{
		Name: "date as timestamptz", To: types.Timestamptz, Stable: true,
		Kernel: func(e *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
			z := e.SessionZone()
			for i, d := range args[0].I32[:rows.N] {
				us, fits := dateMicros(d)
				if fits {
					us = z.ToUTC(us)
				} else {
					us = vector.TimeInfinity - 1
				}
				out.I64[i] = us
			}
			return nil
		},
	}
	timestampAsTimestamptz = &kernel.Conversion{
		Name: "timestamp as timestamptz", To: types.Timestamptz, Stable: true,
		Kernel: func(e *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
			z := e.SessionZone()
			for i, us := range args[0].I64[:rows.N] {
				out.I64[i] = z.ToUTC(us)
			}
			return nil
		},
	}
)
