package gapfill

import (
	"math/bits"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/expr"
)

// filler computes one fill, row after row.
type filler struct {
	f     physical.Fill
	value int // column
	// Columns of values outside the rows, and of their times; -1 for none.
	prev, prevTime, next, nextTime int

	group uint32 // first row of the group that last is of, plus one
	last  uint32 // row whose value goes on; prevRow: prev of the group's first row
	none  bool   // there is none yet

	// rows names, for locf and for rows that interpolate leaves alone, the row of
	// the value; those from prevBase on are rows of prev.
	rows []uint32
	// points are what interpolate computed, by output row.
	points []point
	v      vector.Vector
}

// prevBit marks a row number of locf as one of the column prev.
const prevBit = 1 << 31

// point is a value of the output row at, or one at a time.
type point struct {
	at int
	t  int64
	x  float64
	n  int64
}

func newFiller(f physical.Fill) *filler {
	x := &filler{f: f, value: f.Value.(expr.Column).Index}
	for i, column := range []*int{&x.prev, &x.prevTime, &x.next, &x.nextTime} {
		*column = -1
		if e := *f.Outside()[i]; e != nil {
			*column = e.(expr.Column).Index
		}
	}
	return x
}

func (f *filler) reset() { f.rows, f.points = f.rows[:0], f.points[:0] }

// row computes the value of an output row of the group [first, end): that of row
// src, or of none at time t.
func (f *filler) row(g *GapFill, src, first, end uint32, t int64) {
	if f.group != first+1 {
		f.group, f.none = first+1, true
		if !f.f.Interpolate && f.prev >= 0 && end > 0 {
			f.last, f.none = first|prevBit, false
		}
	}
	v := g.rows.Columns()[f.value]
	if src != vector.NoRow {
		if f.f.SkipNull && v.IsNull(int(src)) {
			f.rows = append(f.rows, f.carried())
			return
		}
		f.last, f.none = src, false
		f.rows = append(f.rows, src)
		return
	}
	if !f.f.Interpolate {
		f.rows = append(f.rows, f.carried())
		return
	}
	f.rows = append(f.rows, vector.NoRow)
	if first == end {
		return
	}
	from, to := point{}, point{}
	ok := false
	if f.none {
		from, ok = f.known(g, f.prev, f.prevTime, first)
	} else {
		from, ok = f.known(g, f.value, g.n.Time, f.last)
	}
	if !ok {
		return
	}
	if next := g.at.row; next < end {
		to, ok = f.known(g, f.value, g.n.Time, next)
	} else {
		to, ok = f.known(g, f.next, f.nextTime, first)
	}
	if !ok || from.t >= to.t {
		return
	}
	// A value from outside the range may lie within the bucket that it is for.
	t = min(max(t, from.t), to.t)
	p := point{at: len(f.rows) - 1, x: from.x, n: between(from.n, to.n, from.t, to.t, t)}
	if from.x != to.x { // else the same in every digit
		p.x = (float64(from.x*float64(to.t-t)) + float64(to.x*float64(t-from.t))) / float64(to.t-from.t)
	}
	f.points = append(f.points, p)
}

// known returns the number in a column at the time in another one, false when either is NULL or
// the column -1.
func (f *filler) known(g *GapFill, value, time int, row uint32) (p point, ok bool) {
	if value < 0 {
		return p, false
	}
	v, t := g.rows.Columns()[value], g.rows.Columns()[time]
	if v.IsNull(int(row)) || t.IsNull(int(row)) {
		return p, false
	}
	p.t = t.Int(int(row))
	if v.Kind == vector.Float64 {
		p.x = v.F64[row]
	} else {
		p.n = v.Int(int(row))
	}
	return p, true
}

// between returns the integer on the line from (t0, a) to (t1, b) at t, rounded half away from
// zero, for t0 ≤ t ≤ t1 and t0 < t1.
func between(a, b, t0, t1, t int64) int64 {
	// a ± |b-a|·(t-t0)/(t1-t0) in 128 bits.
	down := b < a
	d, width := uint64(b)-uint64(a), uint64(t1)-uint64(t0)
	if down {
		d = -d
	}
	hi, lo := bits.Mul64(d, uint64(t)-uint64(t0))
	q, r := bits.Div64(hi, lo, width)
	x, step := a+int64(q), int64(1)
	if down {
		x, step = a-int64(q), -1
	}
	// The exact value lies r/width beyond x in the direction of step.
	if rest := width - r; r > rest || r == rest && (x == 0 || (x > 0) != down) {
		x += step
	}
	return x
}

func (f *filler) carried() uint32 {
	if f.none {
		return vector.NoRow
	}
	return f.last
}

// column returns the values of the batch.
func (f *filler) column(s *vector.Scratch, cols []*vector.Vector) *vector.Vector {
	if !f.f.Interpolate && f.prev >= 0 {
		b := vector.NewBuilder(cols[f.value].Kind)
		for _, r := range f.rows {
			src := cols[f.value]
			if r != vector.NoRow && r&prevBit != 0 {
				src, r = cols[f.prev], r&^prevBit
			}
			d := vector.NullDatum
			if r != vector.NoRow {
				d = vector.At(src, int(r))
			}
			if err := b.AppendDatums([]vector.Datum{d}); err != nil {
				break
			}
		}
		return b.Columns()[0]
	}
	v := s.Gather(cols[f.value], f.rows)
	if len(f.points) == 0 {
		return v
	}
	f.v = *v
	f.v.Nulls = append([]uint64(nil), v.Nulls...)
	for _, p := range f.points {
		f.v.Nulls[p.at>>6] &^= 1 << (uint(p.at) & 63)
		switch v.Kind {
		case vector.Float64:
			f.v.F64[p.at] = p.x
		case vector.Int32:
			f.v.I32[p.at] = int32(p.n)
		default:
			f.v.I64[p.at] = p.n
		}
	}
	if !vector.AnyBit(f.v.Nulls) {
		f.v.Nulls = nil
	}
	return &f.v
}
