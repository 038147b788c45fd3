package settings

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/dejaq/fasti/internal/optimization"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/policy"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/value"
	"github.com/dejaq/fasti/sql/value/charset"
)

// The checks of settingList: each returns the value as SHOW prints it.

// Unknown returns the error for a parameter that does not exist.
func Unknown(name string) error {
	return sqlerr.New(sqlerr.UndefinedObject, "unrecognized configuration parameter %q", name)
}

// Invalid returns the error for a value that a parameter does not accept.
func Invalid(name, text string) *sqlerr.Error {
	return sqlerr.New(sqlerr.InvalidParameterValue, "invalid value for parameter %q: %q", name, text)
}

// only accepts the one value that Fasti can honour, however it is spelt.
func only(name, want string) func(string) (string, error) {
	return func(text string) (string, error) {
		got := strings.ToLower(text)
		if b, ok := parseBool(text); ok && (want == "on" || want == "off") {
			got = OnOff(b)
		}
		if got != want {
			return "", sqlerr.NotSupported("setting parameter %q to %q", name, text)
		}
		return want, nil
	}
}

func enum(name string, values ...string) func(string) (string, error) {
	return func(text string) (string, error) {
		for _, v := range values {
			if strings.EqualFold(text, v) {
				return v, nil
			}
		}
		return "", Invalid(name, text).WithHint("Available values: %s.", strings.Join(values, ", "))
	}
}

func boolean(name string) func(string) (string, error) {
	return func(text string) (string, error) {
		b, ok := parseBool(text)
		if !ok {
			return "", sqlerr.New(sqlerr.InvalidParameterValue, "parameter %q requires a Boolean value", name)
		}
		return OnOff(b), nil
	}
}

// parseBool accepts PostgreSQL's spellings and their unique prefixes.
func parseBool(text string) (value, ok bool) {
	t := strings.ToLower(text)
	prefix := func(word string, least int) bool { return len(t) >= least && strings.HasPrefix(word, t) }
	switch {
	case t == "1", prefix("true", 1), prefix("yes", 1), prefix("on", 2):
		return true, true
	case t == "0", prefix("false", 1), prefix("no", 1), prefix("off", 2):
		return false, true
	}
	return false, false
}

// OnOff returns a Boolean as SHOW prints it.
func OnOff(b bool) string {
	if b {
		return "on"
	}
	return "off"
}

// integer accepts what PostgreSQL's parse_int does: decimal, 0x and 0 octal
// numbers, and fractions, which are rounded.
func integer(name string, lo, hi int64) func(string) (string, error) {
	return func(text string) (string, error) {
		number, unit, err := split(text)
		switch {
		case err != nil || unit != "":
			return "", Invalid(name, text)
		case math.Abs(number) > math.MaxInt32:
			return "", Invalid(name, text).WithHint("Value exceeds integer range.")
		}
		n := int64(math.RoundToEven(number))
		if n < lo || n > hi {
			return "", sqlerr.New(sqlerr.InvalidParameterValue,
				"%d is outside the valid range for parameter %q (%d .. %d)", n, name, lo, hi)
		}
		return strconv.FormatInt(n, 10), nil
	}
}

// split cuts a number from its unit.
func split(text string) (number float64, unit string, err error) {
	text = strings.TrimSpace(text)
	// Most values are a whole number with a unit. Each failed attempt below allocates an error.
	digits := strings.TrimRight(text, "kMGTBmsinh")
	if n, err := strconv.ParseInt(digits, 0, 64); err == nil && !strings.ContainsAny(digits, "_xX") {
		return float64(n), text[len(digits):], nil
	}
	for i := len(text); i > 0; i-- {
		// The longest head that is a number, as strtol and strtod find it.
		head := text[:i]
		if strings.ContainsAny(head, "_pPnN") { // Go's numbers, and not C's
			continue
		}
		if n, err := strconv.ParseInt(head, 0, 64); err == nil {
			return float64(n), strings.TrimSpace(text[i:]), nil
		}
		if n, err := strconv.ParseFloat(head, 64); err == nil {
			return n, strings.TrimSpace(text[i:]), nil
		}
	}
	return 0, "", strconv.ErrSyntax
}

// timeUnits are the units of durations in ms, the largest first.
var timeUnits = []struct {
	name string
	ms   float64
}{{"d", 86400000}, {"h", 3600000}, {"min", 60000}, {"s", 1000}, {"ms", 1}, {"us", 1e-3}}

// errUnit: a number has a unit that is none of its kind's.
var errUnit = errors.New("no such unit")

// parseMilliseconds reads a duration, in ms when it has no unit.
func parseMilliseconds(text string) (int64, error) {
	n, unit, err := split(text)
	if err != nil || unit == "" {
		return int64(math.RoundToEven(n)), err
	}
	for _, u := range timeUnits {
		if u.name == unit {
			return int64(math.RoundToEven(n * u.ms)), nil
		}
	}
	return 0, errUnit
}

func milliseconds(name string) func(string) (string, error) { return millisecondsFrom(name, 0) }

// millisecondsFrom checks a duration of at least least milliseconds.
func millisecondsFrom(name string, least int64) func(string) (string, error) {
	return func(text string) (string, error) {
		ms, err := parseMilliseconds(text)
		switch {
		case errors.Is(err, errUnit):
			return "", Invalid(name, text).WithHint(`Valid units for this parameter are "us", "ms", "s", "min", "h", and "d".`)
		case err != nil:
			return "", Invalid(name, text)
		case ms > math.MaxInt32 || ms < -math.MaxInt32:
			return "", Invalid(name, text).WithHint("Value exceeds integer range.")
		case ms < least:
			return "", sqlerr.New(sqlerr.InvalidParameterValue,
				"%d ms is outside the valid range for parameter %q (%d ms .. %d ms)", ms, name, least, math.MaxInt32)
		case ms < 0:
			return strconv.FormatInt(ms, 10), nil
		}
		return formatMilliseconds(ms), nil
	}
}

// formatMilliseconds writes a duration that is not negative with the largest unit that is exact.
func formatMilliseconds(ms int64) string {
	for _, u := range timeUnits {
		if unit := int64(u.ms); ms != 0 && unit != 0 && ms%unit == 0 {
			return strconv.FormatInt(ms/unit, 10) + u.name
		}
	}
	return "0"
}

// The parameters whose values are periods.
const keepDroppedName, defaultGCTTLName = "fasti.keep_dropped", "fasti.default_gc_ttl"

// period checks a duration that is written as an interval, as the options of tables are: '1h' or '1 hour'.
func period(name string) func(string) (string, error) {
	return func(text string) (string, error) {
		if policy.CheckUnit(name, text) != nil {
			return "", errNoPeriod(name, text)
		}
		return parsePeriod(name, text)
	}
}

func errNoPeriod(name, text string) error {
	return Invalid(name, text).WithHint("Write an interval, such as '1 hour'.")
}

// parsePeriod returns an interval as SHOW prints a duration. A month has 30 days, and a bare number means seconds.
func parsePeriod(name, text string) (string, error) {
	d, err := value.Parse(types.Of(types.Interval), text, value.Default())
	if err != nil {
		return "", errNoPeriod(name, text)
	}
	const day, maxMilliseconds = 86400e3, 100 * 366 * 86400e3
	iv := vector.IntervalOf(d.W)
	ms := (float64(iv.Months)*30+float64(iv.Days))*day + float64(iv.Micros)/1e3
	if ms < 0 || ms > maxMilliseconds {
		return "", Invalid(name, text).WithHint("The interval must be between 0 and 100 years.")
	}
	return formatMilliseconds(int64(math.Ceil(ms))), nil
}

// sizeUnits are the units of memory in bytes, the largest first.
var sizeUnits = []struct {
	name  string
	bytes float64
}{{"TB", 1 << 40}, {"GB", 1 << 30}, {"MB", 1 << 20}, {"kB", 1 << 10}, {"B", 1}}

// parseSize reads a number of bytes, in kB when it has no unit.
func parseSize(text string) (int64, error) {
	n, unit, err := split(text)
	if err != nil {
		return 0, err
	}
	if unit == "" {
		unit = "kB"
	}
	for _, u := range sizeUnits {
		if u.name == unit {
			return int64(n * u.bytes), nil
		}
	}
	return 0, errUnit
}

func size(name string) func(string) (string, error) {
	return func(text string) (string, error) {
		b, err := parseSize(text)
		switch {
		case errors.Is(err, errUnit):
			return "", Invalid(name, text).WithHint(`Valid units for this parameter are "B", "kB", "MB", "GB", and "TB".`)
		case err != nil:
			return "", Invalid(name, text)
		case b < 64<<10 || b > 1<<50:
			return "", sqlerr.New(sqlerr.InvalidParameterValue,
				"%d B is outside the valid range for parameter %q (64 kB .. 1024 TB)", b, name)
		}
		for _, u := range sizeUnits {
			if b%int64(u.bytes) == 0 {
				return strconv.FormatInt(b/int64(u.bytes), 10) + u.name, nil
			}
		}
		return text, nil
	}
}

// unlimited is size, or -1.
func unlimited(name string) func(string) (string, error) {
	bounded := size(name)
	return func(text string) (string, error) {
		if strings.TrimSpace(text) == "-1" {
			return "-1", nil
		}
		return bounded(text)
	}
}

const optimizationsOffName = "fasti.optimizations_off"

// optimizations accepts a list of the optimizations of a session.
func optimizations(text string) (string, error) {
	if _, err := optimization.Parse(text, false); err != nil {
		return "", Invalid(optimizationsOffName, text).WithDetail("%v.", err).
			WithHint("The view fasti.optimizations lists the names. Only --caches-off turns off a cache.")
	}
	return text, nil
}

// identifiers accepts a list of names.
func identifiers(text string) (string, error) {
	if _, ok := splitIdentifiers(text); !ok {
		return "", Invalid("search_path", text).WithDetail("List syntax is invalid.")
	}
	return text, nil
}

// splitIdentifiers cuts a list of names at its commas: names in double quotes as
// they are, others in lower case. ok is false for what is no list.
func splitIdentifiers(text string) (names []string, ok bool) {
	text = strings.TrimSpace(text)
	if text == "" {
		return nil, true
	}
	for {
		var name string
		if text != "" && text[0] == '"' {
			i := 1
			for ; i < len(text); i++ {
				if text[i] == '"' {
					if i+1 == len(text) || text[i+1] != '"' {
						break
					}
					i++
				}
				name += text[i : i+1]
			}
			if i >= len(text) {
				return nil, false
			}
			text = text[i+1:]
		} else {
			i := strings.IndexAny(text, ", \t\n")
			if i < 0 {
				i = len(text)
			}
			if i == 0 {
				return nil, false
			}
			name, text = strings.ToLower(text[:i]), text[i:]
		}
		names = append(names, name)
		if text = strings.TrimSpace(text); text == "" {
			return names, true
		}
		if text[0] != ',' {
			return nil, false
		}
		text = strings.TrimSpace(text[1:])
	}
}

// ascii writes each byte that is not printable ASCII in hexadecimal.
func ascii(text string) (string, error) {
	var b []byte
	for _, c := range []byte(text) {
		if c < ' ' || c > '~' {
			b = fmt.Appendf(b, `\x%02x`, c)
		} else {
			b = append(b, c)
		}
	}
	return string(b), nil
}

func encoding(text string) (string, error) {
	name, ok := charset.Name(text)
	if !ok {
		return "", Invalid("client_encoding", text)
	}
	_, err := charset.Lookup(name)
	return name, err
}

// Isolation checks the name of an isolation level and returns it in lower case.
func Isolation(text string) (string, error) {
	switch t := strings.ToLower(text); t {
	case "read uncommitted", "read committed", "repeatable read", "serializable":
		return t, nil // READ UNCOMMITTED keeps its name and behaves as READ COMMITTED
	}
	return "", Invalid("default_transaction_isolation", text).
		WithHint("Available values: serializable, repeatable read, read committed, read uncommitted.")
}

// dateStyle accepts an output style and an input order, in any order, and returns
// "style, order" with nothing for what the text does not say.
func dateStyle(text string) (string, error) {
	style, order := "", ""
	conflict, rest := false, false // rest: DEFAULT for what is not said
	say := func(what *string, said string) {
		conflict = conflict || *what != "" && *what != said
		*what = said
	}
	for _, word := range strings.Split(text, ",") {
		word = strings.TrimSpace(word)
		switch w := strings.ToUpper(word); {
		case w == "" && strings.TrimSpace(text) == "":
		case w == "ISO" || w == "SQL":
			say(&style, w)
		case strings.HasPrefix(w, "POSTGRES"):
			say(&style, value.Postgres.String())
		case w == "GERMAN":
			say(&style, value.German.String())
		case slices.Contains([]string{"MDY", "US", "NONEURO", "NONEUROPEAN"}, w):
			say(&order, "MDY")
		case slices.Contains([]string{"DMY", "EURO", "EUROPEAN"}, w):
			say(&order, "DMY")
		case w == "YMD":
			say(&order, w)
		case w == "DEFAULT":
			rest = true
		default:
			return "", Invalid("DateStyle", text).WithDetail(`Unrecognized key word: "%s".`, word)
		}
	}
	if conflict {
		return "", Invalid("DateStyle", text).WithDetail(`Conflicting "DateStyle" specifications.`)
	}
	if style == value.German.String() {
		order = cmp.Or(order, "DMY")
	}
	if rest {
		style, order = cmp.Or(style, value.ISO.String()), cmp.Or(order, "MDY")
	}
	return style + ", " + order, nil
}

// completed fills what a checked DateStyle does not say from the one of before.
func completed(dateStyle, before string) string {
	style, order, _ := strings.Cut(dateStyle, ", ")
	oldStyle, oldOrder, _ := strings.Cut(before, ", ")
	return cmp.Or(style, oldStyle) + ", " + cmp.Or(order, oldOrder)
}

// timeZone accepts a name, a POSIX zone, or a number of hours east of Greenwich.
func timeZone(zones *value.Zones) func(string) (string, error) {
	return func(text string) (string, error) {
		if hours, err := strconv.ParseFloat(text, 64); err == nil {
			if math.IsNaN(hours) || math.Abs(hours) >= 168 {
				return "", Invalid("TimeZone", text).WithDetail("UTC timezone offset is out of range.")
			}
			text = value.FixedZone(int(hours * 3600)).String()
		}
		zone, ok := zones.Load(text)
		if !ok {
			return "", Invalid("TimeZone", text)
		}
		return zone.String(), nil
	}
}
