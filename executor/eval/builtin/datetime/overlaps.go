package datetime

import (
	"github.com/dejaq/fasti/executor/eval/builtin/compare"
	"github.com/dejaq/fasti/executor/eval/kernel"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/sql/function"
	"github.com/dejaq/fasti/sql/value"
)

// overlapsEntries are the kernels of (start, end) OVERLAPS (start, end) with any
// end a length instead. A timetz has only ends.
func overlapsEntries() kernel.Table {
	all := kernel.Table{
		function.MakeID("overlaps", []types.ID{types.Timetz, types.Timetz, types.Timetz, types.Timetz}, false): kernel.Row(overlaps(types.Timetz)),
	}
	for _, t := range []types.ID{types.Time, types.Timestamp, types.Timestamptz} {
		for _, first := range []types.ID{t, types.Interval} {
			for _, second := range []types.ID{t, types.Interval} {
				all[function.MakeID("overlaps", []types.ID{t, first, t, second}, false)] = kernel.Row(overlaps(t))
			}
		}
	}
	return all
}

// overlaps is the kernel of OVERLAPS between two periods of t.
func overlaps(t types.ID) kernel.Func {
	return func(e *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
		for _, i := range rows.Selection() {
			a, err := periodAt(e, t, args[:2], int(i))
			if err != nil {
				return err
			}
			b, err := periodAt(e, t, args[2:], int(i))
			if err != nil {
				return err
			}
			is, known := a.overlaps(b)
			if !known {
				kernel.SetNull(out, int(i), rows.N)
			}
			kernel.SetBit(out, int(i), is)
		}
		return nil
	}
}

// period is a side of OVERLAPS. Its ends are words that compare as the times do,
// start ≤ end.
type period struct {
	start, end [2]uint64
	ends       bool // the end is known
	known      bool // the start is known
}

// periodAt reads the period of row i: a start, and an end or a length.
func periodAt(e *kernel.Env, t types.ID, args []*vector.Vector, i int) (p period, err error) {
	start, end := args[0], args[1]
	p.known, p.ends = !start.IsNull(i), !end.IsNull(i)
	if length := t != types.Timetz && end.Kind == vector.Word128; length {
		p.ends = p.ends && p.known
		if p.ends {
			p.end, err = endOf(e, t, start.I64[i&kernel.Mask(start)], vector.IntervalOf(end.Word(i)))
		}
	} else if p.ends {
		p.end = instantAt(end, i)
	}
	if p.known {
		p.start = instantAt(start, i)
	}
	switch {
	case !p.known: // the end is the start then
		p.start, p.known, p.ends = p.end, p.ends, false
	case p.ends && compare.WordOrder(p.start, p.end) > 0:
		p.start, p.end = p.end, p.start
	}
	return p, err
}

// instantAt returns the time of row i as a word.
func instantAt(v *vector.Vector, i int) [2]uint64 {
	if v.Kind == vector.Word128 {
		return v.Word(i)
	}
	return instant(v.I64[i&kernel.Mask(v)])
}

func instant(us int64) [2]uint64 { return [2]uint64{uint64(us) ^ 1<<63, 0} }

// endOf returns start + length as a word. Errors: 22008.
func endOf(e *kernel.Env, t types.ID, start int64, length vector.Interval) ([2]uint64, error) {
	switch t {
	case types.Time:
		return instant(wrapDay(start + length.Micros%value.Day)), nil
	case types.Timestamptz:
		us, err := ShiftTimestamp(start, length, e.SessionZone())
		return instant(us), err
	}
	us, err := ShiftTimestamp(start, length, nil)
	return instant(us), err
}

// overlaps reports whether the periods have a time in common; known is false
// when that depends on an end that is not known. See overlaps_timestamp.
func (p period) overlaps(q period) (is, known bool) {
	if !p.known || !q.known {
		return false, false
	}
	c := compare.WordOrder(p.start, q.start)
	if c == 0 {
		return p.ends && q.ends, p.ends && q.ends
	}
	if c < 0 {
		p, q = q, p
	}
	// p starts after q.
	if q.ends && compare.WordOrder(p.start, q.end) < 0 {
		return true, true
	}
	return false, q.ends && p.ends
}
