package textfile

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/dejaq/fasti/server/protocol/record"
)

var (
	// annotation matches the first field of the rows that InfluxDB writes above each header of a result.
	annotation = regexp.MustCompile(`^\s*#(group|datatype|default|timezone)( |$)`)
	// firstAnnotation finds the first such row, and its delimiter. A spreadsheet may have added quotes, and its user a title.
	firstAnnotation = regexp.MustCompile(`^((?:[^\r\n]*(?:\r\n|\r|\n)){0,8}?)"?#(?:timezone [^\r\n]*[\r\n]+"?#)?(?:(?:group|datatype)(?: [\w:./ -]+)?"?([,;\t]) *"?` +
		`(?:true|false|string|long|double|boolean|tag|field|measurement|dateTime|unsignedLong)|default"?([,;\t]) *"?_result)`)
)

// influxTypes has the SQL types of InfluxDB's. The loader infers a type for the others.
var influxTypes = map[string]string{
	"string": "text", "tag": "text", "measurement": "text", "boolean": "boolean",
	"long": "bigint", "unsignedLong": "numeric", "double": "double precision",
	"dateTime:RFC3339": "timestamptz", "dateTime:RFC3339Nano": "timestamptz",
}

// InfluxReader reads InfluxDB's annotated CSV. Such a file is a sequence of tables, each of which declares its
// header and its types, so nothing is guessed. The tables' columns are matched by name.
//
// A later table may add columns, and may widen the type of an earlier one.
type InfluxReader struct {
	*CSVReader
	// table describes the fields of the current table's rows.
	table []influxField
	// zone, unless nil, is that of the times without an offset.
	zone *time.Location
}

type influxField struct {
	// column is an index of CSVReader.columns.
	column   int
	kind     record.Kind
	fallback []byte
	// format is that of a number, or the layout of a time. It may be empty.
	format string
}

// newInfluxReader takes the match of firstAnnotation in the unread input.
func newInfluxReader(csv *CSVReader, match [][]byte) (*InfluxReader, error) {
	r := &InfluxReader{CSVReader: csv}
	r.delimiter = slices.Concat(match[2], match[3])[0]
	if err := r.skipTitles(int64(bytes.Count(match[1], []byte{r.lines.end}))); err != nil {
		return nil, err
	}
	first, err := r.next()
	if err == nil {
		err = r.readTable(first)
	}
	if errors.Is(err, io.EOF) {
		err = errors.New("the file ends before its header")
	}
	return r, err
}

// readTable reads the annotations that begin with fields, and the header below them.
func (r *InfluxReader) readTable(fields []field) (err error) {
	declared := map[string][]field{}
	for ; isBlank(fields) || annotation.Match(fields[0].text); r.line = r.firstLine {
		if isBlank(fields) {
			r.omissions.Add(emptyLines, 1)
		} else {
			// The first column shares its field with the annotation's name.
			fields = cloneFields(fields)
			name, first, _ := bytes.Cut(bytes.TrimSpace(fields[0].text), []byte{' '})
			fields[0].text, declared[string(name)] = first, fields
			r.skip("annotation(s)", r.firstLine)
		}
		if fields, err = r.next(); err != nil {
			return err
		}
	}
	if r.header != nil {
		r.skip("repeated header(s)", r.firstLine)
	}
	r.header, r.table = cloneFields(fields), nil
	cell := func(annotation string, i int) []byte {
		if i < len(declared[annotation]) {
			return bytes.TrimSpace(declared[annotation][i].text)
		}
		return nil
	}
	if name := string(cell("#timezone", 0)); name != "" {
		if t, err := time.Parse("-0700", name); err == nil {
			_, offset := t.Zone()
			r.zone = time.FixedZone(name, offset)
		} else if r.zone, err = time.LoadLocation(name); err != nil {
			return atLine(r.line, err)
		}
	}
	for i, f := range r.header {
		if bytes.IndexByte(f.text, 0) >= 0 {
			return atLine(r.line, errZeroByte)
		}
		datatype := string(cell("#datatype", i))
		c := record.Column{Name: string(r.clean(f, false)), Type: influxTypes[datatype]}
		place := influxField{kind: record.Untyped, fallback: cell("#default", i)}
		if family, format, _ := strings.Cut(datatype, ":"); isNumeric(influxTypes[family]) {
			c.Type, place.kind, place.format = influxTypes[family], record.Number, strings.TrimPrefix(format, "strict")
		} else if family == "dateTime" && strings.Contains(format, "06") && !strings.Contains(format, "MST") {
			// That is a layout of package time, which would take an unknown abbreviation of a zone for UTC.
			place.format = format
		}
		place.column = r.place(c)
		r.table = append(r.table, place)
	}
	r.isPadded = r.isPadded || r.trimmed == r.line
	if len(r.columns) > record.MaxColumns {
		return atLine(r.line, fmt.Errorf("the tables have more than %d columns together", record.MaxColumns))
	}
	return nil
}

// place returns the index of the next column of the current table, and adds the column if it is new.
func (r *InfluxReader) place(c record.Column) int {
	for i := range r.columns {
		known := &r.columns[i]
		if known.Name == c.Name && !slices.ContainsFunc(r.table, func(f influxField) bool { return f.column == i }) {
			known.Type = commonType(known.Type, c.Type)
			return i
		}
	}
	r.columns, r.cells = append(r.columns, c), append(r.cells, record.Cell{})
	return len(r.columns) - 1
}

func isNumeric(sqlType string) bool {
	return sqlType == "bigint" || sqlType == "numeric" || sqlType == "double precision"
}

// commonType returns the type for a column that two tables declare, as they do _value for different fields.
func commonType(a, b string) string {
	switch {
	case a == b:
		return a
	case a == "" || b == "":
		return ""
	case !isNumeric(a) || !isNumeric(b):
		return "text"
	case a == "double precision" || b == "double precision":
		return "double precision"
	}
	return "numeric"
}

// Next implements record.Reader.
func (r *InfluxReader) Next() ([]record.Cell, error) {
	for {
		fields, err := r.next()
		switch {
		case err != nil:
		case isBlank(fields):
			r.omissions.Add(emptyLines, 1)
		case annotation.Match(fields[0].text):
			err = r.readTable(fields)
		case r.equalsHeader(fields):
			r.skip("repeated header(s)", r.firstLine)
		default:
			r.line = r.firstLine
			if err := r.fill(fields); err != nil {
				return nil, atLine(r.line, err)
			}
			return r.cells, nil
		}
		if err != nil {
			return nil, err
		}
	}
}

// fill sets the cells from a row of the current table.
func (r *InfluxReader) fill(fields []field) error {
	if len(fields) != len(r.table) {
		return fmt.Errorf("the row has %d field(s), but its header has %d; --skip-last N leaves out a trailer", len(fields), len(r.table))
	}
	// InfluxDB ends a result with such a table if the query fails midway.
	if n := len(r.header); n >= 2 && n <= 3 && string(r.header[n-2].text) == "error" && string(r.header[n-1].text) == "reference" {
		return fmt.Errorf("the result is incomplete, because InfluxDB has reported the error %.200q", fields[n-2].text)
	}
	clear(r.cells)
	for i, f := range r.table {
		text := fields[i].text
		if r.options.Trim || r.isPadded {
			text = r.clean(fields[i], false)
		}
		if len(text) == 0 {
			text = f.fallback
		}
		if len(text) > 0 && !isOneOf(text, r.options.Nulls) {
			text, err := r.normalize(f, text)
			if err != nil {
				return err
			}
			r.cells[f.column] = record.Cell{Text: text, Kind: f.kind}
		}
	}
	return nil
}

// normalize rewrites a cell whose column declares a format.
func (r *InfluxReader) normalize(f influxField, text []byte) ([]byte, error) {
	switch {
	case f.format == "":
		return text, nil
	case f.kind == record.Number:
		// The format is the decimal separator, followed by the characters that group digits.
		text = bytes.Join(bytes.FieldsFunc(text, func(c rune) bool { return strings.ContainsRune(f.format[1:], c) }), nil)
		return bytes.Replace(text, []byte(f.format[:1]), []byte("."), 1), nil
	}
	layout := "2006-01-02 15:04:05.999999999"
	if r.zone != nil || strings.Contains(f.format, "07") {
		layout += "-07:00"
	}
	t, err := time.ParseInLocation(f.format, string(text), cmp.Or(r.zone, time.UTC))
	return t.AppendFormat(nil, layout), err
}
