package literal

import (
	"bytes"
	"fmt"
	"time"
)

// Order is the order of the fields in a date such as 03/04/05.
type Order string

// The orders of a date's fields.
const (
	DMY Order = "dmy"
	MDY Order = "mdy"
	YMD Order = "ymd"
)

// Time is a date with an optional time of day, before the order of its fields is known.
type Time struct {
	// Year, Month and Day are in the order MDY if NeedsOrder is set.
	Year, Month, Day           int
	Hour, Minute, Second, Nano int
	// Offset is the zone's distance east of UTC in seconds.
	Offset              int
	HasClock, HasOffset bool
	// NeedsOrder means that the date has only numbers and does not start with a four-digit year.
	NeedsOrder bool
	// IsDotted means that points separate the numbers, as in 31.01.2024.
	IsDotted     bool
	HasShortYear bool
	// Abbreviation is a name such as CST that several zones have. Offset is not known until ReadAbbreviation.
	Abbreviation string
	// IsISO means that the text is exactly of the form 2024-01-31 23:59:59.
	IsISO bool
}

var (
	months   = []string{"january", "february", "march", "april", "may", "june", "july", "august", "september", "october", "november", "december"}
	weekdays = []string{"monday", "tuesday", "wednesday", "thursday", "friday", "saturday", "sunday"}
)

// ParseTime reads a date or a timestamp. Ordered checks that the date exists.
func ParseTime(s []byte) (Time, bool) {
	if t, ok := parseISO(s); ok {
		return t, true
	}
	if len(s) < 6 || len(s) > 64 {
		return Time{}, false
	}
	p := timeParser{rest: s}
	if len(s) > 8 && s[8] == 'T' && CountDigits(s) == 8 { // 20240131T235959Z
		p.basicDate()
		p.skipOne("T")
		ok := p.basicClock() && p.zone() && len(p.rest) == 0
		return p.Time, ok
	}
	if p.name(weekdays) > 0 {
		p.skipAll(", ")
	}
	start := p
	if p.date() && (len(p.rest) == 0 || p.clock() && p.zone()) && len(p.rest) == 0 {
		return p.Time, true
	}
	p = start
	ok := p.yearLast() && len(p.rest) == 0
	return p.Time, ok
}

// zoneHours has the offsets of the common abbreviations that only one offset has in the time zone database.
var zoneHours = map[string]int{
	"WET": 0, "WEST": 1, "BST": 1, "CET": 1, "CEST": 2, "EET": 2, "EEST": 3, "JST": 9, "KST": 9, "AEST": 10, "AEDT": 11, "NZST": 12, "NZDT": 13,
	"EST": -5, "EDT": -4, "MST": -7, "MDT": -6, "PDT": -7, "AKST": -9, "AKDT": -8, "HST": -10,
}

// yearLast reads what ctime and the command date print: Dec 4 04:47:44 2005, also with the day first, and
// with a zone before or after the year.
func (p *timeParser) yearLast() bool {
	p.Month = p.name(months)
	p.skipAll(" ")
	var dayDigits, yearDigits int
	if p.Day, dayDigits = p.number(2); p.Month == 0 && p.skipAll(" ") {
		p.Month = p.name(months)
	}
	if p.Month == 0 || dayDigits == 0 || !p.clock() {
		return false
	}
	p.skipAll(" ")
	// An offset may have only hours, and the year that follows must not be taken for its minutes.
	zoneEnd := bytes.IndexByte(p.rest, ' ')
	if zoneEnd > 0 && !isDigit(p.rest[0]) {
		rest := bytes.TrimLeft(p.rest[zoneEnd:], " ")
		if p.rest = p.rest[:zoneEnd]; !p.namedZone() {
			return false
		}
		p.rest = rest
	}
	p.Year, yearDigits = p.number(4)
	return yearDigits == 4 && (len(p.rest) == 0 || !p.HasOffset && p.skipAll(" ") && p.namedZone())
}

// namedZone is zone for all of the rest, which may also be an abbreviation.
func (p *timeParser) namedZone() bool {
	name := p.rest
	if p.zone() && len(p.rest) == 0 {
		return true
	}
	if len(name) < 3 || len(name) > 5 || bytes.ContainsFunc(name, func(r rune) bool { return r < 'A' || r > 'Z' }) {
		return false
	}
	hours, isKnown := zoneHours[string(name)]
	if p.rest, p.HasOffset, p.Offset = nil, true, hours*3600; !isKnown {
		p.Abbreviation = string(name)
	}
	return true
}

// ReadAbbreviation sets the offset that the abbreviation has in a zone. It returns false if the zone has
// another name on the day before and on the day after.
func (t *Time) ReadAbbreviation(zone *time.Location) bool {
	for _, day := range [...]int{t.Day - 1, t.Day + 1} {
		if name, offset := time.Date(t.Year, time.Month(t.Month), day, t.Hour, t.Minute, 0, 0, zone).Zone(); name == t.Abbreviation {
			t.Offset = offset
			return true
		}
	}
	return false
}

// parseISO is the fast path for the most common form.
func parseISO(s []byte) (Time, bool) {
	if len(s) != 19 || s[4] != '-' || s[7] != '-' || s[10] != ' ' && s[10] != 'T' || s[13] != ':' || s[16] != ':' {
		return Time{}, false
	}
	ok := true
	pair := func(i int) int {
		ok = ok && isDigit(s[i]) && isDigit(s[i+1])
		return int(s[i]-'0')*10 + int(s[i+1]-'0')
	}
	t := Time{Year: pair(0)*100 + pair(2), Month: pair(5), Day: pair(8), Hour: pair(11), Minute: pair(14), Second: pair(17), HasClock: true, IsISO: true}
	return t, ok && t.Hour < 24 && t.Minute < 60 && t.Second < 60
}

// Ordered returns the year, month and day, and reports whether that date exists. A two-digit year
// lies in the hundred years that begin with firstYear.
func (t *Time) Ordered(order Order, firstYear int) (year, month, day int, ok bool) {
	year, month, day = t.Year, t.Month, t.Day
	switch {
	case t.NeedsOrder && order == DMY:
		month, day = t.Day, t.Month
	case t.NeedsOrder && order == YMD:
		year, month, day = t.Month, t.Day, t.Year
	case t.HasShortYear && order == YMD: // 24-Jan-31
		year, day = t.Day, t.Year
	}
	if t.HasShortYear {
		year = firstYear + (year-firstYear%100+100)%100
	}
	ok = year >= 1 && month >= 1 && month <= 12 && day >= 1 &&
		(day <= 28 || time.Date(year, time.Month(month), day, 0, 0, 0, 0, time.UTC).Day() == day && day <= 31)
	return year, month, day, ok
}

// Resolve returns the instant, which is in UTC if the text has no offset.
func (t *Time) Resolve(order Order, firstYear int) (time.Time, bool) {
	year, month, day, ok := t.Ordered(order, firstYear)
	return time.Date(year, time.Month(month), day, t.Hour, t.Minute, t.Second-t.Offset, t.Nano, time.UTC), ok
}

type timeParser struct {
	Time
	rest []byte
}

func (p *timeParser) date() bool {
	var yearDigits int
	if p.Month = p.name(months); p.Month > 0 { // Jan 31, 2024
		p.skipAll(" .-/")
		var dayDigits int
		p.Day, dayDigits = p.number(2)
		p.skipOrdinal()
		separated := p.skipAll(", -/")
		p.Year, yearDigits = p.number(4)
		p.HasShortYear = yearDigits == 2
		return dayDigits > 0 && separated && (yearDigits == 2 || yearDigits == 4)
	}
	first, firstDigits := p.number(4)
	if firstDigits == 0 || firstDigits == 3 {
		return false
	}
	if firstDigits == 4 && p.skipWord("年") {
		p.Year = first
		p.Month, _ = p.number(2)
		hasMonth := p.skipWord("月")
		p.Day, _ = p.number(2)
		return hasMonth && p.skipWord("日")
	}
	p.skipOrdinal()
	afterFirst := p.rest
	p.skipAll(" .-/")
	if p.Month = p.name(months); p.Month > 0 { // 31 Jan 2024, 2024-Jan-31
		p.skipAll(" .,-/")
		if firstDigits == 4 {
			p.Year = first
			p.Day, _ = p.number(2)
			return true
		}
		p.Day = first
		p.Year, yearDigits = p.number(4)
		p.HasShortYear = yearDigits == 2
		return yearDigits == 2 || yearDigits == 4
	}
	p.rest = afterFirst
	return p.numericDate(first, firstDigits)
}

// numericDate reads the rest of 2024-01-31, 31.01.2024 or 1/31/24. In a date with points, some countries
// put a space after each, or a third point at the end: 2024. 01. 31.
func (p *timeParser) numericDate(first, firstDigits int) bool {
	separator := p.skipOne("-/.")
	isSpaced := separator == '.' && p.skipWord(" ")
	second, secondDigits := p.number(2)
	if separator == 0 || secondDigits == 0 || p.skipOne("-/.") != separator {
		return false
	}
	if isSpaced && !p.skipWord(" ") {
		return false
	}
	third, thirdDigits := p.number(4)
	if separator == '.' && (string(p.rest) == "." || hasPrefix(p.rest, ". ")) {
		p.rest = p.rest[1:]
	}
	if firstDigits == 4 {
		p.Year, p.Month, p.Day = first, second, third
		return thirdDigits == 1 || thirdDigits == 2
	}
	p.Month, p.Day, p.Year = first, second, third
	p.NeedsOrder, p.IsDotted, p.HasShortYear = true, separator == '.', thirdDigits == 2
	if p.HasShortYear && p.IsDotted && len(p.rest) == 0 {
		return firstDigits == 2 && secondDigits == 2 // 1.2.10 is a version
	}
	return thirdDigits == 2 || thirdDigits == 4
}

// basicDate reads eight digits, which the caller has counted.
func (p *timeParser) basicDate() {
	p.Year, _ = p.number(4)
	p.Month, _ = p.number(2)
	p.Day, _ = p.number(2)
}

// basicClock reads a time of day without colons: 23, 2359, 235959 or 235959.5.
func (p *timeParser) basicClock() bool {
	digits := CountDigits(p.rest)
	p.Hour, _ = p.number(2)
	p.Minute, _ = p.number(2)
	p.Second, _ = p.number(2)
	p.HasClock = true
	return (digits == 2 || digits == 4 || digits == 6 && p.fraction()) && p.isValidClock()
}

// fraction reads the optional fraction of a second.
func (p *timeParser) fraction() bool {
	if p.skipOne(".,") == 0 {
		return true
	}
	var digits int
	p.Nano, digits = p.number(9)
	for range 9 - digits {
		p.Nano *= 10
	}
	return digits > 0
}

func (p *timeParser) clock() bool {
	// In "Mar 1 12:05:00", the number that was taken for a year is the hour.
	if p.HasShortYear && hasPrefix(p.rest, ":") && bytes.Count(p.rest[:min(len(p.rest), len(":23:59:"))], []byte(":")) < 3 {
		return false
	}
	if p.skipOne("Tt_:") == 0 && !p.skipAll(", ") {
		return false
	}
	var digits int
	if p.Hour, digits = p.number(2); digits == 0 || p.skipOne(":") == 0 {
		return false
	}
	if p.Minute, digits = p.number(2); digits != 2 {
		return false
	}
	if p.skipOne(":") != 0 {
		if p.Second, digits = p.number(2); digits != 2 || !p.fraction() {
			return false
		}
	}
	p.HasClock = true
	p.skipAll(" ")
	p.skipWord("\u202f")
	if pm := p.skipWord("pm"); pm || p.skipWord("am") {
		if p.Hour > 12 {
			return false
		}
		if p.Hour %= 12; pm {
			p.Hour += 12
		}
	}
	return p.isValidClock()
}

// isValidClock accepts 24:00:00 and a leap second, as PostgreSQL does.
func (p *timeParser) isValidClock() bool {
	return p.Minute < 60 && p.Second <= 60 && (p.Hour < 24 || p.Hour == 24 && p.Minute+p.Second+p.Nano == 0)
}

// zone reads an optional offset. Abbreviations such as CST have several meanings and are not read.
func (p *timeParser) zone() bool {
	p.skipAll(" ")
	p.HasOffset = p.skipWord("z") || p.skipWord("utc") || p.skipWord("gmt")
	sign := p.skipOne("+-")
	if sign == 0 {
		return true
	}
	hours, digits := p.number(2)
	p.skipOne(":")
	minutes, minuteDigits := p.number(2)
	seconds := 0
	if p.skipOne(":") != 0 {
		seconds, _ = p.number(2)
	}
	p.HasOffset, p.Offset = true, hours*3600+minutes*60+seconds
	if sign == '-' {
		p.Offset = -p.Offset
	}
	p.skipWord(" utc") // Go prints +0000 UTC
	return digits > 0 && minuteDigits != 1 && hours < 16 && minutes < 60 && seconds < 60
}

func (p *timeParser) number(maxDigits int) (n, digits int) {
	for digits < maxDigits && digits < len(p.rest) && isDigit(p.rest[digits]) {
		n = n*10 + int(p.rest[digits]-'0')
		digits++
	}
	p.rest = p.rest[digits:]
	return n, digits
}

// name reads one of names, or at least its first three letters, and returns its position from 1.
func (p *timeParser) name(names []string) int {
	n := 0
	for n < len(p.rest) && p.rest[n]|0x20-'a' < 26 {
		n++
	}
	if n < 3 {
		return 0
	}
	for i, name := range names {
		if n <= len(name) && equalsAny(p.rest[:n], name[:n]) {
			p.rest = p.rest[n:]
			return i + 1
		}
	}
	return 0
}

func (p *timeParser) skipOrdinal() {
	_ = p.skipWord("st") || p.skipWord("nd") || p.skipWord("rd") || p.skipWord("th")
}

func (p *timeParser) skipWord(word string) bool {
	if len(p.rest) < len(word) || !equalsAny(p.rest[:len(word)], word) {
		return false
	}
	p.rest = p.rest[len(word):]
	return true
}

// skipOne skips and returns the next byte if it is in set. Otherwise it returns 0.
func (p *timeParser) skipOne(set string) byte {
	if len(p.rest) == 0 || !bytes.ContainsAny(p.rest[:1], set) {
		return 0
	}
	c := p.rest[0]
	p.rest = p.rest[1:]
	return c
}

func (p *timeParser) skipAll(set string) bool {
	before := len(p.rest)
	p.rest = bytes.TrimLeft(p.rest, set)
	return len(p.rest) < before
}

// AppendTime appends t in PostgreSQL's form. layout is what follows the year.
func AppendTime(dst []byte, t time.Time, layout string) []byte {
	year := t.Year()
	if year > 0 {
		return t.AppendFormat(t.AppendFormat(dst, "2006"), layout)
	}
	return append(t.AppendFormat(fmt.Appendf(dst, "%04d", 1-year), layout), " BC"...)
}

// The layouts of AppendTime.
const (
	DateLayout        = "-01-02"
	TimestampLayout   = "-01-02 15:04:05.999999999"
	TimestampTZLayout = "-01-02 15:04:05.999999999Z07:00:00"
)
