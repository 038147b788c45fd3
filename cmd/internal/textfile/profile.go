package textfile

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
)

// A profile describes the values that the first full rows have in one column. It is the evidence by
// which an unusual row is judged.
type profile struct {
	content content
	// values has the different texts, and empty counts the rows without one.
	values map[string]bool
	empty  int
	// maxWords is the largest number of words in a value.
	maxWords    int
	hasUnquoted bool
}

// profileColumns leaves out the rows that are themselves in doubt.
func (r *CSVReader) profileColumns(rows [][]field) {
	r.profiles = make([]profile, len(r.columns))
	for i := range r.profiles {
		r.profiles[i].values = map[string]bool{}
	}
	for place, row := range rows {
		at, kind := r.findLabel(row)
		if kind == totalLabel {
			r.footer.labelledRows++
		}
		if kind >= weakLabel {
			r.totals.noteLabel(row[at], place)
		}
		if kind >= weakLabel || r.isShort(row) || r.equalsHeader(row) {
			continue
		}
		for i, f := range row[:min(len(row), len(r.profiles))] {
			p, text := &r.profiles[i], bytes.TrimSpace(f.text)
			if len(text) == 0 || !f.isQuoted && string(text) == nullMarker {
				p.empty++
				continue
			}
			p.content |= r.contentOf(f)
			p.values[string(text)], p.maxWords, p.hasUnquoted = true, max(p.maxWords, len(bytes.Fields(text))), p.hasUnquoted || !f.isQuoted
		}
	}
}

// fitsAt reports whether fields are of the kinds that the columns from first on have.
func (r *CSVReader) fitsAt(first int, fields ...field) bool {
	for i, f := range fields {
		if c, usual := r.contentOf(f), r.profiles[first+i].content; c != 0 && usual != 0 && c&usual == 0 {
			return false
		}
	}
	return true
}

// isExportedText reports whether a field is quoted as fasti export quotes text. Such a file has only data.
func (r *CSVReader) isExportedText(row []field, i int) bool {
	return row[i].isQuoted && !r.quotesAll && !r.options.IsSheet && len(row) == len(r.profiles) && !r.profiles[i].hasUnquoted && r.columns[i].Name != ""
}

func (f field) isEmpty() bool { return len(bytes.TrimSpace(f.text)) == 0 }

// filledFields counts the fields that are not empty, and returns the index of the first.
func filledFields(row []field) (count, first int) {
	for i, f := range slices.Backward(row) {
		if !f.isEmpty() {
			count, first = count+1, i
		}
	}
	return count, first
}

// showRow prints the start of a row for a message, as it would be loaded.
func (r *CSVReader) showRow(row []field) string {
	const maxShown = 12
	var cells []string
	for i, c := range r.columns {
		switch {
		case len(cells) == maxShown:
			return strings.Join(cells, ", ") + ", …"
		case i < len(row) && !row[i].isEmpty():
			cells = append(cells, fmt.Sprintf("%.40q", row[i].text))
		case c.Name != "" || r.options.HeaderLine == NoHeader:
			cells = append(cells, "NULL")
		}
	}
	return strings.Join(cells, ", ")
}
