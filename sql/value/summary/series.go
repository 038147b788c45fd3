package summary

import "github.com/dejaq/fasti/sql/sqlerr"

// minTime and endTime are the range of finite timestamps, in microseconds since 2000.
const (
	minTime = -211813488000000000
	endTime = 9223371331200000000
)

// Point is a value at a time, which is in microseconds since 2000.
type Point struct {
	Time  int64
	Value float64
}

// IsFinite reports whether a time is in the range of finite timestamps.
func IsFinite(time int64) bool { return time >= minTime && time < endTime }

// Micros returns the time from a to b, which is not earlier. The difference may exceed an int64.
func Micros(a, b int64) float64 { return float64(uint64(b) - uint64(a)) }

// Seconds returns the time from a to b, which is not earlier.
func Seconds(a, b Point) float64 { return Micros(a.Time, b.Time) / 1e6 }

// between returns the point at a time on the straight line from a to b.
func between(a, b Point, time int64) Point {
	return Point{time, a.Value + float64((b.Value-a.Value)*(Micros(a.Time, time)/Micros(a.Time, b.Time)))}
}

// Series is the summary of N points at different times. The zero Series is empty and has no
// encoding.
type Series struct {
	Kind        Kind
	N           int64
	First, Last Point

	// Area is the integral of a time weight, in value × microseconds.
	Area float64

	// The other fields describe a counter or a gauge. With one point, Second and BeforeLast are
	// that point.
	Second, BeforeLast Point
	Changes, Resets    int64
	// ResetSum is the sum of the values that a counter had before its resets.
	ResetSum float64
	// Line fits the values, plus the ResetSum up to each, to the seconds since 2000.
	Line Line
}

func seriesOf(k Kind, p Point) Series {
	return Series{
		Kind: k, N: 1, First: p, Last: p, Second: p, BeforeLast: p,
		Line: Line{MeanX: float64(p.Time) / 1e6, MeanY: p.Value},
	}
}

func (s *Series) isTimeWeight() bool { return s.Kind == LOCF || s.Kind == Linear }

// isReset reports whether the step from a to b restarts a counter.
func (s *Series) isReset(a, b Point) bool { return s.Kind == Counter && b.Value < a.Value }

// extend appends o, whose points are all later.
func (s *Series) extend(o *Series) {
	switch {
	case o.N == 0:
		return
	case s.N == 0:
		*s = *o
		return
	case s.Kind == LOCF:
		s.Area += float64(s.Last.Value*Micros(s.Last.Time, o.First.Time)) + o.Area
	case s.Kind == Linear:
		s.Area += float64((s.Last.Value+o.First.Value)/2*Micros(s.Last.Time, o.First.Time)) + o.Area
	default:
		s.extendCounter(o)
	}
	s.N, s.Last = addCounts(s.N, o.N), o.Last
}

// extendCounter is the part of extend for counters and gauges.
func (s *Series) extendCounter(o *Series) {
	if o.First.Value != s.Last.Value {
		s.Changes++
	}
	if s.isReset(s.Last, o.First) {
		s.Resets++
		s.ResetSum += s.Last.Value
	}
	// The values of o continue from all resets before them.
	line := o.Line
	line.MeanY += s.ResetSum
	s.Line.merge(float64(s.N), line, float64(o.N))
	s.Changes, s.Resets, s.ResetSum = s.Changes+o.Changes, s.Resets+o.Resets, s.ResetSum+o.ResetSum
	if s.N == 1 {
		s.Second = o.First
	}
	if s.BeforeLast = o.BeforeLast; o.N == 1 {
		s.BeforeLast = s.Last
	}
}

// add appends a later point to a series of the kind k.
func (s *Series) add(k Kind, p Point) {
	o := seriesOf(k, p)
	s.extend(&o)
}

// Delta returns the change from the first point to the last, corrected for a counter's resets.
func (s *Series) Delta() float64 { return s.Last.Value + s.ResetSum - s.First.Value }

// Step returns the change between two neighbouring points. A counter that was reset has grown from 0.
func (s *Series) Step(a, b Point) float64 {
	if s.isReset(a, b) {
		return b.Value
	}
	return b.Value - a.Value
}

// Interpolated returns s with points added at start and end, the bounds of its bucket. Their values
// come from the summaries of the neighbouring buckets. An empty neighbour adds no point, except that
// LOCF carries the last value to the end.
func (s *Series) Interpolated(start, end int64, prev, next *Series) (Series, error) {
	if !IsFinite(start) || !IsFinite(end) || start > s.First.Time || end <= s.Last.Time {
		return Series{}, sqlerr.New(sqlerr.InvalidParameterValue, "the interpolation interval must contain all points of the summary")
	}
	if prev.N > 0 && (prev.Last.Time > start || prev.Last.Time >= s.First.Time) || next.N > 0 && next.First.Time < end {
		return Series{}, sqlerr.New(sqlerr.InvalidParameterValue, "prev must end before the interpolation interval, and next must begin after it")
	}
	var out Series
	if prev.N > 0 && start < s.First.Time {
		out.add(s.Kind, s.estimate(prev.Last, s.First, start))
	}
	out.extend(s)
	if next.N > 0 || s.Kind == LOCF {
		out.add(s.Kind, s.estimate(s.Last, next.First, end))
	}
	return out, nil
}

// estimate returns the point at a time between the neighbouring points a and b.
func (s *Series) estimate(a, b Point, time int64) Point {
	switch {
	case s.Kind == LOCF:
		return Point{time, a.Value}
	case s.isReset(a, b):
		a.Value = 0 // the reset counts as having happened right after a
	}
	return between(a, b, time)
}

func (s *Series) code(c *coder) {
	c.header(&s.Kind)
	c.int(&s.N)
	c.points(&s.First, &s.Last)
	if s.isTimeWeight() {
		c.floats(&s.Area)
		return
	}
	c.points(&s.Second, &s.BeforeLast)
	c.int(&s.Changes)
	c.floats(&s.Line.MeanX, &s.Line.MeanY, &s.Line.Sxx, &s.Line.Syy, &s.Line.Sxy)
	if s.Kind == Counter {
		c.int(&s.Resets)
		c.floats(&s.ResetSum)
	}
}

// Append appends the encoding of s, which is not empty.
func (s *Series) Append(dst []byte) []byte {
	c := coder{b: dst}
	s.code(&c)
	return c.b
}

// DecodeSeries reads what Series.Append wrote.
func DecodeSeries(b []byte) (Series, error) {
	var s Series
	c := coder{b: b, reading: true}
	s.code(&c)
	if !c.complete() || !s.valid() {
		return Series{}, invalid()
	}
	return s, nil
}

// valid checks the counts and the order of the times, on which the arithmetic relies.
func (s *Series) valid() bool {
	first, last := s.First.Time, s.Last.Time
	switch {
	case s.Kind < Counter || s.Kind > Linear, s.N < 1 || s.N > maxCount:
		return false
	case !IsFinite(first) || !IsFinite(last) || first > last || (s.N == 1) != (first == last):
		return false
	case s.isTimeWeight():
		return true
	case s.Resets < 0 || s.Resets > s.Changes || s.Changes >= s.N || s.Line.Sxx < 0 || s.Line.Syy < 0:
		return false
	case s.N == 1:
		return s.Second.Time == first && s.BeforeLast.Time == first
	}
	return first < s.Second.Time && s.Second.Time <= last && first <= s.BeforeLast.Time && s.BeforeLast.Time < last
}
