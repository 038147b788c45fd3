package textfile

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/tidwall/gjson"

	"github.com/dejaq/fasti/server/protocol/record"
)

// jsonReader reads JSON objects, whose keys are the columns.
type jsonReader struct {
	lines *lineReader
	// document is nil for JSON Lines, which has one object on each line.
	document *jsonDocument
	nulls    []string
	columns  []record.Column
	index    map[string]int
	cells    []record.Cell
	// rows counts the objects. lastRow is the one in which each column last had a value, which reveals repeated keys.
	rows    int64
	lastRow []int64
	// line is where the last object began. sharesLine means that the one before it began there too.
	line       int64
	sharesLine bool
	// innerRows is the path to an array of objects in the first line of JSON Lines.
	innerRows  []string
	text       []byte
	emptyLines int64
}

func newJSONReader(lines *lineReader, sample []byte, o Options) *jsonReader {
	r := &jsonReader{lines: lines, index: map[string]int{}, nulls: o.Nulls}
	first, _, hasMoreLines := bytes.Cut(bytes.TrimSpace(sample), []byte{lines.end})
	_, err := validJSON(first)
	isIndented := o.Format == "" && hasMoreLines && err != nil && first[0] == '{'
	if isIndented || o.Format == "json" || o.JSONRows != "" || jsonArray.Match(sample) {
		r.document = newJSONDocument(lines, sample, o.JSONRows)
	} else if !hasMoreLines {
		r.innerRows, _ = findRows(gjson.ParseBytes(first), maxRowsDepth)
	}
	return r
}

// validJSON checks a value, because gjson does not. encoding/json alone would not keep the order of keys.
func validJSON(text []byte) ([]byte, error) {
	if json.Valid(text) {
		return text, nil
	}
	if text = quoteNonFinite(text); json.Valid(text) {
		return text, nil
	}
	return nil, fmt.Errorf("invalid JSON: %w", json.Unmarshal(text, new(json.RawMessage)))
}

// nextValue returns the text of the next row, and sets its position.
func (r *jsonReader) nextValue() (text []byte, err error) {
	r.rows++
	if r.document == nil {
		for len(text) == 0 && err == nil {
			text, err = r.lines.next()
			if text = bytes.TrimSpace(text); len(text) == 0 && err == nil {
				r.emptyLines++
			}
		}
		if r.line = r.lines.number; errors.Is(err, errRowTooLong) && r.innerRows != nil {
			err = fmt.Errorf("%w; --json-rows %q reads the objects in that member as rows", err, strings.Join(r.innerRows, "."))
		}
		return text, err
	}
	if text, err = r.document.next(); err != nil {
		return nil, err
	}
	r.line, r.sharesLine = r.document.firstLine, r.line == r.document.firstLine
	if err := r.lines.decoder.checkText(text); err != nil {
		return nil, atLine(r.line, err)
	}
	return text, nil
}

func (r *jsonReader) Next() ([]record.Cell, error) {
	line, err := r.nextValue()
	if err != nil {
		return nil, err
	}
	switch line, err = validJSON(line); {
	case err != nil && r.document == nil:
		return nil, fmt.Errorf("%s: %w; each line must be one object", r.Position(), err)
	case err != nil:
		return nil, fmt.Errorf("%s: %w", r.Position(), err)
	case line[0] != '{':
		return nil, fmt.Errorf("%s: the row is not a JSON object", r.Position())
	}
	clear(r.cells)
	r.text = r.text[:0]
	gjson.ParseBytes(line).ForEach(func(key, value gjson.Result) bool {
		err = r.set(key.Str, value)
		return err == nil
	})
	if err != nil {
		return nil, fmt.Errorf("%s: %w", r.Position(), err)
	}
	return r.cells, nil
}

// stringOrNonFinite matches whole strings too, so that words inside them are passed over.
var stringOrNonFinite = regexp.MustCompile(`"(?:[^"\\]|\\.)*"|NaN|-?Infinity`)

// quoteNonFinite turns NaN and Infinity, which Python writes without quotes, into JSON strings. A
// column of numbers accepts those strings.
func quoteNonFinite(line []byte) []byte {
	return stringOrNonFinite.ReplaceAllFunc(line, func(token []byte) []byte {
		if token[0] == '"' {
			return token
		}
		return record.AppendJSONString(nil, token)
	})
}

func (r *jsonReader) set(key string, value gjson.Result) error {
	i, ok := r.index[key]
	if !ok {
		if i = len(r.columns); i == record.MaxColumns || len(key) > 1000 {
			return fmt.Errorf("the file has more than %d different keys, or a key of more than 1000 bytes", record.MaxColumns)
		}
		key = strings.Clone(key) // a substring would keep the whole line in memory
		r.index[key] = i
		r.columns, r.cells, r.lastRow = append(r.columns, record.Column{Name: key}), append(r.cells, record.Cell{}), append(r.lastRow, 0)
	}
	if r.lastRow[i] == r.rows {
		return fmt.Errorf("the key %q occurs twice", key)
	}
	r.lastRow[i] = r.rows
	text, kind := value.Raw, record.JSON
	switch value.Type {
	case gjson.Null:
		return nil
	case gjson.String:
		text, kind = value.Str, record.String
	case gjson.Number:
		kind = record.Number
	case gjson.True, gjson.False:
		kind = record.Bool
	case gjson.JSON:
	}
	start := len(r.text)
	if r.text = append(r.text, text...); !isOneOf(r.text[start:], r.nulls) {
		r.cells[i] = record.Cell{Text: r.text[start:], Kind: kind}
	}
	return nil
}

func (r *jsonReader) Columns() []record.Column { return r.columns }

func (r *jsonReader) Position() record.Position {
	if r.sharesLine {
		return record.Position{Unit: "row", Number: r.rows}
	}
	return record.Position{Unit: "line", Number: r.line}
}

func (r *jsonReader) Notes() []string {
	notes := r.lines.decoder.notes()
	if r.document != nil {
		return append(notes, r.document.notes()...)
	}
	if r.innerRows != nil && r.line == 1 {
		notes = append(notes, fmt.Sprintf("the file's only line is one row; --json-rows %q reads the objects in that member as rows", strings.Join(r.innerRows, ".")))
	}
	return notes
}

func (r *jsonReader) Omissions() (o record.Omissions) {
	o.Add(emptyLines, r.emptyLines)
	if r.document != nil {
		o.Add("JSON member(s) beside the rows", r.document.skippedCount)
	}
	return o
}
