// Package rowstore owns the rows of a node's replicas. It decides where a version is written, answers
// lookups, hands out snapshots, collects garbage, and keeps all caches of rows in agreement. It knows
// neither Raft nor transactions: package replica tells it what has committed, and readers pass their
// barriers before they ask.
//
// # Writing
//
// A group has one writer. For each log entry it calls Lock, then Apply and Flush or the methods of
// replace.go, applies the batch, calls Publish under the group's mutex, and calls Unlock.
//
// The versions of a busy shard go to its journal instead of their own keys (package directory). Each
// replica decides that by itself. A shard leaves the directory before its keys change in any other way.
// The versions of a large transaction are sorted and ingested as files (bulk.go), past the journals
// (bypass.go). Those of a scheduled commit are stored before anybody may see them (withheld.go). The
// large pages of a move are ingested too (import.go).
//
// # Reading
//
// Lookup.Get asks these places in order, until one knows the answer:
//
//  1. The shard's greatest key, and those of the key's series (ends.go). They prove that a key is new, in
//     shards that were empty when they came into use.
//  2. The row cache (rowcache.go), which has rows that small transactions have changed or looked up.
//  3. The directory: its trees and Bloom filters. They replace the series and the row cache
//     for its shards.
//  4. The stored versions, and then the parts and their segments (package mvcc).
//
// A statement that fetches many rows of a large queue reads them concurrently (readahead.go). A leader
// that validates writes looks up only the rows that may have changed (recent.go).
//
// Scans read an mvcc.View, which joins the store, the directory and the ranges of deleted keys. The head of a
// shard is loaded from one, and gets all later writes through a tail (follow.go).
//
// # Garbage collection
//
// Trim raises the horizon and removes the garbage in the directory, which takes milliseconds. Collect
// removes the garbage in the store, which can take minutes. They run beside each other. If trimming had
// to wait, the directory would move its garbage to the store meanwhile, and a busy queue would never recover.
//
// The writer lists the keys that it overwrites. For each listed key, Collect removes the versions that a
// read at the horizon cannot see, and the tombstone if the row is deleted. That costs one seek for each key.
// If the list overflows or is lost in a restart, the affected shards are scanned once. After a restart, that
// scan skips the store's blocks whose versions are all older than the last collection. A shard with a corrupt
// block is retried after ten minutes.
//
// The keys of a table with a lower horizon, such as one with a gc_ttl, stay on the list until their history
// expires, so they may use only half of it. If they do not fit, their shard is scanned a few times in each
// such period.
//
// A removal survives a crash only if the writes before it survive too, so replaying the log never brings
// back a version that was removed.
//
// # Format
//
// Beside the keys of packages mvcc and directory, a group has two kinds that differ between replicas:
//
//	0x05                       the horizon, and the timestamp below which all garbage is collected,
//	                           2 × u64 LE
//	0x06   storage ID u32 BE   the timestamp below which reads of that storage may miss versions, u64 LE;
//	                           for storage 0, below which they may miss shards that have moved
//
// # Concurrency
//
// The order of locks is: the turns of the collector, Group.Lock, collector.forms, the group's mutex.
package rowstore
