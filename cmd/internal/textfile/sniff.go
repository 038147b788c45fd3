package textfile

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"

	"github.com/dejaq/fasti/server/protocol/literal"
	"github.com/dejaq/fasti/server/protocol/record"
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
	// isComment means that the record starts with #. isTitle means that a space follows, or that only one field is filled.
	isComment, isTitle bool
	beforeBlank        bool
	// hasStrayQuote means that an unquoted field has a quotation mark, as it does when the record
	// is split at a character inside a quoted field.
	hasStrayQuote bool
	// used counts the fields up to the last that is filled.
	used int
	// lastGap is the index of the last field that is empty or has a word such as NA or Inf, or 0.
	lastGap int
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
	// doubt is the line of a title that could be the header too, or 0.
	doubt int64
	// cutsRows means that the records, including the supposed header, seem to have another delimiter.
	cutsRows bool
}

func (l layout) reading() record.Reading {
	return record.Reading{Flag: fmt.Sprintf("--delimiter %q", l.delimiter), Value: fmt.Sprint(l.width, " columns")}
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
	isDeclared := o.HeaderLine != 0 || loggerLine.Match(sample)
	delimiters := []byte(usualDelimiters)
	if o.Delimiter != 0 {
		delimiters = []byte{o.Delimiter}
	}
	var tables, columns []layout
	for _, d := range delimiters {
		l := chooseHeader(sampleShapes(newSampleSplitter(sample, lines.end, d, skip, o)), isDeclared)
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
		return 0, 0, atLine(lines.number+best[0].header.line, fmt.Errorf("the header seems to be missing, because this line has numbers or dates; "+
			"use --no-header, or name the line of the header with --header-line (and its --delimiter, if that is not %q)", best[0].delimiter))
	case best[0].doubt != 0:
		line := lines.number + best[0].doubt
		return 0, 0, atLine(line, fmt.Errorf("the line could be a title or the header; use --header-line %d or --header-line %d", lines.number+best[0].header.line, line))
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
			if len(text) == 0 || !f.isQuoted && (literal.IsMissing(text) || literal.IsNonFinite(text)) {
				sh.lastGap = i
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
			if sh.filled == 1 && !f.isQuoted && text[0] == '#' {
				sh.isComment, sh.isTitle = true, comment.Match(f.text)
			}
		}
		sh.isTitle = sh.isTitle || sh.filled == 1
		if sh.filled > 0 || err != nil {
			if shapes = append(shapes, sh); sh.isComment || sh.fields == 1 {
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

func looksLikeData(text []byte) bool {
	_, isTime := literal.ParseTime(text)
	_, hasPoint := literal.AppendNumber(nil, text, '.')
	_, hasComma := literal.AppendNumber(nil, text, ',')
	return isTime || hasPoint || hasComma
}

// chooseHeader finds the width of the table and its header. If isFirst is set, the header is known
// to be the first record.
func chooseHeader(shapes []shape, isFirst bool) layout {
	if shapes = withoutTrailingProse(shapes); len(shapes) == 0 {
		return layout{}
	}
	l, start := layout{width: usualWidth(shapes)}, 0
	if !isFirst {
		start, l.doubt = findHeader(shapes, l.width)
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

// usualWidth returns the most frequent number of fields. The prose around a table may be longer than the table.
func usualWidth(shapes []shape) (width int) {
	// The last of the leading comments may be the header.
	first := slices.IndexFunc(shapes, func(sh shape) bool { return !sh.isComment || sh.hasData && !sh.isTitle })
	shapes = shapes[max(first-1, 0):]
	voters := slices.DeleteFunc(slices.Clone(shapes), func(sh shape) bool { return !sh.hasData })
	if len(voters) < 2 {
		voters = shapes
	}
	counts := map[int]int{}
	for _, sh := range voters {
		if counts[sh.fields]++; counts[sh.fields] > counts[width] || counts[sh.fields] == counts[width] && sh.fields > width {
			width = sh.fields
		}
	}
	// A header with several names shows the width even if most rows are broken.
	if width <= 1 && !shapes[0].isTitle && !shapes[0].isComment && !shapes[0].beforeBlank {
		return shapes[0].fields
	}
	return width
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
