// Package cleanup decides which stored data is no longer needed, and has the leaders remove it
// through package leadertask. It has one type for each unit of data:
//
//   - Collector removes old versions of rows, and the entries of indexes that no table has.
//   - Shards measures and removes shards: those of a dropped storage, those without rows, and those
//     that its caller names.
//   - Slices removes whole slices of a table, for its retention period and for drop_chunks.
//
// An open transaction pins the timestamp at which it reads. Once it has written, it also pins the
// timestamp at which its first write was checked. Ten times a second, the Collector removes the
// versions that no pinned timestamp can see. Tables with a gc_ttl keep more, for transactions that
// read the past.
package cleanup
