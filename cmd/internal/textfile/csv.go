package textfile

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"unicode/utf8"

	"github.com/dejaq/fasti/cmd/internal/literal"
	"github.com/dejaq/fasti/cmd/internal/record"
)

// nullMarker stands for NULL in an unquoted field. A row of NULLs needs it, because empty rows are
// skipped.
const nullMarker = `\N`

var totalLabel = regexp.MustCompile(`(?i)^(grand total|totals?|sum|summe|gesamt):?$`)

// CSVReader reads a file of delimited fields.
type CSVReader struct {
	splitter
	options Options
	columns []record.Column
	cells   []record.Cell
	// pending is the first record of a file without a header.
	pending []field
	// quotesAll means that the file's writer quotes fields without need, so that "" can be NULL.
	quotesAll bool
	notes     []string
	// trimmed and unguarded are the first lines on which a field was changed in that way.
	trimmed, unguarded int64
	// header is the record with the names, and repeated is the first line on which it came again.
	header   []field
	repeated int64
	// mayRepeatHeader means that a row that equals the header cannot be data.
	mayRepeatHeader bool
	// isAnnotated means that the file is a result of InfluxDB.
	isAnnotated bool
	// unitRows counts the rows of units that are yet to be skipped.
	unitRows int
	// omitsEmptyEnds means that the first rows show a writer that leaves out empty last fields.
	omitsEmptyEnds bool
	// short is the first line that lacked fields.
	short  int64
	number []byte
}

func newCSVReader(lines *lineReader, o Options) (record.Reader, error) {
	sample, err := takeSample(lines, o)
	if err != nil {
		return nil, err
	}
	delimiter, headerLine, err := sniff(sample, lines, o)
	if err != nil {
		return nil, err
	}
	r := &CSVReader{splitter: splitter{lines: lines, delimiter: delimiter, noQuotes: o.NoQuotes, isAligned: o.Aligned}, options: o}
	// Reading lines invalidates the sample, so everything is taken from it now.
	r.isAnnotated = o.HeaderLine != NoHeader && annotation.Match(sample)
	rows := sampleRows(newSampleSplitter(sample, lines.end, delimiter, headerLine-1, o))
	headerLine += lines.number
	for lines.number < headerLine-1 && err == nil {
		_, err = lines.next()
	}
	var header []field
	for err == nil && isBlank(header) {
		header, err = r.next()
	}
	if errors.Is(err, io.EOF) {
		return nil, errors.New("the file ends before its header")
	} else if err != nil {
		return nil, err
	}
	r.columns, r.cells = make([]record.Column, len(header)), make([]record.Cell, len(header))
	if o.HeaderLine == NoHeader {
		r.pending = header
		return r, nil
	}
	if r.firstLine > 1 {
		r.notes = append(r.notes, fmt.Sprintf("the header is on line %d, and the lines above it were skipped", r.firstLine))
	}
	for i, f := range header {
		if bytes.IndexByte(f.text, 0) >= 0 {
			return nil, atLine(r.firstLine, errors.New("the header has a zero byte; the file is not text, or needs --encoding"))
		}
		if r.columns[i].Name = string(r.clean(f)); f.isQuoted && !nameNeedsQuotes(f.text) {
			r.quotesAll = true
		}
	}
	r.trimmed = 0
	r.examineRows(header, rows[min(1, len(rows)):])
	return r, nil
}

func isBlank(fields []field) bool {
	for _, f := range fields {
		// The character 0x1A ends a file from DOS.
		if f.isQuoted || len(f.text) > 0 && (f.text[0] > ' ' || len(bytes.Trim(f.text, " \t\x1a")) > 0) {
			return false
		}
	}
	return true
}

// Next implements record.Reader.
func (r *CSVReader) Next() ([]record.Cell, error) {
	fields := r.pending
	r.pending = nil
	for r.dropNeedlessQuotes(fields); isBlank(fields); r.dropNeedlessQuotes(fields) {
		var err error
		if fields, err = r.nextRow(); err != nil {
			return nil, err
		}
	}
	width := len(r.columns)
	// A separator at the end of the header or of a row adds no field.
	isShort := len(fields) < width && (len(fields) < width-1 || r.columns[width-1].Name != "" || r.options.HeaderLine == NoHeader)
	if len(fields) > width && !isBlank(fields[width:]) || isShort && !r.options.ShortRows && (!r.omitsEmptyEnds || r.mayBeRemark(fields)) {
		hint := ""
		if isShort {
			hint = "; if only empty last fields are left out, use --short-rows"
		}
		return nil, atLine(r.firstLine, fmt.Errorf("the row has %d field(s), but the file has %d column(s) separated by %q; "+
			"if the header or the delimiter is another one, use --header-line or --delimiter%s", len(fields), width, r.delimiter, hint))
	}
	if isShort && r.short == 0 {
		r.short = r.firstLine
	}
	clear(r.cells[min(width, len(fields)):])
	for i, f := range fields[:min(width, len(fields))] {
		text := r.clean(f)
		if !f.isQuoted && (len(text) == 0 || string(text) == nullMarker) || isOneOf(text, r.options.Nulls) {
			r.cells[i] = record.Cell{}
		} else {
			r.cells[i] = record.Cell{Text: text, Kind: record.Untyped}
			if r.options.IsSheet && !f.isQuoted {
				var isNumber bool
				if r.number, isNumber = literal.AppendNumber(r.number[:0], text, '.'); isNumber {
					r.cells[i].Kind = record.Number
				}
			}
		}
	}
	if r.options.TotalRow != "keep" && r.isTotalRow(fields) {
		if r.options.TotalRow != "skip" {
			return nil, atLine(r.firstLine, errors.New("the last row seems to be a total; use --total-row skip or --total-row keep"))
		}
		return nil, io.EOF
	}
	return r.cells, nil
}

// dropNeedlessQuotes turns "" into NULL in a file that quotes every field, because such a file has
// no other way to write NULL.
func (r *CSVReader) dropNeedlessQuotes(fields []field) {
	if r.quotesAll && !r.options.Verbatim && !slices.ContainsFunc(fields, func(f field) bool { return !f.isQuoted }) {
		for i := range fields {
			fields[i].isQuoted = len(fields[i].text) > 0
		}
	}
}

func isOneOf(text []byte, words []string) bool {
	return slices.Contains(words, string(text))
}

// clean removes the spaces around an unquoted field, and the guard of a quoted one.
func (r *CSVReader) clean(f field) []byte {
	text := f.text
	switch {
	case len(text) == 0 || r.options.Verbatim:
	case f.isQuoted:
		if text[0] == '\'' && needsGuard(text) && !r.options.IsSheet {
			if text = text[1:]; r.unguarded == 0 {
				r.unguarded = r.firstLine
			}
		}
	case !isVisibleASCII(text[0]) || !isVisibleASCII(text[len(text)-1]):
		if text = bytes.TrimSpace(text); len(text) < len(f.text) && r.trimmed == 0 {
			r.trimmed = r.firstLine
		}
	}
	return text
}

func isVisibleASCII(c byte) bool { return c > ' ' && c < utf8.RuneSelf }

// isTotalRow reports whether fields are the last record, and are labelled as a total.
func (r *CSVReader) isTotalRow(fields []field) bool {
	label := r.cells[0].Text
	if len(label) < 3 || label[0] < 'A' || len(fields) < 2 || fields[0].isQuoted && !r.quotesAll {
		return false
	}
	// Look only at buffered input, because reading more would overwrite the fields.
	rest, _ := r.lines.in.Peek(r.lines.in.Buffered())
	for _, c := range rest {
		if c > ' ' && c != r.delimiter {
			return false
		}
	}
	if !totalLabel.Match(label) {
		return false
	}
	for i := range r.cells {
		r.cells[i].Text = bytes.Clone(r.cells[i].Text)
	}
	rest, err := r.lines.in.Peek(sampleBytes)
	return err == io.EOF && len(bytes.Trim(rest, " \r\n"+string(rune(r.delimiter)))) == 0
}

// MayGroupWithPoints reports whether the file could come from a spreadsheet that writes 1.234 for
// 1234. Such spreadsheets separate fields with semicolons, or with tabs when they save UTF-16.
func (r *CSVReader) MayGroupWithPoints() bool {
	return r.delimiter == ';' || r.delimiter == '\t' && r.lines.decoder.name == "UTF-16"
}

// Columns implements record.Reader.
func (r *CSVReader) Columns() []record.Column { return r.columns }

// Position implements record.Reader.
func (r *CSVReader) Position() record.Position {
	return record.Position{Unit: "line", Number: r.firstLine}
}

// Notes implements record.Reader.
func (r *CSVReader) Notes() []string {
	notes := append(r.lines.decoder.notes(), r.notes...)
	if r.repeated > 0 {
		notes = append(notes, fmt.Sprintf("repetitions of the header were skipped, first on line %d", r.repeated))
	}
	if r.short > 0 {
		notes = append(notes, fmt.Sprintf("rows that end early got NULL in their last columns, first on line %d", r.short))
	}
	if r.trimmed > 0 {
		notes = append(notes, fmt.Sprintf("spaces around fields were removed, first on line %d; --verbatim keeps them", r.trimmed))
	}
	if r.unguarded > 0 {
		notes = append(notes, fmt.Sprintf("apostrophes that guard against formulas were removed, first on line %d; --verbatim keeps them", r.unguarded))
	}
	return notes
}
