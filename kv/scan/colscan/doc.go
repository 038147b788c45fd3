// Package colscan is the read.Source for rows that are stored column by column, in parts and in
// segments. It divides each unit into extents, by where the rows are stored (extents.go), and hands
// the extents that consist of row versions back to its caller's Versions.
//
// A scan reads a shard from its segment, and lays later changes over it: it leaves out the replaced
// rows and appends the new ones. There are two exceptions. A scan that needs row locators uses the
// segment only if they are row IDs. A scan for a prefix of the primary key reads the parts, unless
// that is one series (series.go).
//
// If the segment is a shard's only copy, the shard's versions and the transaction's own writes are the
// changes (patch.go). Otherwise, and for small shards, the scan compares the row keys of the segment and
// the shard (changes.go), provided that it sees the newest commit and has not written there. Either
// result is cached until the shard changes again.
//
// If a shard was sorted as a whole, a scan with Spec.Leads searches for the rows with those values
// instead of reading all rows (seek.go). In other shards and in parts it reads the lead column first,
// and leaves out the unwanted rows at both ends of each morsel. If it has integers, the bounds of its
// blocks rule out most rows of a segment before that (seek_blocks.go). In a large shard that the time
// bounds cut, a scan skips rows by the minima and maxima of the time column (seek_time.go). If time
// is the second column of the order, it instead searches the run of each series for the time bounds,
// or takes only the run's first or last row (Source.KeepEnds), and gathers those rows (seek_runs.go).
//
// The few rows that one series has in each of several shards share a morsel (series_join.go).
//
// A scan for some series reads a changed shard as its segment plus its head, if it has one (heads.go). It
// searches the head's runs like segments, and copies recent rows and scattered series (heads_pick.go).
//
// A Morsel also reports what is known about its rows without decoding
// them (Times, Dictionary, Sorted), which lets the executor skip most work.
package colscan
