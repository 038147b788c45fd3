// Package rowenc encodes the rows of a batch as DataRow messages, and decodes the parameter values
// of a Bind message. It does no I/O and works only on the caller's byte slices.
//
//	offset  bytes  DataRow
//	0       1      'D'
//	1       4      length of all but the 'D', big-endian
//	5       2      number of columns
//	7       4      length of the first value, -1 for NULL
//	11      var    the value, in its column's format, and so on
//
// Fields encodes the values of a batch one at a time, as text or binary, for any form of vector.
// COPY TO uses it too.
//
// # Invariants
//
//   - R1: appending a row allocates no memory, except to grow dst.
//
// # Concurrency
//
// An Encoder or a Fields caches the last day and time zone of each column, so it serves one result
// on one goroutine. It keeps a reference to the last batch between calls.
package rowenc
