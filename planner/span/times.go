package span

import (
	"math"
	"slices"
	"time"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
)

// TimeBounds returns the comparisons of a scan's time column that follow from its filter. Each has one value,
// of the column's type. A bound never drops a row that the filter keeps, so it is wider by a day where the
// session's time zone stands between the two.
func TimeBounds(n *logical.Scan) (bounds []physical.KeyCond) {
	b, ok := bounderOf(n)
	if !ok {
		return nil
	}
	t := n.Table.Columns[n.Table.Time].Type
	key := Column{expr.Column{Index: b.id, T: t}, t}
	for _, cond := range n.Filter {
		bounds = append(bounds, b.of(cond)...)
		for _, c := range key.sharedBounds(cond) {
			bounds = append(bounds, b.column(c.Op, c.Values[0])...)
		}
	}
	return bounds
}

// Implied returns the positions of the conditions that TimeBounds repeats as they are.
func Implied(n *logical.Scan) (at []int) {
	b, ok := bounderOf(n)
	if !ok || !Instants(b.t) {
		return nil
	}
	for i, cond := range n.Filter {
		if operand, c := comparison(cond); b.is(operand) && c.Values[0].Type().ID == b.t {
			at = append(at, i)
		}
	}
	return at
}

// PlainTimeBounds returns the bounds that follow from a conjunct which compares the time column of a scan
// itself with a value, and none for any other conjunct.
func PlainTimeBounds(n *logical.Scan, cond expr.Expr) []physical.KeyCond {
	b, ok := bounderOf(n)
	if operand, _ := comparison(cond); ok && b.is(operand) {
		return b.of(cond)
	}
	return nil
}

// Instants reports whether the values of a type are µs, as bounds of shards are.
func Instants(t types.ID) bool { return t == types.Timestamp || t == types.Timestamptz }

// bounder derives bounds of one time column.
type bounder struct {
	id int
	t  types.ID
}

// bounderOf returns the bounder of a scan's time column, if the scan reads one.
func bounderOf(n *logical.Scan) (b bounder, ok bool) {
	if t := n.Table; t.Time >= 0 {
		b = bounder{id: n.ColumnID(t.Time), t: t.Columns[t.Time].Type.ID}
	}
	return b, b.id != 0
}

func (b *bounder) is(e expr.Expr) bool {
	c, ok := e.(expr.Column)
	return ok && c.Index == b.id
}

// comparison takes the left operand of a conjunct for a key, and returns how the conjunct compares that key with
// one value. The operand is nil for any other conjunct.
func comparison(cond expr.Expr) (operand expr.Expr, c physical.KeyCond) {
	call, ok := cond.(expr.Call)
	if !ok || len(call.Args) != 2 {
		return nil, c
	}
	if c, ok = (Column{call.Args[0], call.Args[0].Type()}).call(call); !ok || c.Op > physical.KeyIn {
		return nil, c
	}
	return call.Args[0], asComparison(c)
}

// of returns the bounds that follow from a comparison of the column, or of a function of it that does not decrease.
func (b *bounder) of(cond expr.Expr) []physical.KeyCond {
	operand, c := comparison(cond)
	if b.is(operand) {
		return b.column(c.Op, c.Values[0])
	}
	call, _ := operand.(expr.Call)
	for _, e := range append([]expr.Expr{operand}, call.Args...) {
		if local, ok := e.(expr.Call); ok && b.isInZone(local) {
			return b.inZone(cond, local)
		}
	}
	if !slices.ContainsFunc(call.Args, b.is) {
		return nil
	}
	switch sig := function.ByID(call.Func); {
	case sig == nil:
	case sig.Kind == function.Cast && len(call.Args) == 1:
		return b.cast(c.Op, sig.Result, c.Values[0])
	case sig.Name == "time_bucket" || sig.Name == "date_trunc" || sig.Name == "date_bin":
		return b.bucket(c.Op, sig, call, c.Values[0])
	}
	return nil
}

// isInZone reports whether a call is "column AT TIME ZONE constant".
func (b *bounder) isInZone(call expr.Call) bool {
	return (call.Func == "timezone(text,timestamptz)" || call.Func == "timezone(text,timestamp)") && b.is(call.Args[1]) && expr.IsConstant(call.Args[0])
}

// inZone handles a condition on such a call. It finds the bounds of the call's result, and converts them back.
func (b *bounder) inZone(cond expr.Expr, local expr.Call) (bounds []physical.KeyCond) {
	const id = math.MaxInt32 // of no other column
	result := bounder{id, local.T.ID}
	cond = logical.Rewrite(cond, func(e expr.Expr) (expr.Expr, bool) { return expr.Column{Index: id, T: local.T}, expr.Equal(e, local) })
	inverse := function.MakeID("timezone", []types.ID{types.Text, local.T.ID}, false)
	for _, c := range result.of(cond) {
		bounds = append(bounds, b.weak(c.Op, expr.Call{Func: inverse, Args: []expr.Expr{local.Args[0], c.Values[0]}, T: types.Of(b.t)})...)
	}
	return bounds
}

// Bound returns the condition "column op v" as a list, which is empty if v is nil.
func Bound(op physical.KeyOp, v expr.Expr) []physical.KeyCond {
	if v == nil {
		return nil
	}
	return []physical.KeyCond{{Op: op, Values: []expr.Expr{v}, Cond: -1}}
}

// ends returns "column >= lo" and "column below hi", as far as op limits those sides.
func (b *bounder) ends(op physical.KeyOp, lo expr.Expr, below physical.KeyOp, hi expr.Expr) (bounds []physical.KeyCond) {
	if op >= physical.KeyEqual {
		bounds = Bound(physical.KeyAtLeast, converted(lo, b.t))
	}
	if op <= physical.KeyEqual {
		bounds = append(bounds, Bound(below, converted(hi, b.t))...)
	}
	return bounds
}

// column handles column op v for v of the column's type or another time type.
func (b *bounder) column(op physical.KeyOp, v expr.Expr) []physical.KeyCond {
	switch vt := v.Type().ID; {
	case vt == b.t, logical.IsInteger(b.t) && logical.IsInteger(vt):
		return Bound(op, v)
	case Instants(b.t) && (vt == types.Date || vt == types.Timestamp): // how the comparison itself converts
		return Bound(op, converted(v, b.t))
	case Instants(vt):
		return b.weak(op, v)
	}
	return nil
}

// weak handles column op v where v is of a finer type or the session's zone
// stands between them: v is rounded to the column's type with 24 hours to spare. A day of the
// calendar would not do, because a zone may have skipped it, as Samoa's did.
func (b *bounder) weak(op physical.KeyOp, v expr.Expr) []physical.KeyCond {
	spare := intervalConst(vector.Interval{Micros: (24 * time.Hour).Microseconds()})
	return b.ends(op, moved(v, "-", spare), physical.KeyAtMost, moved(v, "+", spare))
}

// converted returns v in another type. It returns nil if v is nil or has no such cast.
func converted(v expr.Expr, to types.ID) expr.Expr {
	if v == nil || v.Type().ID == to {
		return v
	}
	if sig, ok := function.CastFor(v.Type().ID, to, function.Assignment); ok {
		return expr.Call{Func: sig.ID, Args: []expr.Expr{v}, T: types.Of(to)}
	}
	return nil
}

func days(n int) expr.Expr { return intervalConst(vector.Interval{Days: int32(n)}) }

// moved returns v plus or minus an interval. A date becomes a timestamp, and anything but a time becomes nil.
func moved(v expr.Expr, op string, interval expr.Expr) expr.Expr {
	if v != nil && v.Type().ID == types.Date {
		v = converted(v, types.Timestamp)
	}
	if v == nil || !Instants(v.Type().ID) {
		return nil
	}
	t := v.Type().ID
	return expr.Call{Func: function.MakeID(op, []types.ID{t, types.Interval}, false), Args: []expr.Expr{v, interval}, T: types.Of(t)}
}

// cast handles cast(column) op v for casts between time types.
func (b *bounder) cast(op physical.KeyOp, to types.ID, v expr.Expr) []physical.KeyCond {
	switch {
	case v.Type().ID != to || b.t == to:
	case Instants(to) && (Instants(b.t) || b.t == types.Date):
		return b.weak(op, v)
	case to == types.Date && b.t == types.Timestamp: // a day ends where the next begins
		return b.span(op, v, days(1), false, 0)
	case to == types.Date && b.t == types.Timestamptz:
		return b.span(op, v, days(1), true, 1)
	}
	return nil
}

// bucket handles a comparison of time_bucket, date_bin or date_trunc of the column
// with v: the start of a bucket is at most the column, and the column lies before
// the start plus the width.
func (b *bounder) bucket(op physical.KeyOp, sig *function.Signature, call expr.Call, v expr.Expr) []physical.KeyCond {
	if len(call.Args) < 2 || !b.is(call.Args[1]) || call.T.ID != b.t || !expr.IsConstant(call.Args[0]) {
		return nil
	}
	if b.t == types.Interval { // it is cut towards zero
		return nil
	}
	hasZone := len(call.Args) > 2 && call.Args[2].Type().ID == types.Text
	for i, a := range call.Args[2:] {
		if !logical.Constant(a) || !MovesAlike(a) && (i > 0 || !hasZone) {
			return nil
		}
	}
	width := call.Args[0]
	c, known := width.(expr.Const)
	if known && c.Value.Null {
		return nil
	}
	switch width.Type().ID {
	case types.Interval:
		if v.Type().ID != b.t {
			return nil
		}
		if hasZone {
			return b.span(op, v, width, true, b.spare(width, true)+1)
		}
		return b.span(op, v, width, false, b.spare(width, len(call.Args) > 2))
	case types.Text:
		iv, ok := unitLength(c.Value.S)
		if !known || !ok || sig.Name != "date_trunc" || v.Type().ID != b.t {
			return nil
		}
		if hasZone { // as for time_bucket, the buckets are not those of the session's zone
			return b.span(op, v, intervalConst(iv), true, b.spare(intervalConst(iv), true)+1)
		}
		spare := 0
		if b.t == types.Timestamptz {
			spare = 1
		}
		// Where midnight comes twice, a day begins with the second.
		return b.span(op, v, intervalConst(iv), spare > 0 && (iv.Days > 0 || iv.Months > 0), spare)
	case types.Int2, types.Int4, types.Int8:
		if v, ok := logical.CastTo(v, b.t); ok && known && logical.IsInteger(v.Type().ID) {
			return b.intSpan(op, v, c)
		}
	default: // no other width bounds the time
	}
	return nil
}

// MovesAlike reports whether a further argument of a function of buckets, an origin, an offset
// or a time zone, moves all times by as much. A zone does not, nor do months and days: back by
// a month, the morning of March 30 comes before the evening of March 29.
func MovesAlike(e expr.Expr) bool {
	switch e.Type().ID {
	case types.Text:
		return false
	case types.Interval:
		c, known := e.(expr.Const)
		iv := vector.IntervalOf(c.Value.W)
		return known && iv.Months == 0 && iv.Days == 0
	default:
		return true
	}
}

func intervalConst(iv vector.Interval) expr.Expr {
	return expr.Const{Value: vector.WordDatum(iv.Word()), T: types.Of(types.Interval)}
}

// unitLength is the length of a field of date_trunc.
func unitLength(unit string) (vector.Interval, bool) {
	switch unit {
	case "microseconds", "microsecond", "us":
		return vector.Interval{Micros: 1}, true
	case "milliseconds", "millisecond", "ms":
		return vector.Interval{Micros: 1000}, true
	case "second", "seconds":
		return vector.Interval{Micros: 1000000}, true
	case "minute", "minutes":
		return vector.Interval{Micros: 60 * 1000000}, true
	case "hour", "hours":
		return vector.Interval{Micros: 3600 * 1000000}, true
	case "day", "days":
		return vector.Interval{Days: 1}, true
	case "week", "weeks":
		return vector.Interval{Days: 7}, true
	case "month", "months":
		return vector.Interval{Months: 1}, true
	case "quarter":
		return vector.Interval{Months: 3}, true
	case "year", "years":
		return vector.Interval{Months: 12}, true
	case "decade":
		return vector.Interval{Months: 120}, true
	case "century":
		return vector.Interval{Months: 1200}, true
	}
	return vector.Interval{}, false
}

// spare returns the days by which the start of a bucket of time_bucket plus its
// width, as the session's zone adds them, may lie before the bucket's end: the
// buckets are of UTC, where a day is 24 hours; a month added on the evening before
// the first of March, which is what some zones make of it, ends on the 29th.
// Neither need buckets with an origin of their own begin on the first.
func (b *bounder) spare(width expr.Expr, origin bool) int {
	c, known := width.(expr.Const)
	iv := vector.IntervalOf(c.Value.W)
	zoned := b.t == types.Timestamptz
	switch {
	case (zoned || origin) && (!known || iv.Months != 0):
		return 5
	case zoned && iv.Days != 0:
		return 1
	}
	return 0
}

// span handles start op v, where start <= column < start + width, with some days
// to spare at the end, and with early one at the beginning.
func (b *bounder) span(op physical.KeyOp, v, width expr.Expr, early bool, spare int) []physical.KeyCond {
	lo, hi := v, moved(v, "+", width)
	if early {
		lo = moved(v, "-", days(1))
	}
	if b.t == types.Date {
		hi = nil // the cast to a date would round the end down
	} else if spare > 0 {
		hi = moved(hi, "+", days(spare))
	}
	return b.ends(op, lo, physical.KeyLess, hi)
}

// intSpan is span for integer times.
func (b *bounder) intSpan(op physical.KeyOp, v expr.Expr, width expr.Const) []physical.KeyCond {
	var hi expr.Expr
	// A sum that overflows would be an error that the filter does not raise.
	if c, ok := v.(expr.Const); ok && !c.Value.Null && c.Value.I < 1<<62 && width.Value.I > 0 && width.Value.I < 1<<30 {
		if sum := c.Value.I + width.Value.I; b.t == types.Int8 || b.t == types.Int4 && sum == int64(int32(sum)) {
			hi = expr.Const{Value: vector.IntDatum(sum), T: c.T}
		}
	}
	return b.ends(op, v, physical.KeyLess, hi)
}
