// Package sortcache keeps sorted copies of the rows of shards that are still being written.
//
// Each insert leaves a part with a few rows of many series, and a shard is sorted only once it is idle.
// A query for some series would have to open thousands of parts. So a scan that meets many parts asks
// for their shard (Cache.Want), and the sealer copies its rows into runs. A Run is a segment in memory: it
// has the rows of one range of row IDs, sorted by the table's order, in compressed chunks. Scans search
// the runs as they search segments, and read only the newer rows from the store.
//
// The sealer adds a run about once a second, and sooner if scans keep opening small parts (Cache.Urgent).
// A new run takes in the runs before it that are not much larger, up to the sorter's memory. A
// shard therefore has few runs, and each row is sorted a few times.
//
// # Why a run is right
//
// Each run has a copies.Watch that covers it and all runs before it. A scan uses the runs up to the
// last one whose watch is intact and no newer than its timestamp. An update, a delete or a late insert
// among the rows breaks the watch before it commits. Packing and garbage collection do not, because they
// change no row that a reader sees.
//
// # Why the runs are not stored
//
// The rows of a part are in the order of their IDs, and there are at most 4,096. Sorted parts would need
// new IDs, to which locks, index entries and change feeds refer, or a second format. They would also pass
// through the log once for each merge. The price of a cache is its memory, and that the first queries
// after a restart or a change of leader read the parts.
package sortcache
