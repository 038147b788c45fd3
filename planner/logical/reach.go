package logical

import (
	"math"
	"time"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
)

// Reach says how far the calls of a window look to one side, beyond the current row and its peers.
type Reach struct {
	Rows int64
	// Micros is a distance in the window's order, in which a day counts as 24 hours. HasDays says that it
	// includes days, whose true length depends on the time zone.
	Micros  int64
	HasDays bool
	// IsUnlimited is also set for a limit that is not known.
	IsUnlimited bool
}

// IsNone reports whether the calls read no row on that side.
func (r Reach) IsNone() bool { return r == Reach{} }

func (r Reach) union(o Reach) Reach {
	return Reach{max(r.Rows, o.Rows), max(r.Micros, o.Micros), r.HasDays || o.HasDays, r.IsUnlimited || o.IsUnlimited}
}

// Reach returns the greatest reach of the calls of n.
func (n *Window) Reach() (behind, ahead Reach) {
	for i := range n.Calls {
		b, a := n.Calls[i].Reach()
		behind, ahead = behind.union(b), ahead.union(a)
	}
	return behind, ahead
}

// Reach returns how far c looks to each side.
func (c *WindowCall) Reach() (behind, ahead Reach) {
	unlimited := Reach{IsUnlimited: true}
	switch sig := function.ByID(c.Func); sig.Name {
	case "row_number", "rank", "dense_rank":
		return unlimited, Reach{}
	case "lag", "lead":
		r := Reach{Rows: 1}
		if len(c.Args) > 1 {
			r = rowsReach(c.Args[1])
		}
		switch {
		case r.IsUnlimited: // a negative offset looks the other way
			return r, r
		case sig.Name == "lag":
			return r, Reach{}
		}
		return Reach{}, r
	case "first_value", "last_value", "nth_value":
	default:
		if sig.Kind != function.Aggregate {
			return unlimited, unlimited
		}
	}
	behind = boundReach(c.Frame.Mode, c.Frame.Start, physical.Preceding)
	// As in PostgreSQL, the ends of a frame never move back from one row to the next. But adding months or local
	// days can reverse the order of two times, so even a frame that lies ahead depends on the rows before it.
	for _, b := range []physical.FrameBound{c.Frame.Start, c.Frame.End} {
		if b.Offset != nil && b.Offset.Type().ID == types.Interval {
			r := durationReach(b.Offset)
			behind = behind.union(Reach{HasDays: r.HasDays, IsUnlimited: r.IsUnlimited})
		}
	}
	return behind, boundReach(c.Frame.Mode, c.Frame.End, physical.Following)
}

// boundReach returns how far one end of a frame lies to the side that is its own.
func boundReach(mode physical.FrameMode, b physical.FrameBound, outward physical.BoundKind) Reach {
	switch {
	case b.Kind == physical.CurrentRow:
		return Reach{}
	case b.Offset == nil:
		return Reach{IsUnlimited: true}
	case b.Offset.Type().ID == types.Interval:
		// An interval such as '1 month -29 days' counts as positive, yet from some dates it leads the other way.
		if r := durationReach(b.Offset); r.IsUnlimited || b.Kind == outward {
			return r
		}
		return Reach{}
	case b.Kind != outward:
		return Reach{}
	case mode == physical.RowsFrame:
		return rowsReach(b.Offset)
	}
	return Reach{IsUnlimited: true}
}

func rowsReach(offset expr.Expr) Reach {
	if c, ok := offset.(expr.Const); ok && !c.Value.Null && c.Value.I >= 0 && c.Value.I <= math.MaxInt32 {
		return Reach{Rows: c.Value.I}
	}
	return Reach{IsUnlimited: true}
}

func durationReach(offset expr.Expr) Reach {
	const day, maxDays = int64(24 * time.Hour / time.Microsecond), 36500
	c, ok := offset.(expr.Const)
	d := vector.IntervalOf(c.Value.W)
	if !ok || c.Value.Null || d.Months != 0 || d.Days < 0 || d.Days > maxDays || d.Micros < 0 || d.Micros > maxDays*day {
		return Reach{IsUnlimited: true}
	}
	return Reach{Micros: int64(d.Days)*day + d.Micros, HasDays: d.Days > 0}
}
