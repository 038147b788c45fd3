// Package seriesindex finds the series that have some labels and samples in a range of time. The gin
// index of prometheus.series knows no times, so it also returns every series that has ended long ago.
//
// The index exists only in a node's memory, and queries derive it from the tables. Queries whose ranges
// begin at similar times and have similar lengths share a window. A window has a dictionary, which maps
// labels to series and only grows, and a few immutable versions. A version belongs to one snapshot and
// one range of time, and has the first and the last sample of each series in that range.
//
// # Why it hides no sample
//
// Writers do not maintain the index, so no writer can forget to. Instead, each query asks the storage
// layer what has changed between a version's snapshot and its own, as the read of a continuous aggregate
// does. If anything has, the query derives a new version from the changed rows, or does without the index.
// That treats late samples, SQL and other nodes alike. TRUNCATE, restores and DDL change the Tables, and
// so lead to other windows. Deleted samples only leave series that are returned in vain.
//
// A version also knows whether the last sample of a series still exists, and its value. Such a proof spares
// lists of labels and plain instant selectors their scans. A change at its time or of the shards voids it.
//
// # When it is updated
//
// An update reads the samples of all series, which one query of a few series would not repay. Each query
// that does without the index therefore credits its window with the work that it could have saved, and the
// query that finds enough credit makes the update, or leaves it to the background if it is long. A selector
// with many series pays for it alone, and waits for it.
//
// An alert mostly comes alone, after one or more scrapes. A window that has had a query in the last minutes
// therefore follows the writes in the background (follow.go). That only moves the work: the next query still
// asks what has changed.
//
// Rejected: a table of series by day, or a time of last use in prometheus.series, which inserts through SQL
// and nodes of earlier releases would bypass; a cache of selectors, whose first use reads all ended series.
package seriesindex
