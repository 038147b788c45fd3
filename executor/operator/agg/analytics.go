package agg

import (
	"math"

	"github.com/cespare/xxhash/v2"

	"github.com/dejaq/fasti/executor/base/hash"
	"github.com/dejaq/fasti/executor/eval/builtin/datetime"
	"github.com/dejaq/fasti/kv/column/decimal"
	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/value"
	"github.com/dejaq/fasti/sql/value/summary"
)

// maxSummaryBytes limits the states of one call whose summaries grow with their rows. No value may be longer.
const maxSummaryBytes = 1 << 30

// newAnalytics is newSummaries for the types that are types.ID.IsAnalytic.
func newAnalytics(name string, args []types.Type, result types.ID) state {
	switch result {
	case types.Candlestick:
		return growing(name, (*summary.Candle).MergeState, addTick)
	case types.HeartbeatAgg:
		return growing(name, (*summary.Heartbeats).MergeState, addHeartbeat)
	case types.HyperLogLog:
		return growing(name, (*summary.Distinct).MergeState, distinctAdder(args[len(args)-1]))
	case types.Timevector:
		return growing(name, (*summary.Points).MergeState, addChartPoint)
	case types.StateAgg:
		if name == "state_agg" {
			return growing(name, nil, stateAdder((*summary.Observations).AddInOrder))
		}
		return growing(name, (*summary.Observations).AddSummary, stateAdder((*summary.Observations).Add))
	default:
		return &sketches{encoded: true}
	}
}

// growing returns states that take rows by add, or summaries by merge if the aggregate is a rollup.
func growing[S any, P summaryState[S]](name string, merge func(P, []byte) error, add func(P, []*vector.Vector, int) error) state {
	if name == "rollup" {
		add = func(s P, args []*vector.Vector, row int) error { return merge(s, args[0].Bytes(row)) }
	}
	return &summaries[S, P]{add: add, isGrowing: true}
}

// addTick takes (time, price, volume). Only the volume may be NULL in a row that counts.
func addTick(c *summary.Candle, args []*vector.Vector, row int) error {
	if args[0].IsNull(row) || args[1].IsNull(row) {
		return nil
	}
	p := summary.Point{Time: args[0].I64[row], Value: args[1].F64[row]}
	tick := summary.Candle{Open: p, High: p, Low: p, Close: p, Ticks: 1}
	if !args[2].IsNull(row) {
		tick.Trade(args[2].F64[row], p.Value)
	}
	c.Merge(&tick)
	return nil
}

// addHeartbeat takes (time, start, duration, liveness). The intervals are added in UTC, because the binder has
// turned local days and months into their lengths.
func addHeartbeat(h *summary.Heartbeats, args []*vector.Vector, row int) (err error) {
	live, covered := summary.Period{Start: args[0].I64[row]}, summary.Period{Start: args[1].I64[row]}
	if covered.End, err = datetime.ShiftTimestamp(covered.Start, vector.IntervalOf(args[2].W128[row]), nil); err != nil {
		return err
	}
	if live.End, err = datetime.ShiftTimestamp(live.Start, vector.IntervalOf(args[3].W128[row]), nil); err != nil {
		return err
	}
	switch {
	case !summary.IsFinite(covered.Start) || !summary.IsFinite(covered.End):
		return infiniteTime(types.HeartbeatAgg)
	case live.Start < covered.Start || live.Start >= covered.End:
		return sqlerr.New(sqlerr.InvalidParameterValue, "all heartbeats must occur within agg_duration after agg_start")
	case live.End < live.Start:
		return sqlerr.New(sqlerr.InvalidParameterValue, "the liveness of a heartbeat must not be negative")
	}
	h.Add(covered, live)
	return nil
}

// addChartPoint takes (time, value, resolution).
func addChartPoint(p *summary.Points, args []*vector.Vector, row int) error {
	point, resolution := summary.Point{Time: args[0].I64[row], Value: args[1].F64[row]}, int64(args[2].I32[row])
	switch {
	case !summary.IsFinite(point.Time):
		return infiniteTime(types.Timevector)
	case resolution < summary.MinResolution:
		return sqlerr.New(sqlerr.InvalidParameterValue, "resolution must be greater than 2")
	}
	p.All, p.Resolution = append(p.All, point), max(p.Resolution, resolution)
	return nil
}

// stateAdder returns the function that passes a row of (time, state) to add.
func stateAdder(add func(*summary.Observations, summary.Kind, int64, []byte)) func(*summary.Observations, []*vector.Vector, int) error {
	return func(o *summary.Observations, args []*vector.Vector, row int) error {
		switch time := args[0].I64[row]; {
		case !summary.IsFinite(time):
			return infiniteTime(types.StateAgg)
		case args[1].Kind == vector.Int64:
			add(o, summary.IntStates, time, []byte(summary.IntState(args[1].I64[row])))
		default:
			add(o, summary.TextStates, time, args[1].Bytes(row))
		}
		return nil
	}
}

// distinctAdder returns the function that adds a row of ([buckets,] value), whose value has the type t. Stored
// summaries depend on the hash, so it is taken of the stored form of a key, which no release can change.
func distinctAdder(t types.Type) func(*summary.Distinct, []*vector.Vector, int) error {
	const defaultBuckets = 1 << 15
	var key []byte
	settings := value.Default()
	return func(d *summary.Distinct, args []*vector.Vector, row int) error {
		buckets, v := int32(defaultBuckets), args[len(args)-1]
		if len(args) == 2 {
			buckets = args[0].I32[row]
		}
		switch {
		case t.Elem().ID == types.Enum: // a restore may give the labels other numbers
			key = append(key[:0], value.Text(t, vector.At(v, row), settings)...)
		case v.Kind == vector.Int32: // a column may be widened between two summaries
			key = keys.AppendInt64(key[:0], int64(v.I32[row]))
		case v.Kind == vector.Float64:
			key = appendFloatKey(key[:0], v.F64[row])
		case t.ID == types.Numeric:
			n, err := decimal.Decode(v.Bytes(row))
			if err != nil {
				return err
			}
			key = appendNumericKey(key[:0], n)
		case hash.Normalizes(t):
			key = hash.AppendNormal(key[:0], t, v.Bytes(row), nil)
		default:
			key = keys.AppendRow(key[:0], t, false, v, row)
		}
		return d.Add(buckets, xxhash.Sum64(key))
	}
}

// appendFloatKey gives a whole number the key of an integer, which it may have been before its column was widened.
func appendFloatKey(dst []byte, f float64) []byte {
	if f == math.Trunc(f) && f >= math.MinInt64 && f < math.MaxInt64 {
		return keys.AppendInt64(dst, int64(f))
	}
	return keys.AppendFloat64(dst, f)
}

// appendNumericKey gives n the key of the integer or the float that equals it, if there is one.
func appendNumericKey(dst []byte, n decimal.Decimal) []byte {
	if whole, ok := n.Int64(); ok && decimal.FromInt64(whole).Cmp(n) == 0 {
		return keys.AppendInt64(dst, whole)
	}
	if f, ok := n.Float64(); ok && decimal.FromFloat64(f).Cmp(n) == 0 {
		return appendFloatKey(dst, f)
	}
	return n.EncodeKey(dst)
}
