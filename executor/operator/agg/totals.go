package agg

import (
	"math"
	"math/bits"

	"github.com/dejaq/fasti/kv/column/decimal"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/sql/function"
	"github.com/dejaq/fasti/sql/value"
)

// Totals answers count, sum and avg over any stretch of rows from running
// totals, by a subtraction: for windows, whose frames overlap. Reset says for which
// rows; it refuses those for which that is not exact: floats that are no decimals as
// the sum of floats defines them (see the package comment), numerics of several
// scales. Its memory is used again by each Reset.
type Totals struct {
	name   string
	result types.ID
	arg    types.ID // of the argument

	rows    int
	counted bool     // some rows do not count
	counts  []uint32 // rows before row i that do
	sums    []int64  // of the values before row i, modulo 2^64: what a frame has is less
	high    bool     // wide instead of sums
	wide    [][2]uint64
	scale   int // sums are multiples of 10^-scale; of floats the most seen yet
	out     column
}

// NewTotals returns the totals of a call, nil when it has none.
func NewTotals(id function.ID, result, arg types.Type) *Totals {
	sig := function.ByID(id)
	if sig == nil {
		return nil
	}
	switch sig.Name {
	case "count":
		return &Totals{name: sig.Name, result: result.ID}
	case "sum", "avg":
		switch arg.ID {
		case types.Int2, types.Int4, types.Int8, types.Float4, types.Float8, types.Numeric:
			return &Totals{name: sig.Name, result: result.ID, arg: arg.ID}
		}
	}
	return nil
}

// Reset computes the totals of the first rows of arg, which is Flat or Scaled and may be longer
// than vector.MaxRows; count does not look at it. pass, nil for all, has bit i set when
// row i counts and is not NULL. No frame has more than frame rows. It reports whether
// the totals are exact.
func (t *Totals) Reset(arg *vector.Vector, pass []uint64, rows, frame int) bool {
	t.rows, t.counted, t.high = rows, pass != nil, false
	if t.counted {
		t.counts = dirty(t.counts, rows+1)
		countBits(t.counts, pass)
	}
	if t.name == "count" {
		return true
	}
	t.sums = dirty(t.sums, rows+1)
	t.sums[0] = 0
	vals := t.sums[1:]
	most := uint64(0) // has the bits of all values
	switch t.arg {
	case types.Int2, types.Int4: // 2^31 rows of 2^31 fit
		if !t.counted {
			add(vals, arg.I32)
			return true
		}
		for i := range vals {
			vals[i] = int64(arg.I32[i])
		}
	case types.Int8:
		copy(vals, arg.I64)
		most = reach(vals)
	case types.Numeric:
		if arg.Form == vector.Scaled {
			copy(vals, arg.I64)
			most, t.scale = reach(vals), int(arg.Exp)
		} else if most, t.scale = coefficients(vals, arg, pass); t.scale < 0 {
			return false
		}
	default:
		// Few places keep the sums small: what divides them is a float then.
		for most = exactMax - 1; !scaled(vals, arg.F64, pass, floatPow10[t.scale]); t.scale++ {
			if t.scale == places {
				t.scale = 0
				return false
			}
		}
		if frame >= 1<<12 {
			most = reach(vals)
		}
	}
	if t.counted {
		for i := range vals {
			vals[i] &= -int64(pass[i>>6] >> (uint(i) & 63) & 1)
		}
	}
	if bits.Len64(most)+bits.Len(uint(frame)) > 63 {
		t.widen()
		return true
	}
	add(vals, vals)
	return true
}

// reach returns a number that has the bits of all values, without their signs.
func reach(vals []int64) (most uint64) {
	for _, x := range vals {
		most |= uint64(x ^ x>>63)
	}
	return most
}

// add sets sums[i] to the sum of the values up to i.
func add[T int32 | int64](sums []int64, vals []T) {
	vals = vals[:len(sums)]
	sum := int64(0)
	for i, x := range vals {
		sum += int64(x)
		sums[i] = sum
	}
}

// scaled sets dst to floats as multiples of 1/unit, a power of ten; false when one that
// counts is no such number: what is one is the same decimal with more places.
func scaled(dst []int64, vals []float64, pass []uint64, unit float64) bool {
	vals = vals[:len(dst)]
	most := exactMax / unit
	for i, v := range vals {
		x := float64(v*unit) + rounder - rounder
		if !(v < most && v > -most && x/unit == v) {
			if passes(pass, i) {
				return false
			}
			x = 0
		}
		dst[i] = int64(x)
	}
	return true
}

// coefficients sets dst to numerics as multiples of 10^-scale; scale is -1 when those
// that count have not one scale, or one does not fit.
func coefficients(dst []int64, v *vector.Vector, pass []uint64) (most uint64, scale int) {
	first := true
	for i := range dst {
		dst[i] = 0
		if !passes(pass, i) {
			continue
		}
		x, s, ok := decimal.DecodeInt64(v.Bytes(i))
		if !ok || !first && s != scale {
			return 0, -1
		}
		dst[i], scale, first = x, s, false
		most |= uint64(x ^ x>>63)
	}
	return most, scale
}

func passes(pass []uint64, i int) bool { return pass == nil || pass[i>>6]>>(uint(i)&63)&1 != 0 }

// countBits sets counts[i] to the number of bits before bit i.
func countBits(counts []uint32, pass []uint64) {
	n := uint32(0)
	for i := range counts[1:] {
		counts[i] = n
		n += uint32(pass[i>>6] >> (uint(i) & 63) & 1)
	}
	counts[len(counts)-1] = n
}

// widen makes 128-bit totals of the values in t.sums.
func (t *Totals) widen() {
	t.high, t.wide = true, dirty(t.wide, t.rows+1)
	var hi, lo, carry uint64
	t.wide[0] = [2]uint64{}
	for i, x := range t.sums[1:] {
		lo, carry = bits.Add64(lo, uint64(x), 0)
		hi += uint64(x>>63) + carry
		t.wide[i+1] = [2]uint64{hi, lo}
	}
}

// Bytes returns the memory held.
func (t *Totals) Bytes() int64 {
	return size(t.counts, 4) + size(t.sums, 8) + size(t.wide, 16) + t.out.own.Memory()
}

// Final returns the results over rows [lo[i], hi[i]), valid until the next call. With
// several lists each frame is the union of the stretches at its place, which are
// disjoint.
func (t *Totals) Final(lo, hi [][]uint32) (*vector.Vector, error) {
	n := len(lo[0])
	t.reset(n)
	for i := range n {
		var sum decimal.Int128
		rows := int64(0)
		for k := range lo {
			a, b := lo[k][i], hi[k][i]
			if a >= b {
				continue
			}
			rows += t.count(a, b)
			if t.name != "count" {
				sum, _ = sum.Add(t.sum(a, b))
			}
		}
		if err := t.set(i, sum, rows); err != nil {
			return nil, err
		}
	}
	return &t.out.v, nil
}

// Moving returns the results of all rows, as many as parts ends with, over the frames
// that reach from so many rows before each row to so many behind it, itself one of
// these, within the stretches that begin at parts. It is Reset and Final in one; ok is
// what Reset reports.
func (t *Totals) Moving(arg *vector.Vector, pass []uint64, parts []uint32, before, behind int) (v *vector.Vector, ok bool, err error) {
	rows, longest := int(parts[len(parts)-1]), 0
	for p := range len(parts) - 1 {
		longest = max(longest, int(parts[p+1]-parts[p]))
	}
	if t.name == "sum" && pass == nil && before+1 >= longest && behind == 1 && t.run(arg, parts) {
		return &t.out.v, true, nil
	}
	if !t.Reset(arg, pass, rows, min(longest, max(before+behind, 1))) {
		return nil, false, nil
	}
	v, err = t.moving(parts, before, behind)
	return v, true, err
}

// run is Moving for the sums of all rows so far, in one pass; false when it is not for
// such values.
func (t *Totals) run(arg *vector.Vector, parts []uint32) bool {
	t.reset(int(parts[len(parts)-1]))
	for p := range len(parts) - 1 {
		from, to := parts[p], parts[p+1]
		switch {
		case arg.Kind == vector.Int32:
			add(t.out.v.I64[from:to], arg.I32[from:to])
		case t.result != types.Float8 || !runFloats(t.out.v.F64[from:to], arg.F64[from:to], floatPow10[t.scale]):
			return false
		}
	}
	return true
}

// runFloats sets out[i] to the sum of the values up to i; false when one is no multiple
// of 1/unit or the quotient of two floats is not exactly the result.
func runFloats(out, vals []float64, unit float64) bool {
	vals = vals[:len(out)]
	most, sum := exactMax/unit, int64(0)
	for i, v := range vals {
		x := float64(v*unit) + rounder - rounder
		sum += int64(x)
		if !(v < most && v > -most && x/unit == v && uint64(sum+exactInts) <= 2*exactInts) {
			return false
		}
		out[i] = float64(sum) / unit
	}
	return true
}

// exactInts bounds the integers that all are floats.
const exactInts = 1 << 53

func (t *Totals) moving(starts []uint32, before, behind int) (*vector.Vector, error) {
	t.reset(t.rows)
	plain := !t.counted && !t.high && before >= 0 && behind == 1
	for p := range len(starts) - 1 {
		from, to := int(starts[p]), int(starts[p+1])
		i := from
		switch {
		case plain && t.name == "sum" && t.result == types.Int8:
			trail(t.out.v.I64[from:to], t.sums[from:to+1], before)
			continue
		case plain && t.result == types.Float8 && t.name == "sum":
			i += trailFloats(t.out.v.F64[from:to], t.sums[from:to+1], before, floatPow10[t.scale], 0)
		case plain && t.result == types.Float8:
			i += trailFloats(t.out.v.F64[from:to], t.sums[from:to+1], before, floatPow10[t.scale], floatPow10[t.scale])
		}
		for ; i < to; i++ {
			a, b := min(max(i-before, from), to), min(max(i+behind, from), to)
			var sum decimal.Int128
			rows := int64(0)
			if a < b {
				rows = t.count(uint32(a), uint32(b))
				if t.name != "count" {
					sum = t.sum(uint32(a), uint32(b))
				}
			}
			if err := t.set(i, sum, rows); err != nil {
				return nil, err
			}
		}
	}
	return &t.out.v, nil
}

// trail sets out[i] to the sum of value i and those up to before rows before it.
func trail(out, sums []int64, before int) {
	first := sums[0]
	lead := min(before, len(out))
	for i, s := range sums[1 : lead+1] {
		out[i] = s - first
	}
	out, last := out[lead:], sums[lead+1:]
	sums = sums[:len(out)]
	for i, s := range last[:len(out)] {
		out[i] = s - sums[i]
	}
}

// trailFloats is trail for floats, of which the sum of the first row is divided by by,
// and that of each further one in its frame by step more. It returns how many rows it
// has done: it ends where the quotient of two floats is not exactly that.
func trailFloats(out []float64, sums []int64, before int, by, step float64) int {
	first, lead := sums[0], min(before, len(out))
	for i, s := range sums[1 : lead+1] {
		d := s - first
		if uint64(d+exactInts) > 2*exactInts || by > exactInts {
			return i
		}
		out[i] = float64(d) / by
		by += step
	}
	rest, last := out[lead:], sums[lead+1:]
	sums = sums[:len(rest)]
	if by > exactInts {
		return lead
	}
	for i, s := range last[:len(rest)] {
		d := s - sums[i]
		if uint64(d+exactInts) > 2*exactInts {
			return lead + i
		}
		rest[i] = float64(d) / by
	}
	return len(out)
}

// reset makes room for n results of any value.
func (t *Totals) reset(n int) {
	own, v := &t.out.own, &t.out.v
	*v = vector.Vector{Kind: vector.KindOf(types.Of(t.result)), Len: n}
	switch v.Kind {
	case vector.Int64:
		own.I64 = dirty(own.I64, n)
		v.I64 = own.I64
	case vector.Float64:
		own.F64 = dirty(own.F64, n)
		v.F64 = own.F64
	default:
		own.Spans = dirty(own.Spans, n)
		v.Spans, v.Arena = own.Spans, own.Arena[:0]
	}
}

// setNull makes result i NULL.
func (t *Totals) setNull(i int) {
	t.out.setNull(i)
	switch v := &t.out.v; v.Kind {
	case vector.Int64:
		v.I64[i] = 0
	case vector.Float64:
		v.F64[i] = 0
	default:
		v.Spans[i] = vector.Span{}
	}
}

func (t *Totals) count(a, b uint32) int64 {
	if !t.counted {
		return int64(b - a)
	}
	return int64(t.counts[b] - t.counts[a])
}

func (t *Totals) sum(a, b uint32) decimal.Int128 {
	if !t.high {
		return decimal.Int128Of(t.sums[b] - t.sums[a])
	}
	lo, borrow := bits.Sub64(t.wide[b][1], t.wide[a][1], 0)
	hi, _ := bits.Sub64(t.wide[b][0], t.wide[a][0], borrow)
	return decimal.Int128{Hi: int64(hi), Lo: lo}
}

// set makes result i of a sum and its number of rows, as the states do.
func (t *Totals) set(i int, sum decimal.Int128, rows int64) error {
	avg := t.name == "avg"
	switch {
	case t.name == "count":
		t.out.v.I64[i] = rows
	case rows == 0:
		t.setNull(i)
	case t.out.v.Kind == vector.Int64:
		t.out.v.I64[i] = int64(sum.Lo)
	case t.out.v.Kind == vector.Float64:
		n := uint64(1)
		if avg {
			n = uint64(rows)
		}
		sum = scaleBy(sum, intPow10[places-t.scale])
		x := decimalFloat(sum.Hi, sum.Lo, n)
		if t.result == types.Float4 {
			if x = float64(float32(x)); math.IsInf(x, 0) {
				return overflow()
			}
		}
		t.out.v.F64[i] = x
	default:
		d := decimal.FromInt128(sum, t.scale)
		if avg {
			var err error
			if d, err = d.Div(decimal.FromInt64(rows)); err != nil {
				return value.NumericError(err)
			}
		}
		t.out.setText(i, d.Encode(t.out.arena()))
	}
	return nil
}

// scaleBy returns x·by, which fits.
func scaleBy(x decimal.Int128, by uint64) decimal.Int128 {
	hi, lo := bits.Mul64(x.Lo, by)
	return decimal.Int128{Hi: x.Hi*int64(by) + int64(hi), Lo: lo}
}

// dirty returns s with n elements of any value.
func dirty[T any](s []T, n int) []T {
	if cap(s) < n {
		return make([]T, n, max(n, min(2*cap(s), 2*n)))
	}
	return s[:n]
}
