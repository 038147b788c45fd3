package scan

import (
	"math"
	"slices"

	"github.com/dejaq/fasti/executor/compute"
	"github.com/dejaq/fasti/executor/op"
	"github.com/dejaq/fasti/kv/invariants"
	"github.com/dejaq/fasti/kv/keys"
	"github.com/dejaq/fasti/kv/read"
	"github.com/dejaq/fasti/kv/vector"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/expr"
)

// microsPerDay converts dates.
const microsPerDay = 24 * 3600 * 1000 * 1000

// SpecOf evaluates the bounds and the key of a plan's scan. ok is false when no
// row can match, since one of them is NULL or they exclude each other; exact says that no
// bound had to be left out.
func SpecOf(q *op.Context, n *physical.Scan) (s read.Spec, exact, ok bool) {
	exact = true
	s = read.Spec{Table: n.Table, Columns: n.Columns, Decimals: n.Decimals, Lo: math.MinInt64, Hi: math.MaxInt64, Nulls: len(n.Bounds) == 0}
	s.Sums, s.Runs = passedOn(n, n.Decimals), passedOn(n, n.Runs)
	if n.OnePerRun {
		s.Runs = append(s.Runs, n.FirstOf[0])
	}
	for _, b := range n.Bounds {
		d, err := compute.Eval(q, b.Value)
		if err != nil {
			exact = false // it overflows: the filter repeats the condition
			continue
		}
		if d.Null {
			return s, exact, false
		}
		o := b.Op
		us := micros(n.Table, d.I)
		if n.Table.TimeUnit != 0 || us == math.MaxInt64-1 || us == math.MinInt64+1 { // several values may share an instant
			switch o {
			case physical.Less:
				o = physical.AtMost
			case physical.Greater:
				o = physical.AtLeast
			}
		}
		if o == physical.Less && infinite(b.Value, d) {
			o, exact = physical.AtMost, false
		}
		lo, hi := span(o, us)
		s.Lo, s.Hi = max(s.Lo, lo), min(s.Hi, hi)
	}
	for _, e := range n.Key {
		d, err := compute.Eval(q, e)
		if err != nil {
			invariants.Check(!n.ByKey(), "scan: a parameter is missing")
			break // what leads is still a key
		}
		if d.Null {
			return s, exact, false
		}
		s.Key = append(s.Key, d)
	}
	if n.Lead != nil {
		if values, known := leadsOf(q, n); known {
			if s.Leads, s.Series = values, n.Series; len(values) == 0 {
				return s, exact, false
			}
		}
	}
	if n.KeyIn != nil && len(s.Key) == len(n.Key) {
		col := &n.Table.Columns[n.Table.Key[len(s.Key)]]
		if values, known := valuesOf(q, n.KeyIn, col.Type, keys.Order{}); known && len(values) <= maxRanges {
			if len(values) == 0 {
				return s, exact, false
			}
			s.KeyIn = values
		}
	}
	if n.Index != 0 {
		ranges, ok := rangesOf(q, n)
		if !ok {
			return s, exact, false
		}
		if len(ranges) > 0 {
			s.Index, s.Ranges, s.Hints = n.Index, ranges, hintsOf(q, n)
		}
	}
	// A scan with key bounds reads no segments, so it gets them only if it could not read those anyway.
	seeks := n.Order.By == physical.KeyOrder || slices.Contains(n.Columns, physical.LocatorColumn)
	keyLo, keyHi := &s.FilterLo, &s.FilterHi
	if seeks {
		keyLo, keyHi = &s.KeyLo, &s.KeyHi
	}
	for _, b := range n.KeyBounds {
		if !seeks && s.KeyIn != nil || len(s.Key) < len(n.Key) {
			break
		}
		if s.KeyIn != nil {
			// The list is sorted. Evaluating the least and the greatest of a hundred parameters
			// would cost more than looking the keys up.
			s.KeyLo, s.KeyHi = &read.IndexBound{Value: s.KeyIn[0]}, &read.IndexBound{Value: s.KeyIn[len(s.KeyIn)-1]}
			break
		}
		d, err := compute.Eval(q, b.Value)
		if err != nil {
			continue
		}
		if d.Null {
			return s, exact, false
		}
		end := &read.IndexBound{Value: d, Strict: b.Op == physical.Less && !infinite(b.Value, d) || b.Op == physical.Greater}
		if b.Op >= physical.Equal && *keyLo == nil {
			*keyLo = end
		}
		if b.Op <= physical.Equal && *keyHi == nil {
			*keyHi = end
		}
	}
	s.Order = read.Order{
		By: read.OrderBy(n.Order.By), Desc: n.Order.Desc, NullsFirst: n.Order.NullsFirst,
		Skip: n.Order.Skip, Groups: n.Order.Groups, Wanted: n.Order.Wanted,
	}
	if s.Nulls && len(s.Key) == 0 && s.KeyIn == nil && s.Index == 0 && slices.ContainsFunc(n.Filter, func(e expr.Expr) bool { return isNullTime(n, e) }) {
		s.Lo, s.Hi = 0, 0 // only the shard of the rows without a time
		return s, false, true
	}
	// Equal ends at the top are the infinity alone.
	return s, exact, s.Lo < s.Hi || s.Lo == math.MaxInt64
}

// isNullTime reports whether a condition of the scan n is that its time column IS NULL.
func isNullTime(n *physical.Scan, cond expr.Expr) bool {
	test, ok := cond.(expr.IsNull)
	column, plain := test.X.(expr.Column)
	return ok && plain && !test.Not && n.Table.Sliced() && n.Columns[column.Index] == n.Table.Time
}

// leadsOf evaluates Lead. If known is false all rows are read, and the filter or a join above
// applies the condition.
func leadsOf(q *op.Context, n *physical.Scan) (values []vector.Datum, known bool) {
	values, known = evaluate(q, n.Lead)
	if vector.KindOf(n.Table.Columns[n.Table.SortedBy()[0]].Type) == vector.Int32 { // a join's keys may be wider
		values = slices.DeleteFunc(values, func(d vector.Datum) bool { return d.I < math.MinInt32 || d.I > math.MaxInt32 })
	}
	slices.SortFunc(values, read.CompareLeads)
	return slices.Compact(values), known
}

// infinite reports whether the value of an expression is an infinite time. A bucket that begins there ends there too, so
// that rows may lie at the end that they are said to be below.
func infinite(e expr.Expr, d vector.Datum) bool {
	switch e.Type().ID {
	case types.Timestamp, types.Timestamptz:
		return d.I == vector.TimeInfinity || d.I == vector.TimeNegInfinity
	case types.Date:
		return d.I == vector.DateInfinity || d.I == vector.DateNegInfinity
	}
	return false
}

// span returns the half-open range of times t with t op us. MaxInt64 as its end
// takes infinity in, which at worst reads a shard in vain.
func span(o physical.BoundOp, us int64) (lo, hi int64) {
	next := us
	if us < math.MaxInt64 {
		next++
	}
	switch o {
	case physical.Less:
		return math.MinInt64, us
	case physical.AtMost:
		return math.MinInt64, next
	case physical.Equal:
		return us, next
	case physical.AtLeast:
		return us, math.MaxInt64
	}
	return next, math.MaxInt64
}

// micros returns a value of the time column of t in µs since 2000-01-01 UTC, the
// infinities as the ends of int64, and what would overflow next to them. Package
// kv/txn places rows by the same rule.
func micros(t *schema.Table, v int64) int64 {
	switch t.Columns[t.Time].Type.ID {
	case types.Timestamp, types.Timestamptz:
		return v
	case types.Date:
		switch v {
		case vector.DateInfinity:
			return math.MaxInt64
		case vector.DateNegInfinity:
			return math.MinInt64
		}
		const last = (math.MaxInt64 - 1) / microsPerDay // dates reach further than µs do
		switch {
		case v > last:
			return math.MaxInt64 - 1
		case v < -last:
			return math.MinInt64 + 1
		}
		return v * microsPerDay
	}
	return t.IntegerTime(v)
}

// passedOn returns those of the columns that the scan itself does not look at.
func passedOn(n *physical.Scan, columns []int) (some []int) {
	for _, i := range columns {
		if !slices.Contains(n.FirstOf, i) && !slices.Contains(expr.Columns(n.Filter...), i) {
			some = append(some, i)
		}
	}
	return some
}
