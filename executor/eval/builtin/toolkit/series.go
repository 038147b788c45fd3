package toolkit

import (
	"math"
	"strings"

	"github.com/dejaq/fasti/executor/eval/builtin/datetime"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/value"
	"github.com/dejaq/fasti/sql/value/summary"
)

// seriesAccessors returns the accessors of counter_agg, gauge_agg and time_weight by name.
func seriesAccessors() map[string]accessor[summary.Series] {
	type series = summary.Series
	always := func(f func(s series) float64) accessor[series] {
		return func(s series, _ call) (vector.Datum, error) { return float(f(s), true) }
	}
	// A quotient by time is undefined for a single point.
	overTime := func(f func(s series) float64) accessor[series] {
		return func(s series, _ call) (vector.Datum, error) { return float(f(s), s.N > 1) }
	}
	whole := func(f func(s series) int64) accessor[series] {
		return func(s series, _ call) (vector.Datum, error) { return integer(f(s)) }
	}
	line := func(f func(summary.Line) (float64, bool)) accessor[series] {
		return func(s series, _ call) (vector.Datum, error) { return float(f(s.Line)) }
	}
	all := map[string]accessor[series]{
		"first_val":    always(func(s series) float64 { return s.First.Value }),
		"last_val":     always(func(s series) float64 { return s.Last.Value }),
		"first_time":   whole(func(s series) int64 { return s.First.Time }),
		"last_time":    whole(func(s series) int64 { return s.Last.Time }),
		"num_elements": whole(func(s series) int64 { return s.N }),
		"num_changes":  whole(func(s series) int64 { return s.Changes }),
		"num_resets":   whole(func(s series) int64 { return s.Resets }),
		"time_delta":   always(func(s series) float64 { return summary.Seconds(s.First, s.Last) }),
		"delta":        always(func(s series) float64 { return s.Delta() }),
		"idelta_left":  always(func(s series) float64 { return s.Step(s.First, s.Second) }),
		"idelta_right": always(func(s series) float64 { return s.Step(s.BeforeLast, s.Last) }),
		"rate":         overTime(func(s series) float64 { return s.Delta() / summary.Seconds(s.First, s.Last) }),
		"irate_left":   overTime(func(s series) float64 { return s.Step(s.First, s.Second) / summary.Seconds(s.First, s.Second) }),
		"irate_right":  overTime(func(s series) float64 { return s.Step(s.BeforeLast, s.Last) / summary.Seconds(s.BeforeLast, s.Last) }),
		"average":      overTime(func(s series) float64 { return s.Area / summary.Micros(s.First.Time, s.Last.Time) }),
		"slope":        line(summary.Line.Slope),
		"intercept":    line(summary.Line.Intercept),
		"corr":         line(summary.Line.Correlation),

		"integral":          integral,
		"counter_zero_time": zeroTime,
		"gauge_zero_time":   zeroTime,
	}
	for _, name := range []string{"delta", "rate", "average", "integral"} {
		all["interpolated_"+name] = interpolated(all[name])
	}
	return all
}

// zeroTime returns the time at which the regression line is zero.
func zeroTime(s summary.Series, _ call) (vector.Datum, error) {
	seconds, ok := s.Line.XIntercept()
	us := math.Round(seconds * 1e6)
	switch {
	case !ok || math.IsNaN(us):
		return vector.NullDatum, nil
	case us < value.MinTimestamp || us >= value.EndTimestamp:
		return vector.NullDatum, sqlerr.New(sqlerr.DatetimeFieldOverflow, "timestamp out of range")
	}
	return integer(int64(us))
}

// integral returns the area under a time weight. The last argument names the unit of time.
func integral(s summary.Series, c call) (vector.Datum, error) {
	unit := c.arg(len(c.args) - 1)
	if unit.Null {
		return unit, nil
	}
	switch strings.ToLower(unit.S) {
	case "microsecond", "microseconds", "usecond", "useconds", "usec", "usecs", "us":
		return float(s.Area, true)
	case "millisecond", "milliseconds", "msecond", "mseconds", "msec", "msecs", "ms":
		return float(s.Area/1e3, true)
	case "second", "seconds", "sec", "secs", "s":
		return float(s.Area/1e6, true)
	case "minute", "minutes", "min", "mins", "m":
		return float(s.Area/60e6, true)
	case "hour", "hours", "hr", "hrs", "h":
		return float(s.Area/3600e6, true)
	}
	return vector.NullDatum, sqlerr.New(sqlerr.InvalidParameterValue, "unknown unit \"%s\" of an integral", unit.S).
		WithHint("Use 'microsecond', 'millisecond', 'second', 'minute' or 'hour'.")
}

// interpolated makes the accessor that applies f to a summary extended to the bounds of its bucket.
// The arguments after the summary are the bucket's start and width, and the neighbouring summaries.
func interpolated(f accessor[summary.Series]) accessor[summary.Series] {
	return func(s summary.Series, c call) (vector.Datum, error) {
		start, width := c.arg(1), c.arg(2)
		if start.Null || width.Null {
			return vector.NullDatum, nil
		}
		end, err := datetime.ShiftTimestamp(start.I, vector.IntervalOf(width.W), c.env.SessionZone())
		if err != nil {
			return vector.NullDatum, err
		}
		var neighbours [2]summary.Series
		for i := range neighbours {
			if v := c.args[3+i]; !v.IsNull(c.row) {
				if neighbours[i], err = summary.DecodeSeries(v.Bytes(c.row)); err != nil {
					return vector.NullDatum, err
				}
			}
		}
		if s, err = s.Interpolated(start.I, end, &neighbours[0], &neighbours[1]); err != nil {
			return vector.NullDatum, err
		}
		return f(s, c)
	}
}
