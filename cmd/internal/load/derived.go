package load

import (
	"bytes"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"github.com/tidwall/gjson"

	"github.com/dejaq/fasti/server/protocol/literal"
	"github.com/dejaq/fasti/server/protocol/record"
)

// A file without a column of timestamps may have its time in several columns, or inside a JSON object. The
// importer then adds a column with that time, and keeps those that it comes from. Nobody has asked for that
// column, so a row whose time is in doubt gets NULL there instead of a guess or an error.
// derived_probe.go decides where the time is, and this file reads it.

// noColumn is the position of a column that a file lacks.
const noColumn = -1

var (
	// clockOfDay matches 17:24, 17:24:00.5, 17.24.00 and 5:24 PM, also with a zone.
	clockOfDay = regexp.MustCompile(`(?i)^([01]?\d|2[0-4])(:[0-5]\d(:[0-6]\d([.,]\d+)?)?|\.[0-5]\d\.[0-5]\d)([\s\x{202f}]?[ap]m)?\s?(z|utc|gmt|[+-]\d\d(:?\d\d)?)?$`)
	// clockRange matches 10:00-11:00, whose end would pass for the offset of a zone.
	clockRange = regexp.MustCompile(`^\d\d?:\d\d ?-\d\d:\d\d$`)
)

// derivation says where the added column comes from.
type derivation struct {
	name, origin string
	// column has the date, or the object.
	column int
	// clock has the time of day that belongs to the date, and meridiem, unless it is noColumn, has AM or PM.
	clock, meridiem int
	// path, unless it is empty, leads into the object instead.
	path string
}

// addedColumnError says that no rule reads the added column of a new table.
type addedColumnError struct{ error }

// derivingReader puts the added column before those of a file, whose number may grow.
type derivingReader struct {
	record.Reader
	*derivation
	row   []record.Cell
	text  []byte
	value value
	// timeless counts the rows that got NULL, and firstTimeless is the first of them.
	timeless      int64
	firstTimeless record.Position
}

func (r *derivingReader) Columns() []record.Column {
	return append([]record.Column{{Name: r.name}}, r.Reader.Columns()...)
}

func (r *derivingReader) Notes() []string {
	origin := r.origin
	if r.path != "" {
		origin = fmt.Sprintf("the time in %q", origin)
	}
	note := fmt.Sprintf("the column %q was added, with %s", r.name, origin)
	if r.timeless > 0 {
		note += fmt.Sprintf("; it is NULL in %d row(s) without a valid time, first in %s", r.timeless, r.firstTimeless)
	}
	return append(slices.Clone(r.Reader.Notes()), note)
}

func (r *derivingReader) Next() ([]record.Cell, error) {
	cells, err := r.Reader.Next()
	if err != nil {
		return nil, err
	}
	derived, ok := r.derive(cells)
	if !ok {
		derived = record.Cell{}
		r.countTimeless()
	}
	r.row = append(append(r.row[:0], derived), cells...)
	return r.row, nil
}

func (r *derivingReader) countTimeless() {
	if r.timeless++; r.timeless == 1 {
		r.firstTimeless = r.Position()
	}
}

// derive returns the time of a row, if it has a valid one.
func (r *derivingReader) derive(cells []record.Cell) (derived record.Cell, ok bool) {
	if r.path != "" {
		derived = cellOf(gjson.GetBytes(textAt(cells, r.column), r.path))
		r.value.classify(derived)
		return derived, r.value.traits.has(isTime|isEpoch|isDigitDate) || namedZone.Match(r.value.text)
	}
	clock := textAt(cells, r.clock)
	if ok = isClock(clock); ok && r.meridiem != noColumn {
		clock, ok = withMeridiem(clock, meridiemOf(textAt(cells, r.meridiem)))
	}
	r.text = appendDateAndClock(r.text[:0], textAt(cells, r.column), clock)
	derived = record.Cell{Text: r.text, Kind: record.String}
	r.value.classify(derived)
	return derived, ok && r.value.traits.has(isTime)
}

// textAt returns a cell without surrounding spaces, or nil if it is NULL.
func textAt(cells []record.Cell, i int) []byte {
	if i >= len(cells) || cells[i].Kind == record.Null {
		return nil
	}
	return bytes.TrimSpace(cells[i].Text)
}

func isClock(text []byte) bool { return clockOfDay.Match(text) && !clockRange.Match(text) }

// hourOf returns the hour of a text for which isClock holds.
func hourOf(clock []byte) (hour int) {
	for _, digit := range clock[:literal.CountDigits(clock)] {
		hour = 10*hour + int(digit-'0')
	}
	return hour
}

// meridiemOf returns "am" or "pm" for the spellings of those, and otherwise "".
func meridiemOf(text []byte) string {
	if len(text) > maxTimeBytes {
		return ""
	}
	words := strings.FieldsFunc(normalizeName(string(text)), func(r rune) bool { return !unicode.IsLetter(r) && !unicode.IsDigit(r) })
	switch strings.Join(words, "") {
	case "a", "am", "vorm", "上午", "午前", "오전":
		return "am"
	case "p", "pm", "nachm", "下午", "午後", "오후":
		return "pm"
	}
	return ""
}

// withMeridiem inserts "am" or "pm" into a time of day. It fails if the two contradict each other, or if
// the meridiem is needed and empty.
func withMeridiem(clock []byte, meridiem string) (_ []byte, ok bool) {
	suffix := bytes.TrimLeft(clock, "0123456789:.,")
	switch hour := hourOf(clock); {
	case bytes.ContainsAny(suffix, "aApP"): // it has its own
		return clock, true
	case hour > 12:
		return clock, meridiem != "am"
	case hour == 0 && meridiem == "":
		return clock, true
	}
	return slices.Concat(clock[:len(clock)-len(suffix)], []byte(meridiem), suffix), meridiem != ""
}

// cellOf returns a string or a number of JSON, and NULL for anything else.
func cellOf(v gjson.Result) record.Cell {
	switch v.Type {
	case gjson.String:
		return record.Cell{Text: []byte(v.Str), Kind: record.String}
	case gjson.Number:
		return record.Cell{Text: []byte(v.Raw), Kind: record.Number}
	default:
		return record.Cell{}
	}
}

// appendDateAndClock joins the two in a form that literal.ParseTime reads.
func appendDateAndClock(dst, date, clock []byte) []byte {
	if len(date) == len("20240131") && literal.CountDigits(date) == len(date) {
		dst = fmt.Appendf(dst, "%s-%s-%s ", date[:4], date[4:6], date[6:])
	} else {
		dst = append(append(dst, date...), ' ')
	}
	if bytes.IndexByte(clock, ':') < 0 {
		clock = bytes.Replace(clock, []byte("."), []byte(":"), 2)
	}
	return append(dst, clock...)
}
