// Package join combines the rows of two inputs. It has four operators:
//
//   - Apply runs the right input again for each left row, for a right side that depends on the
//     left.
//   - Merge reads two inputs that are sorted by their keys. It keeps only the right rows of the
//     current key and the rest of one batch.
//   - Search is an ASOF join that keeps a chunk of left rows, and streams the right rows near their times
//     past them. Its memory does not depend on the right side.
//   - Join handles all other cases, as a hash join or, without keys, as a nested loop.
//
// # Hash joins
//
// Join first builds the right side. It stores the rows in columns, numbers their keys
// (executor/base/hash), and lists the rows of each key together. If the keys are plain columns, the hash
// table is created at its final size after all rows have arrived. The left side then streams
// through, and the number of each left key selects the matching right rows.
//
// If every right key is unique, as in a dimension table, a key's number is also its row's number.
// If the keys alone decide the match, the left batch is then kept as it is and the right columns
// are attached to it. A right key column simply reuses the left one. In all other cases the
// matching pairs are gathered into batches, and the remaining join condition is evaluated on them.
//
// Before the left side is opened, its scans get values of the right side: to look up if they are few
// (physical.Feed), and as filters (package keyfilter).
//
// An ASOF join sorts the right rows of each key by time and searches them for each left row's time.
// A left row has at most one match.
//
// A join with inequalities between its sides, such as a time range, sorts the right rows of each key
// too. It pairs a left row only with the right rows that satisfy them (rangeIndex).
//
// A NULL key matches nothing. NOT IN (AntiNull) is stricter: a left row passes only if it is
// certain to differ from every right row.
//
// If the right side does not fit in memory, or both sides are large, they are divided into buckets by
// the hash of their keys (package bucket). One worker then joins each pair of buckets, and may divide
// it again. A join whose right side fits in memory writes no files: if its left side overflows the
// buckets, it returns to one hash table.
//
// # Concurrency
//
// The Join operators of several workers may share one Build, which the first worker to need it
// fills. Right and full joins cannot share it, because they record which right rows have matched.
package join
