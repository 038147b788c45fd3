package load

import (
	"cmp"
	"errors"
	"slices"
	"strconv"
	"time"

	"github.com/dejaq/fasti/kv/column/decimal"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/server/protocol/point"
)

var (
	errSameMicrosecond = errors.New("another point of the series is in the same microsecond; add time_ns to the table's key")
	errRepeatedHour    = errors.New("the table's time_zone shows this hour twice, which would merge points; use the type timestamptz")
)

// splitTime splits nanoseconds into microseconds and a remainder that is never negative.
func splitTime(nanoseconds int64) (micros, rest int64) {
	micros, rest = nanoseconds/1000, nanoseconds%1000
	if rest < 0 {
		return micros - 1, rest + 1000
	}
	return micros, rest
}

// storedTime returns the value of the time column for µs since 1970.
func (p *plan) storedTime(micros int64) int64 {
	if p.zone != nil {
		_, offset := time.UnixMicro(micros).In(p.zone).Zone()
		micros += int64(offset) * 1e6
	}
	return micros - vector.EpochUnixMicro
}

// checkRepeatedHour refuses a point in the first pass of an hour that the table's zone shows twice. It would
// have the key of a point in the second pass, which is what such a reading stands for.
func (p *plan) checkRepeatedHour(pt point.Point) error {
	micros, _ := splitTime(pt.Time)
	if schema.WallClock(time.UnixMicro(micros), p.zone).UnixMicro()-vector.EpochUnixMicro != p.storedTime(micros) {
		return errRepeatedHour
	}
	return nil
}

// arrange chooses the columns to write and groups the accepted points into rows, in key order. The
// points of one row stay in the order of the request, so that a later field replaces an earlier one.
// It takes out and rejects each point that has the key of an earlier one, but another series or time.
func (p *plan) arrange(b *point.Batch, reject func(point.Point, error)) {
	if p.comparesTags() {
		p.identifySeries(b)
	}
	p.builtin, p.written = make([]column, 0, 3), make([]int32, 0, len(p.columns))
	for i := range p.target.Columns {
		if c := &p.target.Columns[i]; p.isBuiltin(i) {
			p.builtin = append(p.builtin, column{name: c.Name, typ: c.Type.ID, ordinal: i})
		}
	}
	hasNanos := p.keyHas(point.NanosColumn) || p.key == nil
	for i, c := range p.columns {
		if c.used {
			p.written = append(p.written, int32(i))
		}
	}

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
	p.rows, p.accepted = make([]int32, 0, len(keys)+1), p.accepted[:0]
	var first key // of the row
	for i, k := range keys {
		switch {
		case i == 0 || k.series != first.series || k.time != first.time:
			first, p.rows = k, append(p.rows, int32(len(p.accepted)))
		case ranks != nil && p.Series[p.Points[k.point].Series].ID != p.Series[p.Points[first.point].Series].ID:
			reject(p.Points[k.point], errOtherSeries)
			continue
		case p.Points[k.point].Time != p.Points[first.point].Time:
			reject(p.Points[k.point], errSameMicrosecond)
			continue
		}
		p.accepted = append(p.accepted, k.point)
	}
	p.rows = append(p.rows, int32(len(p.accepted)))
}

// writtenColumns returns the columns of the statements, in order.
func (p *plan) writtenColumns() []column {
	columns := slices.Clone(p.builtin)
	for _, i := range p.written {
		columns = append(columns, p.columns[i])
	}
	return columns
}

// appendOrdinals appends the positions of writtenColumns in the table.
func (p *plan) appendOrdinals(dst []int) []int {
	for _, c := range p.builtin {
		dst = append(dst, c.ordinal)
	}
	for _, i := range p.written {
		dst = append(dst, p.columns[i].ordinal)
	}
	return dst
}

// rowEncoder turns points into vectors. It reuses its memory from one table to the next.
type rowEncoder struct {
	vectors []*vector.Vector
	// cells has the values of the current row by column, and nil for NULL.
	cells []*point.Value
}

// encode returns one vector for each of writtenColumns. They are valid until the next call.
func (e *rowEncoder) encode(b *point.Batch, r rowRange) []*vector.Vector {
	for i, c := range r.builtin {
		e.reset(i, c.typ, r.to-r.from)
	}
	for i, column := range r.written {
		e.reset(len(r.builtin)+i, r.columns[column].typ, r.to-r.from)
	}
	e.cells = slices.Grow(e.cells[:0], len(r.columns))[:len(r.columns)]
	for row := r.from; row < r.to; row++ {
		// A row merges the points with one key.
		clear(e.cells)
		var last *point.Point
		for _, i := range r.accepted[r.rows[row]:r.rows[row+1]] {
			pt := &r.Points[i]
			if last == nil {
				e.setCells(r.plan, b.Values(r.Series[pt.Series].Tags))
			}
			e.setCells(r.plan, b.Values(pt.Fields))
			last = pt
		}
		at := row - r.from
		micros, nanos := splitTime(last.Time)
		for i := range r.builtin {
			switch c := &r.builtin[i]; {
			case c.ordinal == r.time:
				e.vectors[i].I64[at] = r.storedTime(micros)
			case c.name == point.SeriesColumn:
				e.vectors[i].I64[at] = r.Series[last.Series].ID
			default:
				e.vectors[i].I32[at] = int32(nanos)
			}
		}
		for i, column := range r.written {
			setValue(e.vectors[len(r.builtin)+i], at, r.columns[column].typ, b, e.cells[column])
		}
	}
	return e.vectors[:len(r.builtin)+len(r.written)]
}

// reset makes vector i one of n zero values.
func (e *rowEncoder) reset(i int, typ types.ID, n int) {
	if i == len(e.vectors) {
		e.vectors = append(e.vectors, new(vector.Vector))
	}
	v := e.vectors[i]
	if kind := vector.KindOf(types.Of(typ)); v.Kind != kind {
		*v = vector.Vector{Kind: kind}
	}
	v.Len, v.Nulls = n, nil
	switch v.Kind {
	case vector.Bool:
		v.Bits = zeros(v.Bits, (n+63)/64)
	case vector.Int32:
		v.I32 = zeros(v.I32, n)
	case vector.Int64:
		v.I64 = zeros(v.I64, n)
	case vector.Float64:
		v.F64 = zeros(v.F64, n)
	default:
		v.Spans, v.Arena = zeros(v.Spans, n), v.Arena[:0]
	}
}

func zeros[T any](reused []T, n int) []T { return append(reused[:0], make([]T, n)...) }

func (e *rowEncoder) setCells(p *plan, values []point.Value) {
	for i := range values {
		// A line may name a new field twice with different types, of which the column got the first.
		if v := &values[i]; e.cells[v.Column] == nil || fits(p.columns[v.Column].typ, *v) {
			e.cells[v.Column] = v
		}
	}
}

// setValue sets a row of dst to a value that fits its type, or to NULL if v is nil.
func setValue(dst *vector.Vector, row int, typ types.ID, b *point.Batch, v *point.Value) {
	switch {
	case v == nil:
		if dst.Nulls == nil {
			dst.Nulls = make([]uint64, (dst.Len+63)/64)
		}
		dst.Nulls[row/64] |= 1 << (row % 64)
	case dst.Kind == vector.Bytes:
		start := len(dst.Arena)
		if typ == types.Numeric {
			dst.Arena = asNumeric(*v).Encode(dst.Arena)
		} else {
			dst.Arena = append(dst.Arena, b.Text(*v)...)
		}
		dst.Spans[row] = vector.Span{Off: uint32(start), Len: uint32(len(dst.Arena) - start)}
	case typ == types.Bool:
		dst.Bits[row/64] |= v.Bits << (row % 64)
	case typ == types.Float8:
		dst.F64[row] = asFloat(*v)
	case typ == types.Float4:
		dst.F64[row] = float64(float32(asFloat(*v)))
	case typ == types.Int8:
		dst.I64[row], _ = asInt(*v)
	default:
		n, _ := asInt(*v)
		dst.I32[row] = int32(n)
	}
}

// asNumeric returns an integer, or the shortest decimal number that identifies a float.
func asNumeric(v point.Value) decimal.Decimal {
	var text string
	switch n, isInt := asInt(v); {
	case v.Kind == point.Float:
		text = strconv.FormatFloat(asFloat(v), 'f', -1, 64)
	case isInt:
		return decimal.FromInt64(n)
	default:
		text = strconv.FormatUint(v.Bits, 10)
	}
	d, _ := decimal.Parse(text) // every float is in its range, including NaN and the infinities
	return d
}
