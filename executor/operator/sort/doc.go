// Package sort orders rows. The sort is stable.
//
// Rows stay in their columns, and only row numbers are sorted. Each key column is converted to
// 64-bit words whose unsigned order matches the SQL order. For DESC the words are inverted.
//
//	bool, integers, times   the value with its sign bit inverted
//	oid                     the value
//	floats                  all bits inverted if negative, else the sign bit; -0 as 0; NaN last
//	uuid, interval          two words; for an interval, its length in µs
//	text, bytea, numeric    7 bytes and their count (8 if more follow), then the next 7, and so on
//
// Bits that are the same in all rows cannot affect the order. The sort therefore keeps only the
// bits that differ, or each word's distance from the minimum. It packs as many of those as fit into
// 64 bits above the row number, and sorts these integers, by radix sort if there are many. Rows
// that tie are then sorted by the following words. Frequently repeated strings are replaced by
// their rank among the distinct strings, unless their first words already distinguish them.
//
// With a limit (top-n), the sort keeps only a few more rows than the limit. Whenever it has too
// many, it sorts and truncates them, and the first word of the last row becomes a threshold. Each
// new batch is compared with the threshold before any of it is copied or converted, and most
// batches are discarded at that point. A sorted dictionary is compared by its codes. If many rows
// of a batch pass, only the best are kept, which lowers the threshold.
//
// Input that does not fit in memory is written to temporary files as sorted runs. The runs are then
// merged, fanIn at a time, by comparing rows.
//
// An Incremental sort handles partly sorted input, such as the scan windows of a time column or
// rows that are already ordered by the first keys. It sorts each piece separately.
//
// PartitionTop applies a threshold to each partition, for conditions on row_number and rank.
//
// The package also has helpers that use the same order. The type Values and its Finders search
// sorted values, and Ordered compares the keys of rows that are already sorted.
package sort
