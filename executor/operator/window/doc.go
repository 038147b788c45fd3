// Package window computes window functions.
//
// The input arrives sorted by partition and then by the window's ORDER BY. The operator buffers it
// in columns until it has whole partitions, and then computes each function for all buffered rows
// at once:
//
//	row_number, rank, …, ntile    from the starts of the partitions and of the peer groups
//	lag, lead by a constant       a copy of the column, shifted within each partition
//	first_value, nth_value, …     the position of the wanted row, then a gather
//	count, sum, avg               a difference of running totals (agg.Totals), if that is exact
//	min, max of numbers, times    a queue of candidates that slides with the frame
//	median                        a set of the values' ranks that slides with the frame
//	any aggregate whose frame     one growing state, read once for each peer group
//	  starts with the partition
//	any other aggregate           a tree of partial states over blocks of rows; each frame merges
//	                              O(log n) of them
//
// A row's frame is one range [lo, hi) of rows, or up to three ranges with EXCLUDE. No frame costs
// more than O(log n) for each row. The exception is a RANGE frame over values whose order is not
// preserved by adding the offset (see rangeFrame).
//
// A window without partitions that has only lag and lead, over a scan in the order of a key, is computed
// for each batch as it arrives.
//
// A partition that does not fit in memory is written to a temporary file in pages (type large),
// along with the starts of its peer groups. The functions are then computed one page at a time, and
// other pages are read back as needed. An aggregate whose frame starts with the partition reads
// each row once. One whose frames span a few pages keeps those pages in memory. Any other uses a
// tree of per-page states.
package window
