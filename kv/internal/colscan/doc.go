// Package colscan is the read.Source for rows that are stored column by column, in parts and in
// segments. It divides each unit into extents, by where the rows are stored (extents.go), and hands
// the extents that consist of row versions back to its caller's Versions.
//
// A scan reads a shard from its segment if the shard's newest commit is at or below the read
// timestamp and the transaction has not written to the shard itself. There are two exceptions. A
// scan that needs row locators uses the segment only if the locators are row IDs and the shard is
// unchanged. A scan for a prefix of the primary key reads the parts.
//
// If the shard has changed since the segment was written, the scan finds the difference by
// comparing the row keys of both (changes.go). It leaves out the replaced rows and appends the new
// ones. The difference is cached until the shard changes again.
//
// If a shard was sorted as a whole, a scan with Spec.Leads searches for the rows with those values
// instead of reading all rows (seek.go). In other shards and in parts it reads the lead column first,
// and leaves out the unwanted rows at both ends of each morsel. In a large shard that the time
// bounds cut, a scan skips rows by the minima and maxima of the time column (seek_time.go). If time
// is the second column of the order, it instead searches the run of each series for the time bounds,
// or takes only the run's first or last row (Source.KeepEnds), and gathers those rows (seek_runs.go).
//
// Scans also measure the times of the shards in overflowing slices, by which later scans prune them
// (shardtimes.go).
//
// A Morsel also reports what is known about its rows without decoding
// them (Times, Dictionary, Sorted), which lets the executor skip most work.
package colscan
