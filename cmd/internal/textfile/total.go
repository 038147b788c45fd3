package textfile

import (
	"bytes"
	"fmt"
	"math"
	"regexp"
	"slices"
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
	statisticLabel           // "Average", or "Records" in a trailer
	weakLabel                // "Total 2024", "Subtotal", or "Total" after another value
	totalLabel               // "Total"
)

const totalWords = `(grand total|total général|total[es]?|totaal|sum|summe|gesamt(summe|ergebnis)?|insgesamt|razem|итого|всего|合計|合计|总计)`

var (
	totalName     = regexp.MustCompile(`(?i)^` + totalWords + ` ?:?$`)
	totalPhrase   = regexp.MustCompile(`(?i)(^|[ -]|^sub|^zwischen)` + totalWords + `($|[ :,(])`)
	unixTime      = regexp.MustCompile(`^\s*1\d{9}(\d{3})*\s*$`)
	subtotalName  = regexp.MustCompile(`(?i)^(sub[ -]?total|zwischensumme)`)
	statisticName = regexp.MustCompile(`(?i)^(average|avg|mean|median|min(imum)?|max(imum)?|mittelwert|durchschnitt|` + trailerWords + `):?$`)
)

const trailerWords = `((record|row|line)[ _]?)?count|(total[ _]?)?(records|rows|lines)|trailer|trl|footer|eof|checksum|anzahl`

// totals is what a reader knows about the labelled rows of its file.
type totals struct {
	// labels has those of the sample.
	labels map[string]*label
	// hasAny means that a row has been taken for a total.
	hasAny bool
	// kept is the note about the first labelled row that was loaded although totals are skipped.
	kept string
}

// label describes the rows with one label.
type label struct {
	// rows counts them in the sample, and last is the place of the latest there. Totals are not consecutive.
	rows, last    int
	isConsecutive bool
	// isName means that one of them had its own time and was no sum. So the label names a series, such as "Total power".
	isName bool
}

func (t *totals) noteLabel(f field, place int) {
	text := string(bytes.TrimSpace(f.text))
	if t.labels == nil {
		t.labels = map[string]*label{}
	}
	if t.labels[text] == nil {
		t.labels[text] = new(label)
	}
	l := t.labels[text]
	l.isConsecutive = l.isConsecutive || l.rows > 0 && l.last == place-1
	l.rows, l.last = l.rows+1, place
}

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
		case i == first && statisticName.Match(text):
			return i, statisticLabel
		case totalPhrase.Match(text):
			return i, weakLabel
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

func (s *sum) equals(values [2]float64, minTerms int) bool {
	isNear := func(i int) bool { return math.Abs(s.values[i]-values[i]) <= 1e-9*math.Abs(values[i]) }
	return s.terms >= minTerms && (isNear(0) || isNear(1))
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
	// copies counts the other numbers that equal the only one of their group.
	copies int
	// isLong means that one sum has too many digits to be a coincidence, and isStriking that it also has many terms.
	isLong, isStriking bool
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
		if e.numbers++; c.whole.equals(c.current, 2) || c.group.equals(c.current, 2) {
			e.sums, e.isLong = e.sums+1, e.isLong || len(text) >= 3
			e.isStriking = e.isStriking || c.whole.terms >= 3 && len(text) >= 3
		} else if c.group.equals(c.current, 1) {
			e.copies++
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
	isSubtotal := func(f field) bool { return subtotalName.Match(bytes.TrimSpace(f.text)) }
	switch {
	case r.isExportedText(row, i), kind >= weakLabel && gap < 0 && !isSubtotal(row[i]) && r.isReading(row, i, kind, e):
		return false
	case kind == totalLabel:
		isCategory := r.footer.labelledRows > 1 && !r.options.IsSheet
		return isAtEnd || !isCategory || (gap >= 0 || r.options.TotalRow == "skip") && e.sums+e.copies > 0
	case kind == weakLabel:
		// A group may have one row, or a sum that is rounded otherwise. Its label must then be plainer.
		isPlain := isSubtotal(row[i]) || r.namesGroup(row[i], i)
		isSum := e.sums > 0 || e.copies > 0 && (gap >= 0 || isPlain)
		return isSum && (isAtEnd || gap >= 0 || i == first) || gap >= 0 && (isPlain || i == first && (isAtEnd || r.options.IsSheet))
	case kind == statisticLabel:
		return isAtEnd && (gap >= 0 || r.footer.followsTotal || r.isShort(row) || r.countsRows(row))
	case e.sums+e.copies > 0 && slices.ContainsFunc(row, isSubtotal),
		isAtEnd && r.isShort(row) && !r.lines.isUnfinished && r.contentOf(row[0]) == hasWords && !r.isKnownValue(0, row[0]) && r.countsRows(row):
		return true
	}
	// Without a known label, the row must have no time of its own, and two of three signs.
	hasGap, hasOnlySums := gap >= 0 && r.contentOf(row[:gap]...)&hasNumbers == 0, e.sums > 0 && e.sums == e.numbers
	if isAtEnd && r.contentOf(row...)&hasTimes == 0 && (hasOnlySums && (hasGap || e.isStriking) || hasGap && e.isStriking) {
		return true
	}
	// Within the table, it must have nothing but sums, and no name where the rows of its group have theirs.
	isSum := hasOnlySums && e.isLong || r.totals.hasAny && e.numbers > 0 && e.sums+e.copies == e.numbers
	return isSum && r.contentOf(row...) == hasNumbers &&
		slices.ContainsFunc(r.profiles[:min(first, len(r.profiles))], func(p profile) bool { return p.content != 0 && p.content&hasNumbers == 0 })
}

// isReading reports whether a row that lacks no cell belongs to a series whose name has a word such as "total".
func (r *CSVReader) isReading(row []field, at int, kind labelKind, e sumEvidence) bool {
	l := r.totals.labels[string(bytes.TrimSpace(row[at].text))]
	if l == nil || l.rows < 2 {
		return false
	}
	if r.contentOf(row...)&hasTimes == 0 && !slices.ContainsFunc(row, func(f field) bool { return unixTime.Match(f.text) }) {
		return kind == weakLabel && l.isConsecutive
	}
	l.isName = l.isName || e.numbers > 0 && e.sums+e.copies == 0 && r.sums != nil
	// A meter of the total may well show the sum of the other meters. Only the user can say that it is unwanted.
	return l.isName || kind == weakLabel && r.options.TotalRow != "skip"
}

// namesGroup reports whether a label such as "Total Rent" has a value of its column beside the word.
func (r *CSVReader) namesGroup(f field, column int) bool {
	rest := bytes.Trim(totalPhrase.ReplaceAll(bytes.TrimSpace(f.text), nil), " :-")
	return column < len(r.profiles) && r.isKnownValue(column, field{text: rest})
}

// countsRows reports whether a row without a time has the number of the rows above it. A trailer may
// count the header and itself too.
func (r *CSVReader) countsRows(row []field) bool {
	return r.footer.rows > 1 && r.contentOf(row...)&hasTimes == 0 && slices.ContainsFunc(row, func(f field) bool {
		n, err := strconv.Atoi(string(bytes.TrimSpace(f.text)))
		return err == nil && n >= r.footer.rows && n <= r.footer.rows+2
	})
}

// noteKept tells a user who skips totals of the first row that was loaded despite its label.
func (r *CSVReader) noteKept(row []field) {
	if r.options.TotalRow != "skip" || r.totals.kept != "" {
		return
	}
	if i, kind := r.findLabel(row); kind >= weakLabel {
		r.totals.kept = fmt.Sprintf("rows such as %.40q (line %d) were loaded, because they seem to be no totals", row[i].text, r.firstLine)
	}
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
		r.noteKept(row)
		return false, nil
	}
	r.totals.hasAny = true
	doubt := "the row seems to be a total"
	if isAtEnd {
		doubt = "the last row seems to be a total"
	}
	choice, err := record.Choose(doubt,
		record.Reading{Flag: "--total-row skip", Value: "no row", IsChosen: r.options.TotalRow == "skip"},
		record.Reading{Flag: "--total-row keep", Value: r.showRow(row), IsChosen: r.options.TotalRow == "keep"})
	return choice == 0, err
}
