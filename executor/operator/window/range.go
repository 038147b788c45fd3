package window

import (
	"math"
	"slices"

	"github.com/dejaq/fasti/executor/base/hash"
	"github.com/dejaq/fasti/executor/eval/compute"
	"github.com/dejaq/fasti/kv/column/decimal"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// within reports whether the value of row j is in range of that of row i, as an
// in_range support function of PostgreSQL: at most, or at least, value i plus or
// minus the offset. Neither is NULL.
type within func(j, i int) bool

// rangeBound is the bound by value. As in PostgreSQL it moves forward only, also
// where time zones make sums of times fall.
func (k *chunk) rangeBound(dst []uint32, kind physical.BoundKind, offset vector.Datum, offsetType types.Type, end bool) error {
	key, minus := k.order[0], kind == physical.Preceding
	v := k.cols[key.column]
	if by, ok := wholeOffset(v, k.n, key.t.ID, offset); ok && v.Form == vector.Flat && v.Nulls == nil {
		if minus != key.desc {
			by = -by
		}
		if v.Kind == vector.Int32 {
			boundInts(dst, v.I32, k.parts, by, key.desc, end)
		} else {
			boundInts(dst, v.I64, k.parts, by, key.desc, end)
		}
		return nil
	}
	passes, err := k.passes(offset, offsetType, minus, end)
	if err != nil {
		return err
	}
	k.partitions(func(from, to int) {
		at := from
		for i := from; i < to; i++ {
			for at < to && passes(at, i) {
				at++
			}
			dst[i] = uint32(at)
		}
	})
	return nil
}

// wholeOffset returns the offset as the integer that is added to the first n values of
// v, integers or times; ok is false when it is none, or a sum might be out of range.
func wholeOffset(v *vector.Vector, n int, t types.ID, offset vector.Datum) (by int64, ok bool) {
	const most = 1e17 // 3000 years in µs
	switch t {
	case types.Int2, types.Int4:
		return offset.I, offset.I >= 0 && offset.I < most
	case types.Int8:
		by = offset.I
	case types.Timestamp, types.Timestamptz:
		iv := vector.IntervalOf(offset.W)
		if iv.Months != 0 || iv.Days != 0 {
			return 0, false
		}
		by = iv.Micros
	default:
		return 0, false
	}
	if by < 0 || by >= most || v.Kind != vector.Int64 || v.Form != vector.Flat {
		return 0, false
	}
	for _, x := range v.I64[:n] {
		if x >= most || x <= -most {
			return 0, false
		}
	}
	return by, true
}

// boundInts is rangeBound for integers to which by is added. Against DESC all are taken
// with their bits inverted, which turns the order.
func boundInts[T int32 | int64](dst []uint32, vals []T, parts []uint32, by int64, desc, end bool) {
	flip, before := int64(0), int64(1)
	if desc {
		flip = -1
	}
	if end {
		before = 0
	}
	for p := range len(parts) - 1 {
		from, to := int(parts[p]), int(parts[p+1])
		part, out := vals[from:to], dst[from:to]
		at := 0
		for i, x := range part {
			last := (int64(x) + by) ^ flip - before // of the values that the bound has behind it
			for at < len(part) && int64(part[at])^flip <= last {
				at++
			}
			out[i] = uint32(from + at)
		}
	}
}

// passes returns the test whether the bound of row i lies behind row at: a frame starts
// at the first value not before, and ends behind the last not after; against DESC both
// change.
func (k *chunk) passes(offset vector.Datum, offsetType types.Type, minus, end bool) (within, error) {
	key := k.order[0]
	v, less := k.cols[key.column], end
	if key.desc {
		minus, less = !minus, !less
	}
	in, err := k.within(key, v, offset, offsetType, minus, less)
	if err != nil || v.Nulls == nil {
		return func(at, i int) bool { return in(at, i) == end }, err
	}
	return func(at, i int) bool {
		switch a, b := v.IsNull(at), v.IsNull(i); {
		case !a && !b:
			return in(at, i) == end
		case end && key.nullsFirst:
			return a || !b
		case end:
			return !a || b
		case key.nullsFirst:
			return a && !b
		default:
			return !a && b
		}
	}, nil
}

// within makes the test of a bound. Arithmetic that fails is an error, but for
// integers, whose range is taken as endless.
func (k *chunk) within(key orderKey, v *vector.Vector, offset vector.Datum, offsetType types.Type, minus, less bool) (within, error) {
	some := v.Nulls == nil
	for i := 0; i < k.n && !some; i++ {
		some = !v.IsNull(i)
	}
	if !some {
		return func(int, int) bool { return false }, nil // nobody asks
	}
	switch key.t.ID {
	case types.Int2, types.Int4, types.Int8:
		if offset.I < 0 {
			return nil, invalidOffset()
		}
		return withinInts(v, offset.I, minus, less), nil
	case types.Float4, types.Float8:
		if !(offset.F >= 0) {
			return nil, invalidOffset()
		}
		return withinFloats(v.F64, offset.F, minus, less), nil
	case types.Numeric:
		off, err := decimal.Decode(offset.S)
		if err != nil {
			return nil, err
		}
		if off.IsNaN() || off.Sign() < 0 {
			return nil, invalidOffset()
		}
		return k.withinNumerics(v, off, minus, less)
	case types.Time, types.Timetz: // only the clock of the offset counts, and no sum goes round midnight
		by := vector.IntervalOf(offset.W).Micros
		if by < 0 {
			return nil, invalidOffset()
		}
		if key.t.ID == types.Time {
			return withinInts(v, by, minus, less), nil
		}
		return withinZoned(v.W128, by, minus, less), nil
	}
	if key := hash.IntervalKey(offset.W); int64(key[0]) < 0 {
		return nil, invalidOffset()
	}
	return k.withinTimes(key, offset, offsetType, minus, less)
}

func invalidOffset() error {
	return sqlerr.New(sqlerr.InvalidPrecedingOrFollowing, "invalid preceding or following size in window function")
}

func withinInts(v *vector.Vector, offset int64, minus, less bool) within {
	return func(j, i int) bool {
		base, x := v.Int(i), v.Int(j)
		sum := base + offset
		over := sum < base
		if minus {
			sum = base - offset
			over = sum > base
		}
		switch {
		case over:
			return minus != less
		case less:
			return x <= sum
		}
		return x >= sum
	}
}

// withinZoned is the test for timetz, whose words are ordered as its values.
func withinZoned(vals [][2]uint64, offset int64, minus, less bool) within {
	if offset = min(offset, math.MaxInt64/2); minus {
		offset = -offset
	}
	return func(j, i int) bool {
		bound := vector.TimeTZOf(vals[i])
		bound.Micros += offset
		w := bound.Word()
		c := slices.Compare(vals[j][:], w[:])
		return c <= 0 && less || c >= 0 && !less
	}
}

func withinFloats(vals []float64, offset float64, minus, less bool) within {
	return func(j, i int) bool {
		base, x := vals[i], vals[j]
		switch {
		case x != x:
			return base != base || !less
		case base != base:
			return less
		case math.IsInf(offset, 1) && math.IsInf(base, 0) && base > 0 == minus:
			return true // ∞ - ∞: all are in range
		}
		sum := base + offset
		if minus {
			sum = base - offset
		}
		if less {
			return x <= sum
		}
		return x >= sum
	}
}

func (k *chunk) withinNumerics(v *vector.Vector, offset decimal.Decimal, minus, less bool) (within, error) {
	vals, bounds := make([]decimal.Decimal, k.n), make([]decimal.Decimal, k.n)
	for i := range vals {
		if v.IsNull(i) {
			continue
		}
		var err error
		if vals[i], err = decimal.Decode(v.Bytes(i)); err != nil {
			return nil, err
		}
		if minus {
			bounds[i], err = vals[i].Sub(offset)
		} else {
			bounds[i], err = vals[i].Add(offset)
		}
		if err != nil {
			return nil, sqlerr.New(sqlerr.NumericValueOutOfRange, "value overflows numeric format")
		}
	}
	return func(j, i int) bool {
		if bounds[i].IsNaN() && !vals[i].IsNaN() {
			return !less || !vals[j].IsNaN() // ∞ - ∞
		}
		c := vals[j].Cmp(bounds[i])
		return c <= 0 && less || c >= 0 && !less
	}, nil
}

// withinTimes computes the bounds of all rows as the operators + and - do.
func (k *chunk) withinTimes(key orderKey, offset vector.Datum, offsetType types.Type, minus, less bool) (within, error) {
	op := "+"
	if minus {
		op = "-"
	}
	sig, err := function.Resolve(op, []types.Type{types.Of(key.t.ID), offsetType})
	if err != nil {
		return nil, err
	}
	t := types.Of(sig.Result)
	col := expr.Expr(expr.Column{Index: 0, T: key.t})
	value := col
	if key.t.ID != t.ID { // a date is taken as a timestamp
		value = expr.Call{Func: function.MakeID("cast", []types.ID{key.t.ID, t.ID}, false), Args: []expr.Expr{col}, T: t}
	}
	bound := expr.Call{Func: sig.ID, Args: []expr.Expr{col, expr.Const{Value: offset, T: offsetType}}, T: t}
	p, err := compute.Compile([]expr.Expr{value, bound}, []types.Type{key.t})
	if err != nil {
		return nil, err
	}
	b := vector.NewBuilder(vector.KindOf(t), vector.KindOf(t))
	var s vector.Scratch
	for from := 0; from < k.n; from += vector.MaxRows {
		to := min(from+vector.MaxRows, k.n)
		cols, err := p.Run(k.q, &vector.Batch{Len: to - from, Cols: []*vector.Vector{s.Slice(k.cols[key.column], from, to)}})
		if err != nil {
			return nil, err
		}
		if err := b.Append(&vector.Batch{Len: to - from, Cols: cols}); err != nil {
			return nil, err
		}
	}
	vals, bounds := b.Columns()[0], b.Columns()[1]
	if t.ID == types.Interval {
		return func(j, i int) bool {
			x, y := hash.IntervalKey(vals.W128[j]), hash.IntervalKey(bounds.W128[i])
			if x == y {
				return true
			}
			below := int64(x[0]) < int64(y[0]) || x[0] == y[0] && x[1] < y[1]
			return below == less
		}, nil
	}
	if less {
		return func(j, i int) bool { return vals.I64[j] <= bounds.I64[i] }, nil
	}
	return func(j, i int) bool { return vals.I64[j] >= bounds.I64[i] }, nil
}
