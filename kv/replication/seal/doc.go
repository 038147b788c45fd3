// Package seal rewrites idle shards in the background, so that they take less space and are faster
// to scan. Each node has one Sealer, which works on the groups that the node leads. It never changes
// which rows a transaction sees. All replicas receive what it writes (replica.Local), so scans are as
// fast after a failover as before. ARCHITECTURE.md defines the terms shard, part and segment.
//
// # Packing
//
// The sealer repacks the parts and row versions of an idle shard into new parts (pack.go). It waits
// until no transaction reads the table below the shard's newest commit. It does not wait for the shard to
// become idle if a load of rows with a primary key has moved on to the next slice (follow.go). It
// then packs after 50 ms, usually before the versions leave Pebble's memtable. A shard in the current
// slice of a table with partition_stripe must be idle for 90 seconds unless it is full, because it pauses
// between the readings of its series.
//
// In a sorted table without a primary key, the sealer also packs the older rows of a shard that is
// still being written (hot.go). It takes the row IDs after the last packed part, up to the first row
// that has a commit above the horizon. A replica.Fence ensures that no write to these rows is lost.
// The parts keep the order of the row IDs, so they are clustered by arrival, not sorted by series.
// This happens after every 2,048 small writes. Scans for some series read such a shard from its head (package head).
//
// Rows with a primary key are packed only in time-partitioned tables, because the rows of other
// tables change too often. Shards that hold forwarding entries (uniqueness shards and full shards)
// are not repacked once the first such entry has arrived, until they are closed (package move).
//
// A draft is packed at the request of the transaction that fills it (draft.go). Nobody else reads
// it, so that does not wait for the horizon. It gets its segments after the commit.
//
// # Segments
//
// The sealer also copies idle shards into segments (write.go), one segment for up to 96 slices. In a
// segment, a shard's rows are sorted by the table's order_by columns, or else by row key. New shards
// are added to the existing segment. When much of a segment has been changed or dropped, the sealer
// copies the changed shards again and keeps the others.
//
// A table can get a new order while it has rows, for example from an index. The sealer then sorts
// each of its segments again (sort.go), one at a time. A segment's header records its order, so
// scans are correct while segments of both orders exist.
//
// A slice group with few rows in few slices gets no segment. A regular table that is larger than the cache gets one only
// after it has been scanned, and the slices of a queue are left alone until their time has come (wait.go).
//
// Sorting a shard uses an eighth of the cache, at most 96 MiB. A larger shard is sorted in several
// passes, which needs about 60 bytes for each of its rows. If that does not fit, or the shard would
// need more than 16 passes, it is sorted in separate runs. Queries for one series then read the
// whole shard.
//
// The sealer also stores a summary of each key and index of an idle shard (summarize.go).
//
// # Releasing
//
// Once no transaction reads below a shard's newest commit, the sealer replaces the shard's parts
// with sealed parts, which only point into the segment (release.go). From then on the segment is
// the only copy of the rows. Code that reads parts follows the pointers, and versions override
// sealed parts like any others. Before such a shard is copied again, its rows get ordinary parts
// back (unseal), which waits until enough rows have changed (repay.go).
// Shards that keep their versions store them in addition to the segment.
//
// A released shard that has been idle for a minute gets position lists in place of its index entries
// (lists.go, package packedindex). So does a new index, at once. A shard that has lost its list is copied
// into its segment without waiting for other shards, because searches read all its rows until then.
//
// When the sealer has released a quarter of a table and has no more work, it asks the store to
// compact the freed key range.
//
// # Why the output is replicated
//
// If only the leader sealed its rows, followers would need twice the space. If each follower sealed
// its own, it would need the catalog and the same CPU time. The price is that idle rows cross the
// network a second time, compressed. A group with one replica writes the output directly.
//
// Groups from a release that did not replicate sealing are an exception, because their replicas
// already differ. Their leader seals only its own replica. The exception ends if the group ever
// shrinks to one replica, because all later replicas are copies of that one.
//
// # The cost of deleted keys
//
// Pebble sorts all of a memtable's range deletions again after each new one, so one deletion for
// each packed shard would take quadratic time. One range deletion therefore covers up to 256
// neighbouring small shards. Scans step through deleted keys as long as those are in the memtable,
// so the leader flushes its store after it has packed 8,192 keys of shards that are being written.
package seal
