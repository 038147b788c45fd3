// Package manager implements the services that must run on only one node of the cluster. They run
// on the leader of the system group, which is called the manager. Server provides them and Client
// uses them.
//
//   - Shards: only the manager creates and removes shards in the metadata, so two nodes never place
//     the same shard differently.
//   - The safepoint: the manager computes the timestamp below which no transaction on any node
//     reads or inserts. Old row versions are collected, and rows are packed into columns, only
//     below it.
//   - Deadlocks: the manager collects the lock waits of all nodes and searches them for a cycle.
//   - Failure detection: the manager declares a coordinator dead if it is silent, refuses
//     connections or has lost its lease.
//
// A manager keeps no state that a successor needs. Coordinators repeat their reports at least twice
// a second, and waiting transactions repeat their deadlock checks.
//
// # The safepoint
//
// Each coordinator reports its horizon: the oldest timestamp that its open and future transactions
// may use. To compute the safepoint, the manager first notes the highest timestamp handed out so
// far. It then lists the coordinators that are alive, using metadata at least as new as the
// revision that the oracle returns with timestamps. The safepoint is the minimum of the noted
// timestamp and the horizons of the listed coordinators. It does not advance until all of them have
// reported.
//
// Backups and index builds read only some tables. A Horizon lists those tables separately, so that the
// others are collected and packed meanwhile.
//
// A coordinator that is not in the list can be ignored. Either it is dead and can commit nothing,
// or it is new and its first timestamp will be above the noted one.
package manager
