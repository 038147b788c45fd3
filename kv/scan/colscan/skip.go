package colscan

import (
	"bytes"
	"cmp"
	"math"
	"slices"
	"sort"

	"github.com/dejaq/fasti/kv/column/decimal"
	"github.com/dejaq/fasti/kv/column/encoding"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/storage/segment"
)

// This file skips the series of which a scan needs no more rows. A query for the last point of each series
// has nearly all after the newest slice, but must still show that the older slices have no others.

// maxSkipRanges bounds the ranges of integers that SkipLeads searches for in each shard.
const maxSkipRanges = 64

// knownLeads has the values of SkipLeads if they are not a few ranges of integers. A row group that has
// no other values is skipped as a whole. Values are compared as they are stored, which is enough for that.
type knownLeads struct {
	values []vector.Datum
	// ints has the values as integers, or the coefficients of the numerics with the scale exp.
	ints []int64
	exp  uint8
	// hasAll is the result for the row group that was tested last.
	header *segment.Header
	group  int
	hasAll bool
}

// SkipLeads implements read.Narrower.
func (c *Source) SkipLeads(values []vector.Datum) {
	if c.scan.IsSeries {
		return
	}
	var skipped []leadRange
	if c.seeker.class == integerLeads {
		skipped = leadRanges(values)
	}
	if len(skipped) == 0 || len(skipped) > maxSkipRanges ||
		values[0].I == math.MinInt64 || values[len(values)-1].I == math.MaxInt64 {
		c.known = knownLeads{values: values}
		return
	}
	c.known = knownLeads{}
	var others []leadRange
	lo := vector.IntDatum(math.MinInt64)
	for _, s := range skipped {
		others = append(others, leadRange{lo, vector.IntDatum(s.lo.I - 1)})
		lo = vector.IntDatum(s.hi.I + 1)
	}
	c.seeker.want(append(others, leadRange{lo, vector.IntDatum(math.MaxInt64)}), true)
}

// skipKnown moves src past the next n rows if the row group of w has only known series.
func (c *Source) skipKnown(src *extent, w *window, n int) (bool, error) {
	k := &c.known
	if k.values == nil || c.seeker.column < 0 {
		return false, nil
	}
	if k.header != src.header || k.group != w.group {
		ch, err := w.chunk(c.seeker.column)
		if err != nil {
			return false, err
		}
		k.header, k.group = src.header, w.group
		k.hasAll = !ch.HasNulls(0, ch.Rows()) && k.include(ch.Values(&c.seeker.values))
	}
	if k.hasAll {
		src.at += n
	}
	return k.hasAll, nil
}

// include reports whether all values of v are known.
func (k *knownLeads) include(v *vector.Vector) bool {
	switch {
	case v.Kind == vector.Int32:
		ints := k.integers(v)
		return includesAll(len(ints), v.I32, func(i int, x int32) int { return cmp.Compare(ints[i], int64(x)) })
	case v.Kind == vector.Int64 || v.Form == vector.Scaled:
		ints := k.integers(v)
		return includesAll(len(ints), v.I64, func(i int, x int64) int { return cmp.Compare(ints[i], x) })
	case v.Kind == vector.Word128:
		return includesAll(len(k.values), v.W128, func(i int, w [2]uint64) int { return encoding.CompareWords(k.values[i].W, w) })
	case v.Kind == vector.Bytes:
		return includesAll(len(k.values), v.Spans, func(i int, s vector.Span) int {
			return bytes.Compare([]byte(k.values[i].S), v.Arena[s.Off:][:s.Len])
		})
	}
	return false
}

// integers returns the known values as v stores them, in order.
func (k *knownLeads) integers(v *vector.Vector) []int64 {
	if k.ints != nil && k.exp == v.Exp {
		return k.ints
	}
	k.ints, k.exp = make([]int64, 0, len(k.values)), v.Exp
	for i := range k.values {
		if v.Form != vector.Scaled {
			k.ints = append(k.ints, k.values[i].I)
		} else if x, scale, ok := decimal.DecodeInt64([]byte(k.values[i].S)); ok && scale == int(v.Exp) {
			k.ints = append(k.ints, x)
		}
	}
	slices.Sort(k.ints)
	return k.ints
}

// includesAll reports whether a sorted list of n elements has all values. compare compares an element
// with a value. It is fastest for values in the list's order.
func includesAll[T comparable](n int, values []T, compare func(int, T) int) bool {
	at := -1 // the element of the last value
	for i, v := range values {
		switch {
		case i > 0 && v == values[i-1]:
		case at+1 < n && compare(at+1, v) == 0:
			at++
		case at >= 0 && compare(at, v) == 0:
		default:
			var found bool
			if at, found = sort.Find(n, func(i int) int { return -compare(i, v) }); !found {
				return false
			}
		}
	}
	return true
}
