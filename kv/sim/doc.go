// Package sim tests replication and transactions by simulation. Several nodes run the real code of
// packages replica, tso, mvcc, store and txn in one process, with simulated disks, a simulated
// network and simulated time (testing/synctest). A seed chooses the faults, and the run of one seed
// is called a world. The package exports nothing; run it with
//
//	make sim SEEDS=1000 [SEED=first]
//
// # Faults
//
//   - Nodes crash and keep an arbitrary part of their unsynced writes.
//   - Nodes are cut off in one or both directions. Messages are lost, delayed, duplicated and
//     reordered.
//   - Leaders are asked to step down. Logs are truncated, so that a follower needs a snapshot. A
//     fourth node replaces another.
//   - Clients lose replies, call the wrong node, and die between the two phases of a commit. Their
//     requests may arrive a second time, much later.
//   - Timestamps arrive late, and a group may have dropped an outcome record by the time a client
//     asks for it.
//
// # Workloads
//
// With an even seed, the clients call the groups directly and coordinate their own commits. With an
// odd seed they use package txn, which runs on the node that leads all groups and moves with the
// leadership. Those worlds cover statements with and without locks, both isolation levels, staged
// writes and segments. Most of them collect old versions, so the final check knows fewer commit
// timestamps. In half of them the table has no primary key, and its rows move into segments whenever
// the clients pause. Only the metadata store is real; simulated time stands still while it works.
//
// # Checks
//
// Each transaction reads keys of several groups at one timestamp and appends its own number to some
// of the values. At the end all faults are healed. The versions of each key then give its whole
// history, and every transaction is checked against that history. The invariants in parentheses are
// defined in docs/commit-protocol.md and in package tso.
//
//   - S1: every read returned the newest version at or below its timestamp (I13).
//   - S2: each version is its predecessor plus one number, so no value that was acknowledged or read
//     has been lost or overwritten (I6).
//   - S3: an acknowledged transaction is present at its timestamp in all its groups, a refused one
//     in none, and one without an answer in all or none (I3, I14).
//   - S4: a timestamp is above those of all transactions acknowledged before it was requested (T2).
//   - S5: all replicas of a group hold the same data, including segments (I9), and no transaction is
//     left prepared.
//
// # Limits
//
// A world runs package txn as one coordinator, on the node that leads all groups. It does not cover
// calls between coordinators (packages route, liveness and manager). It replaces replicas with
// Group.Change, but does not run the moves of package balancer.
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
