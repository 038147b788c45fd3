package ranges

import (
	"cmp"
	"math"

	"github.com/dejaq/fasti/kv/column/decimal"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// Element is a value of a range's subtype. One of its fields is in use and the other is zero.
type Element struct {
	// Int is an integer, a date or a timestamp, as vectors store them.
	Int     int64
	Numeric decimal.Decimal
}

// ElementOf converts a value, which is not NULL, of the subtype of the range type t.
func ElementOf(t types.ID, d vector.Datum) (Element, error) {
	if t != types.NumRange {
		return Element{Int: d.I}, nil
	}
	n, err := decimal.Decode(d.S)
	return Element{Numeric: n}, err
}

// Datum is the inverse of ElementOf.
func (e Element) Datum(t types.ID) vector.Datum {
	if t == types.NumRange {
		return vector.StringDatum(string(e.Numeric.Encode(nil)))
	}
	return vector.IntDatum(e.Int)
}

// Bound is one end of a range. The zero Bound is unbounded.
type Bound struct {
	Value Element
	// Finite is false if the range has no limit on this side. A bound at the timestamp 'infinity' is finite.
	Finite    bool
	Inclusive bool
}

// Range is a value of a range type. The bounds of an empty range are zero.
type Range struct {
	Type         types.ID
	Empty        bool
	Lower, Upper Bound
}

// endDate is the day after the last one that a date can have.
const endDate = 2145031949

// New returns the range between two bounds in its canonical form. For integers and dates that form
// includes the lower bound and excludes the upper one.
func New(t types.ID, lower, upper Bound) (Range, error) {
	if !lower.Finite {
		lower = Bound{}
	}
	if !upper.Finite {
		upper = Bound{}
	}
	r := Range{Type: t, Lower: lower, Upper: upper}
	if lower.Finite && upper.Finite && r.compareValues(lower.Value, upper.Value) > 0 {
		return Range{}, sqlerr.New(sqlerr.DataException, "range lower bound must be less than or equal to range upper bound")
	}
	if r = r.orEmpty(); r.Empty || t != types.Int4Range && t != types.Int8Range && t != types.DateRange {
		return r, nil
	}
	var err error
	if lower.Finite && !lower.Inclusive {
		r.Lower, err = stepUp(t, lower)
	}
	if err == nil && upper.Inclusive {
		r.Upper, err = stepUp(t, upper)
	}
	return r.orEmpty(), err
}

// stepUp moves a bound of a discrete type to the next value, and flips its inclusiveness so that the
// range keeps its elements. An infinite date has no next value and stays as it is.
func stepUp(t types.ID, b Bound) (Bound, error) {
	switch v := b.Value.Int; {
	case t == types.DateRange && (v == int64(vector.DateInfinity) || v == int64(vector.DateNegInfinity)):
		return b, nil
	case t == types.DateRange && v+1 >= endDate:
		return b, sqlerr.New(sqlerr.DatetimeFieldOverflow, "date out of range")
	case t == types.Int4Range && v == math.MaxInt32, v == math.MaxInt64:
		return b, sqlerr.New(sqlerr.NumericValueOutOfRange, "%s out of range", types.Of(t.Subtype()))
	}
	return Bound{Value: Element{Int: b.Value.Int + 1}, Finite: true, Inclusive: !b.Inclusive}, nil
}

// orEmpty returns the empty range if the lower end of r is above its upper end, and r otherwise.
func (r Range) orEmpty() Range {
	if r.compare(r.start(), r.end()) > 0 {
		return Range{Type: r.Type, Empty: true}
	}
	return r
}

func (r Range) compareValues(a, b Element) int {
	if r.Type == types.NumRange {
		return a.Numeric.Cmp(b.Numeric)
	}
	return cmp.Compare(a.Int, b.Int)
}

// position places a bound on the line of values, so that lower and upper bounds can be compared.
type position struct {
	value Element
	// infinity is -1 or 1 for no limit. offset is -1 or 1 for just below or just above value.
	infinity, offset int
}

func positionOf(b Bound, outward int) position {
	switch {
	case !b.Finite:
		return position{infinity: outward}
	case b.Inclusive:
		return position{value: b.Value}
	}
	return position{value: b.Value, offset: -outward}
}

func (r Range) start() position { return positionOf(r.Lower, -1) }
func (r Range) end() position   { return positionOf(r.Upper, 1) }

func (r Range) compare(a, b position) int {
	if a.infinity != 0 || b.infinity != 0 {
		return cmp.Compare(a.infinity, b.infinity)
	}
	return cmp.Or(r.compareValues(a.value, b.value), cmp.Compare(a.offset, b.offset))
}

// Has reports whether e is an element of r.
func (r Range) Has(e Element) bool {
	at := position{value: e}
	return !r.Empty && r.compare(r.start(), at) <= 0 && r.compare(at, r.end()) <= 0
}

// Contains is the operator @>.
func (r Range) Contains(o Range) bool {
	return o.Empty || !r.Empty && r.compare(r.start(), o.start()) <= 0 && r.compare(o.end(), r.end()) <= 0
}

// Before is the operator <<: all of r is below all of o.
func (r Range) Before(o Range) bool {
	return !r.Empty && !o.Empty && r.compare(r.end(), o.start()) < 0
}

// Overlaps is the operator &&.
func (r Range) Overlaps(o Range) bool { return !r.Empty && !o.Empty && !r.Before(o) && !o.Before(r) }

// EndsNoLater is the operator &<.
func (r Range) EndsNoLater(o Range) bool {
	return !r.Empty && !o.Empty && r.compare(r.end(), o.end()) <= 0
}

// StartsNoEarlier is the operator &>.
func (r Range) StartsNoEarlier(o Range) bool {
	return !r.Empty && !o.Empty && r.compare(r.start(), o.start()) >= 0
}

// Adjacent is the operator -|-: the ranges meet at a value that exactly one of them includes.
func (r Range) Adjacent(o Range) bool {
	meet := func(upper, lower Bound) bool {
		return upper.Finite && lower.Finite && upper.Inclusive != lower.Inclusive && r.compareValues(upper.Value, lower.Value) == 0
	}
	return meet(r.Upper, o.Lower) || meet(o.Upper, r.Lower)
}

// Merge returns the smallest range that contains r and o.
func (r Range) Merge(o Range) (Range, error) {
	switch {
	case r.Empty:
		return o, nil
	case o.Empty:
		return r, nil
	}
	// Of two equal bounds PostgreSQL takes that of o, which shows in the scale of a numeric.
	if r.compare(r.start(), o.start()) < 0 {
		o.Lower = r.Lower
	}
	if r.compare(r.end(), o.end()) > 0 {
		o.Upper = r.Upper
	}
	return o, nil
}

// Union is the operator +.
func (r Range) Union(o Range) (Range, error) {
	if !r.Empty && !o.Empty && !r.Overlaps(o) && !r.Adjacent(o) {
		return Range{}, sqlerr.New(sqlerr.DataException, "result of range union would not be contiguous")
	}
	return r.Merge(o)
}

// Intersect is the operator *.
func (r Range) Intersect(o Range) (Range, error) {
	if !r.Overlaps(o) {
		return Range{Type: r.Type, Empty: true}, nil
	}
	if r.compare(r.start(), o.start()) < 0 {
		r.Lower = o.Lower
	}
	if r.compare(r.end(), o.end()) > 0 {
		r.Upper = o.Upper
	}
	return r, nil
}

// Minus is the operator -.
func (r Range) Minus(o Range) (Range, error) {
	if !r.Overlaps(o) {
		return r, nil
	}
	flipped := func(b Bound) Bound { b.Inclusive = !b.Inclusive; return b }
	below, above := r.compare(r.start(), o.start()) < 0, r.compare(r.end(), o.end()) > 0
	switch {
	case below && above:
		return Range{}, sqlerr.New(sqlerr.DataException, "result of range difference would not be contiguous")
	case below:
		return New(r.Type, r.Lower, flipped(o.Lower))
	case above:
		return New(r.Type, flipped(o.Upper), r.Upper)
	}
	return Range{Type: r.Type, Empty: true}, nil
}
