package toolkit

import (
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/value/summary"
)

type heartbeats = summary.Heartbeats

// heartbeatAccessors returns the scalar accessors of heartbeat_agg by name.
func heartbeatAccessors() map[string]accessor[heartbeats] {
	uptime := func(h heartbeats, _ call) (vector.Datum, error) { return duration(h.Live()), nil }
	downtime := func(h heartbeats, _ call) (vector.Datum, error) { return duration(h.Dead()), nil }
	return map[string]accessor[heartbeats]{
		"uptime":                uptime,
		"downtime":              downtime,
		"interpolated_uptime":   continued(uptime),
		"interpolated_downtime": continued(downtime),
		"interpolate":           continued(func(h heartbeats, _ call) (vector.Datum, error) { return encoded(&h) }),
		"num_live_ranges":       func(h heartbeats, _ call) (vector.Datum, error) { return integer(int64(len(h.Live()))) },
		"num_gaps":              func(h heartbeats, _ call) (vector.Datum, error) { return integer(int64(len(h.Dead()))) },
		"live_at":               liveAt,
		"trim_to":               trimTo,
	}
}

// heartbeatSets returns its set-returning accessors.
func heartbeatSets() map[string]setAccessor[heartbeats] {
	return map[string]setAccessor[heartbeats]{
		"live_ranges": func(h heartbeats, c call) error { return c.emitPeriods(h.Live()) },
		"dead_ranges": func(h heartbeats, c call) error { return c.emitPeriods(h.Dead()) },
	}
}

// continued makes the accessor that applies f after the previous summary, if any, has vouched for the beginning.
func continued(f accessor[heartbeats]) accessor[heartbeats] {
	return func(h heartbeats, c call) (vector.Datum, error) {
		if !c.arg(1).Null {
			prev, err := summary.DecodeHeartbeats(c.args[1].Bytes(c.row))
			if err != nil {
				return vector.NullDatum, err
			}
			if prev.Covered.End > h.Covered.Start {
				return vector.NullDatum, sqlerr.New(sqlerr.InvalidParameterValue, "the previous heartbeat_agg must end before this one begins")
			}
			h.Continue(&prev)
		}
		return f(h, c)
	}
}

func outsideCoveredTime() error {
	return sqlerr.New(sqlerr.InvalidParameterValue, "the time is outside the range that the heartbeat_agg covers")
}

func liveAt(h heartbeats, c call) (vector.Datum, error) {
	time := c.arg(1).I
	if time < h.Covered.Start || time > h.Covered.End {
		return vector.NullDatum, outsideCoveredTime()
	}
	return vector.BoolDatum(h.IsLive(time)), nil
}

func trimTo(h heartbeats, c call) (vector.Datum, error) {
	part, err := c.period(1, h.Covered)
	if err != nil {
		return vector.NullDatum, err
	}
	if part.Start >= part.End || part.Within(h.Covered) != part {
		return vector.NullDatum, outsideCoveredTime()
	}
	h.Trim(part)
	return encoded(&h)
}
