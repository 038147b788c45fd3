package textfile

import (
	"bytes"
	"errors"
	"fmt"
	"regexp"
	"slices"

	"github.com/dejaq/fasti/cmd/internal/literal"
	"github.com/dejaq/fasti/cmd/internal/record"
)

// This file recognizes the rows below the header that are no data: units, and the header again.

// maxUnitRows is the largest number of rows of units that is detected.
const maxUnitRows = 3

var (
	// annotation starts the rows that InfluxDB writes above each header of a result.
	annotation    = regexp.MustCompile(`^#(group|datatype|default)(,|$)`)
	bracketedUnit = regexp.MustCompile(`^(\[.*\]|\(.*\))$`)
)

func cloneFields(fields []field) []field {
	fields = slices.Clone(fields)
	for i := range fields {
		fields[i].text = bytes.Clone(fields[i].text)
	}
	return fields
}

// sampleRows returns the first records that are not blank, up to one that cannot be split.
func sampleRows(s *splitter) (rows [][]field) {
	for len(rows) < sampleRecords {
		fields, err := s.next()
		if err != nil {
			break
		}
		if !isBlank(fields) {
			rows = append(rows, cloneFields(fields))
		}
	}
	return rows
}

// content is a set of the kinds of values in some fields. It is empty for missing values.
type content uint8

const (
	hasWords content = 1 << iota
	hasNumbers
	hasTimes
)

func (r *CSVReader) contentOf(fields ...field) (all content) {
	for _, f := range fields {
		text := bytes.TrimSpace(f.text)
		switch _, isTime := literal.ParseTime(text); {
		case literal.IsMissing(text) || string(text) == nullMarker || isOneOf(text, r.options.Nulls):
		case isTime:
			all |= hasTimes
		case (!f.isQuoted || !r.quotesMarkText) && (looksLikeData(withoutCurrency(text)) || literal.IsNonFinite(text)):
			all |= hasNumbers
		default:
			all |= hasWords
		}
	}
	return all
}

func withoutCurrency(text []byte) []byte {
	if amount, _, ok := literal.CutCurrency(nil, text); ok {
		return amount
	}
	return text
}

// examineRows decides from a sample of the rows below the header what nextRow skips.
func (r *CSVReader) examineRows(header []field, rows [][]field) error {
	if r.options.HeaderLine == 0 && r.resemblesRows(header, rows) {
		return record.Undecided("the header seems to be missing, because this line has numbers or dates like those below it",
			record.Reading{Flag: "--no-header", Value: "the row " + r.showRow(header)},
			record.Reading{Flag: fmt.Sprint("--header-line ", r.firstLine), Value: "no row"})
	}
	totals, _ := r.findFooter(rows)
	r.header = cloneFields(header)
	// In a table of nothing but text, a row may equal the header by chance.
	r.mayRepeatHeader = r.isAnnotated || len(header) > 1 && r.contentOf(header...) == hasWords &&
		slices.ContainsFunc(rows, func(row []field) bool { return r.contentOf(row...)&hasNumbers != 0 })
	if r.options.UnitRows != nil {
		r.unitRows = *r.options.UnitRows
	} else if r.unitRows = r.countUnitRows(rows[:totals]); r.unitRows > 0 {
		if filled, _ := filledFields(rows[0]); filled > r.namedColumns && r.options.HeaderLine == 0 {
			return record.Undecided("the line could be a title above the header, or the header above a row of units",
				record.Reading{Flag: "--header-line with the next line that is not empty", Value: "the columns " + r.showRow(rows[0])},
				record.Reading{Flag: fmt.Sprint("--unit-rows ", r.unitRows), Value: "the columns " + r.showRow(header)})
		}
		r.notes = append(r.notes, fmt.Sprintf("%d row(s) of units below the header were skipped; --unit-rows 0 keeps them", r.unitRows))
	}
	if r.options.UnitRows == nil {
		r.timelessRows = r.countTimelessRows(r.withoutFootnotes(rows[r.unitRows:]))
	}
	rows = r.withoutFootnotes(rows[min(r.unitRows, len(rows)):])
	r.profileColumns(rows)
	r.examineShortRows(rows)
	return nil
}

// resemblesRows reports whether the supposed header has a quoted time or number above a column of such values.
// sniff has let it pass, because quotes usually mark a name.
func (r *CSVReader) resemblesRows(header []field, rows [][]field) bool {
	kindOf := func(f field) content {
		_, isTime := literal.ParseTime(bytes.TrimSpace(f.text))
		switch {
		case isTime:
			return hasTimes
		case f.isQuoted && looksLikeData(bytes.TrimSpace(f.text)):
			return hasNumbers
		}
		return hasWords
	}
	for i, name := range header {
		alike := 0
		for _, row := range rows {
			if kind := kindOf(name); kind != hasWords && i < len(row) && kindOf(row[i]) == kind {
				alike++
			}
		}
		if 2*alike > len(rows) {
			return true
		}
	}
	return false
}

// countTimelessRows returns how many of the first rows have numbers, but lack the time that the later rows have.
// Loggers write the numbers or heights of their sensors like that.
func (r *CSVReader) countTimelessRows(rows [][]field) int {
	for i := range r.columns {
		hasTime := func(row []field) bool { return i < len(row) && r.contentOf(row[i]) == hasTimes }
		n := slices.IndexFunc(rows, hasTime)
		if n <= 0 || n > maxUnitRows || len(rows) < n+2 {
			continue
		}
		// Totals have no time either.
		lacksTime := func(row []field) bool {
			_, label := r.findLabel(row)
			return !hasTime(row) && label == noLabel && !r.equalsHeader(row)
		}
		all := r.contentOf(slices.Concat(rows[:n]...)...)
		if all&hasTimes == 0 && all&hasNumbers != 0 && !slices.ContainsFunc(rows[n:len(rows)-1], lacksTime) {
			return n
		}
	}
	return 0
}

// checkTimelessRow judges the first row of data if countTimelessRows has counted it.
func (r *CSVReader) checkTimelessRow(row []field) error {
	n, units := r.timelessRows, int(r.omissions[unitLines])
	switch r.timelessRows = 0; {
	case n == 0:
	case units == 0:
		r.notes = append(r.notes, fmt.Sprintf("line %d has no time, unlike the rows below it, and was loaded; --unit-rows %d skips it", r.firstLine, n))
	default:
		return record.Undecided("the row has no time, so it could belong to the header like the units above it",
			record.Reading{Flag: fmt.Sprint("--unit-rows ", units+n), Value: "no row"},
			record.Reading{Flag: fmt.Sprint("--unit-rows ", units), Value: r.showRow(row)})
	}
	return nil
}

// countUnitRows returns how many of the first rows hold units. Such a row has only words, one of
// them above a column of numbers. That alone could be a row with a bad cell, so the row must also
// lack the time that the other rows have, or have its unit in brackets.
func (r *CSVReader) countUnitRows(rows [][]field) int {
	first := slices.IndexFunc(rows, func(row []field) bool { return r.contentOf(row...)&^hasWords != 0 })
	if first <= 0 || first > maxUnitRows {
		return 0
	}
	columns := make([]content, len(r.columns))
	for _, row := range rows[first:] {
		if r.equalsHeader(row) {
			break
		}
		for i, f := range row[:min(len(row), len(columns))] {
			columns[i] |= r.contentOf(f)
		}
	}
	hasTimeColumn := slices.Contains(columns, hasTimes)
	for n, row := range rows[:first] {
		hasUnit := false
		for i, f := range row[:min(len(row), len(columns))] {
			hasUnit = hasUnit || columns[i] == hasNumbers && r.contentOf(f) == hasWords && (hasTimeColumn || bracketedUnit.Match(bytes.TrimSpace(f.text)))
		}
		if !hasUnit {
			return n
		}
	}
	return first
}

func (r *CSVReader) equalsHeader(fields []field) bool {
	return slices.EqualFunc(fields, r.header, func(a, b field) bool { return a.isQuoted == b.isQuoted && bytes.Equal(a.text, b.text) })
}

// nextRow returns the next record that is not part of a header.
func (r *CSVReader) nextRow() ([]field, error) {
	if first := r.pending; first != nil {
		r.pending = nil
		return first, nil
	}
	for needsHeader := false; ; {
		if err := r.lookAhead(); err != nil {
			return nil, err
		}
		fields, err := r.next()
		switch {
		case err != nil:
			return nil, err
		case r.isAnnotated && annotation.Match(fields[0].text):
			needsHeader = true
			r.omissions.Add("annotation(s)", 1)
		case r.mayRepeatHeader && r.equalsHeader(fields):
			r.omissions.Add("repeated header(s)", 1)
			if needsHeader = false; r.repeated == 0 {
				r.repeated = r.firstLine
			}
		case needsHeader:
			return nil, atLine(r.firstLine, errors.New("a table with other columns begins; split the file here, and import the parts together"))
		case r.unitRows == 0 || isBlank(fields):
			return fields, nil
		default:
			r.omissions.Add(unitLines, 1)
			r.unitRows--
		}
	}
}
