package datetime

import (
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/sql/value"
)

// BucketStart returns time_bucket with the given constant arguments, as a function of one date or
// timestamp of type t. The function reports false for the infinities and for times out of range, and
// is not safe for concurrent use.
func BucketStart(b schema.Bucket, t types.ID, zones *value.Zones) (func(int64) (int64, bool), error) {
	interval := func(iv schema.Interval) vector.Interval {
		return vector.Interval{Months: iv.Months, Days: iv.Days, Micros: iv.Micros}
	}
	width, err := widthOf(interval(b.Width).Word())
	if err != nil {
		return nil, err
	}
	z := zonedBuckets{width: width, origin: width.defaultOrigin(), shift: interval(b.Offset)}
	if b.HasOrigin {
		if z.origin = b.Origin; t == types.Date {
			z.origin, _ = dateMicros(int32(b.Origin)) // if it does not fit, no query can compute a bucket
		}
	}
	if b.Zone != "" {
		location, err := zones.Lookup(b.Zone)
		if err != nil {
			return nil, err
		}
		z.zone = new(value.NewZoneMemo(location))
		z.zone.UseAbbreviation(b.Zone)
		if b.HasOrigin {
			z.origin = z.zone.ToLocal(b.Origin)
		}
	}
	start := func(us int64) (int64, bool) {
		var err error
		switch {
		case !inRange(us):
			return 0, false
		case z.zone != nil:
			us, err = z.start(us)
		default:
			us, err = bucketShifted(width, us, z.origin, z.shift, nil)
		}
		return us, err == nil
	}
	if t != types.Date {
		return start, nil
	}
	return func(day int64) (int64, bool) {
		us, fits := dateMicros(int32(day))
		us, ok := start(us)
		return int64(dayOf(us)), fits && ok
	}, nil
}
