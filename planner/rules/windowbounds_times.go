package rules

import (
	"time"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
)

// This file computes the wider time bounds that BoundWindows passes below a window.

const (
	dayMicros = int64(24 * time.Hour / time.Microsecond)
	// zoneMargin is more than the offset of any zone has changed.
	zoneMargin = 2 * dayMicros
	// Times within a millennium of 2000 are far from overflowing. Others get no bound.
	millennium = 365_000 * dayMicros
)

// inLocalTime replaces the bounds of a side that compare a timestamp column with a timestamptz. Those do not
// divide the column into two ranges, because the local times that summer time skips convert out of order.
// The new bound takes the zone's offset from before the instant or from after it, whichever admits more rows.
func (b windowBounder) inLocalTime(s windowSide) (bounds []bound) {
	for _, x := range s.bounds {
		if x.column.T.ID == types.Timestamp && x.value.Type().ID == types.Timestamptz {
			if logical.HasBarrier(b.root) { // nothing may be computed below a barrier
				continue
			}
			t := types.Of(types.Timestamp)
			cast, _ := function.CastFor(types.Timestamptz, t.ID, function.Assignment)
			withOffsetAt := func(distance int64) expr.Expr {
				return shifted(expr.Call{Func: cast.ID, Args: []expr.Expr{shifted(x.value, distance)}, T: t}, -distance)
			}
			both := []expr.Expr{withOffsetAt(-zoneMargin), withOffsetAt(zoneMargin)}
			x = s.movedTo(x, expr.Extreme{Args: both, Max: s.isUpper, Less: function.Operator("<", t.ID, t.ID).ID, T: t})
		}
		bounds = append(bounds, x)
	}
	return bounds
}

// widened returns those bounds of a side that can be moved outwards by its duration.
func (b windowBounder) widened(s windowSide) (bounds []bound) {
	for _, x := range s.bounds {
		t, by := x.column.T.ID, s.reach.Micros
		if x.value.Type().ID != t || t == types.Date {
			continue
		}
		if s.reach.HasDays && t == types.Timestamptz {
			by += zoneMargin
		}
		if x.op = "<="; !s.isUpper {
			x.op, by = ">=", -by
		}
		switch c, isConst := x.value.(expr.Const); {
		case isConst && !c.Value.Null && c.Value.I > -millennium && c.Value.I < millennium:
			x.value = timeConst(c.Value.I+by, t)
		case isConst || logical.HasBarrier(b.root): // nothing may be computed below a barrier
			continue
		default:
			x = s.movedTo(x, shifted(x.value, by))
		}
		bounds = append(bounds, x)
	}
	return bounds
}

// movedTo returns an inclusive bound at a value that is computed from that of x. If that could overflow,
// the bound is infinite instead.
func (s windowSide) movedTo(x bound, value expr.Expr) bound {
	op, none, t := "<=", int64(vector.TimeInfinity), x.value.Type().ID
	if !s.isUpper {
		op, none = ">=", vector.TimeNegInfinity
	}
	isOrdinary := expr.And{Args: []expr.Expr{operate(x.value, ">", timeConst(-millennium, t), expr.Bool), operate(x.value, "<", timeConst(millennium, t), expr.Bool)}}
	return bound{x.column, op, expr.Case{Whens: []expr.When{{Cond: isOrdinary, Then: value}}, Else: timeConst(none, value.Type().ID), T: value.Type()}}
}

func timeConst(micros int64, t types.ID) expr.Expr {
	return expr.Const{Value: vector.IntDatum(micros), T: types.Of(t)}
}

// shifted returns a time plus a fixed duration.
func shifted(e expr.Expr, micros int64) expr.Expr {
	duration := expr.Const{Value: vector.WordDatum(vector.Interval{Micros: micros}.Word()), T: types.Of(types.Interval)}
	return operate(e, "+", duration, types.Of(e.Type().ID))
}
