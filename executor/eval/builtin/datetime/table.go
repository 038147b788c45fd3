package datetime

import (
	"math"

	"github.com/dejaq/fasti/executor/eval/builtin/compare"
	"github.com/dejaq/fasti/executor/eval/kernel"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/sql/function"
)

func timeEntries() kernel.Table {
	return kernel.Table{
		"+(interval,interval)":       kernel.Row(intervalFunc2(addInterval)),
		"-(interval,interval)":       kernel.Row(intervalFunc2(subInterval)),
		"-(interval)":                kernel.Row(intervalFunc(negInterval)),
		"*(interval,float8)":         kernel.Row(intervalScale(0, mulInterval)),
		"*(float8,interval)":         kernel.Row(intervalScale(1, mulInterval)),
		"/(interval,float8)":         kernel.Row(intervalScale(0, divInterval)),
		"justify_hours(interval)":    kernel.Row(intervalFunc(justifyHours)),
		"justify_days(interval)":     kernel.Row(intervalFunc(justifyDays)),
		"justify_interval(interval)": kernel.Row(intervalFunc(justifyInterval)),

		"+(date,int4)":                 kernel.Row(dateShift(0, false)),
		"+(int4,date)":                 kernel.Row(dateShift(1, false)),
		"-(date,int4)":                 kernel.Row(dateShift(0, true)),
		"-(date,date)":                 kernel.Row(dateDiff),
		"+(date,interval)":             kernel.Row(dateIntervalShift(0, false)),
		"-(date,interval)":             kernel.Row(dateIntervalShift(0, true)),
		"+(interval,date)":             kernel.Row(dateIntervalShift(1, false)),
		"+(timestamp,interval)":        kernel.Row(timestampShift(0, false, false)),
		"+(interval,timestamp)":        kernel.Row(timestampShift(1, false, false)),
		"-(timestamp,interval)":        kernel.Row(timestampShift(0, true, false)),
		"+(timestamptz,interval)":      kernel.Row(timestampShift(0, false, true)),
		"+(interval,timestamptz)":      kernel.Row(timestampShift(1, false, true)),
		"-(timestamptz,interval)":      kernel.Row(timestampShift(0, true, true)),
		"-(timestamp,timestamp)":       kernel.Row(timestampDiff),
		"-(timestamptz,timestamptz)":   kernel.Row(timestampDiff),
		"age(timestamp,timestamp)":     kernel.Row(age(false)),
		"age(timestamptz,timestamptz)": kernel.Row(age(true)),
		"age(timestamp)":               kernel.Row(ageSince(false)),
		"age(timestamptz)":             kernel.Row(ageSince(true)),

		"date_trunc(text,timestamp)":                 kernel.Bound(bindTrunc(types.Timestamp)),
		"date_trunc(text,timestamptz)":               kernel.Bound(bindTrunc(types.Timestamptz)),
		"date_trunc(text,timestamptz,text)":          kernel.Bound(bindTrunc(types.Timestamptz)),
		"date_trunc(text,interval)":                  kernel.Bound(bindTruncInterval),
		"date_bin(interval,timestamp,timestamp)":     kernel.Row(dateBin),
		"date_bin(interval,timestamptz,timestamptz)": kernel.Row(dateBin),
		"date_part(text,date)":                       kernel.Bound(bindPartDate(false)),
		"date_part(text,timestamp)":                  kernel.Bound(bindPart(types.Timestamp)),
		"date_part(text,timestamptz)":                kernel.Bound(bindPart(types.Timestamptz)),
		"date_part(text,interval)":                   kernel.Bound(bindPartInterval),
		"extract(text,date)":                         kernel.Bound(bindPartDate(true)),
		"extract(text,timestamp)":                    kernel.Bound(bindPart(types.Timestamp)),
		"extract(text,timestamptz)":                  kernel.Bound(bindPart(types.Timestamptz)),
		"extract(text,interval)":                     kernel.Bound(bindPartInterval),

		"isfinite(date)":        kernel.Bulk(isFinite),
		"isfinite(timestamp)":   kernel.Bulk(isFinite),
		"isfinite(timestamptz)": kernel.Bulk(isFinite),
		"isfinite(interval)":    kernel.Bulk(always),

		"make_date(int4,int4,int4)":                              kernel.Row(makeDate),
		"make_timestamp(int4,int4,int4,int4,int4,float8)":        kernel.Row(makeTimestamp),
		"make_timestamptz(int4,int4,int4,int4,int4,float8)":      kernel.Bound(bindMakeTimestamptz),
		"make_timestamptz(int4,int4,int4,int4,int4,float8,text)": kernel.Bound(bindMakeTimestamptz),
		"make_interval(int4,int4,int4,int4,int4,int4,float8)":    kernel.Row(makeInterval),
		"to_timestamp(float8)":                                   kernel.Row(toTimestamp),
		"timezone(text,timestamp)":                               kernel.Bound(bindAtZone(true)),
		"timezone(text,timestamptz)":                             kernel.Bound(bindAtZone(false)),
		"timezone(interval,timestamp)":                           kernel.Row(atOffset(true)),
		"timezone(interval,timestamptz)":                         kernel.Row(atOffset(false)),

		"to_char(timestamp,text)":   kernel.Bound(bindTimeToChar),
		"to_char(timestamptz,text)": kernel.Bound(bindTimeToChar),
		"to_char(interval,text)":    kernel.Bound(bindTimeToChar),

		"to_date(text,text)":      kernel.Bound(bindToDate),
		"to_timestamp(text,text)": kernel.Bound(bindToTimestamp),

		function.Unexpired:       kernel.Bulk(kernelUnexpired),
		function.UnexpiredInZone: kernel.Bulk(kernelUnexpired),

		"now()":                   kernel.Bulk(kernelNow),
		"transaction_timestamp()": kernel.Bulk(kernelNow),
		"current_timestamp()":     kernel.Bulk(kernelNow),
		"statement_timestamp()":   kernel.Bulk(kernelStatementTime),
		"clock_timestamp()":       kernel.Bulk(kernelClock),
		"localtimestamp()":        kernel.Bulk(kernelLocalTime),
		"current_date()":          kernel.Bulk(kernelToday),
		"timeofday()":             kernel.Row(kernelTimeOfDay),

		"time_bucket(interval,date)":                                  kernel.Bound(bindBucketDate),
		"time_bucket(interval,date,date)":                             kernel.Bound(bindBucketDate),
		"time_bucket(interval,date,interval)":                         kernel.Bound(bindBucketDate),
		"time_bucket(interval,timestamp)":                             kernel.Bound(bindBucket),
		"time_bucket(interval,timestamp,timestamp)":                   kernel.Bound(bindBucket),
		"time_bucket(interval,timestamp,interval)":                    kernel.Bound(bindBucket),
		"time_bucket(interval,timestamptz)":                           kernel.Bound(bindBucket),
		"time_bucket(interval,timestamptz,timestamptz)":               kernel.Bound(bindBucket),
		"time_bucket(interval,timestamptz,interval)":                  kernel.Bound(bindBucket),
		"time_bucket(interval,timestamptz,text,timestamptz,interval)": kernel.Bound(bindBucketZone),
		"time_bucket(int2,int2)":                                      kernel.Row(bucketInt[int32](math.MinInt16, math.MaxInt16)),
		"time_bucket(int4,int4)":                                      kernel.Row(bucketInt[int32](math.MinInt32, math.MaxInt32)),
		"time_bucket(int8,int8)":                                      kernel.Row(bucketInt[int64](math.MinInt64, math.MaxInt64)),
		"time_bucket(int2,int2,int2)":                                 kernel.Row(bucketInt[int32](math.MinInt16, math.MaxInt16)),
		"time_bucket(int4,int4,int4)":                                 kernel.Row(bucketInt[int32](math.MinInt32, math.MaxInt32)),
		"time_bucket(int8,int8,int8)":                                 kernel.Row(bucketInt[int64](math.MinInt64, math.MaxInt64)),
	}
}

// Entries returns the functions, operators and casts over dates, times and intervals.
func Entries() kernel.Table {
	return kernel.Merge(timeEntries(), timeOfDayEntries(), overlapsEntries(), timeCasts())
}

// timeCasts returns the casts between dates and timestamps, and the comparisons that imply them.
func timeCasts() kernel.Table {
	t := kernel.Table{}
	cast := func(from, to types.ID, e kernel.Entry) { t[kernel.BinaryID("cast", from, to)] = e }
	cast(types.Date, types.Timestamp, kernel.Bulk(dateToTimestamp))
	cast(types.Date, types.Timestamptz, kernel.Bulk(dateToTimestamptz))
	cast(types.Timestamp, types.Date, kernel.Bulk(timestampToDate))
	cast(types.Timestamptz, types.Date, kernel.Bulk(timestamptzToDate))
	cast(types.Timestamp, types.Timestamptz, kernel.Bulk(timestampToTimestamptz))
	cast(types.Timestamptz, types.Timestamp, kernel.Bulk(timestamptzToTimestamp))

	for op, name := range compare.Names {
		times := []types.ID{types.Date, types.Timestamp, types.Timestamptz}
		for _, l := range times {
			for _, r := range times {
				if l != r {
					t[kernel.BinaryID(name, l, r)] = kernel.Bulk(compare.Ints[int64](compare.Op(op)), asTime(l, max(l, r)), asTime(r, max(l, r)))
				}
			}
		}
	}
	return t
}

func timeOfDayEntries() kernel.Table {
	return kernel.Table{
		"cast(time,interval)":    kernel.Bulk(timeToInterval),
		"cast(interval,time)":    kernel.Bulk(intervalToTime),
		"cast(time,timetz)":      kernel.Row(timeToTimetz),
		"cast(timetz,time)":      kernel.Bulk(timetzToTime),
		"cast(timestamp,time)":   kernel.Row(timestampToTime(false)),
		"cast(timestamptz,time)": kernel.Row(timestampToTime(true)),

		"cast(timestamptz,timetz)": kernel.Row(timestamptzToTimetz),

		"+(date,time)":                kernel.Row(dateAndTime(0, false)),
		"+(time,date)":                kernel.Row(dateAndTime(1, false)),
		"+(date,timetz)":              kernel.Row(dateAndTimetz(0)),
		"+(timetz,date)":              kernel.Row(dateAndTimetz(1)),
		"timestamp(date,time)":        kernel.Row(dateAndTime(0, false)),
		"timestamptz(date,time)":      kernel.Row(dateAndTime(0, true)),
		"timestamptz(date,timetz)":    kernel.Row(dateAndTimetz(0)),
		"+(time,interval)":            kernel.Row(timeShift(0, false)),
		"+(interval,time)":            kernel.Row(timeShift(1, false)),
		"-(time,interval)":            kernel.Row(timeShift(0, true)),
		"-(time,time)":                kernel.Row(timeDiff),
		"+(timetz,interval)":          kernel.Row(timeShift(0, false)),
		"+(interval,timetz)":          kernel.Row(timeShift(1, false)),
		"-(timetz,interval)":          kernel.Row(timeShift(0, true)),
		"make_time(int4,int4,float8)": kernel.Row(makeTime),
		"date_part(text,time)":        kernel.Bound(bindPartTime(types.Time)),
		"date_part(text,timetz)":      kernel.Bound(bindPartTime(types.Timetz)),
		"extract(text,time)":          kernel.Bound(bindPartTime(types.Time)),
		"extract(text,timetz)":        kernel.Bound(bindPartTime(types.Timetz)),
		"timezone(text,timetz)":       kernel.Bound(bindTimetzAtZone),
		"timezone(interval,timetz)":   kernel.Row(timetzAtOffset),
		"current_time()":              kernel.Row(kernelCurrentTime),
		"localtime()":                 kernel.Row(kernelClockTime),
	}
}
