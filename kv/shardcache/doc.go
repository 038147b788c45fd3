// Package shardcache keeps whole shards of busy regular tables in memory, rows and index entries
// alike. A queue looks each row up several times in a statement, and deletes rows as fast as it
// adds them. In Pebble each lookup searches several files, and each scan steps over the deleted
// keys. In a cached shard a lookup is one search of a B-tree, and deleted keys disappear within a
// fraction of a second.
//
// The cache is only a copy. Every write still goes to the data store, so a shard can be dropped
// from the cache at any moment, and readers then continue in the store.
//
// # What a cached shard holds
//
// A Shard has the newest version of every live key, and the versions that were superseded very
// recently. Its floor is the timestamp up to which superseded versions and tombstones have been
// trimmed. It answers reads at or above the floor, including the answer that a key does not exist.
// Older reads use the store. So an old snapshot costs no memory here, and does not slow other readers.
//
// For scans that filter index entries by their last value, leaves also keep those values (tails.go).
//
// Shards whose rows may be stored in parts (package mvcc) are never cached.
//
// # Which shards are cached
//
// Readers report the work that they do in the store for shards that could be cached. When that
// work equals roughly the cost of reading the whole shard, the Cache asks its owner to load the
// shard. A table that is rarely used is therefore never loaded, and loads take at most a constant
// share of the time.
//
// All cached shards together may hold a quarter of the node's cache size. Go's garbage collector
// needs as much again, so twice their size is taken from the block cache. If the limit is exceeded,
// idle shards are dropped first, and then the shard that has grown. A shard that nobody has read for
// ten minutes is dropped too.
//
// # Invariants
//
//   - C1: the applier passes every version that it writes to a cached shard to Put, before the
//     commit is published. It drops the shard before it removes or replaces keys in any other way.
//   - C2: a read at or above the floor, after the read barrier, returns what the store would.
//
// # Concurrency
//
// All methods are safe for concurrent use. Keys and values that are returned never change.
package shardcache
