// Package copyio reads and writes the data of COPY in PostgreSQL 18's text, CSV and binary formats.
// A Reader parses the bytes of COPY FROM STDIN into batches, and a Writer formats batches for COPY
// TO STDOUT. The package does no I/O: a Reader pulls pieces of input from a function, and a Writer
// appends to the caller's slice.
//
//	pieces ─▶ Reader.fill ─▶ buffer of whole lines ─▶ fields ─▶ columns ─▶ Batch
//	           UTF-8 check     lines.go, one line      csv.go    column.go
//	                           at a time               text.go
//
// A piece may end anywhere, even inside a character, a line ending or the binary header.
//
// Data in another encoding is converted to UTF-8 before it is cut into lines, because the second
// byte of a character may look like a delimiter or a backslash.
//
// A line without quotes, backslashes or carriage returns takes the fast path, which finds
// delimiters with bytes.IndexByte and parses only the usual layout of each type. All other input
// takes the slow path, which behaves like PostgreSQL's CopyReadLineText and CopyReadAttributes.
// Only the slow path reports errors. hints.go adds their likely cause.
//
// # Invariants
//
//   - C1: batches are returned in input order. An error is returned after the batch with the rows
//     that precede it.
//   - C2: the fast path accepts only input that the slow path accepts, and produces the same values
//     (TestFastMatchesSlow, FuzzText, FuzzCSV).
//   - C3: the result does not depend on how the input is split into pieces (TestSplits).
//   - C4: a Reader holds one batch and a buffer of at most 256 KiB or twice the longest line,
//     whichever is larger. A line has at most 64 MiB.
//
// # Concurrency
//
// A Reader or a Writer is used by one goroutine. The batch that Next returns, and its values, are
// valid until the next call.
package copyio
