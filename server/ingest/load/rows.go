package load

import (
	"cmp"
	"encoding/binary"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/server/ingest/point"
)

// postgresEpoch is the start of the year 2000 in microseconds since the Unix epoch.
const postgresEpoch = 946684800_000000

// splitTime splits nanoseconds into microseconds and a remainder that is never negative.
func splitTime(nanoseconds int64) (micros, rest int64) {
	micros, rest = nanoseconds/1000, nanoseconds%1000
	if rest < 0 {
		return micros - 1, rest + 1000
	}
	return micros, rest
}

// arrange chooses the columns to write and groups the accepted points into rows, in key order. The
// points of one row stay in the order of the request, so that a later field replaces an earlier one.
func (p *plan) arrange(b *point.Batch) {
	for _, c := range p.target.Columns {
		if isBuiltin(c.Name) {
			p.builtin = append(p.builtin, column{name: c.Name, typ: c.Type.ID})
		}
	}
	hasNanos := slices.ContainsFunc(p.target.Key, func(i int) bool { return p.target.Columns[i].Name == point.NanosColumn })
	var fields []int32
	for i, c := range p.columns {
		if c.isField {
			fields = append(fields, int32(i))
		} else if c.used {
			p.written = append(p.written, int32(i))
		}
	}
	p.tagColumns, p.written = len(p.written), append(p.written, fields...)

	type key struct {
		series, time int64
		point        int32
	}
	keys, ranks := make([]key, len(p.accepted)), p.keyRanks(b)
	for i, at := range p.accepted {
		pt := &p.Points[at]
		keys[i] = key{p.Series[pt.Series].ID, pt.Time, at}
		if ranks != nil {
			keys[i].series = ranks[i]
		}
		if !hasNanos {
			keys[i].time, _ = splitTime(pt.Time)
		}
	}
	slices.SortFunc(keys, func(a, b key) int {
		if a.series != b.series {
			return cmp.Compare(a.series, b.series)
		}
		if a.time != b.time {
			return cmp.Compare(a.time, b.time)
		}
		return int(a.point - b.point)
	})
	p.rows = make([]int32, 0, len(keys)+1)
	for i, k := range keys {
		p.accepted[i] = k.point
		if i == 0 || k.series != keys[i-1].series || k.time != keys[i-1].time {
			p.rows = append(p.rows, int32(i))
		}
	}
	p.rows = append(p.rows, int32(len(keys)))
}

// writtenColumns returns the columns of the statements, in order.
func (p *plan) writtenColumns() []column {
	columns := slices.Clone(p.builtin)
	for _, i := range p.written {
		columns = append(columns, p.columns[i])
	}
	return columns
}

// rowEncoder encodes the rows of a plan as fields of binary COPY. The elements of a binary array
// have the same form: a 32-bit length, which is -1 for NULL, and the value.
type rowEncoder struct {
	*plan
	batch *point.Batch
	// cells has the values of the current row by column, and nil for NULL.
	cells []*point.Value
	// tags is the encoding of the tag columns of series, which consecutive rows share.
	tags   []byte
	series *point.Series
	// sharedTags are the tags of series whose columns other points have as fields.
	sharedTags []point.Value
}

func newRowEncoder(p *plan, b *point.Batch) *rowEncoder {
	return &rowEncoder{plan: p, batch: b, cells: make([]*point.Value, len(p.columns))}
}

// appendRow appends the fields of a row, in the order of writtenColumns.
func (e *rowEncoder) appendRow(dst []byte, row int) []byte {
	points := e.accepted[e.rows[row]:e.rows[row+1]]
	last := &e.Points[points[len(points)-1]]
	series := &e.Series[last.Series]
	if series != e.series {
		e.encodeTags(series)
	}
	// If the table's key has only some of the tags, one row may merge several series.
	tags, columns := e.tags, e.written[e.tagColumns:]
	mergesSeries := len(points) > 1 && slices.ContainsFunc(points, func(i int32) bool { return e.Points[i].Series != last.Series })
	if mergesSeries {
		tags, columns = nil, e.written
	} else {
		e.setCells(e.sharedTags)
	}
	for _, i := range points {
		if mergesSeries {
			e.setCells(e.batch.Values(e.Series[e.Points[i].Series].Tags))
		}
		e.setCells(e.batch.Values(e.Points[i].Fields))
	}

	micros, nanos := splitTime(last.Time)
	for i := range e.builtin {
		switch e.builtin[i].name {
		case point.TimeColumn:
			dst = append64(dst, uint64(micros-postgresEpoch))
		case point.SeriesColumn:
			dst = append64(dst, uint64(series.ID))
		default:
			dst = append16(dst, uint16(nanos))
		}
	}
	return e.appendCells(append(dst, tags...), columns)
}

func (e *rowEncoder) encodeTags(series *point.Series) {
	e.series, e.sharedTags = series, e.sharedTags[:0]
	tags := e.batch.Values(series.Tags)
	for i, v := range tags {
		if e.columns[v.Column].isField {
			e.sharedTags = append(e.sharedTags, v)
		} else {
			e.cells[v.Column] = &tags[i]
		}
	}
	e.tags = e.appendCells(e.tags[:0], e.written[:e.tagColumns])
}

// appendCells appends the cells of some columns, and clears them.
func (e *rowEncoder) appendCells(dst []byte, columns []int32) []byte {
	for _, i := range columns {
		if v := e.cells[i]; v != nil {
			dst, e.cells[i] = e.appendValue(dst, e.columns[i].typ, *v), nil
		} else {
			dst = binary.BigEndian.AppendUint32(dst, math.MaxUint32)
		}
	}
	return dst
}

func (e *rowEncoder) setCells(values []point.Value) {
	for i := range values {
		// A line may name a new field twice with different types, of which the column got the first.
		if v := &values[i]; e.cells[v.Column] == nil || fits(e.columns[v.Column].typ, *v) {
			e.cells[v.Column] = v
		}
	}
}

// appendValue appends a value that fits its column.
func (e *rowEncoder) appendValue(dst []byte, typ types.ID, v point.Value) []byte {
	switch {
	case v.Kind == point.String:
		text := e.batch.Text(v)
		return append(binary.BigEndian.AppendUint32(dst, uint32(len(text))), text...)
	case v.Kind == point.Bool:
		return append(dst, 0, 0, 0, 1, byte(v.Bits))
	case typ == types.Float8:
		return append64(dst, math.Float64bits(asFloat(v)))
	case typ == types.Float4:
		return append32(dst, math.Float32bits(float32(asFloat(v))))
	case typ == types.Numeric && v.Kind == point.Float:
		return appendFloatAsNumeric(dst, asFloat(v))
	}
	n, _ := asInt(v)
	switch {
	case typ == types.Int8:
		return append64(dst, uint64(n))
	case typ == types.Int4:
		return append32(dst, uint32(n))
	case typ == types.Int2:
		return append16(dst, uint16(n))
	case n < 0 && v.Kind != point.Uint:
		return appendNumeric(dst, uint64(-n), true)
	}
	return appendNumeric(dst, uint64(n), false)
}

func append16(dst []byte, n uint16) []byte {
	return binary.BigEndian.AppendUint16(append(dst, 0, 0, 0, 2), n)
}

func append32(dst []byte, n uint32) []byte {
	return binary.BigEndian.AppendUint32(append(dst, 0, 0, 0, 4), n)
}

func append64(dst []byte, n uint64) []byte {
	return binary.BigEndian.AppendUint64(append(dst, 0, 0, 0, 8), n)
}

// appendNumeric appends an integer in the binary form of numeric: the number of digits, the weight
// of the first digit, the sign, the scale, and then the digits in base 10,000.
func appendNumeric(dst []byte, n uint64, negative bool) []byte {
	const digits = 5
	words := [4 + digits]uint16{digits, digits - 1}
	if negative {
		words[2] = numericNegative
	}
	for i := len(words) - 1; n > 0; i, n = i-1, n/10000 {
		words[i] = uint16(n % 10000)
	}
	return appendWords(dst, words[:]...)
}

// The values of a numeric's sign.
const numericNegative, numericNaN, numericInfinity, numericMinusInfinity = 0x4000, 0xc000, 0xd000, 0xf000

// appendFloatAsNumeric appends the shortest decimal number that identifies f.
func appendFloatAsNumeric(dst []byte, f float64) []byte {
	switch {
	case math.IsNaN(f):
		return appendWords(dst, 0, 0, numericNaN, 0)
	case math.IsInf(f, 1):
		return appendWords(dst, 0, 0, numericInfinity, 0)
	case math.IsInf(f, -1):
		return appendWords(dst, 0, 0, numericMinusInfinity, 0)
	}
	whole, fraction, _ := strings.Cut(strconv.FormatFloat(math.Abs(f), 'f', -1, 64), ".")
	// Both sides of the decimal point are padded to whole digits in base 10,000.
	text := "000"[:-len(whole)&3] + whole + fraction + "000"[:-len(fraction)&3]
	words := []uint16{uint16(len(text) / 4), uint16((len(whole) - 1) / 4), 0, uint16(len(fraction))}
	if f < 0 {
		words[2] = numericNegative
	}
	for ; text != ""; text = text[4:] {
		digit, _ := strconv.ParseUint(text[:4], 10, 16)
		words = append(words, uint16(digit))
	}
	return appendWords(dst, words...)
}

func appendWords(dst []byte, words ...uint16) []byte {
	dst = binary.BigEndian.AppendUint32(dst, uint32(2*len(words)))
	for _, w := range words {
		dst = binary.BigEndian.AppendUint16(dst, w)
	}
	return dst
}
