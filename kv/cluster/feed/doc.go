// Package feed delivers committed changes to consumers, in whole transactions and in commit order.
//
// # Records
//
// A transaction that changes a published table also writes records of those changes (txn.Txn.AddRecord).
// Their content belongs to server/protocol/pgoutput. All records of a transaction go to one of its groups, which is
// also its anchor. They are staged, rolled back and committed like rows, and stored under the commit timestamp
// (kv/replication/replica/feed.go). They stay in that group when shards move.
//
// A Reader takes a timestamp, passes the read barrier of every group, and merges their records up to it.
// One unavailable group therefore pauses all feeds.
//
// # Positions
//
// A position, which clients know as an LSN, is a timestamp. A commit of n changes reserves n + 3 timestamps.
// They stand for its beginning, its changes, its commit message and its end, which is the commit timestamp.
// Each change needs a position of its own, because Debezium skips repeated ones after a restart.
//
// Many consumers confirm a message's position plus its length. So the last record of a transaction is empty, and
// counts as more changes than its longest message has bytes. Such a sum then stays below the next commit.
//
// # Slots
//
// A slot is the etcd key /slot/<name>, whose value is a Slot as JSON. Leaders delete the records at or below the
// positions of all slots. They take a timestamp, read the slots, and delete nothing above that timestamp. A new
// slot is stored before it takes its snapshot, so either a leader sees it, or its snapshot is later.
//
// # Invariants
//
//   - F1: a record exists exactly if its transaction has committed, on every replica, until it is trimmed.
//   - F2: a slot's snapshot at S, with the records in (S, R], equals the table at R. The exception is
//     dropped slices. That snapshot shows the expired rows that await removal, because a record may refer to them.
//   - F3: the same position always yields the same records. A position inside a transaction yields all of it.
//   - F4: a Reader gets every record or an error. A group compares the Reader's position with the bound of its
//     trimming, in the snapshot from which it reads.
//   - F5: a slot holds back no horizon, lock or Raft log. It takes only disk space, and that is bounded.
//
// # Why transactions record their own changes
//
// If a feed scanned the versions, a slow consumer would hold back garbage collection and packing, on which queues
// depend. The Raft logs of all groups share files that every start reads, and a replica made from a snapshot has
// no old entries. Write sets lack the old values and the order across groups.
package feed
