package parquetenc

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/jackc/pgx/v5/pgtype"
	"github.com/klauspost/compress/s2"
	"github.com/parquet-go/parquet-go"
	"github.com/parquet-go/parquet-go/compress"
)

// The keys of a file's metadata.
const (
	// TypesKey maps the names of the columns to SQL types, as a JSON object.
	TypesKey = "fasti.types"
	// PaddedKey lists the columns in which decimals have got trailing zeros, as a JSON array.
	PaddedKey = "fasti.padded"
	// ExactKey maps the names of the columns with approximate values to those of the further columns that
	// have their exact texts, as a JSON object.
	ExactKey = "fasti.exact"
)

// A row group is kept in memory until it has this many bytes of input or this many values.
const (
	maxGroupBytes  = 32 << 20
	maxGroupValues = 4 << 20
)

// PostgreSQL counts from the year 2000, and Parquet from 1970.
const (
	epochDays   = 10957
	epochMicros = epochDays * 86400 * 1_000_000
)

// Field describes a column of a query's result.
type Field struct {
	Name string
	OID  uint32
	// Type is the type's name with its modifiers, as format_type returns it.
	Type string
	// Digits describes the values of a numeric column. It may be nil unless NeedsDigits says otherwise.
	Digits *Digits
	// ID is stored as Parquet's field ID, unless it is 0.
	ID      int
	NotNull bool
	// AsDeltas stores integers and times as their differences. That is smaller and faster, but old readers lack it.
	AsDeltas bool
	// isApproximate says that Measure has met a value which the column's Parquet type cannot hold.
	isApproximate bool
	isMeasured    bool
}

// needsExactText reports whether Measure has found that the column alone would not give all values back.
func (f *Field) needsExactText() bool {
	return f.isApproximate || f.isMeasured && f.Digits.losesZeros()
}

// encoder converts the values of a column from the wire protocol.
type encoder struct {
	node     parquet.Node
	isBinary bool
	encode   func(wire []byte) (parquet.Value, error)
	// decimals is set for a column of decimals.
	decimals *decimalColumn
	// source is the position of the column in a batch.
	source int
	// hasNaN says that a float of the column has been NaN.
	hasNaN bool
}

// Writer writes a Parquet file with Snappy compression.
type Writer struct {
	out    *parquet.GenericWriter[any]
	file   *fileEnd
	fields []Field
	// exact is stored under ExactKey.
	exact    map[string]string
	encoders []encoder
	rows     []parquet.Row // one row
	// groupBytes and groupValues measure the current row group.
	groupBytes, groupValues int
	batches                 batchEncoder
}

// fastSnappy compresses at the usual speed of Snappy. The library's codec searches longer for slightly smaller pages.
type fastSnappy struct{ compress.Codec }

func (fastSnappy) Encode(dst, src []byte) ([]byte, error) {
	return s2.EncodeSnappy(dst[:cap(dst)], src), nil
}

// orderedGroup keeps the order of a query's columns, which parquet.Group would sort by name.
type orderedGroup struct {
	parquet.Group
	fields []parquet.Field
}

func (g orderedGroup) Fields() []parquet.Field { return g.fields }

// NewWriter starts a file with the given columns.
func NewWriter(out io.Writer, fields []Field) (*Writer, error) {
	w := &Writer{file: &fileEnd{out: out}, rows: []parquet.Row{make(parquet.Row, len(fields))}}
	sources := w.setFields(fields)
	root, sqlTypes := orderedGroup{Group: parquet.Group{}}, map[string]string{}
	for i, f := range w.fields {
		if _, ok := sqlTypes[f.Name]; ok {
			return nil, fmt.Errorf("the query has two columns named %q; rename one with AS", f.Name)
		}
		e := encoderOf(f)
		e.source = sources[i]
		node := e.node
		if kind := node.Type().Kind(); f.AsDeltas && (kind == parquet.Int32 || kind == parquet.Int64) {
			node = parquet.Encoded(node, &parquet.DeltaBinaryPacked)
		}
		if !f.NotNull {
			node = parquet.Optional(node)
		}
		if f.ID != 0 {
			node = parquet.FieldID(node, f.ID)
		}
		w.encoders, sqlTypes[f.Name], root.Group[f.Name] = append(w.encoders, e), f.Type, node
		root.fields = append(root.fields, parquet.Group{f.Name: root.Group[f.Name]}.Fields()[0])
	}
	metadata, err := json.Marshal(sqlTypes)
	if err != nil {
		return nil, err
	}
	w.out = parquet.NewGenericWriter[any](w.file, parquet.NewSchema("query", root), parquet.Compression(fastSnappy{&parquet.Snappy}), parquet.KeyValueMetadata(TypesKey, string(metadata)),
		// The plain encoding and pages of version 1 are what every reader knows.
		parquet.DefaultEncodingFor(parquet.ByteArray, &parquet.Plain), parquet.DataPageVersion(1), parquet.PageBufferSize(64<<10),
		// These would copy long values into the header of each page. Readers use the page index instead.
		parquet.DataPageStatistics(false))
	return w, nil
}

// setFields adds a column of text for each approximate one. It returns the source of each column.
func (w *Writer) setFields(fields []Field) (sources []int) {
	w.fields, w.exact = slices.Clone(fields), map[string]string{}
	for i := range fields {
		sources = append(sources, i)
	}
	for i, f := range fields {
		if !f.needsExactText() {
			continue
		}
		name := f.Name + "_exact"
		for slices.ContainsFunc(w.fields, func(other Field) bool { return strings.EqualFold(other.Name, name) }) {
			name += "_"
		}
		w.fields, sources, w.exact[f.Name] = append(w.fields, Field{Name: name, Type: "text"}), append(sources, i), name
	}
	return sources
}

// Formats returns the protocol's format code in which Write expects each column.
func (w *Writer) Formats() []int16 {
	formats := make([]int16, len(w.encoders))
	for i, e := range w.encoders {
		if e.isBinary {
			formats[i] = pgtype.BinaryFormatCode
		}
	}
	return formats
}

// Write writes a row, in which nil is NULL.
func (w *Writer) Write(values [][]byte) error {
	for i, wire := range values {
		if wire == nil {
			w.rows[0][i] = parquet.NullValue().Level(0, 0, i)
			continue
		}
		v, err := w.encoders[i].encode(wire)
		if err != nil {
			return fmt.Errorf("column %q: %w", w.fields[i].Name, err)
		}
		if v.Kind() == parquet.Float && math.IsNaN(float64(v.Float())) || v.Kind() == parquet.Double && math.IsNaN(v.Double()) {
			w.encoders[i].hasNaN = true
		}
		w.rows[0][i] = v.Level(0, w.fields[i].level(), i)
		w.groupBytes += len(wire)
	}
	if _, err := w.out.WriteRows(w.rows); err != nil {
		return err
	}
	return w.countValues(len(values))
}

// level returns the definition level of a value that is not NULL.
func (f *Field) level() int {
	if f.NotNull {
		return 0
	}
	return 1
}

// countValues ends the row group if the values that were just written have filled it.
func (w *Writer) countValues(n int) error {
	if w.groupValues += n; w.groupBytes < maxGroupBytes && w.groupValues < maxGroupValues {
		return nil
	}
	w.groupBytes, w.groupValues = 0, 0
	return w.out.Flush()
}

// Size estimates the bytes of the file so far.
func (w *Writer) Size() int64 { return w.out.Size() }

// SetMetadata stores a value as JSON in the file's metadata.
func (w *Writer) SetMetadata(key string, value any) error {
	text, err := json.Marshal(value)
	w.out.SetKeyValueMetadata(key, string(text))
	return err
}

// Close writes the last row group and the footer.
func (w *Writer) Close() error {
	padded := []string{}
	for i, e := range w.encoders {
		if e.decimals != nil && e.decimals.isPadded {
			padded = append(padded, w.fields[i].Name)
		}
	}
	if err := errors.Join(w.SetMetadata(PaddedKey, padded), w.SetMetadata(ExactKey, w.exact), w.out.Flush()); err != nil {
		return err
	}
	w.file.held = new(bytes.Buffer)
	if err := w.out.Close(); err != nil {
		return err
	}
	return w.writeFooter()
}

func encoderOf(f Field) encoder {
	order := binary.BigEndian
	fromBinary := func(node parquet.Node, convert func([]byte) parquet.Value) encoder {
		return encoder{node: node, isBinary: true, encode: func(wire []byte) (parquet.Value, error) { return convert(wire), nil }}
	}
	int64Value := func(b []byte) parquet.Value { return parquet.Int64Value(int64(order.Uint64(b))) }
	text := encoder{node: parquet.String(), encode: func(wire []byte) (parquet.Value, error) { return parquet.ByteArrayValue(wire), nil }}
	switch f.OID {
	case pgtype.BoolOID:
		return fromBinary(parquet.Leaf(parquet.BooleanType), func(b []byte) parquet.Value { return parquet.BooleanValue(b[0] != 0) })
	case pgtype.Int2OID:
		return fromBinary(parquet.Int(16), func(b []byte) parquet.Value { return parquet.Int32Value(int32(int16(order.Uint16(b)))) })
	case pgtype.Int4OID:
		return fromBinary(parquet.Int(32), func(b []byte) parquet.Value { return parquet.Int32Value(int32(order.Uint32(b))) })
	case pgtype.Int8OID:
		return fromBinary(parquet.Int(64), int64Value)
	case pgtype.Float4OID:
		return fromBinary(parquet.Leaf(parquet.FloatType), func(b []byte) parquet.Value { return parquet.FloatValue(math.Float32frombits(order.Uint32(b))) })
	case pgtype.Float8OID:
		return fromBinary(parquet.Leaf(parquet.DoubleType), func(b []byte) parquet.Value { return parquet.DoubleValue(math.Float64frombits(order.Uint64(b))) })
	case pgtype.ByteaOID:
		return fromBinary(parquet.Leaf(parquet.ByteArrayType), parquet.ByteArrayValue)
	case pgtype.UUIDOID:
		return fromBinary(parquet.UUID(), parquet.FixedLenByteArrayValue)
	case pgtype.TimeOID:
		return fromBinary(parquet.TimeAdjusted(parquet.Microsecond, false), int64Value)
	case pgtype.DateOID:
		return fromBinary(parquet.Date(), encodeDate)
	case pgtype.TimestampOID, pgtype.TimestamptzOID:
		return encoder{node: parquet.TimestampAdjusted(parquet.Microsecond, f.OID == pgtype.TimestamptzOID), isBinary: true, encode: encodeTimestamp}
	case pgtype.JSONOID, pgtype.JSONBOID:
		text.node = parquet.JSON()
	case pgtype.NumericOID:
		if f.isApproximate {
			return encoder{node: parquet.Leaf(parquet.DoubleType), encode: encodeAsDouble}
		}
		if c := newDecimalColumn(f); c != nil {
			return encoder{node: c.node(), encode: c.encodeText, decimals: c}
		}
	}
	return text
}

// encodeAsDouble rounds the text of a numeric. One beyond the range of a double becomes infinite.
func encodeAsDouble(text []byte) (parquet.Value, error) {
	f, err := strconv.ParseFloat(string(text), 64)
	if errors.Is(err, strconv.ErrRange) {
		err = nil
	}
	return parquet.DoubleValue(f), err
}

// encodeDate writes the infinities as the largest number and its negation, as DuckDB does.
func encodeDate(wire []byte) parquet.Value {
	days := int32(binary.BigEndian.Uint32(wire))
	if days == math.MaxInt32 || days == math.MinInt32 {
		return parquet.Int32Value(max(days, -math.MaxInt32))
	}
	return parquet.Int32Value(days + epochDays)
}

var errTooLate = errors.New("a timestamp is too late for Parquet; cast the column to text")

func encodeTimestamp(wire []byte) (parquet.Value, error) {
	micros, ok := unixMicros(int64(binary.BigEndian.Uint64(wire)))
	if !ok {
		return parquet.Value{}, errTooLate
	}
	return parquet.Int64Value(micros), nil
}

// unixMicros converts a timestamp. It treats the infinities as encodeDate does.
func unixMicros(micros int64) (_ int64, ok bool) {
	if micros == math.MaxInt64 || micros == math.MinInt64 {
		return max(micros, -math.MaxInt64), true
	}
	return micros + epochMicros, micros < math.MaxInt64-epochMicros
}
