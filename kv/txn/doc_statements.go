package txn

// This file describes the statements that depart from the plain commit protocol. R is a read timestamp
// and C a commit timestamp. The steps of the read barrier and the invariants, such as I6, are those of
// docs/commit-protocol.md.
//
// # Transactions with DDL
//
// The catalog is in etcd and the rows are in groups, so a transaction that changes both always uses
// two phases (Txn.CommitWith):
//
//  1. All groups prepare.
//  2. One etcd transaction stores the catalog change and a *decision*, which names the transaction,
//     its anchor and its tables. That write succeeds only while the coordinator is alive, and it is
//     the commit point.
//  3. The coordinator announces the change, so that statements on all nodes see it.
//  4. It calls Decide. The anchor finds the decision in etcd and skips its checks.
//  5. It records C in the catalog, deletes the decision and answers the client.
//
// No statement may see the new catalog without the rows. The coordinator's own node takes no
// snapshot during steps 2 to 5. Any other node that finds a decision performs steps 4 and 5 itself
// before it takes a snapshot (Txn.awaitDecisions). The manager does the same regularly, and a
// single node when it starts, so the commit completes even if its coordinator dies.
//
// Step 4 needs a majority of the anchor. A decision that a node has waited 4 s for is *overdue*,
// and the node takes snapshots without it. Those transactions cannot read, write or lock the
// decision's tables, which are all that its transaction has written or has locked in a mode above
// ACCESS SHARE. A decision that names no tables holds up all statements.
//
// The commit point precedes C here, so the anchor cannot refuse the commit for a lost row lock. In
// a cluster, the transaction therefore first takes a SHARE lock on each table in which it has
// locked rows without writing them. Such a table lock is stored in etcd and survives a change of
// leader.
//
// If the coordinator cannot learn whether the etcd write succeeded, it reports an unknown outcome
// and ends, with all its sessions. Once it is fenced the write can no longer succeed, so the
// presence of the decision settles the transaction.
//
// # Autocommit statements on a single node
//
// During a load, some commit is nearly always waiting for its fsync, and a new R lies above it. On
// a single node, an autocommit statement therefore reads at the highest C that a client may know of
// (Txn.AutocommitStatement). The node raises that mark before it applies a one-phase commit, and
// when it takes the timestamp of a two-phase commit. The query sees every acknowledged commit, and
// all that an earlier query has seen. R never goes below the horizon, or below the first R after
// the last change of the catalog. Its writes are validated under their locks as usual, and after a
// conflict it restarts at a new R. COPY FROM cannot restart, so it always takes a new R, and so do
// writes that call functions or fire triggers.
//
// # Confirming afterwards
//
// The manager has the oracle and the sequences, and leads the group of the small tables. A READ COMMITTED
// request of its own clients uses all of them without asking a follower, and notes each (group, term) in
// a Reliance. However many statements its functions and triggers run, it is then confirmed once:
//
//   - A one-phase commit on this node confirms its own group's term by its log entry, and the oracle's by
//     C, which has to come from that term (replica.CommitRequest.OracleTerm). The oracle confirms its
//     term after it has reserved C, so this also covers advisory locks.
//   - A two-phase commit whose anchor is on this node confirms the oracle's term in the same way, before the
//     decision. Its prepare records confirm the terms in which it has locked rows in their groups.
//   - Anything else takes one round trip, which the waiting sessions share (route.Oracle.Confirm). That
//     precedes any other commit, any reply to the client, and any effect that a rollback does not undo. It
//     also runs in the background after 100 ms.
//
// The proof is that of the read barrier. It needs each leader to confirm its term after R was reserved, and
// not that this precedes the read. A term is noted after its timestamp was reserved, and a confirmation covers
// only the terms that were noted before it began. So no other oracle had handed out a timestamp when R was
// reserved, and no other leader had committed at or below R. The timestamps of a deposed oracle harm nobody
// else, because they are below all those of its successor.
//
// # Forwarded statements
//
// A node, the origin, may forward a statement to the leader of a group (DB.Forward). There it is a Guest. An
// autocommit statement runs in transactions of that node's own coordinator, with its locks and its horizon.
//
//   - The origin must be able to name every commit, because it may lose the stream at any moment. So each
//     reply brings it a ticket, which is an unused transaction ID, for a later request. The request adds the
//     group and the attempt timestamp that it expects. The leader commits without waiting only under
//     exactly that name. Otherwise it sends the name and waits for an answer.
//   - If the stream breaks, the origin asks the named group to record an abort, and the first decision
//     stands. Only after an abort does it run the statement itself. The leader sends the reply before
//     it commits, so the origin almost always has it. If not, the client gets 08007 (transaction_resolution_unknown).
//   - When the origin is fenced, the leader cancels all its guests at once. Their locks are the leader's own, so
//     no sweep would release them.
//   - A statement without effects leaves its confirmation to the origin, if that is one of three voters
//     of each group that it has used. The leader still had each term after its last use, and the origin
//     has it when the reply arrives. They are a majority, so no later leader existed at the last use.
//   - On any leader but the manager, such a statement is provisional, and the origin checks its basis too. It takes
//     a timestamp while the leader works, and another if R is above that one: the rows may then have come with
//     DDL that neither node has heard of.
//
// # Lent transactions
//
// A statement of an open READ COMMITTED transaction is forwarded together with that transaction: its ID, its
// buffered writes, its locks and their terms. The borrower works under that ID, commits nothing, and sends the new
// state back. So the transaction is whole at its origin between any two statements, and commits from there.
//
//   - The origin answers for the ID when leaders ask whether it is open, and holds the horizon at a timestamp from
//     before the request. Both therefore cover the borrower's locks and writes.
//   - The origin sets a savepoint first. A borrower that fails returns to it. So does the origin if it cannot
//     confirm the borrower's terms, and it then runs the statement itself.
//   - Weak table locks are in each node's memory. The borrower takes the new ones without waiting, and the origin
//     takes them again when the reply arrives. It refuses the statement if anybody has had a conflicting lock in between.
//   - If the stream breaks, the borrower may yet lock rows, or return to the savepoint and so release later locks.
//     A transaction that has nothing so far goes on under a new ID, and any other fails. A statement that locks
//     nothing is told of no locks, so it can be repeated.
//
// # Statements without a timestamp
//
// In a cluster, a short autocommit statement under READ COMMITTED is *provisional*: it begins
// without asking the oracle, and is confirmed once, usually by its commit (Txn.BeginProvisional).
// executor/footprint says which plans qualify. A statement that reads needs all shards of its tables
// in one group, and some of those tables may have no shard at all. Of a regular table with
// partitions, only one partition counts if the statement's constants and parameters confine all rows
// that it reads and writes to that partition. A plain INSERT or COPY reads nothing, and leaves its
// keys to the commit. A forwarded query for the latest rows of a series needs only the last slices in
// one group, and fails if a scan goes beyond them (provisional_recent.go).
//
// The statement uses its node's copy of the metadata, which is its *basis*. It runs on the group's
// leader, in a term t, and R is the highest of:
//
//   - the highest commit timestamp that the leader has applied (Group.HighestCommit);
//   - a timestamp that the node has taken in term t, which is above the commits of earlier terms;
//   - a timestamp that it has taken since the last change of the catalog and the last move of
//     shards;
//   - the horizon that it has reported, and the newest timestamp that it knew a moment ago. Without
//     the latter, overlapping statements would hold the horizon back for ever.
//
// If one of these is missing, or a prepare record writes one of its tables, the statement takes a
// timestamp like any other. Otherwise it passes the read barrier without step 2.
//
// The client learns nothing of the statement, not even an error, before a confirmation that began
// after the statement did. That confirmation proves that term t has not ended, and that neither the
// catalog nor the shards of the statement's tables have changed.
//
//   - If the statement commits in one phase, the term is confirmed by its log entry; the request
//     names t as LockTerm. The basis is checked against the revision of C (Guard.CheckBasis).
//   - If the statement writes nothing, fails, needs two phases or a new shard, or has written 1
//     MiB, the term is confirmed by a witness that comes with a new timestamp, or step 2. The basis
//     is checked against the revision of that timestamp (Txn.Confirm).
//
// If the confirmation fails, the statement runs again as an ordinary one, with the same values of
// nextval. A COPY keeps its first 256 KiB of data for that, and is confirmed when it receives more.
// Two errors need no confirmation, because they say nothing about rows: a conflict, and an
// unavailable group.
//
// This is correct because a one-phase commit is applied before it is acknowledged, and a two-phase
// commit is applied or prepared. A leader whose term outlasts the beginning of the statement thus
// has every commit that was acknowledged before, at or below R. R came from the oracle, so the
// barrier's proof holds with the later confirmation in place of step 2. Writes are validated under
// their locks as always (I6). DDL such as REVOKE, new shards and moves are announced before they
// take effect, so the revision has them.
//
// docs/benchmarks.md counts the resulting round trips.
