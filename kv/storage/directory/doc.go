// Package directory stores the recent commits of busy shards as pages, and finds their rows in memory.
//
// A queue writes seven versions of each message and its index entry, and all of them are soon
// garbage. Under their own keys, Pebble would sort, flush, compact and delete each one. So a busy
// shard has a journal instead: each log entry appends one page with all its versions. Pages are
// read only to rebuild the directory, which is a pair of B+trees for each shard. Readers use those trees.
//
// # Where a version is
//
// A version is journaled if a page has it, and stored if it is under its own key (package mvcc).
// Memory has all journaled versions that a reader may need, and copies of stored ones. A shard is
// complete if memory has the newest version of every live key. Readers at or above its floor then
// never look at the store. All other readers merge memory with the stored versions.
//
// A long row keeps only its first bytes in memory. The rest is its body, which has a key of its own
// beside the page. An update that changes only the first bytes refers to the same body.
//
// # Maintenance
//
//   - Trimming removes the versions that are garbage at the horizon, and their stored copies (trim.go).
//     If an old snapshot holds the horizon back, they are stored after a while instead (history.go).
//     A large shard leaves the stored copies of its rows to the next sweep (deferred.go).
//   - A sweep visits all keys of a shard, and then deletes the oldest pages (sweep.go). The cleaner
//     copies the live versions of those pages forward. Settling stores them, and eviction also
//     removes them from memory.
//   - Loading copies the stored rows into memory, which makes the shard complete (load.go).
//     A shard that does not fit gets a Bloom filter of its stored keys instead (filter.go), and loads
//     only the ranges of its index entries that are read most (ranges.go).
//
// policy.go decides which shards enter the directory, and when each of these runs:
//
//   - A shard is often written or searched by key: it enters the directory, if its table has a
//     primary key and the shard has no parts. A node admits 1,024 shards.
//   - A commit changes many rows of slices, as a consumer does in a queue that is sliced by its due time: those
//     slices enter just before it is applied, and small ones are loaded at once (consumed.go). Empty
//     slices, and then idle ones, leave to make room for newer ones.
//   - Searching the store has cost about as much as reading the whole shard: its stored rows are
//     loaded into memory, if they fit. From then on, current reads do not search the store.
//   - The rows do not fit, and searches for missing keys have cost about as much as reading the
//     shard: it gets a Bloom filter of its stored keys, with 4 to 16 bits for each and room for
//     growth. Checking a new key then needs no search. The filter is built again when new and
//     deleted keys have worn it out. All filters take at most a third of the directory.
//   - The rows do not fit, and two scans of an index have begun at the same key: the next entries are
//     loaded, and more whenever a scan runs past them. The leases of a large queue then read their
//     entries from memory. A range that has not been read for ten seconds is forgotten.
//   - A row of 1 KiB or more is written: only its first 128 bytes stay in memory. The rest gets a
//     key of its own, which an update of the first bytes does not write again. A statement that
//     needs only those bytes does not read it.
//   - The journal has grown to about four times the size of its rows: the live versions of the
//     oldest pages are copied forward, and those pages are deleted.
//   - An old snapshot needs versions that have been replaced: they stay in memory for up to 30
//     seconds, and then get their own keys. That happens sooner if memory is short or they slow
//     readers down.
//   - The shard has not been written for a minute, or VACUUM FULL runs: it settles: its versions
//     get their own keys, and its pages are deleted. With long rows, it settles by itself only
//     after ten minutes without any use.
//   - A transaction is too large for memory: the shard leaves the directory until that has been
//     applied, and keeps only its filters (bypass.go).
//   - The shard has not been used for ten minutes: it leaves the directory.
//   - The directory has used seven eighths of its memory: a large shard, preferably an unused one,
//     settles and frees its memory. Its newest versions stay if they are about to be collected. At
//     the limit, writers have to help with that.
//
// # Followers
//
// Keeping the trees takes half of a follower's time, and a queue's readers can use its leader. So the leader of a queue sends
// checkpoints through the log. A checkpoint names a timestamp, the cut, and lists the versions at or
// below it that are still live (checkpoint.go). A follower stores those, and deletes the pages that have
// no version above the cut (follow.go). Its shard is append-only: it has no trees, and gets no maintenance.
//
// The follower rebuilds the trees when it is elected or read, and whenever it cannot go on without
// them (appendonly.go). An append-only shard looks like any other in the store.
//
// A follower also keeps its trees, or rebuilds them, in these cases:
//
//   - The shard does not fit in the leader's memory, or most of its bytes are in rows of 1 KiB or
//     more.
//   - More than 8 MiB of rows outlive the rest of the queue, or an old snapshot holds garbage
//     collection back.
//   - Transactions across groups write the shard. Their commits can arrive out of order.
//   - The node's append-only journals would exceed 384 MiB together. That bounds the delay of a
//     failover. The limits are lower with a cache below 128 MiB.
//   - The shard is written so little that no checkpoint has come for a minute.
//
// If the shard does not fit in its memory, the leader instead names the stored versions that have been
// replaced, so that followers can delete them without a search (predecessors.go).
//
// # Format 1
//
// A page's key is keys.KindPage, the shard, and its position, u64 BE. Positions count the bytes of
// all earlier pages and bodies. A body's key is keys.KindBody, the shard, the position of its page,
// and its number in that page, u32 BE. Position 0 is the marker of an unfinished replay (open.go).
//
// A shard with pages also has a record, whose key is the kind 'r' and the shard. Its value is a position
// above those of all pages, u64 BE.
//
// A page is the byte 1, followed by versions:
//
//	bytes    field
//	1        1: an index entry, 2: it replaces no value, 4: it has a body, 8: a timestamp follows
//	0 or 8   the commit timestamp, u64 LE; otherwise that of the previous version
//	uvarint  the length of the key
//	uvarint  the length of the value; 0 for a tombstone
//	…        the row key or the entry's key, and the value
//
// A value with a body ends with the body's position and number, as in its key, and its length, u32 BE.
//
// # Invariants
//
//   - J1: the versions of a key in memory are its newest ones. A commit that arrives below a stored
//     version of its key takes the shard out of the directory first.
//   - J2: while a shard has pages, all its writes go to pages. If a page has a version, that page or
//     a later one has each newer version of the key. Pages are deleted oldest first, so replaying
//     them never brings back a deleted row.
//   - J3: the store changes before memory does. A reader takes its iterators while it holds the
//     shard's lock, and replaces those that are older than the shard's last change.
//   - J4: a tombstone leaves memory only when it is stored, or all stored versions below it are deleted.
//   - J5: a snapshot reads the shards of the directory from the live store. It therefore holds back
//     their garbage collection, and gets a snapshot of the store when one of them leaves.
//   - J6: a shard in the directory has no parts, and no marks of package packedindex.
//   - J7: a shard's filter has each key with a stored version. A key enters it before it leaves memory.
//   - J8: a write is an insert only if its key has no value. Deleting such a version while it is still
//     in memory therefore needs no search in the store.
//   - J9: an append-only shard gets its commits in the order of their timestamps, so J2 holds without a
//     look at memory. It deletes pages only after it has applied all pieces of one checkpoint.
//   - J10: a deferred deletion is carried out before any page of the versions that made the garbage is deleted.
//     Until then the replica does not count that garbage as collected, so a replay finds it again.
//   - J11: memory has the newest version of every live key in a loaded range. An eviction ends the range at the
//     evicted key. A load leaves out the keys that have been deleted or evicted since it began.
//   - J12: a stored version is deleted without a search only if all older ones have been collected, and the
//     store has no copy of the version that has replaced it.
//
// # Concurrency
//
// Whoever changes a shard holds the lock of its group's Journal, and may read the shard without
// another lock. A reader takes that lock only to rebuild an append-only shard. The order of locks is
// Journal, Directory, Shard. Keys and values that are returned from memory never change.
package directory
