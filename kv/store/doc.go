// Package store wraps Pebble and is the only package that imports it. A node has one store, which
// holds the state of all groups (package keys). Keys are ordered by their prefixes, and then by
// version, newest first. The store has no write-ahead log: a crash keeps a prefix of the applied
// batches, and the Raft log has the rest.
//
// # Invariants
//
//   - S1: every key and bound passed to the store ends with one of the suffixes that package
//     keys defines. Pebble panics otherwise.
//   - S2: a batch is applied atomically, even across a crash. If a batch of the store survives a
//     crash, so do all batches applied before it.
//   - S3: everything that an iterator with IterOptions.OnlyReadGuaranteedDurable sees survives a
//     crash.
//   - S4: after a failed write to the manifest, or a failed background write, the store
//     accepts no more writes. It calls OnFatal once, and every later Apply returns the error. A
//     failed fsync is never retried. A disk operation that takes more than 30 s counts as failed.
//     The process may go on after OnFatal; see Options.Park.
//   - S5: corruption in the store fails only the reads that need the corrupt bytes, and Damage
//     describes such an error.
//
// # Concurrency
//
// A Store is safe for concurrent use. A Batch or an Iterator is used by one goroutine at a time.
// Close all iterators and snapshots before the Store, or Close fails.
//
// # The caches of a node
//
// The layers above size their caches as fractions of the store's cache (--cache). Each item says
// what a cache holds, its bound, and what invalidates an entry.
//
//   - Blocks (kv/store): blocks of Pebble's files. Bound: what the memtables, the next five, the
//     metadata of idle shards and the buffers for sorting leave. Invalidation: none, because the
//     files never change.
//   - Directory (kv/directory): rows and index entries of busy shards, and filters of their stored
//     keys. Bound: 1/2; less if the cache is below 64 MiB, down to 1/4 at 32 MiB. Invalidation:
//     none, because every commit updates it.
//   - Row files (kv/internal/rowfile): on disk, the newest versions of rows that have left the
//     directory; in memory, where they are. Bound: 1/5 in memory, and 16 times the cache on disk,
//     for at most 128 shards with 7,000,000 rows each. Invalidation: the row gets another version.
//   - Rows (kv/replica/newest.go): the newest versions of recently used rows of up to 1 KiB, in
//     shards outside the directory. Bound: 1/256 for each group. Invalidation: a commit of the row
//     replaces or removes it.
//   - Segment columns (kv/segment/cache.go): decoded headers and columns, for lookups of single
//     rows and series. Bound: 1/16, at most 512 MiB. Invalidation: the segment gets a new header,
//     and the stored column differs. A scan compares a header with the store only if some header
//     has been written since.
//   - Segment changes (kv/internal/colscan/changes.go): the difference between a segment and its
//     shards. Bound: 1/8, at most 64 MiB. Invalidation: the shard has another commit.
//   - Key summaries (kv/segment/cache_summaries.go): decoded copies of the stored ones. Bound: 1/32.
//     Invalidation: the shard has another commit.
//   - Greatest keys (kv/replica/ends.go): the last eight keys of each series, so that an insert can
//     skip the search for a duplicate. Bound: in each group, one series for each 16 KiB of the
//     cache, and at least 16,384. Invalidation: commits update it. It starts again when it is full.
//   - Written rows (kv/replica/rowlog.go): the keys of the last rows written to tables that
//     continuous aggregates join. Bound: 1/128 for each group, at most 4 MiB. Invalidation: none.
//     Older changes are found by scanning the versions.
//   - Gaps (kv/mvcc/gaps.go): ranges of deleted keys that scans can jump over. Bound: 1,024 ranges.
//     Invalidation: a write into the range cuts it.
//   - Term counts (kv/internal/localscan/term_counts.go): how many entries the terms of gin indexes
//     have, for choosing a source. Bound: 8,192 terms. Invalidation: the shard has another commit.
//   - Own writes (kv/internal/writebuf/cache.go): staged writes that a large transaction's scan has
//     read back. Bound: 1/8 for all scans, and 32 MiB for each. Invalidation: the scan ends.
//   - Log entries (kv/raftlog/cache.go): the newest entries of each Raft log. Bound: 16 MiB.
//     Invalidation: a new leader overwrites the entry.
//
// # Why each cache stays
//
// A cache stays only if it saves 5 % on some workload. Each figure is a node's CPU time with the
// cache disabled in the source, divided by that of an unchanged node, on the most favourable of the
// workloads tried. The two nodes take turns at equal batches of prepared statements, from one or
// four connections. The figures are medians of three rounds of at most ten seconds, which can
// differ by a third. The cycle is that of the queue benchmark in docs/benchmarks.md.
//
//   - Written rows: 4.9 with a cache of 512 MiB. Update one of 200,000 joined rows, and read the
//     continuous aggregate.
//   - Gaps: 2.7 with a cache of 32 MiB. The cycle, with 200,000 messages in one bucket.
//   - Gaps of tombstones (mvcc/deleted.go): 1.1 with a cache of 1 GiB. The same, sliced by due time
//     and packed.
//   - Greatest keys: 2.6 with a cache of 512 MiB. Insert 1,000 rows with the key (host, time).
//   - A shard's greatest key (top in replica): 1.2 with a cache of 128 MiB. Insert 10,000 rows with
//     the key (time, host name).
//   - Last values of index entries (directory/tails.go): 1.9 with a cache of 1 GiB. Lease the 10
//     due rows in a range of 3,000 keys.
//   - Segment columns: 1.7 with a cache of 512 MiB. Read one of 200,000 packed rows by key.
//   - Rows: 1.6 with a cache of 64 MiB. Read the same 400 of 500,000 rows by key.
//   - Bloom filters: 1.4 with a cache of 64 MiB. Insert 100 random keys among 500,000.
//   - Term counts: 1.4 with a cache of 512 MiB. Find one of 50,000 rows by two labels.
//   - Own writes: 1.4 with a cache of 256 MiB. Insert 30 MB into 700 slices, and read it in time
//     order before a rollback.
//   - Log entries: 1.3 with a cache of 512 MiB. Insert one row.
//   - Found versions (directory/found.go): 1.3 with a cache of 32 MiB. The cycle, with 400,000
//     messages.
//   - Row files: 1.1 with a cache of 64 MiB. The cycle, with 1,000,000 messages.
//   - Hashes of long rows (directory/fingerprint.go): 1.1 with a cache of 64 MiB. Lease 100 of
//     25,000 messages of 4 kB.
package store
