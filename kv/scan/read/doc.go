// Package read is the contract between the code that scans tables and its callers. A Spec says what
// to read. A Scan divides that work among Readers, and a Reader returns Morsels, whose columns are
// decoded on demand.
//
// On the node that stores the rows, a scan is divided into Units, and a Source reads them. Each way
// of reading is one Source.
//
// Package txn opens scans. The implementations are kv/scan/colscan, and localscan and remotescan in kv/txn/internal.
//
// # Sources
//
// A scan first leaves out the shards that its times and keys exclude. It then reads from these
// sources:
//
//   - Another node (remotescan/scan.go): that node leads the shard's group. It chooses among the
//     sources below.
//   - Inverted index (localscan/source_index.go, cursor_terms.go): the plan uses a gin index.
//   - Covering index (localscan/source_covering.go): the plan uses an index whose entries have all
//     wanted columns.
//   - Index (localscan/source_index.go): the plan uses any other index. Each entry's row is looked
//     up. All rows are read instead if the entries name more than a hundredth of them, or more than
//     one in 2,400 of a regular table with current segments and an index on plain columns. That
//     does not happen if the scan needs the index's order or finds fewer than 256 entries.
//     In a packed shard, the entries of both kinds of index scan may come from a position list (package packedindex).
//   - One key (localscan/scan_row.go, key.go): the whole primary key is given, and the row cannot
//     be in a part. The lookup needs no snapshot of the store.
//   - A list of keys (localscan/source_keys.go): there are at most 256 whole keys or a list of ctid
//     values, or looking the keys up costs less than reading all rows.
//   - Ranges of keys (localscan/ranges.go, units_keys.go): seeking each range in the shards that
//     may have it costs less than reading all rows.
//   - Merge (localscan/source_merge.go, cursor_merge.go, cursor_packed.go): the rows are wanted in
//     the order of the primary key or of an index.
//   - Segment (colscan/extents.go, patch.go, changes.go): the shard is in a segment, and the scan
//     does not restrict the key. Later changes are laid over the segment. If that is only a copy,
//     or the shard has under 1,024 rows, the transaction must see its newest commit and must not
//     have written it.
//   - Parts (colscan/parts.go): the shard has parts and no usable segment, or the scan has a prefix
//     of the primary key.
//   - Versions (localscan/source_versions.go): all other rows. kv/storage/mvcc merges the store, the
//     directory and the transaction's own writes.
//
// Callers see only the interfaces of this package, and no source can see a transaction. A read from
// another node and a lookup of one key each implement Scan. Every other scan is divided into units,
// which a Source reads. To add a way of reading, write a Source and give it a case in newSource
// (localscan/scan.go). kv/txn/testdata/paths records which source serves each kind of scan.
//
// # Shortcuts
//
// Scans and the operators above them save work in these ways:
//
//   - A lookup by primary key waits only for commits of that key, and may be answered from the
//     group's row cache.
//   - In a shard that is being written, a scan skips parts by their times and copies out only the
//     rows of the wanted series.
//   - A packed shard that has changed is still read from its segment, without the replaced rows and
//     followed by the new ones.
//   - If a whole morsel is within the time bounds, or within one time_bucket, its time column is
//     not decoded.
//   - Floats that are only summed are added in their stored integer form.
//   - A scan that is too small to repay starting workers runs on one goroutine.
//   - Under ORDER BY the time column, the scan returns one scan window at a time and each is sorted
//     separately, so LIMIT ends the scan early. The windows of one series grow to what the LIMIT
//     still needs, and its rows from several shards of a segment share a morsel. Within a wide slice, the scan skips the times
//     beyond a row that the sort has refused. Under other orders with LIMIT, only rows that can
//     still be among the first are decoded in full.
//   - An index scan tests conditions on later keys against the encoded entries, and seeks past long
//     runs of failing entries that agree in their leading keys (a skip scan). Below SKIP LOCKED, it
//     also leaves out the rows that are locked in its leader's lock table.
package read
