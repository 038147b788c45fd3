package textfile

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/dejaq/fasti/cmd/internal/literal"
	"github.com/dejaq/fasti/cmd/internal/record"
)

// This file judges the rows that end early. Some writers leave out empty last fields. But such a row
// may also be cut off, be broken over two lines, or lack a field in its middle.

// shortRows is what a reader knows about such rows.
type shortRows struct {
	// isHabit means that the first rows show a writer that leaves out empty last fields, and
	// keepsMiddle that it does write the empty fields before a filled one.
	isHabit, keepsMiddle bool
	// usualLength is the number of fields that most of the first rows have, or 0.
	usualLength int
	// first is the line of the first short row. previous is the latest one, which ended on previousEnd.
	first, previousEnd int64
	previous           []field
}

// isShort allows for a separator at the end of the header, which adds no field.
func (r *CSVReader) isShort(row []field) bool {
	width := len(r.columns)
	return len(row) < width && (len(row) < width-1 || r.columns[width-1].Name != "" || r.options.HeaderLine == NoHeader)
}

func (r *CSVReader) examineShortRows(rows [][]field) {
	var short [][]field
	lengths, writesEmptyEnds := map[int]int{}, false
	for _, row := range rows {
		if lengths[len(row)]++; 2*lengths[len(row)] > len(rows) {
			r.short.usualLength = len(row)
		}
		if r.isShort(row) {
			short = append(short, row)
		}
		_, first := filledFields(row)
		if row[len(row)-1].isEmpty() {
			writesEmptyEnds = true
		} else if _, label := r.findLabel(row); label == noLabel && slices.ContainsFunc(row[first:], field.isEmpty) {
			r.short.keepsMiddle = true
		}
	}
	switch {
	case len(short) == 0 || len(short) == len(rows) || writesEmptyEnds && 2*len(short) <= len(rows):
	case slices.ContainsFunc(short, func(row []field) bool { return !r.fitsAt(0, row...) }): // they may belong to another table
	case len(short) == 1: // one row may only lack remarks
		r.short.isHabit = !slices.ContainsFunc(r.profiles[len(short[0]):], func(p profile) bool { return p.content&^hasWords != 0 })
		r.short.keepsMiddle = false
	default:
		r.short.isHabit = true
	}
}

// checkLength fails for a row that is too long, or that may be damaged.
func (r *CSVReader) checkLength(row []field) error {
	width := len(r.columns)
	describe := func() string {
		return fmt.Sprintf("the row has %d field(s), but the file has %d column(s) separated by %q", len(row), width, r.delimiter)
	}
	const otherTable = "if the header or the delimiter is another one, use --header-line or --delimiter"
	switch {
	case len(row) > width && !isBlank(row[width:]):
		return fmt.Errorf("%s; %s", describe(), otherTable)
	case r.isShort(row):
		if r.short.first == 0 {
			r.short.first = r.firstLine
		}
		if r.options.ShortRows {
			return nil
		}
		if damage := r.findDamage(row); damage != "" {
			return record.Undecided(describe(), record.Reading{Flag: "--short-rows", Value: r.showRow(row)}, record.Reading{Value: damage + "; " + otherTable})
		}
		r.short.previous, r.short.previousEnd = cloneFields(row), r.lines.number
	case r.lines.isUnfinished && len(row) <= width && r.lacksDecimals(row):
		_, err := record.Choose("the file ends without a line end, in a number with fewer decimals than those above",
			record.Reading{Flag: "--short-rows", Value: r.showRow(row), IsChosen: r.options.ShortRows}, record.Reading{Value: cutOff})
		return err
	}
	return nil
}

const cutOff = "the file is cut off within this row"

// findDamage returns a reading of a short row as damage, or "" if the file rules all those out.
func (r *CSVReader) findDamage(row []field) string {
	if r.lines.isUnfinished && len(row) != r.short.usualLength {
		return cutOff
	}
	// A line below a table has a single field too, but that is no time.
	hasTime := r.contentOf(row...)&hasTimes != 0
	if !r.short.isHabit || !r.fitsAt(0, row...) || len(row) == 1 && !hasTime {
		return "the row has lost fields, or is broken over two lines"
	}
	if above := r.short.previous; r.short.previousEnd == r.firstLine-1 && len(above)+len(row)-1 == len(r.columns) && !hasTime && len(row) != r.short.usualLength {
		seam := len(above) - 1
		joined := slices.Concat(above[:seam], []field{{text: slices.Concat(above[seam].text, row[0].text)}}, row[1:])
		if r.fitsAt(0, joined...) && !r.isKnownValue(0, row[0]) && (r.contentOf(row[0]) != hasNumbers || r.profiles[seam].content != hasWords) {
			return "a stray line break has split the row " + r.showRow(joined)
		}
	}
	// If any field belongs further right, the last one does.
	last := len(row) - 1
	kind := r.contentOf(row[last])
	for i := last + 1; i < len(r.columns) && !r.short.keepsMiddle; i++ {
		isInPlace := kind == hasWords && r.isKnownValue(last, row[last]) && !r.isKnownValue(i, row[last])
		if kind&r.profiles[i].content != 0 && !isInPlace {
			return "a field is missing in the middle, as in " + r.showRow(slices.Concat(row[:last], make([]field, i-last), row[last:]))
		}
	}
	return ""
}

func (r *CSVReader) isKnownValue(column int, f field) bool {
	return r.profiles[column].values[string(bytes.TrimSpace(f.text))]
}

// lacksDecimals reports whether a row ends in a number that the file's writer would have printed with more decimals.
func (r *CSVReader) lacksDecimals(row []field) bool {
	const minWitnesses = 3
	last, p := row[len(row)-1], r.profiles[len(row)-1]
	if last.isQuoted || last.isEmpty() || p.content&hasNumbers == 0 || !looksLikeData(bytes.TrimRight(last.text, ".,")) {
		return false
	}
	decimalsOf := func(text []byte) int {
		if mark := bytes.LastIndexAny(text, ".,"); mark >= 0 {
			return literal.CountDigits(text[mark+1:])
		}
		return 0
	}
	usual, witnesses, isPadded := 0, 0, false
	for value := range p.values {
		if value == string(bytes.TrimSpace(last.text)) {
			continue
		}
		n := decimalsOf([]byte(value))
		if witnesses++; witnesses > 1 && n != usual {
			return false
		}
		usual, isPadded = n, isPadded || value[len(value)-1] == '0'
	}
	// A writer that drops trailing zeros loses one decimal often, but two rarely.
	lost := usual - decimalsOf(last.text)
	return witnesses >= minWitnesses && (lost >= 2 || lost == 1 && isPadded)
}
