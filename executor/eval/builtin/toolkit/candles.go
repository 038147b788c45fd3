package toolkit

import (
	"math"
	"slices"

	"github.com/dejaq/fasti/executor/eval/kernel"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/value/summary"
)

// candleAccessors returns the accessors of candlestick_agg by name.
func candleAccessors() map[string]accessor[summary.Candle] {
	type candle = summary.Candle
	// The volume is unknown if a tick had none.
	all := map[string]accessor[candle]{
		"volume": func(s candle, _ call) (vector.Datum, error) { return float(s.Volume, s.Traded == s.Ticks) },
		"vwap": func(s candle, _ call) (vector.Datum, error) {
			return float(s.Turnover/s.Volume, s.Traded == s.Ticks && s.Volume > 0 && math.Abs(s.Turnover) < math.Inf(1))
		},
	}
	for i, name := range []string{"open", "high", "low", "close"} {
		point := func(s candle) summary.Point { return [...]summary.Point{s.Open, s.High, s.Low, s.Close}[i] }
		all[name] = func(s candle, _ call) (vector.Datum, error) { return float(point(s).Value, true) }
		all[name+"_time"] = func(s candle, _ call) (vector.Datum, error) { return candleTime(point(s).Time) }
	}
	return all
}

// candleTime returns a time of a candlestick. One that was written by hand may have any number there.
func candleTime(time int64) (vector.Datum, error) {
	if !summary.IsFinite(time) && time != vector.TimeInfinity && time != vector.TimeNegInfinity {
		return vector.NullDatum, sqlerr.New(sqlerr.DatetimeFieldOverflow, "timestamp out of range")
	}
	return integer(time)
}

// candlestick makes a summary of a time, four prices and a volume, which alone may be NULL.
func candlestick(_ *kernel.Env, args []vector.Datum) (vector.Datum, error) {
	if slices.ContainsFunc(args[:5], func(d vector.Datum) bool { return d.Null }) {
		return vector.NullDatum, nil
	}
	at := func(i int) summary.Point { return summary.Point{Time: args[0].I, Value: args[i].F} }
	c := summary.Candle{Open: at(1), High: at(2), Low: at(3), Close: at(4), Ticks: 1}
	if !args[5].Null {
		c.Trade(args[5].F, (c.High.Value+c.Low.Value+c.Close.Value)/3)
	}
	return encoded(&c)
}
