package textfile

import (
	"bytes"
	"errors"
	"io"
	"regexp"
	"slices"
	"strconv"
	"unicode"

	"github.com/dejaq/fasti/server/protocol/literal"
)

// This file finds the header. The lines above it are the only ones that are skipped without a flag, apart
// from its copies and from what a file declares to be no row.

// comment matches the start of a line that cannot be a row, as "#ff0000,red" could.
var comment = regexp.MustCompile(`^#[#\s]`)

// loggerUnitRows is how many rows follow the names in a TOA5 file.
const loggerUnitRows = 2

// findHeader returns the index of the first record that is no title. doubt is the line of a title that could be the header too.
func findHeader(shapes []shape, width int) (start int, doubt int64) {
	// span leaves out the empty columns after the table, such as that of a delimiter at the end of each row.
	span, isOneColumn := 0, true
	for _, sh := range shapes {
		if sh.fields == width {
			span, isOneColumn = max(span, sh.used), isOneColumn && sh.filled <= 1
		}
	}
	start = slices.IndexFunc(shapes, func(sh shape) bool {
		if isOneColumn { // every row has one filled field
			return !sh.isComment || !sh.isTitle
		}
		return sh.fields == 0 || !sh.isTitle && (sh.fields >= span || sh.hasData)
	})
	if start <= 0 {
		return 0, 0
	}
	last := shapes[start-1]
	if shapes[start].hasData {
		// The header may be a comment, or lack a name, as that of an index does in ",value".
		if last.isComment && last.fields >= span && last.fields <= width || !last.isTitle || width == 2 && last.used == 2 {
			return start - 1, 0
		}
		return start, 0
	}
	// R writes no name above its row names. A first row whose numbers are missing then looks like a header below a title.
	if gap := shapes[start].lastGap; gap > 0 && gap < span && last.filled == span-1 && last.fields == span-1 && !last.isComment && !last.beforeBlank {
		return start, last.line
	}
	// Among nothing but text, the first row looks like a header, and would be lost as one.
	if !isOneColumn && !slices.ContainsFunc(shapes[start:], func(sh shape) bool { return sh.hasData }) {
		for _, sh := range shapes[:start] {
			if sh.fields >= span || !sh.isTitle && !sh.beforeBlank {
				return start, sh.line
			}
		}
	}
	return start, 0
}

// takeSample returns the next whole lines without consuming them. It first consumes a block of
// comments, which could fill the sample, except for its last line, which may be the header.
func (r *CSVReader) takeSample() ([]byte, error) {
	for lines := r.lines; ; {
		sample, err := lines.in.Peek(sampleBytes)
		if err != nil && !errors.Is(err, io.EOF) {
			return nil, err
		}
		if i := bytes.LastIndexByte(sample, lines.end); i > 0 && len(sample) == sampleBytes {
			sample = sample[:i+1]
		}
		var comments int64
		for rest := sample; r.options.HeaderLine == 0 && comment.Match(rest[:min(len(rest), 2)]); comments++ {
			_, rest, _ = bytes.Cut(rest, []byte{lines.end})
		}
		if comments <= 1 {
			return sample, nil
		}
		if err := r.skipTitles(comments - 1); err != nil {
			return nil, err
		}
	}
}

func (r *CSVReader) skipTitles(count int64) error {
	for range count {
		line, err := r.lines.next()
		if err != nil {
			return err
		}
		if isEmptyLine(line) {
			r.omissions.Add(titleLines, 1)
		} else {
			r.skip(titleLines, r.lines.number)
		}
	}
	return nil
}

// isEmptyLine is isBlank for a line that has not been split.
func isEmptyLine(line []byte) bool { return len(bytes.Trim(line, usualDelimiters+" \r\n\x1a")) == 0 }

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

// resemblesRows reports whether a name of the supposed header has the form of most cells below it.
func (r *CSVReader) resemblesRows(header []field, rows [][]field) bool {
	rows = slices.DeleteFunc(slices.Clone(rows), r.equalsHeader)
	for i, name := range header {
		form, alike := formOf(name), 0
		for _, row := range rows {
			if form != "" && i < len(row) && formOf(row[i]) == form {
				alike++
			}
		}
		if 2*alike > len(rows) {
			return true
		}
	}
	return false
}

var (
	digitRun = regexp.MustCompile(`\d+`)
	// code matches a text of at least three words with digits, such as a UUID, a MAC address or a time of syslog.
	code         = regexp.MustCompile(`^[[:alnum:]]+(?:[-:. ]+[[:alnum:]]+){2,}$`)
	alphanumeric = regexp.MustCompile(`[[:alnum:]]`)
)

// formOf returns a text that is equal for values of one kind, such as 12:05:00 and 9:41:10, or "" if it cannot tell.
// Quotes are a part of the form, because they often set text apart from names.
func formOf(f field) string {
	text := bytes.TrimSpace(f.text)
	_, isTime := literal.ParseTime(text)
	switch quotes := strconv.FormatBool(f.isQuoted); {
	case isTime:
		return "time"
	case looksLikeData(text) && f.isQuoted: // sniff has judged the others
		return "number"
	case len(text) == 0 || f.isQuoted && nameNeedsQuotes(f.text): // fasti export quotes such a name like its text
		return ""
	case literal.IsBool(text):
		return quotes + " boolean"
	case code.Match(text) && len(digitRun.FindAll(text, 3)) == 3 && bytes.ContainsFunc(text, unicode.IsLetter):
		return quotes + " code " + alphanumeric.ReplaceAllString(string(text), "x")
	default:
		return quotes + " text " + digitRun.ReplaceAllString(string(text), "0")
	}
}

func (r *CSVReader) equalsHeader(fields []field) bool {
	return slices.EqualFunc(fields, r.header, func(a, b field) bool { return a.isQuoted == b.isQuoted && bytes.Equal(a.text, b.text) })
}

// nextRow returns the next record that is neither blank nor part of a header.
func (r *CSVReader) nextRow() (row, error) {
	for {
		fields, err := r.next()
		if err != nil {
			return row{}, err
		}
		isHeader := r.mayRepeatHeader && r.equalsHeader(fields)
		switch r.dropNeedlessQuotes(fields); {
		case isHeader:
			r.skip("repeated header(s)", r.firstLine)
		case isBlank(fields):
			r.omissions.Add(emptyLines, 1)
		// Somebody may have removed the units of a logger's file.
		case r.unitRows > 0 && (r.options.UnitRows != nil || r.contentOf(fields...)&^hasWords == 0):
			r.skip("row(s) of units", r.firstLine)
			r.unitRows--
		default:
			r.unitRows = 0
			return row{fields, r.firstLine}, nil
		}
	}
}
