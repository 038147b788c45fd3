package textfile

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/tidwall/gjson"

	"github.com/dejaq/fasti/cmd/internal/record"
)

// jsonReader reads JSON Lines: one object on each line, whose keys are the columns.
type jsonReader struct {
	lines   *lineReader
	nulls   []string
	columns []record.Column
	index   map[string]int
	cells   []record.Cell
	// lastLine is the line on which each column last had a value. It reveals repeated keys.
	lastLine []int64
	text     []byte
}

func (r *jsonReader) Next() ([]record.Cell, error) {
	var line []byte
	for len(line) == 0 {
		var err error
		if line, err = r.lines.next(); err != nil {
			return nil, err
		}
		line = bytes.TrimSpace(line)
	}
	// gjson does not validate, and encoding/json does not keep the order of keys.
	isValid := json.Valid(line)
	if !isValid {
		line = quoteNonFinite(line)
		isValid = json.Valid(line)
	}
	if !isValid {
		return nil, atLine(r.lines.number, fmt.Errorf("invalid JSON: %w; each line must be one object", json.Unmarshal(line, new(json.RawMessage))))
	}
	if line[0] != '{' {
		return nil, atLine(r.lines.number, errors.New("the line is not a JSON object"))
	}
	clear(r.cells)
	r.text = r.text[:0]
	var err error
	gjson.ParseBytes(line).ForEach(func(key, value gjson.Result) bool {
		err = r.set(key.Str, value)
		return err == nil
	})
	if err != nil {
		return nil, atLine(r.lines.number, err)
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
		r.columns, r.cells, r.lastLine = append(r.columns, record.Column{Name: key}), append(r.cells, record.Cell{}), append(r.lastLine, 0)
	}
	if r.lastLine[i] == r.lines.number {
		return fmt.Errorf("the key %q occurs twice", key)
	}
	r.lastLine[i] = r.lines.number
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
	return record.Position{Unit: "line", Number: r.lines.number}
}

func (r *jsonReader) Notes() []string { return r.lines.decoder.notes() }
