package load

import (
	"encoding/json"
	"errors"
	"regexp"
	"time"

	"github.com/dejaq/fasti/server/protocol/literal"
	"github.com/dejaq/fasti/server/protocol/record"
)

const copyNull = `\N`

// noRowHint ends the message about a word among numbers or times.
const noRowHint = "; if the line is no row, use --header-line, --unit-rows or --skip-last"

// appendCell appends a cell that is not NULL in the text format of COPY. Unless the rule is for
// text, v is the classified cell. An error completes a sentence that starts with the cell.
func (o *Options) appendCell(dst []byte, cell record.Cell, v *value, r *rule) ([]byte, error) {
	switch {
	case r.kind == asText:
		return appendEscaped(dst, cell.Text)
	case r.kind == asJSON && (cell.Kind == record.String || cell.Kind == record.Number && v.traits.has(isNonFinite)):
		return appendEscaped(dst, record.AppendJSONString(nil, cell.Text))
	case r.kind == asJSON && len(cell.Text) > 0 && (!v.traits.has(isMissing) || json.Valid(cell.Text)):
		return appendEscaped(dst, cell.Text)
	case r.kind == asOther && (!v.traits.has(isMissing) || r.keepsWords):
		return appendEscaped(dst, cell.Text)
	case v.traits.has(isMissing):
		return append(dst, copyNull...), nil
	case v.traits.has(isNonFinite):
		return append(dst, v.text...), nil
	case v.traits.has(isTime) && r.kind.isTime():
		return o.appendTime(dst, v, r)
	case r.kind.isTime() && (rareDate.Match(v.text) || r.kind == asTimestampTZ && namedZone.Match(v.text)):
		return appendEscaped(dst, v.text)
	case r.kind.isTime() && yearAndMonth.Match(v.text):
		return append(append(dst, v.text...), "-01"...), nil
	case !v.traits.has(isNumber) && r.kind.isTime():
		return nil, errors.New("is not a valid date or time; correct it, or read it as NULL with --null" + noRowHint)
	case !v.traits.has(isNumber | isAmount):
		return nil, errors.New("is not a number; correct it, or read it as NULL with --null" + noRowHint)
	}
	number := v.point
	if r.mark == ',' {
		number = v.comma
	}
	switch {
	case number == nil:
		return nil, errors.New("does not have the decimal mark that --decimal names")
	case r.kind.isTime():
		return o.appendEpoch(dst, number, r)
	case r.kind == asInteger && v.traits.has(hasFraction|hasLonePoint|hasLoneComma):
		var ok bool
		if number, ok = literal.Integer(number); !ok {
			return nil, errors.New("is not a whole number")
		}
	}
	return append(dst, number...), nil
}

// The server reads these forms of times, in which the order of the fields is beyond doubt.
var (
	rareDate  = regexp.MustCompile(`^(\d{4}-\d\d-\d\d.* BC|\d{5,7}-\d\d-\d\d.*)$`)
	namedZone = regexp.MustCompile(`^\d{4}-\d\d-\d\d[ T][\d:.]+ [A-Za-z]+/[A-Za-z_/-]+$`)
)

// yearAndMonth does not make a column a date by itself, because 2011-12 may also be a season.
var yearAndMonth = regexp.MustCompile(`^\d{4}-(0[1-9]|1[0-2])$`)

func (o *Options) appendTime(dst []byte, v *value, r *rule) ([]byte, error) {
	if v.time.IsISO && r.kind != asDate {
		return append(dst, v.text...), nil
	}
	if v.time.Abbreviation != "" && (o.Zone == nil || !v.time.ReadAbbreviation(o.Zone)) {
		return nil, errors.New("has an abbreviation that the zone of --timezone does not use at that time")
	}
	t, ok := v.time.Resolve(r.order, o.FirstYear)
	if !ok {
		return nil, errors.New("is not a valid date in the order " + string(r.order))
	}
	if r.kind == asDate { // the day as it is written, whatever the offset
		return o.appendResolved(dst, t.Add(time.Duration(v.time.Offset)*time.Second), false, r)
	}
	return o.appendResolved(dst, t, v.time.HasOffset, r)
}

func (o *Options) appendEpoch(dst, number []byte, r *rule) ([]byte, error) {
	if r.unit == literal.DateDigits {
		t, ok := literal.FromDigits(number)
		if !ok && o.DateOrder != "" && o.FirstYear != 0 {
			t, ok = literal.FromSixDigits(number, o.DateOrder, o.FirstYear)
		}
		if !ok {
			return nil, errors.New("does not spell a date, as 20240131 and 202401312359 do")
		}
		return o.appendResolved(dst, t, false, r)
	}
	t, ok := literal.FromEpoch(number, r.unit)
	if !ok {
		return nil, errors.New("is out of range in the column's unit of time")
	}
	return o.appendResolved(dst, t, r.unit != literal.SpreadsheetDays, r)
}

// appendResolved appends t, which is an instant if isInstant is set, and otherwise a wall clock time.
func (o *Options) appendResolved(dst []byte, t time.Time, isInstant bool, r *rule) ([]byte, error) {
	if isInstant && r.kind == asTimestampTZ {
		return literal.AppendTime(dst, t, literal.TimestampTZLayout), nil
	}
	if isInstant && o.Zone != nil {
		t = t.In(o.Zone)
	}
	if r.kind != asDate {
		return literal.AppendTime(dst, t, literal.TimestampLayout), nil
	}
	if hour, minute, second := t.Clock(); hour+minute+second+t.Nanosecond() != 0 {
		return nil, errors.New("has a time of day, which the column's type date would lose")
	}
	return literal.AppendTime(dst, t, literal.DateLayout), nil
}

func appendEscaped(dst, text []byte) ([]byte, error) {
	for _, c := range text {
		switch c {
		case 0:
			return nil, errors.New("has a zero byte, which text cannot hold")
		case '\\':
			dst = append(dst, `\\`...)
		case '\t':
			dst = append(dst, `\t`...)
		case '\n':
			dst = append(dst, `\n`...)
		case '\r':
			dst = append(dst, `\r`...)
		default:
			dst = append(dst, c)
		}
	}
	return dst, nil
}
