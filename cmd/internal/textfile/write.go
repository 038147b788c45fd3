package textfile

import (
	"bufio"
	"bytes"
	"io"
	"slices"
	"strings"

	"github.com/dejaq/fasti/server/protocol/record"
)

// CSVWriter writes a CSV file that Open reads back to the same cells.
type CSVWriter struct {
	out      *bufio.Writer
	verbatim bool
	// sums follows the rows as a reader will, once the header is written.
	sums   *columnSums
	fields []field
}

// NewCSVWriter writes the header. Unless verbatim is set, text that a spreadsheet would run as a
// formula gets an apostrophe in front.
func NewCSVWriter(out io.Writer, names []string, verbatim bool) (*CSVWriter, error) {
	w := &CSVWriter{out: bufio.NewWriterSize(out, 64<<10), verbatim: verbatim}
	header := make([]record.Cell, len(names))
	for i, name := range names {
		if header[i] = (record.Cell{Text: []byte(name), Kind: record.Untyped}); nameNeedsQuotes(header[i].Text) {
			header[i].Kind = record.String
		}
	}
	err := w.Write(header)
	w.sums = new(columnSums)
	return w, err
}

// nameNeedsQuotes reports whether a reader could misread a column name without quotes.
func nameNeedsQuotes(name []byte) bool {
	return len(name) == 0 || bytes.ContainsAny(name, "\",;|\t\r\n\\{[=\x1a\ufeff") || len(bytes.TrimSpace(name)) < len(name) ||
		startsLikeFormula(name) || looksLikeData(name) || name[0] == '#' || name[len(name)-1] == ':'
}

// needsGuard reports whether text can be a formula. A signed number or a telephone number cannot call anything.
func needsGuard(text []byte) bool {
	return startsLikeFormula(text) && (text[0] != '+' && text[0] != '-' || len(bytes.Trim(text[1:], "0123456789 ()./-")) > 0)
}

// startsLikeFormula passes over apostrophes, so that text with its own is guarded too, and the reader
// can always remove exactly one.
func startsLikeFormula(text []byte) bool {
	text = bytes.TrimLeft(bytes.TrimLeft(text, "'"), " ")
	return len(text) > 0 && strings.IndexByte("=+-@\t\r\n", text[0]) >= 0
}

// Write writes a row. It quotes cells of the kind String, and writes the others as they are.
func (w *CSVWriter) Write(cells []record.Cell) error {
	line := w.out.AvailableBuffer()
	if !slices.ContainsFunc(cells, func(c record.Cell) bool { return c.Kind != record.Null }) {
		line = append(line, nullMarker...)
	}
	isMarked := w.resemblesTotal(cells)
	for i, c := range cells {
		if i > 0 {
			line = append(line, ',')
		}
		if c.Kind != record.String && isMarked && c.Kind != record.Null {
			line = append(append(append(line, '"'), c.Text...), '"')
			continue
		}
		if c.Kind != record.String {
			line = append(line, c.Text...)
			continue
		}
		if line = append(line, '"'); !w.verbatim && needsGuard(c.Text) {
			line = append(line, '\'')
		}
		for _, b := range c.Text {
			if line = append(line, b); b == '"' {
				line = append(line, '"')
			}
		}
		line = append(line, '"')
	}
	_, err := w.out.Write(append(line, '\n'))
	return err
}

// resemblesTotal reports whether a reader would ask if a row is a total, as that of ROLLUP over a date is.
// Quotes around its numbers answer that, and mean nothing to other programs.
func (w *CSVWriter) resemblesTotal(cells []record.Cell) bool {
	if w.sums == nil || w.sums.cells >= maxSummedCells {
		return false
	}
	w.fields = w.fields[:0]
	for _, c := range cells {
		w.fields = append(w.fields, field{text: c.Text, isQuoted: c.Kind == record.String})
	}
	if w.sums.cells == 0 && slices.ContainsFunc(cells, func(c record.Cell) bool { return c.Kind != record.Null }) && w.fields[row{fields: w.fields}.first()].isQuoted {
		w.sums = nil // quoted labels already show that the file is an export
		return false
	}
	return w.sums.add(row{fields: w.fields})
}

// Close writes the buffered rows.
func (w *CSVWriter) Close() error { return w.out.Flush() }
