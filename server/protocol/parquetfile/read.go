package parquetfile

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"

	"github.com/parquet-go/parquet-go"
	"github.com/parquet-go/parquet-go/format"

	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/server/protocol/parquetenc"
	"github.com/dejaq/fasti/server/protocol/record"
)

// Magic starts and ends a Parquet file.
const Magic = "PAR1"

// typeModifiers matches what the name of a type may have beside its words.
var typeModifiers = regexp.MustCompile(`\(\d{1,8}(,-?\d{1,4})?\)| (year|month|day|hour|minute|second)( to (month|hour|minute|second))?|\[\]$`)

// builtinType returns the type for a name from a file's metadata, or "" unless that is built in. The result
// becomes part of a CREATE TABLE statement, so nothing else may pass.
func builtinType(name string) string {
	// These two would get the length 1.
	base, isArray := strings.CutSuffix(name, "[]")
	if unlimited := map[string]string{"character": "bpchar", "bpchar": "bpchar", "bit": `"bit"`, `"bit"`: `"bit"`}[base]; unlimited != "" && isArray {
		return unlimited + "[]"
	} else if unlimited != "" {
		return unlimited
	}
	words := typeModifiers.ReplaceAllString(name, "")
	isNamed := func(t types.Type) bool { return t.String() == words && !t.IsPseudo() }
	if slices.ContainsFunc(types.All(), isNamed) || slices.ContainsFunc(types.OfExtensions(), isNamed) {
		return name
	}
	return ""
}

// Reader reads the rows of a Parquet file, one page of each column at a time.
type Reader struct {
	// MaxRowBytes bounds the values of a row. It starts as record.MaxRowBytes.
	MaxRowBytes int
	// exactOf has, for each node after those of the columns, the column whose exact values it holds.
	exactOf []int

	file    *parquet.File
	columns []record.Column
	nodes   []*node
	groups  []parquet.RowGroup
	rows    parquet.Rows
	// batch holds the rows that were read but not returned. It is a part of buffer.
	batch, buffer []parquet.Row
	// values holds the values of the current row that were not yet used, for each leaf column.
	values [][]parquet.Value
	number int64
	// groupEnd is the number of the current row group's last row, according to the footer.
	groupEnd int64
	cells    []record.Cell
	text     []byte
	notes    []string
}

// recoverDamage turns the panics of parquet-go on a damaged file into an error.
func recoverDamage(err *error) {
	if cause := recover(); cause != nil {
		*err = fmt.Errorf("the Parquet file is damaged: %v", cause)
	}
}

// Open reads the schema of a file.
func Open(in io.ReaderAt, size int64) (*Reader, error) { return OpenBuffered(in, size, 32<<10) }

// OpenBuffered is Open for a reader that fetches so many bytes of a column at once.
func OpenBuffered(in io.ReaderAt, size int64, bufferBytes int) (_ *Reader, err error) {
	defer recoverDamage(&err)
	file, err := parquet.OpenFile(in, size, parquet.SkipPageIndex(true), parquet.SkipBloomFilters(true), parquet.ReadBufferSize(bufferBytes))
	if err != nil {
		return nil, fmt.Errorf("the Parquet file is damaged or incomplete: %w", err)
	}
	var sqlTypes map[string]string
	var padded []string
	var exact map[string]string
	r := &Reader{MaxRowBytes: record.MaxRowBytes, file: file, groups: file.RowGroups(), buffer: make([]parquet.Row, 16)}
	// Without these, the Parquet types decide.
	_, _, _ = r.Metadata(parquetenc.TypesKey, &sqlTypes), r.Metadata(parquetenc.PaddedKey, &padded), r.Metadata(parquetenc.ExactKey, &exact)
	elements := []format.SchemaElement(file.Metadata().Schema[1:])
	for _, c := range file.Root().Columns() {
		n, err := r.newNode(c, &elements)
		if err != nil {
			return nil, fmt.Errorf("column %q: %w", c.Name(), err)
		}
		column := record.Column{Name: c.Name(), Type: n.leaf.sqlType}
		if n.isNested() {
			column.Type = "jsonb"
		} else {
			column.Type = cmp.Or(builtinType(sqlTypes[c.Name()]), column.Type)
		}
		if _, isDecimal := logicalType(c.Type()).(*format.DecimalType); isDecimal && slices.Contains(padded, c.Name()) {
			n.leaf, n.isPadded = n.leaf.withoutTrailingZeros(), true
		}
		r.nodes, r.columns = append(r.nodes, n), append(r.columns, column)
	}
	if len(r.columns) > record.MaxColumns {
		return nil, fmt.Errorf("the file has more than %d columns", record.MaxColumns)
	}
	r.cells = make([]record.Cell, len(r.columns))
	for last := len(r.columns) - 1; last > 0; last-- {
		i := slices.IndexFunc(r.columns[:last], func(c record.Column) bool { return exact[c.Name] != "" && exact[c.Name] == r.columns[last].Name })
		if i < 0 {
			break
		}
		r.columns, r.exactOf = r.columns[:last], slices.Insert(r.exactOf, 0, i)
	}
	return r, nil
}

// Metadata decodes the JSON that the file's metadata has under a key.
func (r *Reader) Metadata(key string, into any) error {
	text, _ := r.file.Lookup(key)
	return json.Unmarshal([]byte(text), into)
}

// FieldID returns Parquet's ID of a column, or 0.
func (r *Reader) FieldID(column int) int { return r.nodes[column].column.ID() }

// Integer returns the number that stores an integer, a date or a timestamp in the last row, which must not be NULL.
func (r *Reader) Integer(column int) int64 { return r.nodes[column].lastInteger }

// node is a field of the schema.
type node struct {
	column   *parquet.Column
	children []*node
	leaf     leafType
	// first and end delimit the indexes of the leaf columns at or below this node.
	first, end    int
	isList, isMap bool
	lastInteger   int64
	// isPadded says that the writer has given some decimals trailing zeros.
	isPadded bool
}

func (n *node) isNested() bool { return !n.column.Leaf() || n.column.Repeated() }

// newNode describes a field. elements is the rest of the file's schema in depth-first order, which
// has the annotations that parquet-go does not pass on.
func (r *Reader) newNode(c *parquet.Column, elements *[]format.SchemaElement) (*node, error) {
	element := &(*elements)[0]
	*elements = (*elements)[1:]
	n := &node{column: c, first: len(r.values)}
	if c.Leaf() {
		r.values = append(r.values, nil)
		n.end = len(r.values)
		if c.Type().Kind() == parquet.Int96 {
			r.notes = append(r.notes, fmt.Sprintf("column %q has the type INT96, which names no time zone, and was read as UTC", c.Name()))
		}
		var err error
		n.leaf, err = leafTypeOf(c.Type(), element)
		return n, err
	}
	for _, child := range c.Columns() {
		childNode, err := r.newNode(child, elements)
		if err != nil {
			return nil, err
		}
		n.children = append(n.children, childNode)
	}
	if n.end = len(r.values); n.end == n.first {
		return nil, errors.New("a Parquet group without fields is not supported")
	}
	wrapsRepeated := len(n.children) == 1 && n.children[0].column.Repeated()
	switch logicalType(c.Type()).(type) {
	case *format.ListType:
		n.isList = wrapsRepeated
	case *format.MapType:
		n.isMap = wrapsRepeated && len(n.children[0].children) == 2
	}
	if _, ok := element.LogicalType.Value.(*format.VariantType); ok {
		return nil, errors.New("the Parquet type VARIANT is not supported")
	}
	return n, nil
}

// Next implements record.Reader.
func (r *Reader) Next() (_ []record.Cell, err error) {
	defer recoverDamage(&err)
	if err := r.fillBatch(); err != nil {
		return nil, err
	}
	r.number++
	r.batch[0].Range(func(column int, values []parquet.Value) bool {
		r.values[column] = values
		return true
	})
	r.batch, r.text = r.batch[1:], r.text[:0]
	for i, n := range r.nodes {
		start, kind := len(r.text), record.JSON
		switch {
		case !n.column.Repeated() && r.skipAbsent(n):
			kind = record.Null
		case n.isNested():
			r.text = r.appendField(r.text, n)
		default:
			v := r.pop(n)
			r.text, kind, n.lastInteger = n.leaf.appendText(r.text, v), n.leaf.kind, signed(v)
		}
		if len(r.text)/2 > r.MaxRowBytes { // bytea doubles in text
			return nil, fmt.Errorf("%s: the row is longer than %d MiB", r.Position(), r.MaxRowBytes>>20)
		}
		r.cells[i] = record.Cell{Text: r.text[start:], Kind: kind}
	}
	for k, i := range r.exactOf {
		r.cells[i].Text = r.cells[len(r.columns)+k].Text
	}
	return r.cells[:len(r.columns)], nil
}

func (r *Reader) fillBatch() error {
	for len(r.batch) == 0 {
		if r.rows == nil {
			if len(r.groups) == 0 {
				return io.EOF
			}
			r.groupEnd += r.groups[0].NumRows()
			r.rows, r.groups = r.groups[0].Rows(), r.groups[1:]
		}
		n, err := r.rows.ReadRows(r.buffer)
		switch r.batch = r.buffer[:n]; {
		case err != nil && !errors.Is(err, io.EOF):
			return fmt.Errorf("the Parquet file is damaged after row %d: %w", r.number, err)
		case n == 0 && r.number != r.groupEnd: // parquet-go takes some damage for the end of the rows
			return fmt.Errorf("the Parquet file is damaged: a row group ends after row %d instead of row %d", r.number, r.groupEnd)
		case n == 0: // closing earlier would release the pages that the values point into
			if err := r.rows.Close(); err != nil {
				return err
			}
			r.rows = nil
		}
	}
	return nil
}

func (r *Reader) pop(n *node) parquet.Value {
	v := r.values[n.first][0]
	r.values[n.first] = r.values[n.first][1:]
	return v
}

// skipAbsent reports whether the next value of n is NULL or an empty list. In that case each leaf
// below n holds one placeholder, which it removes.
func (r *Reader) skipAbsent(n *node) bool {
	if r.values[n.first][0].DefinitionLevel() >= n.column.MaxDefinitionLevel() {
		return false
	}
	for i := n.first; i < n.end; i++ {
		r.values[i] = r.values[i][1:]
	}
	return true
}

// appendField appends the next value of a field as JSON.
func (r *Reader) appendField(dst []byte, n *node) []byte {
	switch {
	case n.column.Repeated():
		return r.appendRepeated(dst, n, "[]", func(dst []byte) []byte { return r.appendPresent(dst, n) })
	case r.skipAbsent(n):
		return append(dst, "null"...)
	}
	return r.appendPresent(dst, n)
}

// appendRepeated calls appendOne for each repetition of n, and puts the results between brackets.
func (r *Reader) appendRepeated(dst []byte, n *node, brackets string, appendOne func([]byte) []byte) []byte {
	dst = append(dst, brackets[0])
	for more := !r.skipAbsent(n); more; {
		dst = appendOne(dst)
		rest := r.values[n.first]
		if more = len(rest) > 0 && rest[0].RepetitionLevel() == n.column.MaxRepetitionLevel(); more {
			dst = append(dst, ',')
		}
	}
	return append(dst, brackets[1])
}

// appendPresent appends one value of n that is known not to be NULL.
func (r *Reader) appendPresent(dst []byte, n *node) []byte {
	switch {
	case n.column.Leaf():
		return n.leaf.appendJSON(dst, r.pop(n))
	case n.isList:
		// The repeated group only wraps the element, except in the layouts of older writers.
		entry := n.children[0]
		if name := entry.column.Name(); len(entry.children) != 1 || name == "array" || name == n.column.Name()+"_tuple" {
			return r.appendField(dst, entry)
		}
		return r.appendRepeated(dst, entry, "[]", func(dst []byte) []byte { return r.appendField(dst, entry.children[0]) })
	case n.isMap:
		entry := n.children[0]
		return r.appendRepeated(dst, entry, "{}", func(dst []byte) []byte {
			key := r.appendField(nil, entry.children[0])
			if key[0] != '"' {
				key = record.AppendJSONString(nil, key)
			}
			return r.appendField(append(append(dst, key...), ':'), entry.children[1])
		})
	}
	separator := byte('{')
	for _, child := range n.children {
		dst = record.AppendJSONString(append(dst, separator), []byte(child.column.Name()))
		dst, separator = r.appendField(append(dst, ':'), child), ','
	}
	return append(dst, '}')
}

// Columns implements record.Reader.
func (r *Reader) Columns() []record.Column { return r.columns }

// Position implements record.Reader.
func (r *Reader) Position() record.Position { return record.Position{Unit: "row", Number: r.number} }

// Notes implements record.Reader.
func (r *Reader) Notes() []string { return r.notes }
