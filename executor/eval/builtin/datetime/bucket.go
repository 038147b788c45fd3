package datetime

import (
	"math"

	"github.com/dejaq/fasti/executor/eval/builtin/numeric"
	"github.com/dejaq/fasti/executor/eval/kernel"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/value"
)

// time_bucket is TimescaleDB's (its docs, "time_bucket"): buckets of days and
// shorter count from Monday 2000-01-03, those of months from 2000-01-01, both in
// UTC or in the zone that is given.

func periodNotPositive() error {
	return sqlerr.New(sqlerr.InvalidParameterValue, "period must be greater than 0")
}

// bucketWidth is the width of a bucket: either months or µs.
type bucketWidth struct {
	months int64
	micros int64
}

// widthOf checks an interval. Errors: 22023, 0A000.
func widthOf(w [2]uint64) (b bucketWidth, err error) {
	iv := vector.IntervalOf(w)
	if iv.Months != 0 {
		if iv.Days != 0 || iv.Micros != 0 {
			return b, sqlerr.New(sqlerr.FeatureNotSupported, "month intervals cannot have day or time component")
		}
		if iv.Months < 0 {
			return b, periodNotPositive()
		}
		return bucketWidth{months: int64(iv.Months)}, nil
	}
	us, ok := dayTimeMicros(iv)
	if !ok {
		return b, intervalOutOfRange()
	}
	if us <= 0 {
		return b, periodNotPositive()
	}
	return bucketWidth{micros: us}, nil
}

// dayTimeMicros returns the days and the time of an interval in µs. ok is false on overflow.
func dayTimeMicros(iv vector.Interval) (us int64, ok bool) {
	days, overflow := numeric.Mul64(int64(iv.Days), value.Day)
	us = days + iv.Micros
	return us, overflow == 0 && (days^us)&(iv.Micros^us) >= 0
}

// find returns the bucket [lo, hi) that holds a finite time; origin is the start
// of some bucket. ok is false outside the range of timestamps.
func (b bucketWidth) find(us, origin int64) (lo, hi int64, ok bool) {
	if b.months > 0 {
		from, ok1 := monthOf(us)
		start, ok2 := monthOf(origin)
		if !ok1 || !ok2 {
			return 0, 0, false
		}
		k := value.FloorDiv(from-start, b.months)*b.months + start
		lo, hi = monthStart(k), monthStart(k+b.months)
		return lo, hi, lo >= value.MinTimestamp
	}
	shift := origin % b.micros
	rest := us - shift
	if (us^shift)&(us^rest) < 0 {
		return 0, 0, false
	}
	lo = value.FloorDiv(rest, b.micros)*b.micros + shift
	hi = lo + b.micros
	if hi < lo {
		hi = math.MaxInt64
	}
	return lo, hi, lo >= value.MinTimestamp
}

// monthOf counts months from year 0.
func monthOf(us int64) (int64, bool) {
	day, _ := value.SplitTimestamp(us)
	y, m, _ := value.Civil(day)
	return y*12 + int64(m) - 1, !isInf(us)
}

// monthStart is the first instant of a month, at most the end of time.
func monthStart(k int64) int64 {
	day := value.Days(value.FloorDiv(k, 12), int(mod(k, 12))+1, 1)
	if day >= value.EndTimestamp/value.Day {
		return math.MaxInt64
	}
	return day * value.Day
}

// defaultOrigin is where buckets count from.
func (b bucketWidth) defaultOrigin() int64 {
	if b.months > 0 {
		return 0
	}
	return monday
}

// bindBucket returns the kernels of time_bucket over timestamp and timestamptz
// with an optional third argument: the origin, or an interval that shifts the
// buckets. It remembers the last bucket: near values share it.
func bindBucket(s kernel.Site) kernel.Func {
	offset := len(s.Args) > 2 && s.Sig.Args[2] == types.Interval
	zoned := s.Sig.Args[1] == types.Timestamptz
	return func(e *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
		w, x := args[0], args[1]
		m, n := kernel.Mask(w), kernel.Mask(x)
		if m == 0 && len(args) == 2 && n != 0 {
			return bucketConst(out, w.W128[0], x.I64, rows)
		}
		for _, i := range rows.Selection() {
			width, err := widthOf(w.W128[int(i)&m])
			if err != nil {
				return err
			}
			us, origin := x.I64[int(i)&n], width.defaultOrigin()
			if len(args) > 2 && !offset {
				origin = args[2].I64[int(i)&kernel.Mask(args[2])]
			}
			var shift vector.Interval
			var zone *value.ZoneMemo
			if offset {
				shift = vector.IntervalOf(args[2].W128[int(i)&kernel.Mask(args[2])])
				if zoned {
					zone = e.SessionZone()
				}
			}
			if out.I64[i], err = bucketShifted(width, us, origin, shift, zone); err != nil {
				return err
			}
		}
		return nil
	}
}

// bucketShifted is the bucket of us - shift, moved back by shift.
func bucketShifted(w bucketWidth, us, origin int64, shift vector.Interval, zone *value.ZoneMemo) (int64, error) {
	if isInf(us) {
		return us, nil
	}
	if shift != (vector.Interval{}) {
		back, err := negInterval(shift)
		if err != nil {
			return 0, err
		}
		if us, err = ShiftTimestamp(us, back, zone); err != nil {
			return 0, err
		}
	}
	lo, _, ok := w.find(us, origin)
	if !ok {
		return 0, timestampOutOfRange()
	}
	if shift == (vector.Interval{}) {
		return lo, nil
	}
	return ShiftTimestamp(lo, shift, zone)
}

// bucketConst is the loop for one width: while values stay in the last bucket,
// one comparison each.
func bucketConst(out *vector.Vector, w [2]uint64, x []int64, rows vector.Rows) error {
	width, err := widthOf(w)
	if err != nil {
		return err
	}
	origin := width.defaultOrigin()
	lo, size := int64(0), uint64(0)
	d := out.I64[:rows.N]
	x = x[:rows.N]
	if rows.Sel == nil {
		for i, us := range x {
			if uint64(us)-uint64(lo) >= size {
				if lo, size, err = bucketNext(width, us, origin); err != nil {
					return err
				}
			}
			d[i] = lo
		}
		return nil
	}
	for _, i := range rows.Sel {
		us := x[i]
		if uint64(us)-uint64(lo) >= size {
			if lo, size, err = bucketNext(width, us, origin); err != nil {
				return err
			}
		}
		d[i] = lo
	}
	return nil
}

// bucketNext returns start and size of the bucket of us; an infinity is a bucket
// of its own.
func bucketNext(w bucketWidth, us, origin int64) (lo int64, size uint64, err error) {
	if isInf(us) {
		return us, 1, nil
	}
	lo, hi, ok := w.find(us, origin)
	if !ok {
		return 0, 0, timestampOutOfRange()
	}
	return lo, uint64(hi) - uint64(lo), nil
}

// bindBucketDate returns the kernels of time_bucket over date.
func bindBucketDate(s kernel.Site) kernel.Func {
	offset := len(s.Args) > 2 && s.Sig.Args[2] == types.Interval
	return func(_ *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
		w, x := args[0], args[1]
		m, n := kernel.Mask(w), kernel.Mask(x)
		for _, i := range rows.Selection() {
			width, err := widthOf(w.W128[int(i)&m])
			if err != nil {
				return err
			}
			if width.micros%value.Day != 0 {
				return sqlerr.New(sqlerr.FeatureNotSupported, "interval must not have sub-day precision")
			}
			d := x.I32[int(i)&n]
			if isInfDate(d) {
				out.I32[i] = d
				continue
			}
			us, fits := dateMicros(d)
			origin := width.defaultOrigin()
			var shift vector.Interval
			if len(args) > 2 {
				k := int(i) & kernel.Mask(args[2])
				if offset {
					shift = vector.IntervalOf(args[2].W128[k])
				} else {
					var ok bool
					origin, ok = dateMicros(args[2].I32[k])
					fits = fits && ok
				}
			}
			if !fits {
				return timestampOutOfRange()
			}
			if us, err = bucketShifted(width, us, origin, shift, nil); err != nil {
				return err
			}
			out.I32[i] = dayOf(us)
		}
		return nil
	}
}

// bindBucketZone returns the kernel of time_bucket with a time zone, and with
// origin and offset that may be NULL.
func bindBucketZone(kernel.Site) kernel.Func {
	var zones zoneArg
	return func(e *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
		w, x := args[0], args[1]
		m, n := kernel.Mask(w), kernel.Mask(x)
		var b zonedBuckets
		var last [2]uint64
		// Without origin and offset, the instants [lo, hi) are known to lie in the bucket result.
		lo, hi, result := int64(0), int64(0), int64(0)
		plain := args[3].Form == vector.Const && args[3].IsNull(0) && args[4].Form == vector.Const && args[4].IsNull(0)
		for _, row := range rows.Selection() {
			i := int(row)
			if w.IsNull(i) || x.IsNull(i) || args[2].IsNull(i) {
				kernel.SetNull(out, i, rows.N)
				continue
			}
			zone, err := zones.get(e, args[2], i)
			if err != nil {
				return err
			}
			if word := w.W128[i&m]; word != last || b.zone == nil || zones.fresh {
				if b.width, err = widthOf(word); err != nil {
					return err
				}
				b.zone, last, hi = zone, word, lo
			}
			us := x.I64[i&n]
			if isInf(us) {
				out.I64[i] = us
				continue
			}
			if plain && us >= lo && us < hi {
				out.I64[i] = result
				continue
			}
			b.origin, b.shift = b.width.defaultOrigin(), vector.Interval{}
			if !args[3].IsNull(i) {
				b.origin = zone.ToLocal(args[3].I64[i&kernel.Mask(args[3])])
			}
			if !args[4].IsNull(i) {
				b.shift = vector.IntervalOf(args[4].W128[i&kernel.Mask(args[4])])
			}
			if result, err = b.start(us); err != nil {
				return err
			}
			if out.I64[i] = result; plain {
				lo, hi = b.sharing(us, result)
			}
		}
		return nil
	}
}

// zonedBuckets are buckets whose boundaries lie on the wall clock of a time zone.
type zonedBuckets struct {
	zone   *value.ZoneMemo
	width  bucketWidth
	origin int64 // a wall clock time
	shift  vector.Interval
}

// maxClockJump is more than any zone has ever moved its clocks, in µs.
const maxClockJump = 2 * value.Day

// start returns the start of the bucket of a finite instant: the last instant up to us at which
// the wall clock showed a boundary. When the clocks go back they show some boundaries twice. Each
// time a short bucket starts, but one of a day or more starts only the first time.
func (b *zonedBuckets) start(us int64) (int64, error) {
	start, err := b.lastBoundary(us)
	if err != nil || b.width.months == 0 && b.width.micros < value.Day {
		return start, err
	}
	if changed, _ := b.zone.SameOffset(start); changed > start-maxClockJump {
		if since := b.zone.ToLocal(changed-1) - b.zone.ToLocal(start); since >= 0 {
			return changed - 1 - since, nil
		}
	}
	return start, nil
}

func (b *zonedBuckets) lastBoundary(us int64) (int64, error) {
	for {
		local := b.zone.ToLocal(us)
		boundary, err := bucketShifted(b.width, local, b.origin, b.shift, nil)
		if err != nil {
			return 0, err
		}
		changed, _ := b.zone.SameOffset(us)
		if start := us - (local - boundary); start >= changed {
			return start, nil
		}
		// The offset has changed since the boundary. ToUTC finds the instant if that was long ago,
		// and it moves a boundary that the clocks have skipped to after the change.
		start := b.zone.ToUTC(boundary)
		if us-changed >= maxClockJump || start >= changed && start <= us {
			return start, nil
		}
		us = changed - 1 // no bucket has started since the change
	}
}

// sharing returns instants [lo, hi) that lie in the same bucket as us, which begins at start. The
// buckets must not be shifted. The range may be smaller than the bucket, or empty.
func (b *zonedBuckets) sharing(us, start int64) (lo, hi int64) {
	local := b.zone.ToLocal(us)
	first, end, _ := b.width.find(local, b.origin)
	lo, hi = b.zone.SameOffset(us)
	if end < value.EndTimestamp {
		hi = min(hi, us+(end-local))
	}
	switch {
	case start >= lo:
		return start, hi
	case b.zone.ToUTC(first) != start: // a skipped or repeated boundary is near
		return 0, 0
	case us-lo >= maxClockJump:
		return lo + maxClockJump, hi
	}
	return us, hi
}

// bucketInt is time_bucket over integers in [low, high] with an optional offset.
func bucketInt[T kernel.Integer](low, high int64) kernel.Func {
	return func(_ *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
		w, x, d := vector.Values[T](args[0]), vector.Values[T](args[1]), vector.Values[T](out)
		m, n := kernel.Mask(args[0]), kernel.Mask(args[1])
		for _, i := range rows.Selection() {
			width, v := int64(w[int(i)&m]), int64(x[int(i)&n])
			if width <= 0 {
				return periodNotPositive()
			}
			shift := int64(0)
			if len(args) > 2 {
				shift = int64(vector.Values[T](args[2])[int(i)&kernel.Mask(args[2])]) % width
			}
			rest := v - shift
			if (v^shift)&(v^rest) < 0 || rest < low || rest > high {
				return integerBucketOutOfRange()
			}
			start := value.FloorDiv(rest, width) * width
			sum := start + shift
			if start > rest || start < low || sum < low || sum > high {
				return integerBucketOutOfRange()
			}
			d[i] = T(sum)
		}
		return nil
	}
}

// dateBin is date_bin(stride, source, origin). A row kernel.
func dateBin(_ *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
	var m [3]int
	for k := range m {
		m[k] = kernel.Mask(args[k])
	}
	for _, i := range rows.Selection() {
		iv := vector.IntervalOf(args[0].W128[int(i)&m[0]])
		us, origin := args[1].I64[int(i)&m[1]], args[2].I64[int(i)&m[2]]
		switch {
		case isInf(us):
			out.I64[i] = us
			continue
		case isInf(origin):
			return sqlerr.New(sqlerr.DatetimeFieldOverflow, "origin out of range")
		case iv.Months != 0:
			return sqlerr.New(sqlerr.FeatureNotSupported, "timestamps cannot be binned into intervals containing months or years")
		}
		stride, ok := dayTimeMicros(iv)
		if !ok {
			return intervalOutOfRange()
		}
		if stride <= 0 {
			return sqlerr.New(sqlerr.DatetimeFieldOverflow, "stride must be greater than zero")
		}
		diff := us - origin
		if (us^origin)&(us^diff) < 0 {
			return intervalOutOfRange()
		}
		lo := origin + value.FloorDiv(diff, stride)*stride
		if !inRange(lo) || lo > us {
			return timestampOutOfRange()
		}
		out.I64[i] = lo
	}
	return nil
}

// integerBucketOutOfRange is TimescaleDB's error, which speaks of a timestamp for integers too.
func integerBucketOutOfRange() error {
	return sqlerr.New(sqlerr.NumericValueOutOfRange, "timestamp out of range")
}
