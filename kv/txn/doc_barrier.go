package txn

// This file has the details of the read barrier of docs/commit-protocol.md, and its proofs. R is a
// read timestamp, and C a commit timestamp.
//
// # The steps of the barrier
//
//  1. The leader refuses the read if R is below the table's horizon.
//  2. It confirms that it is still the leader, with Raft's ReadIndex. A group with one voter skips
//     this. So does a group of up to three voters if the request comes from another voter in the
//     same term, because those two are a majority (replica.Witness). For a request of its own node,
//     the leader first tries to ask one follower for its term, which is the same proof without a
//     pass through Raft. With five voters it needs two such statements, and asks for those that the
//     request has not brought. The answer that brings R also brings a witness for each group that
//     the statement's node leads, taken after R was reserved (route.Oracle.NowVouched). With three
//     voters, a read on the leader's node therefore asks no more.
//  3. It waits for each transaction that is deciding, unless that transaction already has a C above
//     R, or asks for its timestamp after R was reserved.
//  4. For each prepare record, it asks the anchor for the transaction's Status. The anchor also
//     confirms its leadership first, and waits if the transaction is deciding there. Readers share such
//     a question if it is asked after their timestamps were reserved, with the highest of them as R.
//     Nobody is asked if the transaction's attempt has a timestamp at or above R, because C is reserved
//     later. Nor is anybody asked about a commit that this node is resolving, or that its replica of
//     the anchor has applied.
//
// What the barrier then does depends on the anchor's answer:
//
//   - committed with C ≤ R: resolves the transaction in this group and waits for that
//   - committed with C > R: ignores it
//   - aborted: resolves it as aborted
//   - pending or unknown: ignores it and records nothing
//
// Scans use TableBarrier, which considers only the transactions that write their table, so an
// unavailable anchor does not block other tables. KeyBarrier is the same barrier for one key: it
// considers only the transactions that write that key.
//
// # Why an undecided transaction can be ignored
//
// Suppose that transaction T commits with C ≤ R. We show that the barrier cannot miss T.
//
// Timestamps increase, so C was reserved before R. By the commit rule, some leader L′ had marked T
// as deciding before that, in a term t′. Let L be the leader of the same group that the reader
// asks, in term t. L confirms its leadership after R was reserved. There are three cases:
//
//   - t′ = t. L is L′. The mark was set, and T had left the queue, before the reader arrived. The
//     mark is removed only when T's entry has been applied. L therefore sees T as deciding or as
//     committed.
//   - t′ > t. A majority had elected L′ before C was reserved, and so before R was. L cannot
//     confirm its leadership after that, and the read fails instead of returning.
//   - t′ < t. T's entry takes effect only in term t′, so it precedes L's first entry in the log. L
//     serves nothing until it has applied its first entry, so it sees T as committed.
//
// In no case does L answer and see T as undecided. That settles one-phase commits, and the anchor's
// answer for two-phase commits.
//
// It remains to show that the reader asks the anchor at all. Every participant had applied T's
// prepare record before the coordinator called Decide, and so before C and R were reserved. A
// confirmed leader of any participant therefore has either the prepare record or the resolved
// versions.
//
// # Reading from a follower
//
// A follower asks its leader for a mark at R (replica.Group.MarkFor). The leader passes the barrier for all tables, and
// answers with the index that it has applied then. Every version with C ≤ R is in the log up to that index, and all
// replicas apply the same log. So a follower that has applied the index has what the leader's reader would have seen.
// That stays true for ever, and serves every reader at or below R.
//
// Step 2 needs a majority that has had the leader's term after R was reserved. If the request brings R, the follower's
// witness in it is from before that, and does not count. With three voters the leader goes on without step 2, and the
// follower checks that it still has the term when the answer arrives. With five, the leader takes step 2 as usual.
//
// Two things change a group without a commit timestamp:
//
//   - A move installs shards before the metadata shows them in the group. So a mark holds only for the placement that
//     the follower's node knew before it asked, and a statement with a later one asks again.
//   - A follower may apply the drop of a table, an index or a shard before its node's catalog shows that. So after
//     each such entry, the next reader takes a timestamp before it trusts the catalog (site.learnOfDrops).
//
// # Why a reader knows every shard
//
// A reader prunes shards with its in-memory copy of the metadata, which can lag behind etcd. To
// prevent it from missing a shard, a writer has the manager create the shard in etcd, announces
// that revision (Oracle.Announce), opens the shard in its group, and only then writes rows. A
// writer that finds the shard created but not yet open also announces it, because the creator may
// not have done so yet.
//
// The oracle returns the newest announced revision with each timestamp, and the reader waits until
// its copy has reached that revision. If a row was committed at C ≤ R, its shard was announced
// before C was reserved, so the reader's copy contains the shard. Announcements are kept only in
// memory, so the oracle of a new manager starts from etcd's newest revision.
//
// A shard can also change its group. kv/cluster/move describes that protocol, and why a reader may use the
// old group for a while.
