package rollup

import (
	"context"
	"math"
	"time"

	"github.com/dejaq/fasti/executor/eval/builtin/datetime"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/storage/layout"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/sql/value"
)

// buckets aligns spans to the buckets of a continuous aggregate. It is not safe for concurrent use.
type buckets struct {
	// all holds every value of the time column's type.
	all span
	// start is time_bucket. It fails near the ends of the type's range.
	start func(t int64) (int64, bool)
	// width is at most the usual length of a bucket.
	width int64
}

func newBuckets(b schema.Bucket, t types.ID, zones *value.Zones) (*buckets, error) {
	k := &buckets{all: allTimes(t), width: b.Width.Micros}
	if t == types.Int2 || t == types.Int4 || t == types.Int8 {
		k.start = func(v int64) (int64, bool) {
			// The distance from the offset may overflow, but its remainder does not.
			rest := remainder(remainder(v, k.width)-remainder(b.Offset.Micros, k.width), k.width)
			return v - rest, v >= k.all.from+rest
		}
		return k, nil
	}
	var err error
	k.start, err = datetime.BucketStart(b, t, zones)
	k.width = addSaturating(k.width, multiplySaturating(28*int64(b.Width.Months)+int64(b.Width.Days), value.Day))
	if t == types.Date {
		k.width /= value.Day
	}
	return k, err
}

// allTimes returns the span of all values of a time column's type, the infinities included.
func allTimes(t types.ID) span {
	switch t {
	case types.Int2:
		return span{math.MinInt16, math.MaxInt16}
	case types.Int4:
		return span{math.MinInt32, math.MaxInt32}
	case types.Date:
		return span{vector.DateNegInfinity, vector.DateInfinity}
	default:
		return span{math.MinInt64, math.MaxInt64}
	}
}

// first returns the first time of the bucket of t. Where time_bucket fails the query cannot have
// rows, so a span may begin anywhere there.
func (k *buckets) first(t int64) int64 {
	if start, ok := k.start(t); ok {
		return start
	}
	return t
}

// last returns the last time of the bucket of t, or of a later bucket.
func (k *buckets) last(t int64) int64 {
	start, ok := k.start(t)
	if !ok {
		return t
	}
	// Months, and days in a time zone, differ in length. Short steps find the next bucket without
	// passing over it.
	for probe := addSaturating(start, k.width); probe < k.all.to; probe = addSaturating(probe, max(k.width/32, 1)) {
		next, ok := k.start(probe)
		if !ok {
			break
		}
		if next > t {
			return next - 1
		}
	}
	return k.all.to
}

// covering returns the span of the buckets that have a time in s.
func (k *buckets) covering(s span) span {
	if s = s.intersect(k.all); s.empty() {
		return noSpan()
	}
	return span{k.first(s.from), k.last(s.to)}
}

// startingIn returns the span of the buckets whose first time is in s.
func (k *buckets) startingIn(s span) span {
	c := k.covering(s)
	if !c.empty() && c.from < s.from {
		end := k.last(c.from)
		if end >= c.to {
			return noSpan()
		}
		c.from = end + 1
	}
	return c
}

// inside returns the span of the buckets that have all their times in s.
func (k *buckets) inside(s span) span {
	c := k.startingIn(s)
	if !c.empty() && c.to > s.to {
		start := k.first(s.to)
		if start <= c.from {
			return noSpan()
		}
		c.to = start - 1
	}
	return c
}

// timesOf converts the instants [lo, hi), in the µs by which slices count, to values of the time
// column of t. The ends of int64 also stand for every value that lies beyond them.
func timesOf(t *schema.Table, lo, hi int64) span {
	id := t.Columns[t.Time].Type.ID
	s, unit := span{lo, hi - 1}, t.TimeUnit
	if hi == math.MaxInt64 {
		s.to = hi
	}
	if id == types.Date {
		unit = value.Day
	}
	switch {
	case unit == 0:
		return s
	case unit < 0:
		s = span{multiplySaturating(lo, -unit), addSaturating(multiplySaturating(s.to, -unit), -unit-1)}
	default:
		s = span{floorDivide(lo, unit), floorDivide(s.to, unit)}
		if lo%unit != 0 {
			s.from++
		}
	}
	if lo <= math.MinInt64+1 {
		s.from = math.MinInt64
	}
	if hi == math.MaxInt64 {
		s.to = math.MaxInt64
	}
	return s.intersect(allTimes(id))
}

// instantOf converts µs since the Unix epoch to the µs by which the slices of t count.
func instantOf(t *schema.Table, unixMicros int64) int64 {
	if t.TimeUnit != 0 {
		return unixMicros
	}
	return addSaturating(unixMicros, -vector.EpochUnixMicro)
}

// present returns the clock's time in the µs by which the slices of t count.
func (s *Service) present(t *schema.Table) int64 {
	return instantOf(t, t.Present(s.Clock()).UnixMicro())
}

// presentByRows is present, except for local times in an unknown zone. Those may be up to 14 hours
// ahead of UTC, which the table's newest row then shows.
func (s *Service) presentByRows(ctx context.Context, t *schema.Table) (now int64, _ error) {
	if now = s.present(t); t.Zone != "" || !t.Columns[t.Time].IsLocal() || s.Catalog.Table(t.ID) == nil {
		return now, nil
	}
	newest, err := s.committed(ctx, t, "max("+timeColumn(t)+")", timesOf(t, now, now+(14*time.Hour).Microseconds()))
	if err == nil && !newest.Null {
		places := layout.Of(t)
		now = places.Micros(newest.I)
	}
	return now, err
}

// TimeAt returns the first value of the time column of t that is not before an instant, which is
// in the µs by which slices count.
func TimeAt(t *schema.Table, instant int64) int64 { return timesOf(t, instant, math.MaxInt64).from }

// TimesIn returns the first and the last value of the time column of t in the instants [lo, hi).
func TimesIn(t *schema.Table, lo, hi int64) (first, last int64) {
	s := timesOf(t, lo, hi)
	return s.from, s.to
}

// remainder returns v modulo a positive m, from 0 to m-1.
func remainder(v, m int64) int64 {
	if v %= m; v < 0 {
		v += m
	}
	return v
}

func floorDivide(v, m int64) int64 {
	if v%m < 0 {
		return v/m - 1
	}
	return v / m
}

func addSaturating(a, b int64) int64 {
	switch sum := a + b; {
	case b > 0 && sum < a:
		return math.MaxInt64
	case b < 0 && sum > a:
		return math.MinInt64
	default:
		return sum
	}
}

// multiplySaturating multiplies by a positive factor.
func multiplySaturating(v, factor int64) int64 {
	switch {
	case v > math.MaxInt64/factor:
		return math.MaxInt64
	case v < math.MinInt64/factor:
		return math.MinInt64
	}
	return v * factor
}
