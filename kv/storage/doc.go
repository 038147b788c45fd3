// Package storage is the folder of the stored forms of a node's rows.
//
// The code in this folder may touch Pebble, never Raft.
//
//   - store: the wrapper of Pebble.
//   - directory: the journals of busy shards, and the trees in memory that find their rows.
//   - segment: segments of compressed columns, and the summaries of keys.
//   - mvcc: row encoding, write sets, versions, parts, and scans at a timestamp.
//   - keysort: sorts the keys of large commits and index builds, which are then ingested as files.
//   - rowstore: owns the rows of all replicas: writes, lookups, snapshots, garbage collection and
//     their caches.
//   - copies: decides whether a segment, a position list, a summary or a head of a shard is
//     current.
//   - rowsort: sorts rows into the order in which they are stored.
//   - layout: computes the slice and partition of a row, and the shard that checks its key.
//   - indexkey: encodes index entries, and decides which shard stores each.
//   - writeindex: the index in which a long transaction searches its own writes.
//   - rowlock, txnid: a leader's table of row locks, and the IDs of their owners.
package storage
