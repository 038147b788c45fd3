package textfile

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"unicode/utf8"

	"github.com/dejaq/fasti/cmd/internal/literal"
	"github.com/dejaq/fasti/cmd/internal/record"
)

// nullMarker stands for NULL in an unquoted field. A row of NULLs needs it, because empty rows are
// skipped.
const nullMarker = `\N`

const emptyLines, unitLines = "empty line(s)", "row(s) of units"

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
	// quotesMarkText means that the writer quotes only some fields without need, so that "1,5" is no number.
	quotesMarkText bool
	notes          []string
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
	// timelessRows counts the rows after those that may belong to the header too. It is 0 once the first is judged.
	timelessRows int
	// namedColumns is the width of the table without its empty margins.
	namedColumns int
	profiles     []profile
	short        shortRows
	footer       footer
	totals       totals
	// sums is nil after maxSummedCells.
	sums        []columnSums
	summedCells int
	omissions   record.Omissions
	number      []byte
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
	r.quotesMarkText = slices.ContainsFunc(slices.Concat(rows...), func(f field) bool {
		return f.isQuoted && !bytes.ContainsAny(f.text, "\"\r\n"+string(rune(delimiter)))
	})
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
	r.sums = make([]columnSums, len(header))
	r.namedColumns, _ = filledFields(header)
	r.omissions.Add("line(s) above the table", r.firstLine-1)
	if o.HeaderLine == NoHeader {
		r.pending = header
		r.profileColumns(r.withoutFootnotes(rows))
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
			r.quotesAll, r.quotesMarkText = true, false
		}
	}
	r.trimmed = 0
	if err := r.examineRows(header, rows[min(1, len(rows)):]); err != nil {
		return nil, atLine(r.firstLine, err)
	}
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

// nextData returns the next record that is a row of the table.
func (r *CSVReader) nextData() ([]field, error) {
	for r.footer.followsBlank = false; ; {
		fields, err := r.nextRow()
		if err != nil {
			return nil, err
		}
		if r.dropNeedlessQuotes(fields); isBlank(fields) {
			r.footer.followsBlank = true
			r.omissions.Add(emptyLines, 1)
			continue
		}
		isTotal, followsTotal := false, r.footer.followsTotal
		if r.footer.followsNote, err = r.isFootnote(fields); err == nil && !r.footer.followsNote {
			isTotal, err = r.isSkippedTotal(fields)
		}
		switch {
		case err != nil:
		case r.footer.followsNote:
			r.omissions.Add("footnote(s)", 1)
			continue
		case isTotal:
			r.omissions.Add("total(s)", 1)
			continue
		default:
			err = cmp.Or(r.checkTimelessRow(fields), r.checkLength(fields))
		}
		if err != nil {
			return nil, atLine(r.firstLine, err)
		}
		if r.footer.rows++; r.footer.rows > 1 {
			r.footer.blanksDivide = r.footer.blanksDivide || r.footer.followsBlank
			r.footer.totalsDivide = r.footer.totalsDivide || followsTotal
		}
		return fields, nil
	}
}

// Next implements record.Reader.
func (r *CSVReader) Next() ([]record.Cell, error) {
	fields, err := r.nextData()
	if err != nil {
		return nil, err
	}
	width := len(r.columns)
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

// Omissions counts the lines that have been skipped so far.
func (r *CSVReader) Omissions() record.Omissions { return r.omissions }

// Notes implements record.Reader.
func (r *CSVReader) Notes() []string {
	notes := append(r.lines.decoder.notes(), r.notes...)
	if r.repeated > 0 {
		notes = append(notes, fmt.Sprintf("repetitions of the header were skipped, first on line %d", r.repeated))
	}
	if r.short.first > 0 {
		notes = append(notes, fmt.Sprintf("rows that end early got NULL in their last columns, first on line %d", r.short.first))
	}
	if r.totals.kept != "" {
		notes = append(notes, r.totals.kept)
	}
	if r.trimmed > 0 {
		notes = append(notes, fmt.Sprintf("spaces around fields were removed, first on line %d; --verbatim keeps them", r.trimmed))
	}
	if r.unguarded > 0 {
		notes = append(notes, fmt.Sprintf("apostrophes that guard against formulas were removed, first on line %d; --verbatim keeps them", r.unguarded))
	}
	return notes
}
