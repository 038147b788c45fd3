package estimate

import (
	"encoding/binary"
	"slices"
	"strings"
	"time"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/column/nested"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/keytype"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
)

// This file estimates conditions on one column from the column's common values and its histogram.

const (
	// unknownElements is the number of elements of an array that is not known, as in PostgreSQL.
	unknownElements = 10
	// maxListed bounds the values of a list that are estimated one by one.
	maxListed = 32
)

// Elements returns the estimated number of elements of an array.
func Elements(array expr.Expr) float64 {
	switch e := array.(type) {
	case expr.Const:
		if a, err := nested.OpenArray([]byte(e.Value.S)); err == nil {
			return float64(max(1, a.Len()))
		}
	case expr.Call:
		switch sig := function.ByID(e.Func); {
		case sig == nil:
		case sig.Name == "fasti_array":
			return float64(max(1, len(e.Args)))
		case sig.Kind == function.Cast && e.Args[0].Type().ID.IsArray():
			return Elements(e.Args[0])
		}
	}
	return unknownElements
}

// equalsAny recognizes x = ANY (array) for an array that is the same in all rows.
func equalsAny(c expr.Call) (x, array expr.Expr, ok bool) {
	if c.Func != "fasti_any(text,any,any)" || hasColumns(c.Args[2]) {
		return nil, nil, false
	}
	operator, _ := c.Args[0].(expr.Const)
	sig := function.ByID(function.ID(operator.Value.S))
	return c.Args[1], c.Args[2], sig != nil && sig.Name == "="
}

// known returns the value of an expression that is known while planning, such as a date plus an interval.
func (r Relation) known(e expr.Expr) (d vector.Datum, ok bool) {
	if c, ok := e.(expr.Const); ok {
		return c.Value, !c.Value.Null
	}
	if r.evaluate == nil || hasColumns(e) || hasParams(e) || expr.VolatilityOf(e) != function.Immutable || expr.EffectOf(e) >= expr.Raises {
		return d, false
	}
	d, err := r.evaluate(e) // the statement reports an error, if it comes to the condition
	return d, err == nil && !d.Null
}

// valueOf returns the value of the column's type that is nearest to that of an expression.
func (r Relation) valueOf(c *column, e expr.Expr) (v Value, ok bool) {
	if !keytype.Comparable(c.typ, e.Type().ID) {
		return v, false
	}
	d, ok := r.known(e)
	if !ok {
		return v, false
	}
	p, ok := keytype.Locate(c.typ, e.Type().ID, d, time.UTC)
	if v.Datum = p.Lo; ok && (c.Common != nil || c.Histogram != nil) {
		v.Key = string(keys.Append(nil, types.Of(c.typ), p.Lo))
	}
	return v, ok
}

// commonShare returns the fraction of the rows that have one of the common values.
func (c *column) commonShare() (share float64) {
	for i := range c.Common {
		share += c.Common[i].Share
	}
	return share
}

// listShare returns the fraction of the rows in which e has one of some values.
func (r Relation) listShare(e expr.Expr, values []expr.Expr) (share float64) {
	c := r.describe(e)
	if len(c.Common) == 0 || len(values) > maxListed {
		return min(1, float64(len(values))*r.equalShare(e))
	}
	// A value that the sample lacks may have arrived since, so its share is never zero.
	rare := max((1-c.NullShare-c.commonShare())/max(1, c.Distinct-float64(len(c.Common))), 1/c.sourceRows)
	for _, value := range values {
		v, ok := r.valueOf(&c, value)
		switch i := slices.IndexFunc(c.Common, func(f Frequency) bool { return f.Key == v.Key }); {
		case !ok:
			share += r.equalShare(e)
		case i < 0:
			share += rare
		default:
			share += c.Common[i].Share
		}
	}
	return min(1, share)
}

// shareBelow returns which fraction of the column's values, apart from NULL, are less than a bound.
func (r Relation) shareBelow(c column, bound expr.Expr, orEqual bool) (share float64, ok bool) {
	if c.Histogram == nil && c.Common == nil && c.Min >= c.Max {
		return 0, false
	}
	v, ok := r.valueOf(&c, bound)
	if !ok {
		return 0, false
	}
	if (c.Histogram == nil || c.IsEven) && c.Min < c.Max && c.Distinct > float64(len(c.Common)) {
		at, ok := Position(c.typ, v.Datum)
		return min(max((at-c.Min)/(c.Max-c.Min), 0), 1), ok
	}
	for i := range c.Common {
		if f := &c.Common[i]; f.Key < v.Key || orEqual && f.Key == v.Key {
			share += f.Share
		}
	}
	share += max(0, 1-c.NullShare-c.commonShare()) * c.histogramShare(v)
	return min(1, share/max(1-c.NullShare, minRangeShare)), true
}

// histogramShare returns which fraction of the histogram lies below a value.
func (c *column) histogramShare(v Value) float64 {
	h := c.Histogram
	above, _ := slices.BinarySearchFunc(h, v.Key, func(b Value, key string) int { return strings.Compare(b.Key, key) })
	switch {
	case len(h) < 2:
		return 0.5
	case above == 0:
		return 0
	case above == len(h):
		return 1
	}
	// The values of a bucket are taken to be spread evenly.
	lo, hi := h[above-1], h[above]
	shared := 0
	for shared < min(len(lo.Key), len(hi.Key), len(v.Key)) && lo.Key[shared] == hi.Key[shared] {
		shared++
	}
	number := func(v Value) float64 {
		var digits [8]byte
		copy(digits[:], v.Key[shared:])
		return float64(binary.BigEndian.Uint64(digits[:]))
	}
	within := (number(v) - number(lo)) / max(1, number(hi)-number(lo))
	return (float64(above-1) + min(max(within, 0), 1)) / float64(len(h)-1)
}

// bounds is an interval of a column's values. Its ends are results of shareBelow.
type bounds struct{ low, high float64 }

var allValues = bounds{0, 1}

func (b *bounds) narrow(at float64, isUpper bool) {
	if isUpper {
		b.high = min(b.high, at)
	} else {
		b.low = max(b.low, at)
	}
}

// share returns the fraction of all rows that lie in the interval.
func (b bounds) share(c column) float64 {
	least := 1 / max(1, c.Distinct)
	if c.Common != nil {
		least = 1 / c.sourceRows
	}
	if b.high == 1 || c.Histogram == nil { // rows may have arrived beyond the sampled values
		least = max(least, minRangeShare)
	}
	return max((1-c.NullShare)*max(b.high-b.low, least), 1/c.sourceRows)
}

// These are the fractions of the rows that conditions on a key are guessed to keep. They are lower than the
// guesses for other conditions, because people index the columns that tell rows apart. PostgreSQL has the same.
const (
	keyEqualShare = 0.005
	keyRangeShare = 0.005 // two bounds, or a prefix
	keyOpenShare  = 1.0 / 3
)

// KeyShare returns the fraction of the rows that satisfy the conditions on one column of a key, for a fed
// condition with one row of its Feed.
func (r Relation) KeyShare(key expr.Expr, conds []physical.KeyCond) Range {
	c, first := r.describe(key), &conds[0]
	values := float64(len(first.Values))
	switch {
	case first.Op == physical.KeyNull && c.isSampled:
		return Exactly(max(c.NullShare, 1/c.sourceRows))
	case first.Op == physical.KeyNull:
		return guess(keyEqualShare)
	case !first.Op.Fixes():
		return r.rangeShare(&c, conds)
	case first.Op == physical.KeyAny:
		values = Elements(first.Values[0])
	case c.isSampled:
		if !slices.ContainsFunc(first.Values, func(v expr.Expr) bool { _, ok := r.known(v); return !ok }) {
			return Exactly(r.listShare(key, first.Values))
		}
		return c.around(r.listShare(key, first.Values), values)
	}
	switch {
	case c.isSampled || c.Distinct > c.sourceRows/2:
		return c.around(min(1, values*r.equalShare(key)), values)
	case key.Type().ID == types.Bool:
		return guess(0.5)
	}
	return guess(values * keyEqualShare)
}

// around returns the fraction of the rows that have one of so many unknown values. If the column has common
// values, each of the unknown ones may be the most common, or a rare one.
func (c column) around(average, values float64) Range {
	r := Exactly(average)
	for _, common := range c.Common {
		r.Low, r.High = min(average, 1/c.sourceRows), max(r.High, min(1, values*common.Share))
	}
	return r
}

// rangeShare is KeyShare for conditions that do not fix the column.
func (r Relation) rangeShare(c *column, conds []physical.KeyCond) Range {
	b, hasLower, hasUpper, isKnown := allValues, false, false, c.isSampled
	add := func(value expr.Expr, op physical.KeyOp) {
		hasLower, hasUpper = hasLower || op > physical.KeyEqual, hasUpper || op < physical.KeyEqual
		at, ok := r.shareBelow(*c, value, op == physical.KeyAtMost || op == physical.KeyGreater)
		if isKnown = isKnown && ok; ok {
			b.narrow(at, op < physical.KeyEqual)
		}
	}
	text := func(s string) expr.Expr { return expr.Const{Value: vector.StringDatum(s), T: types.Of(types.Text)} }
	for i := range conds {
		switch cond := &conds[i]; {
		case cond.Op == physical.KeyNotNull:
		case cond.Op.IsPattern():
			pattern, ok := r.known(cond.Values[0])
			prefix := cond.Op.Prefix(pattern.S)
			next, _ := physical.AfterPrefix(prefix)
			isKnown = isKnown && ok
			add(text(prefix), physical.KeyAtLeast)
			add(text(next), physical.KeyLess)
		default:
			add(cond.Values[0], cond.Op)
		}
	}
	switch notNull := max(1-c.NullShare, 1/r.Rows); {
	case isKnown:
		return Exactly(b.share(*c))
	case hasLower && hasUpper:
		return guess(notNull * keyRangeShare)
	case hasLower || hasUpper:
		return guess(notNull * keyOpenShare)
	default:
		return guess(notNull * (1 - keyEqualShare))
	}
}

// Share returns the fraction of the rows on which all conditions hold.
func (r Relation) Share(conds []expr.Expr) float64 { return r.share(conds) }

// LacksDistinct reports whether the number of distinct values of e has to be guessed.
func (r Relation) LacksDistinct(e expr.Expr) bool { return r.describe(e).Distinct == 0 }

// IsSampled reports whether the estimates for conditions on e come from a sample.
func (r Relation) IsSampled(e expr.Expr) bool { return r.describe(e).isSampled }
