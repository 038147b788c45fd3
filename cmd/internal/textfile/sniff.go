package textfile

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"

	"github.com/dejaq/fasti/cmd/internal/literal"
	"github.com/dejaq/fasti/cmd/internal/record"
)

// sampleRecords is how many records decide the delimiter and the header.
const sampleRecords = 200

// maxProseLines is how many remarks and lines of one field do not count as sampleRecords.
const maxProseLines = 2000

// loggerLine starts the line that describes the device in a file of a Campbell Scientific logger.
var loggerLine = regexp.MustCompile(`^"?TOA5"?[,;\t]`)

// delimiterLine is the first line with which Excel names the delimiter.
var delimiterLine = regexp.MustCompile(`^sep=([ -~\t])[ ,;]*[\r\n]`)

// shape summarizes a record of the sample.
type shape struct {
	line           int64
	fields, filled int
	// hasData means that a field is a number or a date, which a header rarely has.
	hasData bool
	// isRemark means that the record starts like "# comment" or "Station:".
	isRemark    bool
	beforeBlank bool
	// hasStrayQuote means that an unquoted field has a quotation mark, as it does when the record
	// is split at a character inside a quoted field.
	hasStrayQuote bool
	// used counts the fields up to the last that is filled.
	used int
	// hasOtherDelimiter means that an unquoted field that is no number has another usual delimiter. hidesData means
	// that a number or a date is next to that, as in "07:30;13", which is "07:30;13,5" split at its decimal comma.
	hasOtherDelimiter, hidesData bool
}

// isHeaderOf reports whether the record consists of plain names for a table of some width.
func (sh shape) isHeaderOf(width int) bool {
	return sh.fields == width && sh.filled > 1 && !sh.hasData && !sh.hasOtherDelimiter
}

// usualDelimiters are those that are detected.
const usualDelimiters = ",;\t|"

// layout is one way to read the sample.
type layout struct {
	delimiter byte
	// width is the most frequent number of fields.
	width  int
	header shape
	// score is higher the more records, from the header on, have that width.
	score int
	// cutsRows means that the records, including the supposed header, seem to have another delimiter.
	cutsRows bool
}

func (l layout) reading() record.Reading {
	return record.Reading{Flag: fmt.Sprintf("--delimiter %q", l.delimiter), Value: fmt.Sprint(l.width, " columns")}
}

// comment matches the start of a line that cannot be a row, as "#ff0000,red" could.
var comment = regexp.MustCompile(`^#[#\s]`)

// takeSample returns the next whole lines without consuming them. It first consumes a block of
// comments, which could fill the sample, except for its last line, which may be the header.
func takeSample(lines *lineReader, o Options) ([]byte, error) {
	for {
		sample, err := lines.in.Peek(sampleBytes)
		if err != nil && !errors.Is(err, io.EOF) {
			return nil, err
		}
		if i := bytes.LastIndexByte(sample, lines.end); i > 0 && len(sample) == sampleBytes {
			sample = sample[:i+1]
		}
		comments := 0
		for rest := sample; o.HeaderLine == 0 && comment.Match(rest[:min(len(rest), 2)]); comments++ {
			_, rest, _ = bytes.Cut(rest, []byte{lines.end})
		}
		if comments <= 1 {
			return sample, nil
		}
		for range comments - 1 {
			if _, err := lines.next(); err != nil {
				return nil, err
			}
		}
	}
}

// sniff returns the delimiter, and the line of the header or else of the first row. It counts lines
// from the start of the sample, which is the unread input of lines.
func sniff(sample []byte, lines *lineReader, o Options) (delimiter byte, headerLine int64, err error) {
	skip := max(int64(o.HeaderLine)-1, 0)
	if m := delimiterLine.FindSubmatch(sample); m != nil {
		if skip = max(skip, 1); o.Delimiter == 0 {
			o.Delimiter = m[1][0]
		}
	}
	if o.HeaderLine == 0 && loggerLine.Match(sample) {
		skip = 1
	}
	// The header of a result of InfluxDB follows its annotations.
	for rest := sample; o.HeaderLine == 0 && annotation.Match(rest); skip++ {
		_, rest, _ = bytes.Cut(rest, []byte{lines.end})
	}
	delimiters := []byte(usualDelimiters)
	if o.Delimiter != 0 {
		delimiters = []byte{o.Delimiter}
	}
	var tables, columns []layout
	for _, d := range delimiters {
		l := chooseHeader(sampleShapes(newSampleSplitter(sample, lines.end, d, skip, o)), o.HeaderLine != 0)
		if l.delimiter = d; l.width > 1 {
			tables = append(tables, l)
		} else {
			columns = append(columns, l)
		}
	}
	// If each row has a decimal comma, the commas are as regular as the real delimiter, and may even score higher.
	if slices.ContainsFunc(tables, func(l layout) bool { return !l.cutsRows && (l.score > 0 || l.header.isHeaderOf(l.width)) }) {
		tables = slices.DeleteFunc(tables, func(l layout) bool { return l.cutsRows })
	}
	// Only a file in which no delimiter is usual has a single column.
	best := tables
	if len(best) == 0 {
		best = columns
	}
	slices.SortStableFunc(best, func(a, b layout) int { return b.score - a.score })
	switch {
	case len(tables) > 1 && tables[0].score == tables[1].score:
		return 0, 0, record.Undecided("two characters could separate the fields", tables[0].reading(), tables[1].reading())
	case len(tables) == 0 && o.Delimiter == 0 && seemsAligned(newSampleSplitter(sample, lines.end, best[0].delimiter, max(skip, best[0].header.line-1), o)):
		return 0, 0, errors.New("spaces seem to separate the fields; use --delimiter spaces, with --no-header if the header is missing, " +
			"or --delimiter tab if the file has one column")
	case o.HeaderLine != 0 || best[0].header.line == 0:
		return best[0].delimiter, skip + 1, nil
	case best[0].header.hasData, best[0].header.hidesData && len(tables) > 1 && tables[1].score >= 0:
		line := lines.number + best[0].header.line
		return 0, 0, atLine(line, fmt.Errorf("the header seems to be missing, because this line has numbers or dates; use --no-header, "+
			"or name the header's line, as in --header-line %d (and its --delimiter, if that is not %q)", line, best[0].delimiter))
	}
	return best[0].delimiter, best[0].header.line, nil
}

// sampleShapes returns the shapes of the first records that are not blank.
func sampleShapes(s *splitter) []shape {
	var shapes []shape
	for prose := 0; len(shapes) < sampleRecords+min(prose, maxProseLines); {
		fields, err := s.next()
		if errors.Is(err, io.EOF) {
			break
		}
		// A record that cannot be split has no fields, which counts against this delimiter.
		sh := shape{line: s.firstLine, fields: len(fields)}
		allQuoted := len(fields) > 1 && !slices.ContainsFunc(fields, func(f field) bool { return !f.isQuoted })
		for i, f := range fields {
			text := f.text
			if !f.isQuoted {
				text = bytes.TrimSpace(text)
			}
			if len(text) == 0 {
				continue
			}
			sh.filled, sh.used = sh.filled+1, i+1
			if !f.isQuoted && bytes.ContainsAny(text, usualDelimiters) && !looksLikeData(text) {
				sh.hasOtherDelimiter, sh.hidesData = true, sh.hidesData || hidesData(text)
			}
			sh.hasStrayQuote = sh.hasStrayQuote || !f.isQuoted && bytes.IndexByte(text, '"') >= 0
			sh.hasData = sh.hasData || (!f.isQuoted || allQuoted || bytes.IndexByte(text, s.delimiter) >= 0) && looksLikeData(text)
			sh.isRemark = sh.isRemark || sh.filled == 1 && !f.isQuoted && looksLikeRemark(text)
		}
		if sh.filled > 0 || err != nil {
			if shapes = append(shapes, sh); sh.isRemark || sh.fields == 1 {
				prose++
			}
		} else if len(shapes) > 0 {
			shapes[len(shapes)-1].beforeBlank = true
		}
	}
	return shapes
}

// seemsAligned reports whether a file without any usual delimiter is a table with spaces between its
// fields: most lines have numbers among their words, and as many words as the line above.
func seemsAligned(s *splitter) bool {
	var lines, aligned, first, previous int
	for lines < sampleRecords {
		fields, err := s.next()
		if err != nil {
			break
		}
		text := bytes.TrimSpace(fields[0].text)
		if len(text) == 0 || text[0] == '#' {
			continue
		}
		words := bytes.Fields(text)
		count := len(words)
		if lines++; lines == 1 {
			first = count
		}
		data := len(slices.DeleteFunc(words, func(word []byte) bool { return !looksLikeData(word) }))
		// One number, as in "Room 5", counts only if the first line has a word for each field.
		if count == previous && !fields[0].isQuoted && !looksLikeData(text) && (data > 1 || data == 1 && count == first) {
			aligned++
		}
		previous = count
	}
	return first > 1 && 2*aligned >= lines
}

// hidesData reports whether the usual delimiters set a number or a date apart in a field.
func hidesData(text []byte) bool {
	pieces := bytes.FieldsFunc(text, func(r rune) bool { return strings.ContainsRune(usualDelimiters, r) })
	return slices.ContainsFunc(pieces, func(piece []byte) bool { return looksLikeData(bytes.TrimSpace(piece)) })
}

func looksLikeRemark(text []byte) bool { return text[0] == '#' || text[len(text)-1] == ':' }

func looksLikeData(text []byte) bool {
	_, isTime := literal.ParseTime(text)
	_, hasPoint := literal.AppendNumber(nil, text, '.')
	_, hasComma := literal.AppendNumber(nil, text, ',')
	return isTime || hasPoint || hasComma
}

// chooseHeader finds the width of the table and its header. If isFirst is set, the header is known
// to be the first record.
func chooseHeader(shapes []shape, isFirst bool) layout {
	if shapes = withoutTrailingProse(shapes); !isFirst {
		shapes = shapes[findTable(shapes):]
	}
	var l layout
	counts := map[int]int{}
	// A legend may be longer than its table, so leading remarks do not decide the width. The last of
	// them may be the header.
	remarks := slices.IndexFunc(shapes, func(sh shape) bool { return !sh.isRemark || sh.hasData && sh.fields > 1 })
	for _, sh := range shapes[max(remarks-1, 0):] {
		if counts[sh.fields]++; counts[sh.fields] > counts[l.width] || counts[sh.fields] == counts[l.width] && sh.fields > l.width {
			l.width = sh.fields
		}
	}
	if len(shapes) == 0 {
		return l
	}
	// A header with several names shows the width even if most rows are broken.
	if l.width <= 1 && shapes[0].filled > 1 && !shapes[0].beforeBlank {
		l.width = shapes[0].fields
	}
	start := 0
	if !isFirst {
		span := min(l.width, slices.MaxFunc(shapes, func(a, b shape) int { return a.filled - b.filled }).filled)
		for i := range shapes {
			if !isPreamble(shapes[i:], l.width, span) {
				start = i
				break
			}
		}
	}
	l.header = shapes[start]
	// A delimiter at the end of the header or of the rows adds no column.
	columns := l.width
	if !slices.ContainsFunc(shapes[start:], func(sh shape) bool { return sh.used >= l.width }) && l.header.fields == l.width-1 {
		columns--
	}
	hiding := 0
	for _, sh := range shapes[start:] {
		if sh.hidesData {
			hiding++
		}
		switch {
		case sh.fields < columns || sh.fields > l.width && (sh.used > columns || columns == 1):
			l.score -= 4
		case sh.hasStrayQuote:
			l.score++
		default:
			l.score += 2
		}
	}
	// If a title with this delimiter was taken for the header, the real one is a record of another width.
	isCutHeader := func(sh shape) bool {
		return sh.hasOtherDelimiter && !sh.hidesData && !sh.hasData && sh.fields != l.width
	}
	l.cutsRows = l.header.hidesData || (l.header.hasOtherDelimiter || slices.ContainsFunc(shapes[start:], isCutHeader)) && 2*hiding > len(shapes[start:])
	if l.header.hasData && !isFirst {
		l.score -= 2
	}
	return l
}

// withoutTrailingProse keeps the footnotes below an evident table from counting against its delimiter.
func withoutTrailingProse(shapes []shape) []shape {
	end := len(shapes)
	for end > 0 && !shapes[end-1].hasData {
		end--
	}
	if end < 3 || !shapes[end-2].hasData && !shapes[end-3].hasData {
		return shapes
	}
	width := slices.MaxFunc(shapes[end-3:end], func(a, b shape) int { return a.fields - b.fields }).fields
	isHeader := func(sh shape) bool { return sh.isHeaderOf(width) }
	if !slices.ContainsFunc(shapes[:end], isHeader) || slices.ContainsFunc(shapes[end:], func(sh shape) bool { return sh.fields >= width && sh.filled > 1 }) {
		return shapes
	}
	return shapes[:end]
}

// findTable returns the start of an evident table that extends to the end of the sample, or 0. What
// is above the table may be longer than it, and then must not decide the width. That is prose, or a
// small table with one row, such as the position of a weather station.
func findTable(shapes []shape) int {
	start := len(shapes) - 1
	for start > 0 && shapes[start-1].fields == shapes[start].fields && !shapes[start-1].isRemark {
		start--
	}
	// The header may be the last remark, unless rows that only look like remarks come before it.
	if start > 0 && shapes[start].hasData && shapes[start-1].fields == shapes[start].fields &&
		!slices.ContainsFunc(shapes[:start], func(sh shape) bool { return sh.hasData && sh.fields == shapes[start].fields }) {
		start--
	}
	if start <= 0 || shapes[start].filled < 2 || shapes[start].hasData {
		return 0
	}
	countRows := func(shapes []shape) (rows int) {
		for _, sh := range shapes {
			if sh.hasData && !sh.isRemark {
				rows++
			}
		}
		return rows
	}
	above := shapes[:start]
	rows, rowsAbove := countRows(shapes[start:]), countRows(above)
	isProse := !slices.ContainsFunc(above, func(sh shape) bool { return !sh.isRemark && (sh.fields > 1 || sh.hasData || rows < 2) })
	// A record that is as wide as the table could be its header, followed by a broken row.
	isSetApart := above[start-1].beforeBlank && rowsAbove <= 1 &&
		!slices.ContainsFunc(above, func(sh shape) bool { return sh.fields == shapes[start].fields })
	if rows > rowsAbove && (isProse || isSetApart) {
		return start
	}
	return 0
}

// isPreamble reports whether the first of shapes is a title or a remark above the header. When in
// doubt it says no, because a wrong header fails loudly while a skipped row would be lost.
// span is the width without the empty columns beside the table.
func isPreamble(shapes []shape, width, span int) bool {
	sh := shapes[0]
	if len(shapes) == 1 || sh.fields == 0 {
		return false
	}
	next := shapes[1]
	if width == 1 || span == 1 && sh.fields > 1 && !sh.isRemark {
		return len(shapes) > 2 && !sh.hasData && (sh.isRemark || sh.beforeBlank) && !next.hasData && shapes[2].hasData
	}
	// A later record must look like the header.
	i := slices.IndexFunc(shapes[1:], func(later shape) bool { return later.filled*2 > span && !later.isRemark && later.filled > sh.filled })
	switch {
	case sh.fields == 1:
		return true
	case i < 0:
		// A table of two columns is as wide as "Station:,Oslo".
		return sh.isRemark && (sh.fields != width || next.isRemark || sh.beforeBlank && !next.hasData)
	case sh.isRemark:
		return true
	case shapes[1+i].hasData:
		return false
	}
	// Names above names above data are a title, or the upper row of a header that groups columns.
	if sh.filled == 1 && width > 2 || sh.filled*2 <= width && len(shapes) > 2+i && shapes[2+i].hasData {
		return true
	}
	// A short record of names could be the header of a table of text that lacks some names.
	isSetApart := slices.ContainsFunc(shapes[:1+i], func(above shape) bool { return above.beforeBlank || above.isRemark })
	return isSetApart || sh.hasData || sh.filled*2 <= width && sh.fields < width
}
