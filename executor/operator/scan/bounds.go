package scan

import (
	"cmp"
	"math"
	"slices"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/kv/base/invariants"
	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/scan/read"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/planner/span"
	"github.com/dejaq/fasti/sql/expr"
)

// microsPerDay converts dates.
const microsPerDay = 24 * 3600 * 1000 * 1000

// request is the path of a scan, evaluated for one execution.
type request struct {
	read.Spec
	node *physical.Scan
	eval physical.Evaluator
	// hasExactTimes says that all times in [Lo, Hi) are within the Bounds of the path. hasExactKeys says
	// that all keys in the ranges satisfy the conditions that the ranges come from.
	hasExactTimes, hasExactKeys bool
}

// SpecOf evaluates the path of a scan. ok is false if no row can match.
func SpecOf(q *op.Context, n *physical.Scan) (s read.Spec, ok bool) {
	var r request
	ok = r.evaluate(q, n, nil)
	return r.Spec, ok
}

// evaluate fills r. each is physical.Evaluator.Each.
func (r *request) evaluate(q *op.Context, n *physical.Scan, each []vector.Datum) (isPossible bool) {
	r.node, r.eval, r.hasExactTimes = n, NewEvaluator(q), true
	r.eval.Each = each
	r.Spec = read.Spec{Table: n.Table, Columns: n.Columns, Decimals: n.Decimals, Lo: math.MinInt64, Hi: math.MaxInt64, Nulls: len(n.Bounds) == 0}
	r.Sums, r.Runs, r.IsProbe = passedOn(n, n.Decimals), passedOn(n, n.Runs), n.IsProbe
	if n.OnePerRun {
		r.Runs = append(r.Runs, n.FirstOf[0])
	}
	r.Order = read.Order{
		By: read.OrderBy(n.Order.By), Desc: n.Order.Desc, NullsFirst: n.Order.NullsFirst,
		Skip: n.Order.Skip, Groups: n.Order.Groups, Wanted: n.Order.Wanted,
	}
	for _, guard := range n.Guards {
		if d, isKnown := r.eval.Compute(guard); isKnown && (d.Null || d.I == 0) {
			return false
		}
	}
	if !r.restrictTimes() || !r.restrictToTimes() || !r.restrictLocators() {
		return false
	}
	if r.Locators != nil {
		return true
	}
	if !r.restrictKey() || !r.restrictLeads() || !r.restrictIndex() {
		return false
	}
	invariants.Check(!n.Exact || r.HasWholeKeys(), "scan: a parameter is missing")
	if r.Nulls && !r.HasKeys() && r.Index == 0 && slices.ContainsFunc(n.Filter, func(e expr.Expr) bool { return isNullTime(n, e) }) {
		r.Lo, r.Hi, r.hasExactTimes = 0, 0, false // only the shard of the rows without a time
		return true
	}
	// Equal ends at the top are the infinity alone.
	return r.Lo < r.Hi || r.Lo == math.MaxInt64
}

func (r *request) restrictTimes() bool {
	t := r.node.Table
	for _, b := range r.node.Bounds {
		d, isKnown := r.eval.Compute(b.Values[0])
		if !isKnown {
			r.hasExactTimes = false // it overflows, and the filter repeats the condition
			continue
		}
		if d.Null {
			return false
		}
		o := b.Op
		us := micros(t, d.I)
		if t.TimeUnit != 0 || us == math.MaxInt64-1 || us == math.MinInt64+1 { // several values may share an instant
			o = min(max(o, physical.KeyAtMost), physical.KeyAtLeast)
		}
		if o == physical.KeyLess && infinite(b.Values[0], d) {
			o, r.hasExactTimes = physical.KeyAtMost, false
		}
		r.narrowTimes(o, us)
	}
	return true
}

// restrictToTimes narrows the scan to the times that the Times of its path allow.
func (r *request) restrictToTimes() bool {
	t := r.node.Table
	for i := range r.node.Times {
		c := &r.node.Times[i]
		values, isKnown := r.timesOf(c, t.Columns[t.Time].Type)
		if !isKnown {
			continue
		}
		if len(values) == 0 {
			return false
		}
		byTime := func(a, b vector.Datum) int { return cmp.Compare(a.I, b.I) }
		if r.Nulls = false; c.Op >= physical.KeyEqual {
			r.narrowTimes(physical.KeyAtLeast, micros(t, slices.MinFunc(values, byTime).I))
		}
		if c.Op <= physical.KeyEqual || c.Op.Fixes() {
			r.narrowTimes(physical.KeyAtMost, micros(t, slices.MaxFunc(values, byTime).I))
		}
		if c.Op.Fixes() && len(values) > 1 && (r.Instants == nil || len(values) < len(r.Instants)) {
			r.Instants = make([]int64, len(values))
			for k, d := range values {
				r.Instants[k] = micros(t, d.I)
			}
			slices.Sort(r.Instants)
		}
	}
	return true
}

// timesOf returns the values other than NULL that a condition compares the time column with.
func (r *request) timesOf(c *physical.KeyCond, t types.Type) (values []vector.Datum, isKnown bool) {
	if c.Op.Fixes() {
		return span.Values(c, t, &r.eval)
	}
	rows, isKnown := r.eval.FedRows(c)
	for r.eval.Row = 0; r.eval.Row < rows && isKnown; r.eval.Row++ {
		var b *keys.Bound
		if b, isKnown = r.eval.Bound(c, t); b != nil {
			values = append(values, b.Value)
		}
	}
	return values, isKnown
}

func (r *request) narrowTimes(o physical.KeyOp, us int64) {
	lo, hi := timesWith(o, us)
	r.Lo, r.Hi = max(r.Lo, lo), min(r.Hi, hi)
}

// isNullTime reports whether a condition of the scan n is that its time column IS NULL.
func isNullTime(n *physical.Scan, cond expr.Expr) bool {
	test, ok := cond.(expr.IsNull)
	column, plain := test.X.(expr.Column)
	return ok && plain && !test.Not && n.Table.Sliced() && n.Columns[column.Index] == n.Table.Time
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

// timesWith returns the half-open range of times t with t op us. MaxInt64 as its end
// takes infinity in, which at worst reads a shard in vain.
func timesWith(o physical.KeyOp, us int64) (lo, hi int64) {
	next := us
	if us < math.MaxInt64 {
		next++
	}
	switch o {
	case physical.KeyLess:
		return math.MinInt64, us
	case physical.KeyAtMost:
		return math.MinInt64, next
	case physical.KeyEqual:
		return us, next
	case physical.KeyAtLeast:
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
