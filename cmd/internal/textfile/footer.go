package textfile

import (
	"bytes"
	"errors"
	"io"
	"regexp"
	"slices"

	"github.com/dejaq/fasti/cmd/internal/record"
)

// This file finds the end of the table, and judges the footnotes below it.

// tailBytes is how much of a file's end may be totals and footnotes.
const tailBytes = 32 << 10

// minSentenceWords is the length from which a text is taken for a sentence rather than a name.
const minSentenceWords = 7

// noteMarker matches the usual beginnings of a footnote.
var noteMarker = regexp.MustCompile(`(?i)^(\*+ ?\pL|# |[†‡©¹²³]|[(\[]?\d[)\]] |(sources?|notes?|quelle|fuente|fonte) ?:)`)

// footer is what a reader knows about the lines below the data.
type footer struct {
	// The lines from notesLine on have the form of footnotes. Those from totalsLine on are the last row,
	// or a block of labelled rows, above them. Both are 0 until the end of the file is in sight.
	totalsLine, notesLine int64
	// labelledRows counts the rows of the sample that are labelled as totals.
	labelledRows int
	// followsBlank, followsTotal and followsNote describe the lines since the last row of data.
	followsBlank, followsTotal, followsNote bool
	// rows counts the rows of data so far. blanksDivide and totalsDivide mean that one of them has followed such
	// a line, which therefore does not show the end of the table.
	rows                       int
	blanksDivide, totalsDivide bool
	// hasLoneValues means that a row of the sample above the footer has the form of a footnote.
	hasLoneValues bool
}

// lookAhead finds the footer once the rest of the file is short. It invalidates the last record.
func (r *CSVReader) lookAhead() error {
	if r.footer.notesLine != 0 || r.lines.in.Buffered() >= tailBytes {
		return nil
	}
	tail, err := r.lines.in.Peek(tailBytes)
	if !errors.Is(err, io.EOF) {
		return err
	}
	var rows [][]field
	var lines []int64
	s := newSampleSplitter(tail, r.lines.end, r.delimiter, 0, r.options)
	for row, err := s.next(); err == nil; row, err = s.next() { // the reader itself reports an error
		if filled, _ := filledFields(row); filled > 0 && !isBlank(row) {
			rows, lines = append(rows, cloneFields(row)), append(lines, r.lines.number+s.firstLine)
		}
	}
	lines = append(lines, r.lines.number+s.lines.number+1)
	totals, notes := r.findFooter(rows)
	r.footer.totalsLine, r.footer.notesLine = lines[max(min(totals, notes-1), 0)], lines[notes]
	return nil
}

// findFooter returns where the last rows with different labels begin, and where the footnotes below them do.
func (r *CSVReader) findFooter(rows [][]field) (totals, notes int) {
	for notes = len(rows); notes > 0 && r.mayBeFootnote(rows[notes-1]); {
		notes--
	}
	var labels []string
	for totals = notes; totals > 0; totals-- {
		row := rows[totals-1]
		i, kind := r.findLabel(row)
		if kind == noLabel || slices.Contains(labels, string(row[i].text)) {
			break
		}
		labels = append(labels, string(row[i].text))
	}
	return totals, notes
}

// mayBeFootnote reports whether a row of a wider table is one text, or a pair such as "Source:" and a name.
func (r *CSVReader) mayBeFootnote(row []field) bool {
	filled, first := filledFields(row)
	if filled == 0 || r.namedColumns < 2 || r.contentOf(row[first]) != hasWords {
		return false
	}
	if _, kind := r.findLabel(row); kind == totalLabel {
		return false
	}
	// The delimiter may split the sentence of a footnote that has no quotes.
	text := bytes.TrimSpace(row[first].text)
	return filled == 1 || filled == 2 && r.namedColumns > 2 && text[len(text)-1] == ':' || r.isShort(row) && noteMarker.Match(text)
}

// isFootnote judges a row below the last one that surely is data.
func (r *CSVReader) isFootnote(row []field) (bool, error) {
	filled, i := filledFields(row)
	if r.footer.notesLine == 0 || r.firstLine < r.footer.notesLine || filled == 0 || !r.footer.followsBlank && r.isExportedText(row, i) {
		return false, nil
	}
	var column profile
	if i < len(r.profiles) {
		column = r.profiles[i]
	}
	text := bytes.TrimSpace(row[i].text)
	isProse := len(bytes.Fields(text)) > column.maxWords+1 || text[len(text)-1] == ':'
	isMarked := noteMarker.Match(text)
	for value := range column.values {
		isMarked = isMarked && !noteMarker.MatchString(value)
	}
	isOutside := len(column.values) == 0 && (i >= len(r.columns) || r.columns[i].Name == "")
	isForeign := column.content != 0 && column.content&hasWords == 0
	// A short line right below a row could be the rest of that row.
	isOwnLine := r.footer.followsBlank || !r.isShort(row)
	isSure := isMarked || r.footer.followsNote || r.footer.followsTotal || isOwnLine && (isOutside || isProse && isForeign) ||
		r.footer.followsBlank && (isProse || isForeign && !r.lines.isUnfinished)
	// A text in a column of names, with room for the other cells, may be a row whose values are missing.
	if filled == 1 && column.content&hasWords != 0 && (!r.isShort(row) || r.short.isHabit || r.options.ShortRows) {
		isSentence := len(bytes.Fields(text)) >= max(minSentenceWords, 2*column.maxWords+3)
		isSure = isMarked || r.footer.followsNote || r.footer.followsTotal && (!r.footer.totalsDivide || isSentence) ||
			r.footer.followsBlank && !r.footer.blanksDivide && isSentence
	}
	// Programs write rows with a single value, but in a sheet, such a row is more likely a remark.
	isPossible := isSure || isProse || r.footer.followsTotal || !r.footer.hasLoneValues && !column.values[string(text)] && (r.footer.followsBlank || r.options.IsSheet && r.namedColumns > 2)
	choice, err := record.Choose("the line could be a footnote",
		record.Reading{Flag: "--footnotes skip", Value: "no row", IsChosen: r.options.Footnotes == "skip", IsRuledOut: !isPossible},
		record.Reading{Flag: "--footnotes keep", Value: r.showRow(row), IsChosen: r.options.Footnotes == "keep", IsRuledOut: isSure})
	return choice == 0, err
}

// withoutFootnotes returns the rows of a sample that are above its possible footnotes.
func (r *CSVReader) withoutFootnotes(rows [][]field) [][]field {
	_, notes := r.findFooter(rows)
	if notes == 0 { // all rows are like that, so they are the data
		notes = len(rows)
	}
	r.footer.hasLoneValues = slices.ContainsFunc(rows[:notes], r.mayBeFootnote)
	return rows[:notes]
}
