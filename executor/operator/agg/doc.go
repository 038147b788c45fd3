// Package agg groups rows and computes aggregates.
//
// Package executor/base/hash turns the keys of a batch into group numbers. Each aggregate stores the
// states of all groups as columns and updates them a batch at a time, so there is no function call
// for each row. A run of rows of one group is added in a single call (oneState), and so is a whole
// batch if there are no keys.
//
// Parallel workers produce partial results, which a Final operator merges. A partial result is a
// batch with the key columns, followed by the state columns of each aggregate:
//
//	aggregate                          columns of a partial state
//	count                              Int64 rows
//	sum, avg of integers               Word128 sum {high, low}, Int64 rows
//	sum, avg of floats                 Word128 decimals {high, low}, Float64 sum, Float64 error, Float64 special, Int64 rows
//	sum, avg of numeric                Bytes sum, Int64 rows
//	sum, avg of interval               Int64 months, Int64 days, Word128 µs, Int64 rows
//	variance and stddev of integers    Word128 sum, Word128 and Int64 sum of squares, Int64 rows
//	  of floats                        Float64 Sx, Float64 Sxx, Int64 rows
//	  of numeric                       Bytes sum, Bytes sum of squares, Int64 rows
//	min, max, bool_*, bit_*            the value, NULL for none
//	rate, increase, delta, …           Int64 rows; Float64 value and Int64 time of the first, the last but one, the last; Float64 increase
//	percentile_agg, rollup             Bytes sketch (sql/value/sketch)
//	stats_agg, counter_agg, …          Bytes state (sql/value/summary)
//	median                             Bytes values
//	fasti_nth, fasti_nth_last          Bytes array of at most n values, Int32 n
//	histogram                          Bytes array of counts
//	first, last                        value, time (NULL for none)
//	corr, covar_*, regr_*              Float64 rows, Sx, Sxx, Sy, Syy, Sxy
//	string_agg                         Bytes of delimiter and value, in turn; Int64 length of the first delimiter, NULL for no rows
//
// # Spilling
//
// When a Partial exceeds its memory, it emits its groups and starts again. The other operators keep
// the groups that they have. They write the rows of any new groups to files, partitioned by the
// hash of the keys, and aggregate those files afterwards. A DISTINCT call with too many values
// does the same with its own rows (type pendingRows).
//
// # Sums of floats
//
// A sum of float8 does not depend on the order of its values, so workers may finish in any order. A
// value with at most ten decimal places, as is typical for measurements, is added exactly as a
// 128-bit count of 10^-10. Other values are added with compensated (two-sum) addition. As a result,
// the sum of 0.1 and 0.2 is 0.3.
//
// # Ordered aggregates
//
// An ordered-set aggregate, or an aggregate whose ORDER BY affects its result, keeps its input rows
// and sorts them when the first result is requested (type sorted). It has no partial state, so it
// cannot be split over workers. If memory runs short, the rows go to a file. They are then sorted
// and fed to ordinary states, one group at a time (type outside).
//
// The aggregates over a series in time can be split nevertheless. A Partial then has a state for each group
// and batch, and the Final sorts those states and not the rows (types runs and weights). If they overlap in time,
// it fails, and a physical.Attempt runs the plan that sorts.
//
// Percentiles of numbers and times keep only their values, and select from them (type selection). They and
// some DISTINCT calls can be split: their partial state is one Bytes column with the values (type collected).
// A Partial returns its groups whenever those lists reach an eighth of the text budget.
//
// # User-defined aggregates
//
// The state of a CREATE AGGREGATE is one value, from which an expression computes the next for each row (type fold).
// It has no partial state either.
//
// # Invariants
//
//   - A1: update receives only Flat vectors and selected rows. For a strict aggregate, no argument
//     of those rows is NULL.
//   - A2: a group's state is created, empty, when the group gets its number.
//
// # A new aggregate
//
// Follow bit_xor, or corr for one with two arguments.
//
//  1. Declare its signatures in sql/function/aggregates.go. Add it to orderless there if its result
//     does not depend on the order of the rows.
//  2. Write a type that implements state in state.go, and return it from stateOf. The type holds
//     the states of all groups. Its partial states travel between workers and nodes, so list their
//     columns above.
//  3. Add the plain row-by-row computation to reference_test.go, against which the operators are
//     tested.
//  4. Write a logic test, and record it with make slt-record. Try the aggregate with FILTER, as a
//     window function and without rows.
//
// # Why there is no running sum
//
// With PostgreSQL's running sum of floats, the number of workers and the packing of rows would
// change a result. The last digit may differ from PostgreSQL's instead, so tests use a tolerance of
// 1e-12.
package agg
