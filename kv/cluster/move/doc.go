// Package move moves shards from one replication group to another, with their index entries and old
// versions, while clients use them. The manager drives each move, and decides which are needed.
// It also merges old shards, closes full ones and removes emptied ones (upkeep.go).
//
// # The protocol
//
//	   step      where     effect
//	1  record    etcd      the move is "copying"
//	2  begin     both      the groups record it too
//	3  copy      both      snapshots of the source's keys, and the later writes, go into the target's log
//	4  lock      etcd      an EXCLUSIVE lock waits for the table's writers, and holds up new ones
//	5  close     source    it refuses writes, and waits for the admitted and prepared ones
//	6  install   target    it gets the last writes and the shards' states, and can serve reads
//	7  switch    etcd      the shards get their new group; this is the commit point
//	8  announce  oracle    later timestamps come with that revision
//	9  activate  target    it takes writes; the lock is released
//	10 end       both      once the safepoint has passed step 9, the source deletes its copy
//
// Several moves of small shards may run at once, except for steps 1 and 2. Writers wait from step 4 to step 9. Readers never wait. A move that fails before step 7 is undone,
// and a later one is completed. Any manager can do either from the record alone (finish.go).
//
// # Invariants
//
//   - V1: at most one group takes writes to a shard. The source closes before the last copy, and opens
//     again only after etcd has recorded that the move is being undone.
//   - V2: when the target installs the shards, it has every version that the source has committed and
//     that a reader may need. It refuses the reads of the past that the source would refuse.
//   - V3: the target takes writes only after the announcement. A statement that does not know of the
//     switch therefore has a timestamp below all those writes, and the source's copy is right for it.
//   - V4: all nodes that read for a statement place the shards as its coordinator does
//     (read.Point.Placement), and no key range of a scan includes the other copy (replica.Moves).
//   - V5: the source's copy stays until no living coordinator has such a statement. Both groups then
//     raise their horizons, which refuses the statements of fenced coordinators.
//   - V6: no open transaction has row locks or writes in the table at the switch. The switch succeeds
//     only while the coordinator that took the table's lock is alive, and a closed shard grants no row locks.
//   - V7: a group applies each page once and in order, and begins no move that it has ended.
//   - V8: garbage collection leaves an incomplete copy alone, and scans all of an installed one.
//   - V9: nothing switches unless the copy has as many rows as the source (prove.go).
//
// # Why a table lock
//
// Row locks, reserved rows and staged writes belong to a group's leader, and a transaction's write
// buffers and locators name groups. Waiting for the writers is far simpler than carrying all of that
// over, and aborts none of them. The price is that a table which always has a long writing transaction
// cannot move. The rows do not depend on the lock, which a fenced coordinator loses at any moment.
//
// # What a copy costs the writers
//
// A queue can write more during its move than it holds, and the copy competes with it on every replica. So the
// source takes its snapshots in turn, and follows the writes to a shard only from its own snapshot on. Those
// writes wait in memory, where most of a queue's become garbage and are dropped (replica.Export). All pages
// are sorted, and the target ingests the large ones as files, past its memtables and mostly into the last
// level. While commits are delayed, the source also rests between pages, as long as it keeps up with the writes.
//
// # Why segments are not copied
//
// A segment has all shards of a slice group that are in one group, and the target may have its own for
// other partitions. So sealed rows travel as ordinary parts, and the target's sealer packs them again.
// The position lists of indexes stay behind too, and only their marks travel (package packedindex).
//
// # Why an interrupted copy starts again
//
// The snapshots and the later writes exist only in the memory of the source's leader. Another replica has
// collected other garbage, and its keys would not fit those that were sent.
//
// # Merging
//
// A merge replaces the shards of an aligned range of slices by one for each partition (schema.Tier). It
// takes the steps of a move, with several sources and new shard IDs. The manager reads the live rows and
// index entries, sorts them, and sends them to the target's group, which may be that of a source. There is
// no catching up: a merge gives up if a source has been written. V1 and V3 to V9 hold, and also:
//
//   - A1: in any view, the time ranges of a table's shards are equal or disjoint. No slice is created
//     inside a merged range; the range only records that the slice exists.
//   - A2: all commits of the sources are below the horizon and the table's gc_ttl, and the target carries
//     the newest of them. So both copies are right for every reader, although the target has no history.
//   - A3: the switch needs the same descriptor, the same shards in the range, and the same newest commits.
//   - A4: the ID of a source, in a locator or a forwarding entry, means the shard that covers its start
//     (cluster.View.CurrentShard). So entries in other shards need no rewriting.
//
// # Closing
//
// The first open shard of a slice checks its primary keys, and has a forwarding entry for each row of the
// later ones. The manager therefore closes all shards but the newest, with one write to etcd. Afterwards it
// reads the first and last key and time of each, and records them as its bounds. An insert or a lookup also
// searches the closed shards whose bounds admit its key.
//
//   - A5: a closed shard gets no new key. Shards close only while their manager holds the table's lock, after
//     all earlier commits have been applied. A key that a closed shard lacks therefore needs no lock.
//   - A6: the bounds apply only to reads at or above the timestamp at which they were read, and such reads know
//     of the closing. The sealer drops the forwarding entries once the horizon has passed that timestamp.
//
// The shards of a draft close at the request of the transaction that fills it (close_draft.go).
package move
