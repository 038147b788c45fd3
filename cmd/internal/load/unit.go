package load

import (
	"math/bits"
	"regexp"
	"strings"
	"time"

	"github.com/dejaq/fasti/server/protocol/literal"
)

// This file decides whether the numbers of a column are times, and in which unit. All numbers in a
// column of one file get the same unit, because a single cell is poor evidence: 2678400000 is a
// day of 2054 in seconds, and a day of 1970 in milliseconds.

var (
	timeName = regexp.MustCompile(`(^|[_.@])(t|ts|time|date|datetime|stamp|tstamp|created|updated|modified|(event|log|start|end|sample|record)time)` +
		`(_[(\[]?(s|ms|us|ns|secs?|seconds|millis|milliseconds|micros|microseconds|nanos?|nanoseconds|utc|gmt)[)\]]?)?$|_at$|ed_on$|time_?stamp|epoch|unix`)
	durationName = regexp.MustCompile(`(^|_)(boot|cpu|duration|elapsed|exec|execution|gc|idle|latency|monotonic|query|real|response|run|sys|system|total|up|user|wait|wall)_`)
	camelHump    = regexp.MustCompile(`([a-z])([A-Z])`)
)

func snakeCase(name string) string { return normalizeName(camelHump.ReplaceAllString(name, "${1}_$2")) }

// suggestsTime reports whether a column's name says that its numbers are points in time.
func suggestsTime(name string) bool {
	name = snakeCase(name)
	return timeName.MatchString(name) && !durationName.MatchString(name)
}

// unitInName returns the unit in a name such as time_ms, epochMillis or "Time (ms)", or 0.
func unitInName(name string) time.Duration {
	name = strings.TrimRight(snakeCase(name), ")]")
	switch name[strings.LastIndexAny(name, "_-.([")+1:] {
	case "s", "sec", "secs", "seconds":
		return time.Second
	case "ms", "msec", "milli", "millis", "milliseconds":
		return time.Millisecond
	case "us", "μs", "usec", "micro", "micros", "microseconds":
		return time.Microsecond
	case "ns", "nsec", "nano", "nanos", "nanoseconds":
		return time.Nanosecond
	}
	return 0
}

// traitOfUnit returns the trait of Unix times in a unit, or 0 if Unix times do not have that unit.
func traitOfUnit(unit time.Duration) traits {
	switch unit {
	case time.Second:
		return inSeconds
	case time.Millisecond:
		return inMillis
	case time.Microsecond:
		return inMicros
	case time.Nanosecond:
		return inNanos
	default:
		return 0
	}
}

func (v *value) timeTraitsOfNumber() traits {
	number := v.point
	if number == nil {
		number = v.comma
	}
	epoch := traitOfUnit(literal.EpochUnit(number))
	switch _, isDate := literal.FromDigits(number); {
	case isDate && epoch != 0:
		return isDigitDate | hasClock | epoch
	case isDate && len(number) > len("20060102"):
		return isDigitDate | isOnlyDigitDate | hasClock
	case isDate:
		return isDigitDate | isOnlyDigitDate
	case epoch != 0:
		return isNoDigitDate | epoch
	case len(number) >= 5 && literal.CountDigits(number) == 5 && number[0] >= '2' && number[0] <= '5': // 1954 to 2064
		return isNoDigitDate | isSerialDate
	case len(number) == 6 && literal.CountDigits(number) == 6:
		return isNoDigitDate | isOtherNumber | hasSixDigits
	}
	return isNoDigitDate | isOtherNumber
}

// numbersAreTimes reports whether the numbers in a column of a new table stand for times.
func (p *planner) numbersAreTimes(inputs []input) bool {
	for _, in := range inputs {
		switch {
		case !in.seen.has(isNumber):
		case !in.mayBeTime:
			return false
		case in.namedUnit != 0 && in.namedUnit != p.Epoch && !in.seen.has(traitOfUnit(in.namedUnit)):
			return false // a duration, such as 130000000 in request_time_ns
		case p.Epoch == 0 && in.seen.has(isSerialDate|isOtherNumber):
			return false
		}
	}
	return true
}

// quotedAreTimes reports whether numbers in JSON strings are Unix times, as systemd's journal and OTLP write
// them. They would load as text, so any doubt leaves them that.
func (p *planner) quotedAreTimes(seen traits, inputs []input) bool {
	return bits.OnesCount64(uint64(seen&isEpoch)) == 1 && !seen.has(isDigitDate|isSerialDate|isOtherNumber) && p.numbersAreTimes(inputs)
}

// chooseUnit returns the unit of the numbers in a column of times, or 0 if there are no numbers.
func (p *planner) chooseUnit(in input) (time.Duration, error) {
	const flags = "use --epoch s, ms, us, ns, excel or digits"
	// Some Unix times spell a date by chance. If most numbers do, the others are probably bad cells.
	isMostlyDigits := in.seen.has(isDigitDate) && (!in.seen.has(isNoDigitDate) || 2*in.digitDates > in.typedCells)
	switch {
	case !in.seen.has(isNumber):
		return 0, nil
	case in.seen.has(hasSixDigits) && (p.Epoch == 0 || p.Epoch == literal.DateDigits):
		if p.DateOrder == "" || p.FirstYear == 0 {
			return 0, in.errorAt(hasSixDigits, "is a number whose unit of time is unknown; "+flags+", or --date-order and --first-year if it spells a date")
		}
		return literal.DateDigits, nil
	case p.Epoch == 0 && in.seen.has(isSerialDate|isOtherNumber):
		return 0, in.errorAt(isSerialDate|isOtherNumber, "is a number whose unit of time is unknown; "+flags)
	case in.seen.has(traitOfUnit(in.namedUnit)):
		return in.namedUnit, nil
	case p.Epoch != 0:
		return p.Epoch, nil
	case in.namedUnit != 0:
		return 0, in.errorAt(isNumber, "is an unlikely time in the unit that the column's name has; "+flags)
	case isMostlyDigits && in.seen.has(isNoDigitDate):
		return 0, in.errorAt(isNoDigitDate, "does not spell a date, as %s does; correct it, or "+flags, in.describe(isDigitDate))
	case isMostlyDigits && in.seen.has(inSeconds):
		return 0, in.undecided(inSeconds, "it could be a date with an hour, or a Unix time",
			p.timeReading(in, inSeconds, "--epoch digits", rule{unit: literal.DateDigits}), p.timeReading(in, inSeconds, "--epoch s", rule{unit: time.Second}))
	case isMostlyDigits: // as milliseconds, twelve such digits would all be in 1976
		return literal.DateDigits, nil
	}
	// The first Unix time proposes the unit, and all other numbers must agree with it.
	unit := time.Second
	for unit > time.Nanosecond && !in.example(isEpoch).traits.has(traitOfUnit(unit)) {
		unit /= 1000
	}
	if others := (isEpoch | isOnlyDigitDate) &^ traitOfUnit(unit); in.seen.has(others) {
		return 0, in.errorAt(others, "and %s seem to have different units, but a column has only one; "+flags, in.describe(isEpoch))
	}
	return unit, nil
}
