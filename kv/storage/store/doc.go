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
//     describes such an error. A damaged manifest fails Open, and leaves all files as they are.
//     Damage to its end looks like a crash, so only the Raft log can reveal it; see Options.KeepsFiles.
//
// # Concurrency
//
// A Store is safe for concurrent use. A Batch or an Iterator is used by one goroutine at a time.
// Close all iterators and snapshots before the Store, or Close fails.
//
// # The caches of a node
//
// Budgets lists all that takes memory out of the store's cache (--cache), with its limit. Each cache says
// in its own comment what invalidates an entry. A few small ones have a fixed number of entries instead.
//
// # What the caches gain
//
// Each figure is a node's CPU time with the cache disabled in the source, divided by that of an
// unchanged node, on the most favourable of the workloads tried. The two nodes take turns at equal
// batches of prepared statements, from one or four connections. The figures are medians of three
// rounds of at most ten seconds, which can differ by a third. So a figure of 1.1 or 1.2 does not
// prove a gain. A cache whose figure is below 1.15 is not worth its code.
// The cycle is that of the queue benchmark in docs/benchmarks-queues.md.
//
//   - Changes of segments: 5.6 with the default cache. Sum 500,000 packed rows, of which 1 % have
//     been updated.
//   - Key summaries: 6 with a cache of 512 MiB. Find one of 100,000 rows in 278 slices by
//     its random ID.
//   - Written rows: 4.9 with a cache of 512 MiB. Update one of 200,000 joined rows, and read the
//     continuous aggregate.
//   - Gaps: 2.7 with a cache of 32 MiB. The cycle, with 200,000 messages in one bucket.
//   - Gaps of tombstones (mvcc/deleted.go): 4.7 with a cache of 16 MiB. After a restart, read the first
//     message of a queue whose gc_ttl keeps 100,000 deleted ones.
//   - Sorted rows: 2.6 with the default cache. Insert a row for each of 100 series, and read the last
//     hour of one.
//   - Greatest keys: 2.6 with a cache of 512 MiB. Insert 1,000 rows with the key (host, time).
//   - A shard's greatest key (top in rowstore): 1.3 with a cache of 512 MiB. Insert 10,000 rows with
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
//   - Consumed entries of lists (packedindex/consumed.go): 9 with a cache of 1 GiB. The cycle, with
//     200,000 packed messages that are sliced by due time.
package store
