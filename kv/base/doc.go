// Package base is the folder of admission, background jobs and small tools.
//
// The code in this folder may touch clocks and cores, never rows.
//
//   - invariants: assertions that are active in test builds.
//   - portable: exp, sin and the like, identical on every processor.
//   - unicode15: the cases and classes of characters, identical in every release.
//   - admission: bounds the short statements that run at once, and makes long statements and
//     background jobs take turns.
//   - background: the registry that runs, holds and reports all background jobs.
//   - batch: lets concurrent callers share one call to another node.
//   - hashtable: the hash table beneath the row locks and the caches of rows.
package base
