// Package delegate runs a whole autocommit statement on the node that leads its group.
//
// A statement that is run from another node needs a round trip for each scan, lock and fetch. A
// delegated one needs a single request. Package txn has the protocol that makes it safe (Txn.Delegate).
// This package decides which plans qualify, and has what the two sides do with a plan.
//
// A plan qualifies if it finds its rows by a key or an index, or picks them with a LIMIT or SKIP LOCKED, and uses no
// triggers, system tables or user-defined functions. It must not write a table that a foreign key refers to. Such a plan may also run
// provisionally on its own node, because running it twice leaves no trace. session.go lists what it may need of its session.
// A plan that adds references through a foreign key runs only there.
//
// Package txn also asks that all rows which the statement may read are in one group. For a table with
// partitions, that depends on the parameters of each run (partition.go). A query for the latest rows of one series
// qualifies too, and is tried in the group of its table's last slices (txn.Footprint.ReadsRecent).
//
// Of any other statement, the leader can still run a Lock with SKIP LOCKED and the scan below it (lock.go).
//
// # Messages
//
//	job      protocol, version, SHA-256 of the encoded plan, that plan or nothing, the options of
//	         fragment.WriteOptions, the limit of temporary files, writeSession if the plan needs it,
//	         and whether the statement is predicted to change one row and return none
//	result   for each batch: true, and a block of the column stream; then false, the rows affected,
//	         the rows examined, the changed rows of each table, and whether the run was quick
//
// A site keeps plans and their operators by that hash, so a prepared statement sends its plan only once.
// A query whose last run was quick travels in a batch with other such queries (Txn.DelegateQuery).
//
// A site reports no SQL errors and no notices. It declines the statement instead, and the coordinator
// runs it again as an ordinary one.
//
// # Limits
//
//   - An encoded plan has at most maxPlanBytes, and a result at most maxResultBytes. A plan whose result
//     was longer is not delegated again.
//   - A site keeps its plans and their operators in a fragment.PlanCache, which bounds both.
package delegate
