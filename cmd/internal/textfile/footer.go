package textfile

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"unicode"

	"github.com/dejaq/fasti/server/protocol/record"
)

// This file handles totals, footnotes and trailers. It never skips one unasked, because "Total" may be the
// name of a company, and a lone text a row whose values are missing.

// maxFootnotes bounds the rows that wait for the end of the file. Those further above are data.
const maxFootnotes = 1000

var totalWords = bytes.Fields([]byte("total totale totales totals totaal subtotal sum summe zwischensumme gesamt gesamtsumme gesamtergebnis " +
	"insgesamt razem итого всего 合計 合计 总计"))

var isYear = regexp.MustCompile(`^(19|20)\d\d$`)

// A row is a record below the header.
type row struct {
	fields []field
	line   int64
}

func (x row) clone() row { return row{cloneFields(x.fields), x.line} }

// first returns the index of the first filled field, or of the last field if there is none.
func (x row) first() int {
	i := 0
	for i < len(x.fields)-1 && x.fields[i].isEmpty() {
		i++
	}
	return i
}

// nextData returns the next row of the table.
func (r *CSVReader) nextData() (row, error) {
	for {
		x, err := r.take()
		if errors.Is(err, io.EOF) && r.options.TotalRow == "skip" && r.omissions[totalLines] == 0 {
			return x, atLine(r.lines.number, errors.New(`the file ends, and --total-row skip has found no row with a word such as "total"; `+
				"leave the flag out, or remove the last lines with --skip-last N"))
		} else if err != nil {
			return x, err
		}
		kind, isSkipped := totalLines, false
		if r.isMarkedAsData(x) {
			return x, nil
		}
		if r.mayBeTotal(x) {
			isSkipped, err = r.isSkippedTotal(&x)
		} else if r.mayBeFootnote(x) {
			kind = "footnote(s)"
			isSkipped, err = r.isSkippedFootnote(&x)
		} else if r.mayBeBareTotal(x) {
			if isSkipped, err = r.isAtEnd(&x); isSkipped {
				isSkipped, err = r.isSkippedTotal(&x)
			}
		}
		if err != nil || !isSkipped {
			return x, err
		}
		r.skip(kind, x.line)
	}
}

// take returns the next row, which may have been read ahead.
func (r *CSVReader) take() (row, error) {
	if len(r.ahead) == 0 {
		return r.nextRow()
	}
	x := r.ahead[0]
	r.ahead = r.ahead[1:]
	return x, nil
}

// isAtEnd reports whether only possible footnotes follow a row. It reads ahead, and so gives x its own memory.
func (r *CSVReader) isAtEnd(x *row) (bool, error) {
	*x = x.clone()
	// All rows that were read ahead are possible footnotes, except perhaps the last.
	for len(r.ahead) == 0 || len(r.ahead) < maxFootnotes && r.mayBeFootnote(r.ahead[len(r.ahead)-1]) {
		next, err := r.nextRow()
		if errors.Is(err, io.EOF) {
			return true, nil
		} else if err != nil {
			return false, err
		}
		r.ahead = append(r.ahead, next.clone())
	}
	return false, nil
}

// mayBeFootnote reports whether a row of a wider table is a single text, and the user has not said to keep it.
func (r *CSVReader) mayBeFootnote(x row) bool {
	const maxBytes = 32 << 10 // it bounds the memory of the rows that are read ahead
	i := x.first()
	return r.options.Footnotes != "keep" && r.namedColumns > 1 && !slices.ContainsFunc(x.fields[i+1:], func(f field) bool { return !f.isEmpty() }) &&
		len(x.fields[i].text) < maxBytes && r.contentOf(x.fields[i]) == hasWords && !r.isExportedText(x.fields, i)
}

func (r *CSVReader) isSkippedFootnote(x *row) (bool, error) {
	isAtEnd, err := r.isAtEnd(x)
	if isAtEnd && r.options.Footnotes != "skip" {
		return false, atLine(x.line, record.Undecided("the line could be a footnote",
			record.Reading{Flag: "--footnotes skip", Value: "no row"}, record.Reading{Flag: "--footnotes keep", Value: r.showRow(x.fields)}))
	}
	return isAtEnd, err
}

// mayBeTotal reports whether a row has no date and a word such as "total" in its first filled cell, and the
// user has not said to keep it.
func (r *CSVReader) mayBeTotal(x row) bool {
	const maxLabelBytes = 64
	i := x.first()
	if label := x.fields[i].text; r.options.TotalRow != "keep" && len(x.fields) > 1 && len(label) <= maxLabelBytes {
		for word := range bytes.FieldsFuncSeq(label, separatesWords) {
			if isTotalWord(word) {
				return r.contentOf(x.fields...)&hasTimes == 0 && !r.isExportedText(x.fields, i)
			}
		}
	}
	return false
}

// mayBeBareTotal reports whether a row has no label and the sum of a column, and the user has not said to keep it.
// It must see all other rows too. In a file of fasti export, such a row is a result of ROLLUP, and so is data.
func (r *CSVReader) mayBeBareTotal(x row) bool {
	return r.options.TotalRow != "keep" && r.sums.add(x) && r.contentOf(x.fields...)&hasWords == 0 &&
		(r.quotesAll || r.sums.label >= len(r.mayBeExported) || !r.mayBeExported[r.sums.label])
}

// isMarkedAsData reports whether a row without a label has a needlessly quoted number where others have none.
// That is how fasti export tells a result of ROLLUP from a total that a spreadsheet has added.
func (r *CSVReader) isMarkedAsData(x row) bool {
	i := x.first()
	f := x.fields[i]
	return i > 0 && i < len(r.columns) && !r.quotesAll && !r.options.IsSheet && r.isNeedlesslyQuoted(f) && looksLikeData(f.text) &&
		!slices.ContainsFunc(x.fields[i:], func(f field) bool { return !f.isQuoted && !f.isEmpty() })
}

// separatesWords leaves a name such as requests_total whole.
func separatesWords(c rune) bool {
	return c == ':' || c == '-' || c == ',' || c == '(' || c == ')' || c == '*' || unicode.IsSpace(c)
}

func isTotalWord(word []byte) bool {
	return word[0] > '9' && slices.ContainsFunc(totalWords, func(w []byte) bool { return len(w) == len(word) && bytes.EqualFold(w, word) })
}

func (r *CSVReader) isSkippedTotal(x *row) (bool, error) {
	if r.options.TotalRow != "skip" {
		return false, atLine(x.line, record.Undecided("the row seems to be a total",
			record.Reading{Flag: "--total-row skip", Value: "no row"}, record.Reading{Flag: "--total-row keep", Value: r.showRow(x.fields)}))
	}
	hasSums := r.groups.close(*x)
	if hasSums && r.hasGap(*x) && saysOnlyTotal(*x, r.group) {
		return true, nil
	}
	isAtEnd, err := r.isAtEnd(x)
	doubt := "does not come last"
	// A last row that is called nothing but a total may also have averages. One without a label was found by its sum.
	if err != nil || isAtEnd && (hasSums || saysOnlyTotal(*x, nil) || !r.mayBeTotal(*x)) {
		return isAtEnd, err
	}
	if !hasSums {
		doubt = "its numbers are no sums of the rows above"
	}
	return false, atLine(x.line, fmt.Errorf("the row %s could be a total or data, and %s; use --total-row keep, "+
		"and remove the real totals with --skip-last N or by hand", r.showRow(x.fields), doubt))
}

// hasGap reports whether a row has an empty cell in a named column.
func (r *CSVReader) hasGap(x row) bool {
	for k, c := range r.columns {
		if c.Name != "" && (k >= len(x.fields) || x.fields[k].isEmpty()) {
			return true
		}
	}
	return false
}

// saysOnlyTotal reports whether the label of a row says nothing more than that it is the total of a group.
// "Total Recall" is a film, even if its genre is missing.
func saysOnlyTotal(x row, group []byte) bool {
	for word := range bytes.FieldsFuncSeq(x.fields[x.first()].text, separatesWords) {
		isPlain := isTotalWord(word) || bytes.EqualFold(word, []byte("sub")) || bytes.EqualFold(word, []byte("grand")) || isYear.Match(word)
		if !isPlain && !slices.ContainsFunc(bytes.FieldsFunc(group, separatesWords), func(w []byte) bool { return bytes.EqualFold(w, word) }) {
			return false
		}
	}
	return true
}

// withoutLast is the input of a lineReader without its last lines.
type withoutLast struct {
	lines lineReader
	count int
	// onSkip gets the numbers of the lines that are left out and not empty.
	onSkip func(line int64)
	// text has the held lines, after the first free bytes, which may be read.
	text []byte
	free int
	held []heldLine
}

// A heldLine is a line that is not empty. Its size includes the empty lines that follow it.
type heldLine struct {
	number int64
	size   int
}

func (w *withoutLast) Read(p []byte) (int, error) {
	for w.free == 0 {
		line, err := w.lines.next()
		if errors.Is(err, io.EOF) {
			for _, h := range w.held {
				w.onSkip(h.number)
			}
			w.held = nil
		}
		if err != nil {
			return 0, err
		}
		if w.text = append(w.text, line...); len(w.text) > 2*record.MaxRowBytes {
			return 0, atLine(w.lines.number, errors.New("the lines that --skip-last may leave out are too long"))
		}
		switch {
		case !isEmptyLine(line):
			w.held = append(w.held, heldLine{w.lines.number, len(line)})
		case len(w.held) > 0:
			w.held[len(w.held)-1].size += len(line)
		default:
			w.free = len(line)
		}
		if len(w.held) > w.count {
			w.free, w.held = w.held[0].size, w.held[1:]
		}
	}
	n := copy(p, w.text[:w.free])
	w.text, w.free = w.text[n:], w.free-n
	return n, nil
}
