// Package background owns the background work of a node.
//
// Each kind of work is a Job. The Registry owns its goroutine, timer, admission task, retries and
// shutdown, and logs its failures. The job only does the work, and calls admission.Pace often. It
// never sleeps in order to leave room for statements, because package admission decides that for
// all work together.
//
// Register a kind of work, not a shard or a table. Jobs with the same name are phases of one kind:
// they have one Status, and are held and run together.
//
// Operators and tests control the jobs through Hold, Run and AwaitIdle. docs/background.md describes
// the SQL functions on top of those, and lists the jobs.
//
// Raft's clock, workers and appliers, the store's flushes and the loops of connections are not jobs.
// A test in e2e/layering lists every loop that has a timer of its own, and fails for a new one.
//
// # Invariants
//
//   - H1: the runs of one Job never overlap, so its state needs no lock.
//   - H2: no wake-up is lost. One that arrives during a run or a hold leads to a later run.
//   - H3: a hold cannot stop a node. Vital jobs ignore holds, and so does a job whose debt is 1.
//   - H4: the Registry has no timer of its own, and periodic jobs wake up together (package tick).
package background
