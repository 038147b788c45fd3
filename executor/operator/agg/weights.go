package agg

import (
	"cmp"
	"unsafe"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/sql/value/summary"
)

// weights is the state of time_weight by runs. It has the results of a runs over summary.Run, but reads each row
// once and does not encode its partial states. It calls all irregular input unfit, and the sorting plan then
// reports the error.
type weights struct {
	all []weight
	// method is the first argument if that is a constant. The other methods then get only the times and values.
	method []byte
}

// weight summarizes n points at different times. Of several points at one time the least value counts, so those
// at the ends may still be replaced. Therefore area reaches only from second to beforeLast, which need 3 points.
type weight struct {
	kind                            summary.Kind
	n                               int64
	first, second, beforeLast, last summary.Point
	area                            float64
}

func areaBetween(k summary.Kind, a, b summary.Point) float64 {
	if k == summary.Linear {
		a.Value = (a.Value + b.Value) / 2
	}
	return float64(a.Value * summary.Micros(a.Time, b.Time))
}

// add adds a point, and reports whether it fits behind the others.
func (w *weight) add(k summary.Kind, p summary.Point) bool {
	switch {
	case w.n == 0:
		w.kind, w.n, w.last = k, 1, p
	case k != w.kind || p.Time < w.last.Time:
		return false
	case p.Time > w.last.Time:
		w.push(p)
	case cmp.Less(p.Value, w.last.Value):
		w.last = p
	}
	if w.n == 1 {
		w.first = w.last
	}
	return true
}

// push adds a point that is later than the last.
func (w *weight) push(p summary.Point) {
	if w.n <= 2 {
		w.second = w.last
	} else {
		w.area += areaBetween(w.kind, w.beforeLast, w.last)
	}
	w.n, w.beforeLast, w.last = w.n+1, w.last, p
}

// pushAll is a faster push for a weight of at least 3 points. It takes some leading points, each of which is
// later than the one before, and returns their number.
func (w *weight) pushAll(times []int64, values []float64) int {
	// After two ordinary steps, beforeLast and last are among the given points.
	for i := range 2 {
		if i == len(times) || times[i] <= w.last.Time {
			return i
		}
		w.push(summary.Point{Time: times[i], Value: values[i]})
	}
	// A step takes two points and has two sums, so that an addition need not wait for the one before.
	var even, odd float64
	isLinear, values, i := w.kind == summary.Linear, values[:len(times)], 0
	for ; i < len(times)-3 && times[i+1] < times[i+2] && times[i+2] < times[i+3]; i += 2 {
		a, b := values[i], values[i+1]
		if isLinear {
			a, b = (a+b)/2, (b+values[i+2])/2
		}
		even += float64(a * float64(times[i+1]-times[i]))
		odd += float64(b * float64(times[i+2]-times[i+1]))
	}
	if times[i+1]-times[0] < 0 { // a gap may have exceeded an int64
		return 2
	}
	w.n, w.area = w.n+int64(i), w.area+even+odd
	w.beforeLast, w.last = summary.Point{Time: times[i], Value: values[i]}, summary.Point{Time: times[i+1], Value: values[i+1]}
	return i + 2
}

// withoutMethod takes a constant method out of the arguments, which spares making and comparing a copy for each row.
func (s *weights) withoutMethod(args []*vector.Vector) []*vector.Vector {
	if args[0].Form != vector.Const || args[0].IsNull(0) {
		return args
	}
	s.method = args[0].Bytes(0)
	return args[1:]
}

func (s *weights) resize(groups int) { s.all = grow(s.all, groups) }

func (s *weights) update(gids []uint32, args []*vector.Vector, sel []uint16) error {
	return s.addRows(func(row uint16) uint32 { return group(gids, row) }, args, sel)
}

func (s *weights) addRows(groupOf func(row uint16) uint32, args []*vector.Vector, sel []uint16) (err error) {
	times, values := args[len(args)-2].I64, args[len(args)-1].F64
	var kind summary.Kind
	for _, r := range sel {
		if len(args) == 3 {
			kind, err = weightMethod(args[0].Bytes(int(r)))
		} else if kind == 0 {
			kind, err = weightMethod(s.method)
		}
		if err != nil {
			return err
		}
		if !s.all[groupOf(r)].add(kind, summary.Point{Time: times[r], Value: values[r]}) {
			return unfitRuns()
		}
	}
	return nil
}

func (s *weights) updateOne(g uint32, args []*vector.Vector, sel []uint16, _ int) error {
	if len(args) == 3 || stretch(args[0].I64, sel) == nil {
		return s.addRows(func(uint16) uint32 { return g }, args, sel)
	}
	kind, err := weightMethod(s.method)
	if err != nil {
		return err
	}
	w, times, values := &s.all[g], stretch(args[0].I64, sel), stretch(args[1].F64, sel)
	for i := 0; i < len(times); {
		if !w.add(kind, summary.Point{Time: times[i], Value: values[i]}) {
			return unfitRuns()
		}
		if i++; w.n >= 3 {
			i += w.pushAll(times[i:], values[i:])
		}
	}
	return nil
}

// A partial state has the kind, n, the area, and then the values and the times of its points.
const weightValues, weightTimes = 3, 7

// points has first and last at its end, because a partial state by runs ends with their times.
func (w *weight) points() [4]*summary.Point {
	return [...]*summary.Point{&w.second, &w.beforeLast, &w.first, &w.last}
}

func (*weights) partials() []vector.Kind {
	f, i := vector.Float64, vector.Int64
	return []vector.Kind{i, i, f, f, f, f, f, i, i, i, i}
}

func (s *weights) partial(from, to int, out []column) {
	for i := range to - from {
		w := &s.all[from+i]
		out[0].v.I64[i], out[1].v.I64[i], out[2].v.F64[i] = int64(w.kind), w.n, w.area
		for k, p := range w.points() {
			out[weightValues+k].v.F64[i], out[weightTimes+k].v.I64[i] = p.Value, p.Time
		}
	}
}

func (s *weights) merge(gids []uint32, in []*vector.Vector, sel []uint16) error {
	for _, r := range sel {
		w, o := &s.all[group(gids, r)], weight{kind: summary.Kind(in[0].I64[r]), n: in[1].I64[r], area: in[2].F64[r]}
		for k, p := range o.points() {
			p.Value, p.Time = in[weightValues+k].F64[r], in[weightTimes+k].I64[r]
		}
		switch {
		case o.n == 0:
		case !w.add(o.kind, o.first):
			return unfitRuns()
		case o.n == 2:
			w.push(o.last)
		case o.n > 2:
			w.push(o.second)
			w.push(o.last)
			w.n, w.area, w.beforeLast = w.n+o.n-3, w.area+o.area, o.beforeLast
		}
	}
	return nil
}

func (s *weights) final(from, to int, out *column) error {
	for i, w := range s.all[from:to] {
		series := summary.Series{Kind: w.kind, N: w.n, First: w.first, Last: w.last}
		switch {
		case w.n == 0:
			out.setNull(i)
			continue
		case !summary.IsFinite(w.first.Time) || !summary.IsFinite(w.last.Time):
			return unfitRuns()
		case w.n > 2:
			series.Area += areaBetween(w.kind, w.first, w.second) + w.area
		}
		if w.n > 1 {
			series.Area += areaBetween(w.kind, w.beforeLast, w.last)
		}
		out.setText(i, series.Append(out.arena()))
	}
	return nil
}

func (s *weights) bytes() int64 { return size(s.all, int(unsafe.Sizeof(weight{}))) }
