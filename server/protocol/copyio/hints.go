package copyio

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode"

	"github.com/dejaq/fasti/sql/sqlerr"
)

// COPY accepts and rejects the same data as PostgreSQL. This file only adds a HINT to an error
// when the data looks like a file with a common flaw.

const byteOrderMark = "\xef\xbb\xbf"

const (
	titleHint = "The data seems to begin with a title. Remove all lines above the header, since HEADER skips only one."
	orderHint = "COPY assigns fields to columns by position, not by the header. List the columns in the order of the file, as in COPY t (b, a)."
)

// layoutClues is what a Reader remembers in order to explain an error.
type layoutClues struct {
	// start holds the first bytes as they came, before any conversion.
	start []byte
	// titleSkipped says that the line that HEADER skipped looks like a title.
	titleSkipped bool
	// hadRows says that an earlier batch had rows.
	hadRows bool
	// headerFields is the number of fields in the header, 0 if there is none. misplaced is the
	// name of a column that the header has at another position, or "".
	headerFields int
	misplaced    string
	// badValue is the field that badColumn could not read.
	badValue  []byte
	badColumn *column
}

// noteHeader compares the line that HEADER skips with the columns.
func (r *Reader) noteHeader(line []byte) {
	r.layout.titleSkipped = len(line) == 0 || r.isTitle(line)
	if r.layout.titleSkipped || r.split(bytes.TrimPrefix(line, []byte(byteOrderMark))) != nil {
		return
	}
	r.layout.headerFields = len(r.fields)
	for i := range min(len(r.fields), len(r.columns)) {
		name, _ := r.field(i)
		named := func(c *column) bool { return strings.EqualFold(c.name, string(name)) }
		if !named(r.columns[i]) && slices.ContainsFunc(r.columns, named) {
			r.layout.misplaced = string(name)
			return
		}
	}
}

func (l *layoutClues) noteStart(piece []byte) {
	const keep = 4
	l.start = append(l.start, piece[:min(len(piece), keep-len(l.start))]...)
}

func (l *layoutClues) startsWith(prefixes ...string) bool {
	return slices.ContainsFunc(prefixes, func(p string) bool { return bytes.HasPrefix(l.start, []byte(p)) })
}

// withHint adds a hint to an error, unless the hint is empty or the error has one already.
func withHint(err error, hint string) error {
	var e *sqlerr.Error
	if hint == "" || !errors.As(err, &e) || e.Hint != "" {
		return err
	}
	return e.WithHint("%s", hint)
}

// Warning returns a warning about data that was accepted but probably misread, or nil. Call it
// after the last batch.
func (r *Reader) Warning() *sqlerr.Error {
	warning := &sqlerr.Error{Severity: "WARNING", Code: sqlerr.Warning}
	switch {
	case r.layout.startsWith(byteOrderMark) && r.options.Header == NoHeader:
		warning.Message = "the byte order mark at the start of the data was stored as part of the first value"
		warning.Hint = "Save the file as UTF-8 without a byte order mark."
	case r.layout.misplaced != "" && r.layout.hadRows:
		warning.Message = fmt.Sprintf(`the field that the header calls "%s" was stored in another column`, r.layout.misplaced)
		warning.Hint = orderHint
	default:
		return nil
	}
	return warning
}

// encodingHint explains bytes that are not text in the encoding of the COPY.
func (r *Reader) encodingHint() string {
	start := r.layout.start
	switch {
	case r.layout.startsWith("\xff\xfe", "\xfe\xff"), len(start) == 4 && (start[0]|start[2] == 0 || start[1]|start[3] == 0):
		return "The data seems to be UTF-16, which COPY cannot read. Convert it to UTF-8, for example with iconv -f UTF-16 -t UTF-8."
	case r.layout.startsWith("\x1f\x8b", "PK\x03\x04"):
		return "The data seems to be a compressed file or a spreadsheet. Unpack it, or save it as CSV."
	case r.options.Encoding == nil && r.buf[r.bad] != 0:
		return "If the data is not UTF-8, name its encoding with an option such as ENCODING 'WIN1252'."
	}
	return ""
}

// lineHint names the likely reason why a line could not be read, or returns "".
func (r *Reader) lineHint(line []byte) string {
	first := r.line == 1
	noRowsYet := !r.layout.hadRows && len(r.sources) == 0
	switch other := r.otherDelimiter(line); {
	case first && r.layout.startsWith(byteOrderMark):
		return "The data begins with a byte order mark. Save the file as UTF-8 without one."
	case other == ',' && r.options.Format == Text:
		return "The fields seem to be separated by commas. Add the option FORMAT csv."
	case other == '\t':
		return `The fields seem to be separated by tabs. Add the option DELIMITER E'\t'.`
	case other != 0:
		return fmt.Sprintf(`The fields seem to be separated by "%c". Add the option DELIMITER '%[1]c'.`, other)
	case noRowsYet && r.layout.titleSkipped:
		return titleHint
	case len(bytes.TrimSpace(line)) == 0:
		return "The line is empty. COPY reads every line as a row, so remove the empty ones."
	case first && r.isTitle(line):
		return titleHint
	case first && r.options.Header != NoHeader, !r.isHeader(line):
		return ""
	case first:
		return "The line seems to be a header. Add the option HEADER to skip it."
	case noRowsYet:
		return titleHint
	}
	return "The line seems to be a second header. Remove it, or load each file with its own COPY."
}

// fieldsHint explains the failure of a line that is a row, but whose fields do not fit the
// columns. It returns "" if the error says enough.
func (r *Reader) fieldsHint(line []byte) string {
	l := &r.layout
	value := string(l.badValue)
	number := l.badColumn != nil && l.badColumn.typ.IsNumber()
	switch {
	case len(r.fields) == len(r.columns)+1 && bytes.HasSuffix(line, []byte{r.options.Delimiter}):
		return "The line ends with a delimiter, which counts as one more field."
	case l.headerFields != 0 && l.headerFields != len(r.columns):
		return fmt.Sprintf("The header has %d fields, but COPY expects %d. List one column for each field, as in COPY t (a, b).", l.headerFields, len(r.columns))
	case l.misplaced != "":
		return orderHint
	case slices.Contains([]string{"na", "n/a", "#n/a", "null", "none", "nil", "-", `\n`}, strings.ToLower(value)):
		return fmt.Sprintf("If this marks a missing value, add the option NULL '%s'.", value)
	case number && strings.Contains(value, ",") && strings.Trim(value, "0123456789+-., ") == "":
		return "Numbers must be written with a decimal point and without thousands separators."
	}
	return ""
}

// otherDelimiter returns a common delimiter, other than the COPY's, that cuts the line into one
// field for each column. It returns 0 if there is none.
func (r *Reader) otherDelimiter(line []byte) byte {
	var counts [256]int
	quoted := false
	for _, c := range line {
		if quoted = quoted != (c == '"'); !quoted {
			counts[c]++
		}
	}
	for _, delimiter := range []byte{';', '\t', '|', ','} {
		if n := counts[delimiter]; delimiter != r.options.Delimiter && n > 0 && n == len(r.columns)-1 && counts[r.options.Delimiter] != n {
			return delimiter
		}
	}
	return 0
}

// cells cuts a line at each delimiter, and drops quotes and spaces around the parts. That is
// exact enough for guessing. It looks no further than one cell past the last column.
func (r *Reader) cells(line []byte) []string {
	cells := strings.SplitN(string(line), string(rune(r.options.Delimiter)), len(r.columns)+1)
	for i := range cells {
		cells[i] = strings.Trim(cells[i], "\" \t"+string(rune(r.options.Delimiter)))
	}
	return cells
}

// isTitle reports whether a line has words in the first of several columns and nothing in the
// others. A spreadsheet pads a title with delimiters.
func (r *Reader) isTitle(line []byte) bool {
	filled := func(cell string) bool { return cell != "" }
	return len(r.columns) > 1 && bytes.ContainsFunc(line, unicode.IsLetter) &&
		r.otherDelimiter(line) == 0 && !slices.ContainsFunc(r.cells(line)[1:], filled)
}

// isHeader reports whether at least half of the columns have their own name in the line.
func (r *Reader) isHeader(line []byte) bool {
	named := 0
	for i, cell := range r.cells(line) {
		if i < len(r.columns) && strings.EqualFold(cell, r.columns[i].name) {
			named++
		}
	}
	return named > 0 && 2*named >= len(r.columns)
}
