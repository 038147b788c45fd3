// Package sim tests replication and transactions by simulation: several nodes with the real
// code of packages replica, tso, mvcc, store and txn run in one process on simulated disks, a
// simulated network and simulated time (testing/synctest), and a seed decides what goes
// wrong. There is nothing here to import; run it with
//
//	make sim SEEDS=1000 [SEED=first]
//
// # What goes wrong
//
// Nodes crash and keep any part of what they had not synced; they are cut off, in one
// direction or both; messages are lost, late, repeated, and overtake each other; leaders
// are asked to give up; logs are dropped so that only a snapshot helps; a fourth node takes
// the place of another. Clients lose replies, ask the wrong node, and die between the two
// phases of a commit; what they have asked for may arrive once more, long after; timestamps reach
// who asked for them late, and groups may have forgotten what they decided when somebody asks.
//
// In the worlds of even seeds the clients themselves coordinate what groups do. In the others
// they speak to package txn, which runs where all groups are led and moves with them:
// statements with and without locks, of both isolation levels, staged writes, segments. In most of
// these old versions are collected, so that less is known in the end of when each was written; in half the
// table has no key, and its rows are packed and left to segments whenever the clients pause. Only the
// metadata is then outside the simulation: a real store, for which simulated time stands still.
//
// # What must hold
//
// Transactions read keys of several groups at one timestamp and append a number of their
// own to some of them. In the end, when all is healed, the versions of every key tell the
// whole history, and each transaction is held against it:
//
//   - S1: every read returned exactly the newest version at or below its timestamp (I5).
//   - S2: a version is the one before it with one number more: nothing that was
//     acknowledged, or read, was ever lost or overwritten (I6).
//   - S3: what was acknowledged is there at its timestamp, in all its groups; what was
//     refused is nowhere; of what nobody heard of, all or nothing (I3, I4).
//   - S4: a timestamp is above those of all transactions that were acknowledged before it
//     was asked for (I1).
//   - S5: all replicas of a group hold the same (I9), segments included, and nothing is left prepared.
//
// # Replay
//
// A seed decides all that happens in its world, so a failure comes back with it, message for message. For that
// make sim compiles the tests with an overlay on Go's runtime (testdata/turns.go): goroutines take turns, and the seed says
// whose is next, also before any lock of ours; it orders timers, the cases of a select and maps too. Each world has a process of
// its own. Two seeds of fifty run twice, and must send the same messages at the same times. What is left to chance is the
// order of a map of more than eight pointers. One of 400 such pairs once differed on a busy machine, for a cause that was not
// found; three ways in which the machine could reach a world were closed then, and the next 400 were equal.
//
// The overlay is for one release of Go (turnsOf). A few worlds run without it among the other tests, on all cores.
package sim
