package textfile

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"

	"github.com/dejaq/fasti/cmd/internal/literal"
)

// sampleRecords is how many records decide the delimiter and the header.
const sampleRecords = 200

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
}

// layout is one way to read the sample.
type layout struct {
	delimiter byte
	// width is the most frequent number of fields.
	width  int
	header shape
	// score is higher the more records, from the header on, have that width.
	score int
}

// sniff returns the delimiter, and the line of the header or else of the first row.
func sniff(sample []byte, end byte, o Options) (delimiter byte, headerLine int64, err error) {
	if len(sample) == sampleBytes { // drop the incomplete last line, unless it is the only one
		if i := bytes.LastIndexByte(sample, end); i > 0 {
			sample = sample[:i+1]
		}
	}
	skip := max(int64(o.HeaderLine)-1, 0)
	if m := delimiterLine.FindSubmatch(sample); m != nil {
		if skip = max(skip, 1); o.Delimiter == 0 {
			o.Delimiter = m[1][0]
		}
	}
	delimiters := []byte(",;\t|")
	if o.Delimiter != 0 {
		delimiters = []byte{o.Delimiter}
	}
	var tables, columns []layout
	for _, d := range delimiters {
		l := chooseHeader(sampleShapes(sample, end, d, skip, o.NoQuotes), o.HeaderLine != 0)
		if l.delimiter = d; l.width > 1 {
			tables = append(tables, l)
		} else {
			columns = append(columns, l)
		}
	}
	// Only a file in which no delimiter is usual has a single column.
	best := tables
	if len(best) == 0 {
		best = columns
	}
	slices.SortStableFunc(best, func(a, b layout) int { return b.score - a.score })
	switch {
	case len(tables) > 1 && tables[0].score == tables[1].score:
		return 0, 0, fmt.Errorf("both %q and %q could separate the fields; choose one with --delimiter", tables[0].delimiter, tables[1].delimiter)
	case o.HeaderLine != 0 || best[0].header.line == 0:
		return best[0].delimiter, skip + 1, nil
	case best[0].header.hasData:
		line := best[0].header.line
		return 0, 0, atLine(line, fmt.Errorf("the header seems to be missing, because this line has numbers or dates; use --no-header, "+
			"or name the header's line, as in --header-line %d (and its --delimiter, if that is not %q)", line, best[0].delimiter))
	}
	return best[0].delimiter, best[0].header.line, nil
}

// sampleShapes returns the shapes of the records that are not blank and follow the first skip lines.
func sampleShapes(sample []byte, end, delimiter byte, skip int64, noQuotes bool) []shape {
	s := splitter{lines: &lineReader{in: bufio.NewReader(bytes.NewReader(sample)), end: end}, delimiter: delimiter, noQuotes: noQuotes}
	for s.lines.number < skip {
		if _, err := s.lines.next(); err != nil {
			return nil
		}
	}
	var shapes []shape
	for len(shapes) < sampleRecords {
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
			sh.filled++
			sh.hasStrayQuote = sh.hasStrayQuote || !f.isQuoted && bytes.IndexByte(text, '"') >= 0
			sh.hasData = sh.hasData || (!f.isQuoted || allQuoted) && looksLikeData(text)
			sh.isRemark = sh.isRemark || i == 0 && !f.isQuoted && looksLikeRemark(text)
		}
		if sh.filled > 0 || err != nil {
			shapes = append(shapes, sh)
		} else if len(shapes) > 0 {
			shapes[len(shapes)-1].beforeBlank = true
		}
	}
	return shapes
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
	var l layout
	counts := map[int]int{}
	for _, sh := range shapes {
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
		for i := range shapes {
			if !isPreamble(shapes[i:], l.width) {
				start = i
				break
			}
		}
	}
	l.header = shapes[start]
	for _, sh := range shapes[start:] {
		switch {
		case sh.fields != l.width:
			l.score -= 4
		case sh.hasStrayQuote:
			l.score++
		default:
			l.score += 2
		}
	}
	if l.header.hasData && !isFirst {
		l.score -= 2
	}
	return l
}

// isPreamble reports whether the first of shapes is a title or a remark above the header. When in
// doubt it says no, because a wrong header fails loudly while a skipped row would be lost.
func isPreamble(shapes []shape, width int) bool {
	sh := shapes[0]
	if len(shapes) == 1 || sh.fields == 0 {
		return false
	}
	next := shapes[1]
	if width == 1 {
		return len(shapes) > 2 && !sh.hasData && (sh.isRemark || sh.beforeBlank) && !next.hasData && shapes[2].hasData
	}
	// A later record must look like the header.
	i := slices.IndexFunc(shapes[1:], func(later shape) bool { return later.filled*2 > width && !later.isRemark && later.filled > sh.filled })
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
