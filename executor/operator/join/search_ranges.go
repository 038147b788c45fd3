package join

import (
	"math"
	"slices"
	"time"

	"github.com/dejaq/fasti/executor/eval/compute"
	"github.com/dejaq/fasti/kv/column/nested"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/value"
)

// This file chooses the ranges of time for which a Search runs its right side. It goes from the latest left row
// back in time. A slot is open until a range has given it a partner, or has reached its tolerance. Each range
// begins at the latest open slot, or continues the previous range. Ranges grow while they are cheap for the
// slots that they close, and shrink otherwise. So a few scattered left rows get a seek each, and many get one pass.

// runRows is how many right rows cost about as much as starting a run.
const runRows = 16 << 10

// findPartners fills s.matched for the next rows of the chunk. Nobody knows beforehand how wide their partners
// are, so it starts again with fewer rows if those do not fit in memory.
func (s *Search) findPartners() (err error) {
	for p := &s.partners; ; s.portion = (s.decided - s.sent) / 4 {
		s.decided = s.sent + min(s.portion, len(s.matched)-s.sent)
		switch p.choose(s.sent, s.decided); {
		case len(p.slots) == 0:
		case s.node.First == 0:
			_, err = s.run(math.MinInt64, math.MaxInt64)
		default:
			err = s.walkBack()
		}
		if err != nil {
			return err
		}
		if !p.isFull {
			p.assign(s.matched)
			return nil
		}
	}
}

// walkBack runs the right side until no slot is open.
func (s *Search) walkBack() error {
	p := &s.partners
	s.open = slices.Clone(p.starts[1:])
	earliest, to := int64(math.MaxInt64), int64(math.MinInt64)
	for _, slot := range p.slots {
		earliest, to = min(earliest, slot.time), max(to, slot.time)
	}
	for width := s.step; ; {
		// The partners of the earliest slots are probably near, however wide the ranges have become.
		from := back(to, width)
		if margin := s.firstStep() / 64; to >= earliest && from < back(earliest, margin) {
			s.step, from, width = max(width, s.firstStep()), back(earliest, margin), margin
		}
		rows, err := s.run(from, to)
		if err != nil || p.isFull {
			return err
		}
		closed, latest, isOpen := s.closeSlots(from)
		if !isOpen || from == math.MinInt64 {
			return nil
		}
		to = min(latest, from-1)
		switch gap := uint64(from) - uint64(to); {
		case closed > 0 && rows > 2*runRows*closed:
			width = max(width/4, 1)
		case gap <= width:
			width = min(width, math.MaxUint64/8) * 8
		case rows < runRows/2:
			width = min(width, math.MaxUint64/2) * 2
		}
	}
}

// back returns the time that is a distance earlier, or the least time.
func back(time int64, distance uint64) int64 {
	return int64(uint64(time) - min(distance, uint64(time)+1<<63))
}

// closeSlots is called when the open slots from a time on have been offered all right rows from that time on. It
// returns how many it has closed, and the time of the latest that is still open.
func (s *Search) closeSlots(from int64) (closed int, latest int64, isOpen bool) {
	p := &s.partners
	latest = math.MinInt64
	for k, end := range s.open {
		// A partner, or the end of the tolerance, also decides all later slots of the key.
		for i := end; i > p.starts[k] && p.slots[i-1].time >= from; i-- {
			if slot := &p.slots[i-1]; slot.found != vector.NoRow || uint64(slot.time)-uint64(from) >= s.within {
				s.open[k] = i - 1
			}
		}
		if closed += int(end - s.open[k]); s.open[k] > p.starts[k] {
			latest, isOpen = max(latest, p.slots[s.open[k]-1].time), true
		}
	}
	return closed, latest, isOpen
}

func (s *Search) hasTimestamps() bool {
	t := s.node.RightTime.Type().ID
	return t == types.Timestamp || t == types.Timestamptz
}

// firstStep returns the width of a range while nothing is known about the right rows.
func (s *Search) firstStep() uint64 {
	if s.hasTimestamps() {
		return uint64(10 * time.Minute / time.Microsecond)
	}
	return 1024
}

// distanceLimit returns a distance beyond which no partner satisfies the tolerance. If that fails, the join
// reports it for the first pair.
func (s *Search) distanceLimit() uint64 {
	if s.node.Within == nil {
		return math.MaxUint64
	}
	limit, err := compute.Eval(s.q, s.node.Within)
	if err != nil || limit.Null {
		return math.MaxUint64
	}
	if !s.hasTimestamps() {
		return uint64(max(limit.I, 0))
	}
	// A time zone can lengthen a number of days by one.
	iv := vector.IntervalOf(limit.W)
	days := 31*max(int64(iv.Months), 0) + max(int64(iv.Days), 0)
	const day, longest = int64(24 * time.Hour / time.Microsecond), 1 << 20
	if iv.Months != 0 || iv.Days != 0 {
		days++
	}
	if days > longest {
		return math.MaxUint64
	}
	return uint64(days*day) + uint64(max(iv.Micros, 0))
}

// parameters returns those of the run for a range of oriented times.
func (s *Search) parameters(from, to int64) []vector.Datum {
	n, p, params := s.node, &s.partners, slices.Clone(s.q.Params)
	if n.First == 0 {
		return params
	}
	set := func(param int, d vector.Datum) {
		params = append(params, make([]vector.Datum, max(0, param-len(params)))...)
		params[param-1] = d
	}
	lo, hi := s.widenToType(min(from^p.flip, to^p.flip), max(from^p.flip, to^p.flip))
	set(n.First, vector.IntDatum(lo))
	set(n.First+1, vector.IntDatum(hi))
	if n.Feed == nil {
		return params
	}
	var wanted []int
	for k, end := range s.open {
		if end > p.starts[k] && p.slots[end-1].time >= from {
			wanted = append(wanted, k)
		}
	}
	for _, v := range n.Feed.Values {
		set(v.Param, vector.Datum{}) // a scan takes that for unknown
		key := slices.IndexFunc(n.LeftKeys, func(k expr.Expr) bool { return expr.Equal(k, v.Value) })
		if key < 0 || len(wanted) > n.Feed.Most {
			continue
		}
		var array nested.Builder
		array.Reset(vector.KindOf(v.Value.Type()))
		for _, k := range wanted {
			array.AppendRow(p.keys.Keys()[key], k)
		}
		if array.Size() <= maxFedBytes {
			set(v.Param, vector.StringDatum(string(array.AppendTo(nil))))
		}
	}
	return params
}

// widenToType returns bounds that are values of the time's type, and exclude no more than lo and hi do.
func (s *Search) widenToType(lo, hi int64) (int64, int64) {
	switch {
	case s.hasTimestamps():
		if lo = min(lo, value.EndTimestamp-1); lo < value.MinTimestamp {
			lo = math.MinInt64
		}
		if hi = max(hi, value.MinTimestamp); hi >= value.EndTimestamp {
			hi = math.MaxInt64
		}
	case s.node.RightTime.Type().ID == types.Int4:
		return min(max(lo, math.MinInt32), math.MaxInt32), min(max(hi, math.MinInt32), math.MaxInt32)
	}
	return lo, hi
}
