// Package sim tests replication, transactions and the cluster's protocols by simulation. Four nodes
// run the real code in one process, with simulated disks, a simulated network and simulated time
// (testing/synctest). A seed chooses the faults, and the run of one seed is called a world. The
// package exports nothing; run it with
//
//	make sim SEEDS=1000 [SEED=first]
//
// # Worlds
//
// With an even seed, the clients call the groups directly and coordinate their own commits. These
// worlds test packages replica, tso, mvcc and store.
//
// With an odd seed, the world is a whole cluster below the SQL layer. Every node runs a coordinator
// (package txn) and the balancer's agent, and the leader of the system group runs the manager. Node
// 1 founds the cluster, and the balancer spreads the replicas and leaders. The nodes call each other
// through package route. Packages live, catalog and cluster keep their data in etcd.Memory, because
// a real etcd cannot run in simulated time.
//
// The clients of such a cluster use any node. They cover statements with and without locks, all
// isolation levels, savepoints, staged writes, segments, locks by key (keylock_test.go), reads from followers (follower_test.go), and provisional and
// forwarded statements (provisional_test.go), for which some worlds keep the table in one group. Half of their
// transactions are lent to other nodes where they can be (loan_test.go).
// Three in five of these worlds collect old versions, so the final check knows fewer commit timestamps.
// In two of five, the rows also move into segments whenever the clients pause. In two of three, some
// nodes schedule even their small commits (scheduled_test.go has scenarios for that).
//
// # Faults
//
// In all worlds:
//
//   - Nodes crash and keep an arbitrary part of their unsynced writes.
//   - Nodes are cut off in one or both directions. Raft messages are lost, delayed, duplicated and
//     reordered.
//   - Leaders are asked to step down. Logs are truncated, so that a follower needs a snapshot.
//   - A group may have dropped an outcome record by the time a client asks for it.
//
// With an even seed:
//
//   - Clients lose replies, call the wrong node, and die between the two phases of a commit. Their
//     requests may arrive a second time, much later. Timestamps arrive late.
//   - The fourth node replaces another.
//
// With an odd seed:
//
//   - Calls to other nodes and to etcd are delayed, lost, or lose their answer. A request may arrive
//     after its caller has repeated it or has gone on. Scans break off between two messages.
//   - Coordinators are declared dead while they run, and may serve their clients for another second.
//   - Just before a commit, a transaction loses its locks, and a rival changes a locked row.
//   - A node's copy of the metadata stands still for up to two seconds.
//   - In every second such world, shards move between groups all the time (package move).
//   - The balancer moves replicas, those of the system group too, because a node reports a full disk,
//     stays silent, or stops being a member of the metadata store. A full node also hands its leaders
//     over and silences its replicas (package heal). So does a node that finds its disk stalled, and
//     one that finds it slow hands its leaders over.
//
// # Checks
//
// Each transaction reads keys of several groups at one timestamp and appends its own number to some
// of the values. At the end all faults are healed. The versions of each key then give its whole
// history, and every transaction is checked against that history. The invariants in parentheses are
// defined in kv/txn/doc_commit.go and in package tso.
//
//   - S1: every read returned the newest version at or below its timestamp (I13). A read that came with
//     its lock, in a transaction that did not commit, may be older but has all writes that were
//     acknowledged before its statement.
//   - S2: each version is its predecessor plus one number, so no value that was acknowledged or read
//     has been lost or overwritten (I6).
//   - S3: an acknowledged transaction is present at its timestamp in all its groups, a refused one
//     in none, and one without an answer in all or none (I3, I14).
//   - S4: a timestamp is above those of all transactions acknowledged before it was requested (T2).
//     That of a provisional statement may equal the highest of them.
//   - S5: all replicas of a group hold the same data, including segments (I9), and no transaction is
//     left prepared. In a cluster, each group ends with three voters, and no other node keeps a replica.
//   - S6: a row that a transaction has locked without writing it does not change before that
//     transaction commits.
//   - S7: no transaction of a living coordinator finds that the versions it needs were collected.
//   - S8: a row that a serializable transaction has read, or found missing, does not change before
//     that transaction commits its writes (I15).
//
// Six more rules have scenarios or worlds of their own (sickness_test.go, moves_test.go, queue_test.go, merges_test.go,
// clocks_test.go):
//
//   - S9: no damaged replica is dropped before a sound copy has been read.
//   - S10: a snapshot that was taken without an overdue decision is not used for that decision's tables.
//   - S11: a move of shards ends by itself after a crash at any step, and only one group takes their writes.
//   - S12: every replica of a queue has exactly its waiting messages, although followers only append
//     to their journals. TestQueues runs more such worlds with -queues.
//   - S13: while shards merge and close, each key has one row with all acknowledged writes, its entries
//     match, and no spare copy stays. TestLedgers runs more such worlds with -ledgers.
//   - S14: when wall clocks jump in either direction, timestamps keep the pace of real time, writes go on,
//     and a date keeps its timestamp or has none.
//
// rescue_test.go checks G1 to G7 of package rescue, in worlds of five to seven nodes. feeds_test.go checks
// F1 to F5 of package feed, and runs more worlds with -feeds. lists_test.go checks L5 of package packedindex.
//
// # Scenarios and mutants
//
// Some rules matter only when several faults meet at the right moment, which takes a random world
// many seeds. TestScenarios and TestProvisionalScenarios arrange those moments in a cluster without
// other faults, and end with the same checks. make mutants breaks one rule at a time, and shows that random worlds, the
// scenarios or a unit test notice it (mutants_test.go). The ordinary test run checks that each mutant compiles.
//
// # Limits
//
// The table never changes, so most DDL, table locks and advisory locks are left to e2e/cluster. So are
// pushed-down plans, and the step from a single node to a cluster. etcd itself never fails; only the
// connections to it do. The simulation connects the packages of a node by itself (roles_test.go), so
// a mistake in package server/node does not show here.
//
// # Replay
//
// The seed determines everything in its world, so a failure can be replayed message for message. To
// achieve that, make sim compiles the tests with an overlay on Go's runtime (testdata/turns.go).
// Goroutines run one at a time, and the seed chooses the next one, also before each of our locks. The
// seed also orders timers, the cases of a select, and map iteration. Each world runs in its own
// process. Two of every fifty seeds run twice and must send the same messages at the same times.
//
// Replay has two known gaps. The iteration order of a map with more than eight pointer keys is still
// random. And one of 400 repeated worlds once diverged on a busy machine for an unknown reason; after
// three ways for the machine to influence a world were closed, the next 400 were identical.
//
// The overlay fits one release of Go (turnsOf). The ordinary test run includes a few worlds without
// the overlay, on all cores.
package sim
