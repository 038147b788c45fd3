package textfile

import (
	"bytes"
	"math"
	"regexp"
	"strconv"

	"github.com/dejaq/fasti/cmd/internal/literal"
	"github.com/dejaq/fasti/cmd/internal/record"
)

// This file notices the rows that may sum up others. It never skips one unasked, because a table of
// statistics may have "Total" as one of its categories.

// maxSummedCells bounds the work of adding up the columns of a text file. Beyond it, only a label
// reveals a total. A sheet is added up whole, and so is a file whose totals are to be skipped.
const maxSummedCells = 50_000

// A labelKind says how strongly the first words of a row suggest a total.
type labelKind int

const (
	noLabel        labelKind = iota
	statisticLabel           // "Average"
	weakLabel                // "Total 2024", "Subtotal", or "Total" after another value
	totalLabel               // "Total"
)

const totalWords = `(grand total|total général|total[es]?|totaal|sum|summe|gesamt(summe|ergebnis)?|insgesamt|razem|итого|всего|合計|合计|总计)`

var (
	totalName     = regexp.MustCompile(`(?i)^` + totalWords + ` ?:?$`)
	totalPhrase   = regexp.MustCompile(`(?i)(^|[ -]|^sub|^zwischen)` + totalWords + `($|[ :,(])`)
	statisticName = regexp.MustCompile(`(?i)^(average|avg|mean|median|min(imum)?|max(imum)?|count|mittelwert|durchschnitt):?$`)
)

// findLabel returns the first field with words.
func (r *CSVReader) findLabel(row []field) (int, labelKind) {
	const maxLabelBytes = 64
	_, first := filledFields(row)
	for i, f := range row {
		switch text := bytes.TrimSpace(f.text); {
		case len(row) < 2 || len(text) > maxLabelBytes:
			return i, noLabel
		case r.contentOf(f) != hasWords:
		case i == first && totalName.Match(text):
			return i, totalLabel
		case totalPhrase.Match(text):
			return i, weakLabel
		case i == first && statisticName.Match(text):
			return i, statisticLabel
		default:
			return i, noLabel
		}
	}
	return 0, noLabel
}

// A sum adds up a column once for each decimal mark, because the mark is chosen later.
type sum struct {
	values [2]float64
	terms  int
}

func (s *sum) add(values [2]float64) {
	s.values[0], s.values[1], s.terms = s.values[0]+values[0], s.values[1]+values[1], s.terms+1
}

func (s *sum) equals(values [2]float64) bool {
	isNear := func(i int) bool { return math.Abs(s.values[i]-values[i]) <= 1e-9*math.Abs(values[i]) }
	return s.terms >= 2 && (isNear(0) || isNear(1))
}

// columnSums has the sum of all rows, that of the rows since the last total, and the current row's number.
type columnSums struct {
	whole, group sum
	current      [2]float64
	hasCurrent   bool
}

// sumEvidence counts the numbers of a row, and those among them that are the sums of their columns.
type sumEvidence struct {
	numbers, sums int
	// isStriking means that one sum has too many terms and digits to be a coincidence.
	isStriking bool
}

// compareWithSums reads the numbers of a row. Zeros prove nothing, so it passes over them.
func (r *CSVReader) compareWithSums(row []field) (e sumEvidence) {
	if r.summedCells += len(row); r.summedCells > maxSummedCells && !r.options.IsSheet && r.options.TotalRow != "skip" {
		r.sums = nil
	}
	for i := range r.sums {
		c := &r.sums[i]
		if c.hasCurrent = false; i >= len(row) {
			continue
		}
		text := withoutCurrency(bytes.TrimSpace(row[i].text))
		for m, mark := range []byte{'.', ','} {
			var isNumber bool
			c.current[m] = math.NaN() // one such term rules the mark out
			if r.number, isNumber = literal.AppendNumber(r.number[:0], text, mark); isNumber {
				c.current[m], _ = strconv.ParseFloat(string(r.number), 64) // a number out of range is no sum
				c.hasCurrent = c.current[m] != 0 && !math.IsInf(c.current[m], 0)
			}
		}
		if !c.hasCurrent {
			continue
		}
		if e.numbers++; c.whole.equals(c.current) || c.group.equals(c.current) {
			e.sums, e.isStriking = e.sums+1, e.isStriking || c.whole.terms >= 3 && len(text) >= 3
		}
	}
	return e
}

// findGap returns the first column of names or times that other rows fill, but this one does not, or -1.
func (r *CSVReader) findGap(row []field) int {
	for i := range min(len(row), len(r.profiles)) {
		// The row itself may be in the sample. A merged cell repeats its label.
		if p := &r.profiles[i]; p.empty <= 1 && p.content != 0 && p.content&hasNumbers == 0 &&
			(len(row[i].text) == 0 || r.options.IsSheet && i > 0 && bytes.Equal(row[i].text, row[i-1].text)) {
			return i
		}
	}
	return -1
}

// mayBeTotal weighs a row's label, its place, its empty cells and its numbers.
func (r *CSVReader) mayBeTotal(row []field, isAtEnd bool) bool {
	e, gap := r.compareWithSums(row), r.findGap(row)
	// Reading the label costs more than all else, so the bulk of a large file is spared that.
	isNearEdge := r.footer.notesLine != 0 || r.summedCells <= sampleRecords*len(row)
	if !isNearEdge && e.sums == 0 && gap < 0 && r.options.TotalRow != "skip" || len(row) < 2 {
		return false
	}
	i, kind := r.findLabel(row)
	_, first := filledFields(row)
	switch {
	case r.isExportedText(row, i):
		return false
	case kind == totalLabel:
		isCategory := r.footer.labelledRows > 1 && !r.options.IsSheet
		return isAtEnd || !isCategory || gap >= 0 && e.sums > 0
	case kind == weakLabel:
		return e.sums > 0 && (isAtEnd || gap >= 0 || i == first) || gap >= 0 && i == first && (isAtEnd || r.options.IsSheet)
	case kind == statisticLabel:
		return isAtEnd && (gap >= 0 || r.footer.followsTotal)
	}
	// Without a known label, the row must have no time of its own, and two of three signs.
	hasGap, hasOnlySums := gap >= 0 && r.contentOf(row[:gap]...)&hasNumbers == 0, e.sums > 0 && e.sums == e.numbers
	return isAtEnd && r.contentOf(row...)&hasTimes == 0 && (hasOnlySums && (hasGap || e.isStriking) || hasGap && e.isStriking)
}

// isSkippedTotal fails for a row that may be a total, unless the user has said what to do with it.
func (r *CSVReader) isSkippedTotal(row []field) (bool, error) {
	isAtEnd := r.footer.notesLine != 0 && r.firstLine >= r.footer.totalsLine
	r.footer.followsTotal = r.mayBeTotal(row, isAtEnd)
	for i := range r.sums {
		if c := &r.sums[i]; r.footer.followsTotal {
			c.group = sum{}
		} else if c.hasCurrent {
			c.whole.add(c.current)
			c.group.add(c.current)
		}
	}
	if !r.footer.followsTotal {
		return false, nil
	}
	doubt := "the row seems to be a total"
	if isAtEnd {
		doubt = "the last row seems to be a total"
	}
	choice, err := record.Choose(doubt,
		record.Reading{Flag: "--total-row skip", Value: "no row", IsChosen: r.options.TotalRow == "skip"},
		record.Reading{Flag: "--total-row keep", Value: r.showRow(row), IsChosen: r.options.TotalRow == "keep"})
	return choice == 0, err
}
