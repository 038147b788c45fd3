// Package manager has the few services that need one place in the cluster. They run on the leader
// of the system group, which is called the manager. Server provides them and Client uses them.
//
//   - Shards: only the manager creates and removes shards in the metadata, so placement has one author.
//   - The safepoint is the timestamp below which no transaction on any node reads or inserts. Old row
//     versions are collected, and rows are packed, only below it.
//   - Deadlocks across nodes are found in the union of all nodes' waits.
//   - Coordinators that are silent, refuse connections or have lost their lease are declared dead.
//
// A manager keeps no state that a successor needs. Coordinators repeat their reports at least twice
// a second, and waiting transactions repeat their deadlock checks.
//
// # The safepoint
//
// Each coordinator reports its horizon: the oldest timestamp that its open and future transactions
// may use. The manager notes the highest timestamp handed out so far, and then the coordinators
// that live at the announced revision. A coordinator that is missing there is either dead, and can
// commit nothing, or has yet to take its first timestamp. The safepoint is the minimum of the noted
// timestamp and the horizons of the others. It stands still while one of them has not reported.
package manager
