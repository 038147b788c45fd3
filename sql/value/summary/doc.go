// Package summary defines the values that the TimescaleDB toolkit's aggregates return: their
// arithmetic and their stored encoding.
//
// Stats is the result of stats_agg. Two of them merge in any order. Series is the result of
// counter_agg, gauge_agg and time_weight. It depends on which points are neighbours in time, so two
// of them merge only if their time ranges do not overlap.
//
// The aggregates' states are StatsState, Run, Buffer and Chain. They differ in the order in which
// they accept their input.
//
// Candle, Heartbeats, Distinct and Points are both the results and the states of candlestick_agg,
// heartbeat_agg, hyperloglog and lttb. Timeline is the result of state_agg, and Observations its state.
//
// # Encoding
//
// Tables store summaries, so every later release must read this format. A summary starts with the
// version (1) and the Kind, one byte each. Every further field has eight bytes, little-endian: an
// int64 or an IEEE 754 float64. A point is a time, in microseconds since 2000, and a value.
//
//	Stats1D           count; sum, mean, M2, M3 and M4 of x
//	Stats2D           the same; sum, mean, M2, M3 and M4 of y; Sxy
//	LOCF, Linear      count; first and last point; area
//	Gauge             count; first and last point; second and second-last point; changes; mean of x,
//	                  mean of y, Sxx, Syy, Sxy
//	Counter           the same; resets; sum of the values before the resets
//	Candlestick       ticks; ticks with a volume; open, high, low and close point; volume; turnover
//	Heartbeat         start and end; list of the start and end of each live period
//	Text-, IntStates  end; list of a time and a string, which for an integer is IntState
//	HyperLogLog       precision; list of four-byte entries; string of registers. One of the two is empty.
//	Timevector        0; list of points
//
// A list is a count and so many items, and a string is a length and so many bytes. Package sketch
// describes the format of a uddsketch.
//
// The binary wire form is these bytes, and the text form is their hexadecimal bytea form.
package summary
