// Package datetime has the kernels over dates, times, timestamps and intervals: arithmetic, casts,
// date_trunc, extract, time zones, to_char and TimescaleDB's time_bucket.
//
// Timestamps are microseconds since 2000-01-01, and dates are days since then. Neighbouring rows of
// a time series tend to share a bucket and a zone offset, so many kernels remember their last
// result.
package datetime
