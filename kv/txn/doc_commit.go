package txn

// This file has the failure cases and the invariants of the protocol in docs/commit-protocol.md. R
// is a read timestamp, and C a commit timestamp.
//
// # Concurrent and large commits
//
// Transactions that reach step 4 of a one-phase commit together share one call to the oracle and
// one log entry. A busy group waits up to 2 ms for more (replica/commit_delay.go), and
// sends its slower follower several entries at once (replica/spare.go). Rows with generated row IDs
// cannot conflict, so they need no locks or validation.
//
// A large transaction first stages its writes in the log, in entries of up to 1 MiB. The commit
// entry then only says how many such entries there are. With more than four, it takes two phases
// and is resolved in steps (replica/steps.go), between which other transactions commit. It is
// usually scheduled too, so that readers do not wait for those steps (scheduled.go).
//
// # Locks without writes
//
// A prepare record preserves only the locks of written keys. The others end with their leader's
// term. The coordinator therefore sends the groups and terms of these locks with Decide. After the
// anchor has taken C, it asks each of those leaders to confirm that the term has not ended
// (liveness.Confirm). The locks were then still held at C. If a confirmation fails or takes more
// than 2 seconds, the commit fails with ErrLocksLost. A transaction with DDL has its commit point
// in etcd, so its coordinator confirms the locks itself, just before that write.
//
// A participant whose prepare record has taken over all the transaction's locks says so in its answer.
// It is then neither asked to confirm its term nor to unlock.
//
// A transaction without writes has no anchor, so its coordinator confirms the row locks itself. A
// group whose only voter is on the coordinator's node is checked locally.
//
// # Cleaning up after a fenced coordinator
//
// Each leader's sweeper runs every two seconds, and at once when a coordinator is fenced. It
// releases the locks and staged writes of fenced coordinators' transactions. It aborts their
// prepared transactions through the anchor, unless etcd has a decision for them. The manager
// removes their table locks, drafts and temporary tables.
//
// # Failures
//
// A lost answer. If the leader changes while an entry is in the log, the request returns
// ErrUnknown. The same happens if the connection to the leader breaks. The coordinator repeats the
// request for up to 10 seconds to learn the outcome. A refusal of the repeated request proves
// nothing, because the first copy may still arrive. The coordinator then asks the group to record
// an abort, and the first decision in the log stands.
//
// The coordinator reports a failure only when the failure is certain, and otherwise an unknown
// outcome. In a cluster, such a transaction keeps its locks and its snapshot while the coordinator
// tries to settle it in the background, for up to two minutes.
//
// A refusal from a deposed leader. An earlier attempt of the same transaction may have succeeded at
// the new leader. A leader therefore confirms its leadership before it refuses a request.
//
// A lost release. A live coordinator's request to unlock or resolve may never arrive. If a
// transaction holds something in a group during two consecutive sweeps, the sweeper asks its
// coordinator whether it has ended, and cleans up if so. The sweeper also resolves decided
// transactions that a participant has not heard about.
//
// A late request. Outcome records are kept for two minutes after a one-phase commit and one hour
// after a two-phase commit, or less if a group has more than 65,536 of either. When a group drops
// records, it raises a replicated timestamp called the floor. Each request carries the timestamp of
// its first attempt. A request below the floor that finds no record gets ErrExpired, which means
// that the outcome is unknown. Without the floor, a delayed duplicate could commit a transaction a
// second time. For the same reason, every participant stores an outcome record when it resolves a
// commit.
//
// Below the floor, Status answers "aborted" if the anchor has neither an outcome record nor a
// prepare record. That is safe because the record of a commit is kept until every participant has
// resolved it.
//
// # Invariants
//
// Comments and tests in kv/ cite these by number. The oracle's invariants T1 to T3 are in
// kv/replication/tso/doc.go, and the coordinator's X1 to X7 are in doc.go.
//
//   - I1: The effects of a log entry, including its applied index, are one batch in the data store.
//   - I2: As an exception to I1, journal pages and the versions of a large transaction or of a move
//     may be written in earlier batches. Those versions may also be ingested as sorted files. Such files
//     can survive a crash that earlier entries do not. The read barrier hides them until the entry
//     is published, and applying the entry again writes the same data.
//   - I3: A transaction has one outcome, the first decision in the log, and it never changes. C is
//     taken after the transaction holds all its locks and is marked as deciding. A booked C is
//     passed by the oracle only after that.
//   - I4: An entry takes effect only in the term in which the leader evaluated it.
//   - I5: A group's state is a function of its log. Applying an entry does not depend on a clock,
//     randomness, map order or the leader's memory.
//   - I6: No update is lost. If a transaction changes a key that it read at R and commits at C, no
//     other transaction commits a write to that key between R and C.
//   - I7: No two prepare records hold a lock on the same key.
//   - I8: A lock is released by the request that took it, or with the prepare record that it
//     protects. It is never released by transaction ID.
//   - I9: Replicas of a group at the same applied index hold the same data above their horizons.
//   - I10: A read or a check below the horizon is refused, starting before any version is removed.
//   - I11: If a row of a shard was committed at C, every timestamp above C comes with a metadata
//     revision that contains the shard.
//   - I12: While a leader serves, its lock table covers every prepare record.
//   - I13: A read at R returns, for each key, exactly the newest version with C ≤ R. A locking read
//     (doc_statements.go) whose lock is lost may return an earlier one, which was current during
//     its statement.
//   - I14: The writes of an acknowledged commit are present at C in every participant. The writes
//     of a transaction that was reported as failed are present in none.
//   - I15: If a serializable transaction reads at R and commits writes at C, nothing that it has
//     read changes between R and C.
//
// I6 holds because a key is validated under its lock, and the lock is held until the new version is
// applied.
//
// I8 prevents a subtle failure. Suppose that locks were released by transaction ID, and that a
// delayed Prepare of T arrives just after T's abort was proposed. Applying the abort would release
// the lock that the Prepare has just taken. A second transaction could then prepare the same key,
// which breaks I7, and lose its lock when T's prepare record is cleaned up. A reader could then
// miss its committed row.
